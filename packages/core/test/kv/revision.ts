import { ByteReader, ByteWriter, EMPTY_BYTES } from '../../src/base/bytes.ts';
import { SessionTable } from '../../src/consensus/sessions.ts';
import { AuthTable } from '../../src/kv/auth/auth-table.ts';
import { KvStateMachine } from '../../src/kv/state-machine.ts';

/** past-key.ts groups revisions into generations. This revision is near the end of a generation. */
export const NEAR_GENERATION_END = 16_370;

/** Returns an empty state machine at the given revision. */
export function createMachineAt(revision: number): KvStateMachine {
  const record = new ByteWriter();
  record.varint(0);
  new SessionTable().save(record);
  new AuthTable().save(record);
  record.bytes(EMPTY_BYTES);
  for (const value of [revision, 0, 0]) record.varint(value);
  const machine = new KvStateMachine();
  machine.loadRecord(new ByteReader(record.finish()));
  return machine;
}
