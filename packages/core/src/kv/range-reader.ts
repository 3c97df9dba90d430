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
  /** The source of the key-value pairs, or null for a count-only request. */
  readonly #pairs: PairSource | null;
  #counter: KeyCounter | null = null;
  #count: number | null = null;

  constructor(request: RangeRequest, view: VersionsView, countCache: CountCache, stepSize = DEFAULT_STEP_SIZE) {
    const { key, rangeEnd, revision = 0, countOnly = false } = request;
    this.#range = { from: key, to: upperBound(key, rangeEnd) };
    this.#revision = revision > 0 ? revision : view.revision;
    this.#countCache = countCache;
    this.#stepSize = stepSize;
    this.#pairs = countOnly
      ? null
      : createPairSource(request, { range: this.#range, revision: this.#revision, stepSize }, view);
  }

  /**
   * Whether the request's limit truncated the result. `more`, `count` and `problem` are valid only once `isDone` is
   * true.
   */
  get more(): boolean {
    return this.#pairs?.more ?? false;
  }

  /** Number of keys in the range. */
  get count(): number {
    return this.#count ?? 0;
  }

  /** The error that the read fails with, or null. */
  get problem(): KvErrorCode | null {
    return this.#pairs?.problem ?? null;
  }

  get isSorted(): boolean {
    return this.#pairs?.isSorted ?? false;
  }

  get isDone(): boolean {
    return this.#count !== null || this.problem !== null;
  }

  /** Runs the next step, and returns the pairs found, if any. */
  next(view: VersionsView): readonly KeyValue[] {
    const pairs = this.#pairs?.isDone === false ? this.#pairs.next(view) : NO_PAIRS;
    // Counting gets a separate step, unless nothing is left to count.
    if (pairs === NO_PAIRS || (this.#pairs?.isDone === true && isEmpty(this.#pairs.rest))) this.#countRest(view);
    return pairs;
  }

  /** Counts the keys in the part of the range that the pair source did not scan. */
  #countRest(view: VersionsView): void {
    const { walked = 0, rest = this.#range } = this.#pairs ?? {};
    if (this.#counter === null) {
      const cached = this.#countCache.get(this.#revision, this.#range);
      if (cached !== undefined) return this.#cacheCount(cached);
      this.#counter = new KeyCounter(rest, this.#revision, this.#stepSize);
    }
    if (!this.#counter.step(view)) return;
    this.#count = walked + this.#counter.count;
    if (this.#counter.stepCount > 1) this.#cacheCount(this.#count);
  }

  /** Caches an expensive count, and the count for the client's next page. */
  #cacheCount(count: number): void {
    this.#count = count;
    this.#countCache.add(this.#revision, this.#range, count);
    const next = this.#pairs?.more === true ? this.#pairs.nextPage : null;
    if (next !== null) this.#countCache.add(this.#revision, next.range, count - next.before);
  }

  /** Returns an independent source of the remaining pairs, or null if creating one would be too expensive. */
  forkRemaining(): PairSource | null {
    return this.#pairs?.copy() ?? null;
  }
}
