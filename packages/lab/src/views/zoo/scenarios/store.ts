/** The zoo's workloads for the replicated key-value store, and the detection of lost writes. */
import type { Effect, Outbox } from '@polder/core/internal';
import { kv, type RaftTypes, type RunReport, type Workload } from '@polder/core/simulation';
import { toLogEntry } from '../../../engine/entry-text.ts';
import type { WriteIndexes } from '../bug-scenario.ts';

/** Makes a disk write as slow as a message, so that their relative order matters. */
export const SLOW_DISKS = { minLatencyUs: 8_000, maxLatencyUs: 16_000 } as const;

const REGISTERS: Workload<RaftTypes['request']> = kv.registers({ keys: 1, mix: { reads: 35, writes: 65 } });

/** Clients write and read one key, `x`. */
export const SINGLE_KEY_WORKLOAD: typeof REGISTERS = {
  ...REGISTERS,
  begin: (choice) => ({ ...REGISTERS.begin({ ...choice, known: () => null }), key: 'x' }),
};

/** A workload without reads. An invariant detects lost writes, so no read is needed. */
export const WRITE_ONLY_WORKLOAD: typeof REGISTERS = {
  ...REGISTERS,
  begin: ({ fresh }) => ({ f: 'write', key: 'x', value: fresh() }),
};

/** Records the entries that a replica writes to its log. */
export function recordWrites<Message>(inner: Outbox<Message>, writeIndexes: WriteIndexes): Outbox<Message> {
  return {
    put: (effect: Effect<Message>) => {
      const record = effect.type === 'persist' ? effect.record : null;
      const entry =
        record?.type === 'entry' ? record.entry : record?.type === 'accepted' ? record.accepted.entry : null;
      if (entry !== null) writeIndexes.set(toLogEntry(entry).text, entry.index);
      inner.put(effect);
    },
  };
}

/** Returns the acknowledged values at the lost log indexes. */
export function findLostValues(
  { history }: RunReport,
  writeIndexes: WriteIndexes,
  isLost: (index: number) => boolean,
): unknown[] {
  return history.flatMap(({ type, f, value }) =>
    type === 'ok' && f === 'write' && isLost(writeIndexes.get(`x=${String(value)}`) ?? 0) ? [value] : [],
  );
}
