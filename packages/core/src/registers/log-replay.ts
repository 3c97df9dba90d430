/** Feeds a recovered log to a replica in slices, so that a restart does not block the member's other work. */
import { bytes, type FieldSerializer, list, objectCodec, SerializableState, varint } from '../consensus/codecs.ts';
import type { RecoveredState } from '../consensus/replica.ts';
import { countKeys, decodeRegisterRecord, peekCheckpointIndex } from './record.ts';
import type { Registers } from './replica.ts';
import { PAGE_BYTES } from './version.ts';

/** Looking at a record's type costs about this much less than applying a version. */
const PEEKS_PER_KEY = 64;

/**
 * Passes over the log twice: first for the pieces of the last complete checkpoint, and then for all records that are not
 * pieces. Pieces of an incomplete checkpoint are ignored.
 */
export class LogReplay extends SerializableState {
  boot: number;
  /** The size of the records that the first pass has seen. */
  logBytes = 0;
  #commands: readonly Uint8Array[];
  #checkpointIndex: number;
  /** The position in both passes together. */
  #position = 0;

  constructor({ boot, entries, snapshotIndex }: Pick<RecoveredState, 'boot' | 'entries' | 'snapshotIndex'>) {
    super();
    this.boot = boot;
    this.#commands = entries.map(({ command }) => command);
    this.#checkpointIndex = snapshotIndex;
  }

  /** Applies about `maxKeys` versions. Returns true once the replica has the whole log. */
  advance(replica: Registers, maxKeys: number): boolean {
    const { length } = this.#commands;
    let keyCount = 0;
    let sizeBytes = 0;
    for (; this.#position < 2 * length; this.#position++) {
      if (keyCount >= maxKeys || sizeBytes >= PAGE_BYTES) return false;
      const command = this.#commands[this.#position % length] as Uint8Array;
      const isFirstPass = this.#position < length;
      if (isFirstPass) this.logBytes += command.length;
      keyCount += 1 / PEEKS_PER_KEY;
      if (peekCheckpointIndex(command) !== (isFirstPass ? this.#checkpointIndex : null)) continue;
      const record = decodeRegisterRecord(command);
      if (!replica.replay(record)) return false;
      keyCount += countKeys(record);
      sizeBytes += command.length;
    }
    return replica.replay(null);
  }

  serializeFields(field: FieldSerializer): void {
    this.boot = field(varint, this.boot);
    this.logBytes = field(varint, this.logBytes);
    this.#commands = field(list(bytes), [...this.#commands]);
    this.#checkpointIndex = field(varint, this.#checkpointIndex);
    this.#position = field(varint, this.#position);
  }
}

export const LOG_REPLAY = objectCodec(() => new LogReplay({ boot: 0, entries: [], snapshotIndex: 0 }));
