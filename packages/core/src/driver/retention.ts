/**
 * Decides when to take the next snapshot, and how many older entries to keep in memory for slightly lagging peers. Both
 * decisions depend on the number and size of the entries, because entries use memory and a restart must replay them.
 * If the state machine keeps its data on disk (a durable store), taking a snapshot only writes a log record that points
 * to the store.
 */
import { type FieldSerializer, list, record, SerializableState, varint } from '../consensus/codecs.ts';

export interface RetentionOptions {
  /** Number of entries after which the next snapshot is due. Default: 100,000, or 10,000 with a durable store. */
  readonly snapshotEntries?: number;
  /**
   * A snapshot is due after this many bytes of commands. If the last snapshot was larger than this, its size is the
   * threshold instead. Default: 64 MiB.
   */
  readonly snapshotBytes?: number;
  /**
   * Maximum number of entries kept in memory after a snapshot has covered them, for peers that are slightly behind.
   * Default: 1,000.
   */
  readonly trailingEntries?: number;
  /** Maximum total size of the trailing entries. Default: 64 MiB. */
  readonly trailingBytes?: number;
}

/**
 * Default `snapshotEntries` without a durable store, where each snapshot writes the whole state. With a durable store,
 * a snapshot costs only one log record, so snapshots can be more frequent.
 */
const SNAPSHOT_ENTRIES = 100_000;
const DURABLE_SNAPSHOT_ENTRIES = 10_000;
const SNAPSHOT_BYTES = 64 * 1024 * 1024;
const TRAILING_ENTRIES = 1_000;
const TRAILING_BYTES = 64 * 1024 * 1024;
/** The cumulative size of the log is sampled every `min(snapshotBytes, trailingBytes) / SAMPLE_COUNT` bytes. */
const SAMPLE_COUNT = 64;

/** Size of all commands applied up to `index`. */
interface Sample {
  readonly index: number;
  readonly totalBytes: number;
}

const sampleCodec = record<Sample>({ index: varint, totalBytes: varint });

/** `onApplied` must be called for every applied entry, in order. */
export class Retention extends SerializableState {
  readonly #snapshotEntries: number;
  readonly #snapshotBytes: number;
  readonly #trailingEntries: number;
  readonly #trailingBytes: number;
  readonly #sampleIntervalBytes: number;
  /** Forces a snapshot once this index is applied, regardless of the limits. */
  forcedSnapshotIndex = 0;
  #totalBytes = 0;
  /** Samples in ascending order of index. */
  #samples: Sample[] = [{ index: 0, totalBytes: 0 }];

  constructor(options: RetentionOptions, isDurable: boolean) {
    super();
    const { snapshotEntries, snapshotBytes, trailingEntries, trailingBytes } = options;
    this.#snapshotEntries = snapshotEntries ?? (isDurable ? DURABLE_SNAPSHOT_ENTRIES : SNAPSHOT_ENTRIES);
    this.#snapshotBytes = snapshotBytes ?? SNAPSHOT_BYTES;
    this.#trailingEntries = trailingEntries ?? TRAILING_ENTRIES;
    this.#trailingBytes = trailingBytes ?? TRAILING_BYTES;
    this.#sampleIntervalBytes = Math.min(this.#snapshotBytes, this.#trailingBytes) / SAMPLE_COUNT;
  }

  onApplied(index: number, bytes: number): void {
    this.#totalBytes += bytes;
    const last = this.#samples.at(-1);
    if (last === undefined || this.#totalBytes - last.totalBytes >= this.#sampleIntervalBytes) {
      this.#samples.push({ index, totalBytes: this.#totalBytes });
    }
  }

  /**
   * Whether a snapshot at `index` is due. `snapshotIndex` is the index of the previous snapshot, and `estimatedBytes`
   * is the expected size of the new snapshot.
   */
  isSnapshotDue(snapshotIndex: number, index: number, estimatedBytes = 0): boolean {
    if (index - snapshotIndex >= this.#snapshotEntries) return true;
    if (index <= snapshotIndex) return false;
    if (snapshotIndex < this.forcedSnapshotIndex && index >= this.forcedSnapshotIndex) return true;
    return this.#totalBytes - this.#sampleAt(snapshotIndex).totalBytes >= Math.max(this.#snapshotBytes, estimatedBytes);
  }

  /** Returns the last index that may be dropped from memory, now that there is a snapshot at `snapshotIndex`. */
  compactionLimit(snapshotIndex: number): number {
    const sizeLimitSample = this.#samples.findLast(
      ({ totalBytes }) => this.#totalBytes - totalBytes >= this.#trailingBytes,
    );
    const compactionLimit = Math.max(
      0,
      snapshotIndex - this.#trailingEntries,
      Math.min(snapshotIndex, sizeLimitSample?.index ?? 0),
    );
    const firstRetainedSample = this.#samples.indexOf(this.#sampleAt(compactionLimit));
    this.#samples = this.#samples.slice(Math.max(0, firstRetainedSample));
    return compactionLimit;
  }

  /** Returns the last sample at or before `index`, or else the first sample. */
  #sampleAt(index: number): Sample {
    return this.#samples.findLast((sample) => sample.index <= index) ?? (this.#samples[0] as Sample);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.forcedSnapshotIndex = field(varint, this.forcedSnapshotIndex);
    this.#totalBytes = field(varint, this.#totalBytes);
    this.#samples = field(list(sampleCodec), this.#samples);
  }
}
