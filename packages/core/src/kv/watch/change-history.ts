/**
 * An in-memory index of the changes that were evicted from `RecentChanges`, in revision order. With this index, a
 * resumed watch that covers many keys reads only what has changed, instead of every version of those keys. The index
 * holds no values, and is empty after a restart.
 */
import type { KeyRange } from '../bounds.ts';
import { isWithin } from '../bounds.ts';
import type { Version } from '../version.ts';

export interface HistoryLimits {
  /** Maximum number of changes. */
  readonly changes: number;
  /** Maximum size of all keys together. */
  readonly keysBytes: number;
}

/** A ring buffer in which new changes evict the oldest. Each change keeps its sequence number until it is evicted. */
export class ChangeHistory {
  readonly #keyBuffer: Uint8Array;
  readonly #keyOffsets: Uint32Array;
  readonly #keyLengths: Uint32Array;
  readonly #revisions: Float64Array;
  readonly #subRevisions: Uint32Array;
  #writeOffset = 0;
  /** Sequence number of the oldest change. */
  #firstSequence = 0;
  /** Sequence number of the next change. */
  #nextSequence = 0;
  #fromRevision = 0;
  #throughRevision = -1;

  constructor({ changes, keysBytes }: HistoryLimits) {
    // The operating system commits this memory only when it is written.
    this.#keyBuffer = new Uint8Array(keysBytes);
    this.#keyOffsets = new Uint32Array(changes);
    this.#keyLengths = new Uint32Array(changes);
    this.#revisions = new Float64Array(changes);
    this.#subRevisions = new Uint32Array(changes);
  }

  /**
   * Appends all changes in revisions [from, through]. If this would leave a gap, the older changes are dropped first.
   */
  add(versions: readonly Version[], from: number, through: number): void {
    if (from !== this.#throughRevision + 1) this.#restart(from);
    for (const version of versions) this.#append(version);
    this.#throughRevision = through;
  }

  /**
   * Returns the sequence number of the first change at or after revision `from`, or null if the history does not cover
   * [from, through].
   */
  find(from: number, through: number): number | null {
    if (from < this.#fromRevision || through > this.#throughRevision) return null;
    let [low, high] = [this.#firstSequence, this.#nextSequence];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.#revisionAt(middle) < from) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the number of changes from this sequence number on. */
  countFrom(sequence: number): number {
    return this.#nextSequence - sequence;
  }

  /**
   * Scans the next `maxCount` changes up to revision `through`, and visits those within `keys`. Returns the sequence
   * number at which to continue. Returns `done` if no changes remain, and `lost` if the change at `sequence` has been
   * evicted.
   */
  read(
    sequence: number,
    maxCount: number,
    { keys, through }: { readonly keys: KeyRange; readonly through: number },
    visit: (key: Uint8Array, revision: number, subRevision: number) => void,
  ): number | 'done' | 'lost' {
    if (sequence < this.#firstSequence) return 'lost';
    const end = Math.min(this.#nextSequence, sequence + maxCount);
    for (let current = sequence; current < end; current++) {
      const slot = current % this.#keyOffsets.length;
      const revision = this.#revisions[slot] as number;
      if (revision > through) return 'done';
      const start = this.#keyOffsets[slot] as number;
      const key = this.#keyBuffer.subarray(start, start + (this.#keyLengths[slot] as number));
      if (isWithin(keys, key)) visit(key, revision, this.#subRevisions[slot] as number);
    }
    return end === this.#nextSequence ? 'done' : end;
  }

  #revisionAt(sequence: number): number {
    return this.#revisions[sequence % this.#revisions.length] as number;
  }

  #append({ key, modRevision, sub }: Version): void {
    if (this.#nextSequence - this.#firstSequence === this.#keyOffsets.length) this.#evictOldest();
    if (!this.#makeRoom(key.length)) return this.#restart(modRevision + 1);
    const slot = this.#nextSequence++ % this.#keyOffsets.length;
    this.#keyBuffer.set(key, this.#writeOffset);
    this.#keyOffsets[slot] = this.#writeOffset;
    this.#keyLengths[slot] = key.length;
    this.#revisions[slot] = modRevision;
    this.#subRevisions[slot] = sub;
    this.#writeOffset += key.length;
  }

  /** Evicts changes to make space for a key. Returns false if the key is larger than the ring buffer. */
  #makeRoom(length: number): boolean {
    if (length > this.#keyBuffer.length) return false;
    if (this.#writeOffset + length > this.#keyBuffer.length) {
      this.#evictByteRange(this.#writeOffset, this.#keyBuffer.length);
      this.#writeOffset = 0;
    }
    this.#evictByteRange(this.#writeOffset, this.#writeOffset + length);
    return true;
  }

  #evictByteRange(from: number, to: number): void {
    while (this.#firstSequence < this.#nextSequence) {
      const start = this.#keyOffsets[this.#firstSequence % this.#keyOffsets.length] as number;
      if (start < from || start >= to) return;
      this.#evictOldest();
    }
  }

  #evictOldest(): void {
    // Other changes of this revision may remain, but the revision is now incomplete.
    this.#fromRevision = this.#revisionAt(this.#firstSequence++) + 1;
  }

  #restart(from: number): void {
    this.#firstSequence = this.#nextSequence;
    this.#writeOffset = 0;
    this.#fromRevision = from;
  }
}
