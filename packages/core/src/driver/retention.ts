/**
 * Decides when to make the next snapshot, and which entries to keep in memory afterwards for peers that are slightly behind. Both depend
 * on the number of entries and on their size, because entries fill memory and a restart must read them again. With a durable store, a
 * log record that names the store takes the place of a snapshot.
 */
import { type Archive, Archived, list, record, varint } from '../consensus/codecs.ts';

export interface RetentionOptions {
  /** Number of entries after which the next snapshot is due. Default: 100,000, or 10,000 with a durable store. */
  readonly snapshotEntries?: number;
  /** Bytes of commands after which the next snapshot is due, but at least the size of the last snapshot. Default: 64 MiB. */
  readonly snapshotBytes?: number;
  /** Maximum number of entries from before a snapshot that stay in memory, for peers that are slightly behind. Default: 1,000. */
  readonly trailingEntries?: number;
  /** Maximum size of these entries. Default: 64 MiB. */
  readonly trailingBytes?: number;
}

/** A snapshot writes the whole state, but naming a store in the log writes only one record. */
const SNAPSHOT_ENTRIES = 100_000;
const STORE_ENTRIES = 10_000;
const SNAPSHOT_BYTES = 64 * 1024 * 1024;
const TRAILING_ENTRIES = 1_000;
const TRAILING_BYTES = 64 * 1024 * 1024;
/** Number of marks in the smaller of the two byte limits. It determines how exactly sizes are known. */
const MARKS = 64;

/** Size of all commands applied up to `index`. */
interface Mark {
  readonly index: number;
  readonly totalBytes: number;
}

const MARK = record<Mark>({ index: varint, totalBytes: varint });

/** Hears of every applied entry, in order. */
export class Retention extends Archived {
  readonly #snapshotEntries: number;
  readonly #snapshotBytes: number;
  readonly #trailingEntries: number;
  readonly #trailingBytes: number;
  readonly #markBytes: number;
  /** A snapshot that contains this entry is due, whatever the sizes say. */
  wantedIndex = 0;
  #totalBytes = 0;
  /** Ascending. */
  #marks: Mark[] = [{ index: 0, totalBytes: 0 }];

  constructor(options: RetentionOptions, isDurable: boolean) {
    super();
    const { snapshotEntries, snapshotBytes, trailingEntries, trailingBytes } = options;
    this.#snapshotEntries = snapshotEntries ?? (isDurable ? STORE_ENTRIES : SNAPSHOT_ENTRIES);
    this.#snapshotBytes = snapshotBytes ?? SNAPSHOT_BYTES;
    this.#trailingEntries = trailingEntries ?? TRAILING_ENTRIES;
    this.#trailingBytes = trailingBytes ?? TRAILING_BYTES;
    this.#markBytes = Math.min(this.#snapshotBytes, this.#trailingBytes) / MARKS;
  }

  onApplied(index: number, bytes: number): void {
    this.#totalBytes += bytes;
    const last = this.#marks.at(-1);
    if (last === undefined || this.#totalBytes - last.totalBytes >= this.#markBytes) {
      this.#marks.push({ index, totalBytes: this.#totalBytes });
    }
  }

  /** Whether a snapshot at `index`, which takes about `costBytes` to write, is due after the last one at `named`. */
  isDue(named: number, index: number, costBytes = 0): boolean {
    if (index - named >= this.#snapshotEntries) return true;
    if (index <= named) return false;
    if (named < this.wantedIndex && index >= this.wantedIndex) return true;
    return this.#totalBytes - this.#markAt(named).totalBytes >= Math.max(this.#snapshotBytes, costBytes);
  }

  /** Returns the last index that may leave memory, now that there is a snapshot at `named`. */
  through(named: number): number {
    const light = this.#marks.findLast(({ totalBytes }) => this.#totalBytes - totalBytes >= this.#trailingBytes);
    const through = Math.max(0, named - this.#trailingEntries, Math.min(named, light?.index ?? 0));
    const kept = this.#marks.indexOf(this.#markAt(through));
    this.#marks = this.#marks.slice(Math.max(0, kept));
    return through;
  }

  /** Returns the last mark at or before `index`, or else the first mark. */
  #markAt(index: number): Mark {
    return this.#marks.findLast((mark) => mark.index <= index) ?? (this.#marks[0] as Mark);
  }

  archive(field: Archive): void {
    this.wantedIndex = field(varint, this.wantedIndex);
    this.#totalBytes = field(varint, this.#totalBytes);
    this.#marks = field(list(MARK), this.#marks);
  }
}
