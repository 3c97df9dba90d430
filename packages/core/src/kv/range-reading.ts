/**
 * Answers a range request in steps of about a millisecond. `execute-range.ts` gives the same answer in one go, as entries
 * of the log need it.
 */
import { isEmpty, type KeyRange, upperBound } from './bounds.ts';
import type { KvErrorCode } from './errors.ts';
import { KeyCount, type KnownCounts } from './key-count.ts';
import { type Pairs, pairsOf } from './range-pairs.ts';
import type { KeyValue, RangeRequest } from './request.ts';
import { STEP, type StepSize } from './step-size.ts';
import type { VersionsView } from './versioned-store.ts';

const NO_PAIRS: readonly KeyValue[] = [];

export class RangeReading {
  readonly #range: KeyRange;
  readonly #revision: number;
  readonly #known: KnownCounts;
  readonly #size: StepSize;
  /** null: only the number of keys is wanted. */
  readonly #pairs: Pairs | null;
  #counting: KeyCount | null = null;
  #count: number | null = null;

  constructor(request: RangeRequest, view: VersionsView, known: KnownCounts, size = STEP) {
    const { key, rangeEnd, revision = 0, countOnly = false } = request;
    this.#range = { from: key, to: upperBound(key, rangeEnd) };
    this.#revision = revision > 0 ? revision : view.revision;
    this.#known = known;
    this.#size = size;
    this.#pairs = countOnly ? null : pairsOf(request, { range: this.#range, revision: this.#revision, size }, view);
  }

  /** Whether there are more pairs than the limit of the request. Known at the end, like `count` and `problem`. */
  get more(): boolean {
    return this.#pairs?.more ?? false;
  }

  /** Number of keys in the range. */
  get count(): number {
    return this.#count ?? 0;
  }

  /** Why the read is rejected; null: it is not. */
  get problem(): KvErrorCode | null {
    return this.#pairs?.problem ?? null;
  }

  get isSorted(): boolean {
    return this.#pairs?.isSorted ?? false;
  }

  get isDone(): boolean {
    return this.#count !== null || this.problem !== null;
  }

  /** Does the next step. Returns the pairs that it has found, perhaps none. */
  next(view: VersionsView): readonly KeyValue[] {
    const pairs = this.#pairs?.isDone === false ? this.#pairs.next(view) : NO_PAIRS;
    // Counting takes a step of its own, unless nothing is left to count.
    if (pairs === NO_PAIRS || (this.#pairs?.isDone === true && isEmpty(this.#pairs.rest))) this.#countRest(view);
    return pairs;
  }

  /** Counts the keys that were not looked at for the pairs. */
  #countRest(view: VersionsView): void {
    const { walked = 0, rest = this.#range } = this.#pairs ?? {};
    if (this.#counting === null) {
      const known = this.#known.get(this.#revision, this.#range);
      if (known !== undefined) return this.#remember(known);
      this.#counting = new KeyCount(rest, this.#revision, this.#size);
    }
    if (!this.#counting.step(view)) return;
    this.#count = walked + this.#counting.value;
    if (this.#counting.steps > 1) this.#remember(this.#count);
  }

  /** Remembers a count that takes long, and the count for the client's next page. */
  #remember(count: number): void {
    this.#count = count;
    this.#known.add(this.#revision, this.#range, count);
    const next = this.#pairs?.more === true ? this.#pairs.nextPage : null;
    if (next !== null) this.#known.add(this.#revision, next.range, count - next.before);
  }

  /** Returns the pairs that follow, to read them a second time; null: that would take too much time. */
  following(): Pairs | null {
    return this.#pairs?.copy() ?? null;
  }
}
