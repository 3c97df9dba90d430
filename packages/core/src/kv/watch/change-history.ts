/**
 * An in-memory index of the changes that were evicted from `RecentChanges`, in revision order. With it, a resumed watch
 * over many keys reads only what has changed, instead of every version of its keys. The index holds no values, and is
 * empty after a restart.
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
  readonly #keys: Uint8Array;
  readonly #starts: Uint32Array;
  readonly #lengths: Uint32Array;
  readonly #revisions: Float64Array;
  readonly #subRevisions: Uint32Array;
  #keysEnd = 0;
  /** Sequence number of the oldest change. */
  #firstSequence = 0;
  /** Sequence number of the next change. */
  #nextSequence = 0;
  #fromRevision = 0;
  #throughRevision = -1;

  constructor({ changes, keysBytes }: HistoryLimits) {
    // The operating system commits this memory only when it is written.
    this.#keys = new Uint8Array(keysBytes);
    this.#starts = new Uint32Array(changes);
    this.#lengths = new Uint32Array(changes);
    this.#revisions = new Float64Array(changes);
    this.#subRevisions = new Uint32Array(changes);
  }

  /** Appends all changes of revisions [from, through]. After a gap in the revisions, the older changes are dropped. */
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
   * number at which to continue, `done` if there are no more, or `lost` if they have been evicted.
   */
  read(
    sequence: number,
    maxCount: number,
    { keys, through }: { readonly keys: KeyRange; readonly through: number },
    visit: (key: Uint8Array, revision: number, sub: number) => void,
  ): number | 'done' | 'lost' {
    if (sequence < this.#firstSequence) return 'lost';
    const end = Math.min(this.#nextSequence, sequence + maxCount);
    for (let current = sequence; current < end; current++) {
      const slot = current % this.#starts.length;
      const revision = this.#revisions[slot] as number;
      if (revision > through) return 'done';
      const start = this.#starts[slot] as number;
      const key = this.#keys.subarray(start, start + (this.#lengths[slot] as number));
      if (isWithin(keys, key)) visit(key, revision, this.#subRevisions[slot] as number);
    }
    return end === this.#nextSequence ? 'done' : end;
  }

  #revisionAt(sequence: number): number {
    return this.#revisions[sequence % this.#revisions.length] as number;
  }

  #append({ key, modRevision, sub }: Version): void {
    if (this.#nextSequence - this.#firstSequence === this.#starts.length) this.#dropFirst();
    if (!this.#makeRoom(key.length)) return this.#restart(modRevision + 1);
    const slot = this.#nextSequence++ % this.#starts.length;
    this.#keys.set(key, this.#keysEnd);
    this.#starts[slot] = this.#keysEnd;
    this.#lengths[slot] = key.length;
    this.#revisions[slot] = modRevision;
    this.#subRevisions[slot] = sub;
    this.#keysEnd += key.length;
  }

  /** Evicts changes to make space for a key. Returns false if the key is larger than the ring buffer. */
  #makeRoom(length: number): boolean {
    if (length > this.#keys.length) return false;
    if (this.#keysEnd + length > this.#keys.length) {
      this.#dropWithin(this.#keysEnd, this.#keys.length);
      this.#keysEnd = 0;
    }
    this.#dropWithin(this.#keysEnd, this.#keysEnd + length);
    return true;
  }

  #dropWithin(from: number, to: number): void {
    while (this.#firstSequence < this.#nextSequence) {
      const start = this.#starts[this.#firstSequence % this.#starts.length] as number;
      if (start < from || start >= to) return;
      this.#dropFirst();
    }
  }

  #dropFirst(): void {
    // Other changes of this revision may remain, but the history no longer covers it completely.
    this.#fromRevision = this.#revisionAt(this.#firstSequence++) + 1;
  }

  #restart(from: number): void {
    this.#firstSequence = this.#nextSequence;
    this.#keysEnd = 0;
    this.#fromRevision = from;
  }
}
