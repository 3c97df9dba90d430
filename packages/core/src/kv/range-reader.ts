/**
 * Serves a range request in steps of about a millisecond. For log entries, `execute-range.ts` computes the same result
 * in a single step.
 */
import { isEmpty, type KeyRange, upperBound } from './bounds.ts';
import type { KvErrorCode } from './errors.ts';
import { type CountCache, KeyCounter } from './key-count.ts';
import { createPairSource, type PairSource } from './range-pairs.ts';
import type { KeyValue, RangeRequest } from './request.ts';
import { DEFAULT_STEP_SIZE, type StepSize } from './step-size.ts';
import type { VersionsView } from './versioned-store.ts';

const NO_PAIRS: readonly KeyValue[] = [];

export class RangeReader {
  readonly #range: KeyRange;
  readonly #revision: number;
  readonly #countCache: CountCache;
  readonly #stepSize: StepSize;
  readonly #skipsCount: boolean;
  /** The source of the key-value pairs, or null for a count-only request. */
  readonly #pairSource: PairSource | null;
  #counter: KeyCounter | null = null;
  #count: number | null = null;

  constructor(request: RangeRequest, view: VersionsView, countCache: CountCache, stepSize = DEFAULT_STEP_SIZE) {
    const { key, rangeEnd, revision = 0, countOnly = false, skipCount = false } = request;
    this.#range = { from: key, to: upperBound(key, rangeEnd) };
    this.#revision = revision > 0 ? revision : view.revision;
    this.#countCache = countCache;
    this.#stepSize = stepSize;
    this.#skipsCount = skipCount && !countOnly;
    this.#pairSource = countOnly
      ? null
      : createPairSource(request, { range: this.#range, revision: this.#revision, stepSize });
  }

  /**
   * Whether the request's limit truncated the result. `more`, `count` and `errorCode` are valid only once `isDone` is
   * true.
   */
  get more(): boolean {
    return this.#pairSource?.more ?? false;
  }

  /** Number of keys in the range, or 0 with `skipCount`. */
  get count(): number {
    return this.#count ?? 0;
  }

  /** The error that the read fails with, or null. */
  get errorCode(): KvErrorCode | null {
    return this.#pairSource?.errorCode ?? null;
  }

  get isSorted(): boolean {
    return this.#pairSource?.isSorted ?? false;
  }

  get isDone(): boolean {
    if (this.#skipsCount) return this.#pairSource?.isDone === true;
    return this.#count !== null || this.errorCode !== null;
  }

  /** Runs the next step, and returns the pairs found, if any. */
  next(view: VersionsView): readonly KeyValue[] {
    const pairs = this.#pairSource?.isDone === false ? this.#pairSource.next(view) : NO_PAIRS;
    if (this.#skipsCount) return pairs;
    // Counting gets a separate step, unless nothing is left to count.
    if (pairs === NO_PAIRS || (this.#pairSource?.isDone === true && isEmpty(this.#pairSource.remainingRange)))
      this.#countRest(view);
    return pairs;
  }

  /** Counts the keys in the part of the range that the pair source did not scan. */
  #countRest(view: VersionsView): void {
    const { scannedCount = 0, remainingRange = this.#range } = this.#pairSource ?? {};
    if (this.#counter === null) {
      const cached = this.#countCache.get(this.#revision, this.#range);
      if (cached !== undefined) return this.#cacheCount(cached);
      this.#counter = new KeyCounter(remainingRange, this.#revision, this.#stepSize);
    }
    if (!this.#counter.step(view)) return;
    this.#count = scannedCount + this.#counter.count;
    if (this.#counter.stepCount > 1) this.#cacheCount(this.#count);
  }

  /** Caches a count that was expensive to compute. Also caches the count of the range that the next page will read. */
  #cacheCount(count: number): void {
    this.#count = count;
    this.#countCache.add(this.#revision, this.#range, count);
    const next = this.#pairSource?.more === true ? this.#pairSource.nextPage : null;
    if (next !== null) this.#countCache.add(this.#revision, next.range, count - next.precedingKeyCount);
  }

  /** Returns an independent source of the remaining pairs, or null if creating one would be too expensive. */
  forkRemaining(): PairSource | null {
    return this.#pairSource?.copy() ?? null;
  }
}
