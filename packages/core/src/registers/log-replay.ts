/** Feeds a recovered log to a replica in slices, so that a restart does not block the member's other work. */
import { type FieldSerializer, objectCodec, orNull, SerializableState, varint } from '../consensus/codecs.ts';
import type { RecoveredState } from '../consensus/replica.ts';
import type { Journal } from '../log/journal.ts';
import { countKeys, decodeRegisterRecord } from './record.ts';
import type { Registers } from './replica.ts';
import { PAGE_BYTES } from './version.ts';

/** A record without versions costs about this much less than applying a version. */
const RECORDS_PER_KEY = 64;

/**
 * Reads the pieces of the last complete checkpoint, and then all records that are not pieces. Pieces of an incomplete
 * checkpoint are ignored. The journal must group its entries by `peekCheckpointIndex`.
 */
export class LogReplay extends SerializableState {
  boot: number;
  /** The checkpoint whose pieces are being read, or null once the other records are. */
  #checkpointIndex: number | null;

  constructor({ boot, snapshotIndex }: Pick<RecoveredState, 'boot' | 'snapshotIndex'>) {
    super();
    this.boot = boot;
    this.#checkpointIndex = snapshotIndex;
  }

  /** Applies about `maxKeys` versions. Returns true once the replica has the whole log. */
  advance(journal: Pick<Journal, 'readEntries'>, replica: Registers, maxKeys: number): boolean {
    let keyCount = 0;
    let sizeBytes = 0;
    const apply = (command: Uint8Array): boolean => {
      if (keyCount >= maxKeys || sizeBytes >= PAGE_BYTES) return false;
      const record = decodeRegisterRecord(command);
      if (!replica.replay(record)) return false;
      keyCount += countKeys(record) + 1 / RECORDS_PER_KEY;
      sizeBytes += command.length;
      return true;
    };
    if (this.#checkpointIndex !== null && !journal.readEntries(this.#checkpointIndex, apply)) return false;
    this.#checkpointIndex = null;
    return journal.readEntries(null, apply) && replica.replay(null);
  }

  serializeFields(field: FieldSerializer): void {
    this.boot = field(varint, this.boot);
    this.#checkpointIndex = field(orNull(varint), this.#checkpointIndex);
  }
}

export const LOG_REPLAY = objectCodec(() => new LogReplay({ boot: 0, snapshotIndex: 0 }));
