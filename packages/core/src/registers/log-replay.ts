/** Feeds a recovered log to a replica in slices, so that a restart does not block the member's other work. */
import {
  bool,
  type FieldSerializer,
  objectCodec,
  SerializableState,
  serializeNested,
  varint,
} from '../consensus/codecs.ts';
import type { RecoveredState } from '../consensus/replica.ts';
import { EncodedEntries } from '../log/encoded-entries.ts';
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
  readonly #entries: EncodedEntries;
  #checkpointIndex: number;
  #isFirstPass = true;

  constructor({ boot, snapshotIndex }: Pick<RecoveredState, 'boot' | 'snapshotIndex'>, entries: EncodedEntries) {
    super();
    this.boot = boot;
    this.#entries = entries;
    this.#checkpointIndex = snapshotIndex;
  }

  /** Applies about `maxKeys` versions. Returns true once the replica has the whole log. */
  advance(replica: Registers, maxKeys: number): boolean {
    let keyCount = 0;
    let sizeBytes = 0;
    const apply = (command: Uint8Array): boolean => {
      if (keyCount >= maxKeys || sizeBytes >= PAGE_BYTES) return false;
      keyCount += 1 / PEEKS_PER_KEY;
      if (peekCheckpointIndex(command) === (this.#isFirstPass ? this.#checkpointIndex : null)) {
        const record = decodeRegisterRecord(command);
        if (!replica.replay(record)) return false;
        keyCount += countKeys(record);
        sizeBytes += command.length;
      }
      if (this.#isFirstPass) this.logBytes += command.length;
      return true;
    };
    if (this.#isFirstPass && !this.#entries.read(apply, false)) return false;
    this.#isFirstPass = false;
    return this.#entries.read(apply, true) && replica.replay(null);
  }

  serializeFields(field: FieldSerializer): void {
    this.boot = field(varint, this.boot);
    this.logBytes = field(varint, this.logBytes);
    serializeNested(field, this.#entries);
    this.#checkpointIndex = field(varint, this.#checkpointIndex);
    this.#isFirstPass = field(bool, this.#isFirstPass);
  }
}

export const LOG_REPLAY = objectCodec(() => new LogReplay({ boot: 0, snapshotIndex: 0 }, new EncodedEntries()));
