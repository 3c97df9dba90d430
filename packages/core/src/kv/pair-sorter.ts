/** Sorts key-value pairs in bounded steps, because sorting a million of them in one go would block a member. */
import { compareBytes } from '../base/bytes.ts';
import type { KeyValue } from './request.ts';

/** A sorted sequence of pairs. */
interface Run {
  readonly pairs: KeyValue[];
  /** The merge depth, which is 0 for a new batch. Runs of the same level have about the same length. */
  readonly level: number;
}

interface Merge {
  readonly left: Run;
  readonly right: Run;
  readonly pairs: KeyValue[];
  leftIndex: number;
  rightIndex: number;
}

/** An incremental merge sort that keeps only the first `maxCount` pairs. */
export class PairSorter {
  readonly #compare: (a: KeyValue, b: KeyValue) => number;
  readonly #maxCount: number;
  readonly #pairsPerStep: number;
  readonly #runs: Run[] = [];
  #merge: Merge | null = null;

  /** Pairs that `compare` considers equal are ordered by key. */
  constructor(compare: (a: KeyValue, b: KeyValue) => number, maxCount: number, pairsPerStep: number) {
    this.#pairsPerStep = pairsPerStep;
    this.#compare = (a, b) => compare(a, b) || compareBytes(a.key, b.key);
    this.#maxCount = maxCount;
  }

  /** Adds a batch of pairs. Before each batch, call `step` until it returns true. */
  add(pairs: KeyValue[]): void {
    this.#push(pairs.sort(this.#compare), 0);
  }

  /**
   * Performs a bounded amount of merge work. Returns true if no merge is pending. `isInputDone` means that no more
   * pairs will be added.
   */
  step(isInputDone: boolean): boolean {
    this.#merge ??= this.#nextMerge(isInputDone);
    if (this.#merge === null) return true;
    const merge = this.#merge;
    const { left, right, pairs } = merge;
    const mergedLength = Math.min(this.#maxCount, left.pairs.length + right.pairs.length);
    for (const stepEnd = Math.min(mergedLength, pairs.length + this.#pairsPerStep); pairs.length < stepEnd;) {
      const [a, b] = [left.pairs[merge.leftIndex], right.pairs[merge.rightIndex]];
      const isLeft = b === undefined || (a !== undefined && this.#compare(a, b) <= 0);
      pairs.push((isLeft ? a : b) as KeyValue);
      if (isLeft) merge.leftIndex++;
      else merge.rightIndex++;
    }
    if (pairs.length < mergedLength) return false;
    this.#merge = null;
    this.#push(pairs, Math.max(left.level, right.level) + 1);
    return false;
  }

  /** Number of pairs that the sorter currently holds. */
  get size(): number {
    const mergingCount = this.#merge === null ? 0 : this.#merge.left.pairs.length + this.#merge.right.pairs.length;
    return this.#runs.reduce((sum, { pairs }) => sum + pairs.length, mergingCount);
  }

  /** All pairs in order, once the last step is done. */
  get sortedPairs(): readonly KeyValue[] {
    return this.#runs[0]?.pairs ?? [];
  }

  #push(pairs: KeyValue[], level: number): void {
    this.#runs.push({ pairs: pairs.length > this.#maxCount ? pairs.slice(0, this.#maxCount) : pairs, level });
  }

  /**
   * Picks the next two runs to merge, or returns null. Until the input is done, only runs of similar length are merged,
   * so that each pair is moved O(log n) times.
   */
  #nextMerge(isInputDone: boolean): Merge | null {
    const [left, right] = this.#runs.slice(-2);
    if (left === undefined || right === undefined || (!isInputDone && left.level > right.level)) return null;
    this.#runs.length -= 2;
    return { left, right, pairs: [], leftIndex: 0, rightIndex: 0 };
  }
}
