/** Tracks which seeds are pending, running and done. */

/** An inclusive range. */
export type SeedRange = readonly [first: number, last: number];

export class SeedLedger {
  readonly #last: number;
  #done: SeedRange[];
  #next: number;
  #remaining: number;

  /** Covers `seeds` seeds (which may be Infinity) starting at `from`, except those already done. */
  constructor(from: number, seeds: number, done: readonly SeedRange[] = []) {
    this.#next = from;
    this.#last = from + seeds - 1;
    this.#done = mergeRanges(done);
    const within = this.#done.map(([first, last]) => Math.min(last, this.#last) - Math.max(first, from) + 1);
    this.#remaining = seeds - within.reduce((sum, count) => sum + Math.max(0, count), 0);
  }

  /** The number of seeds that are neither done nor running. */
  get left(): number {
    return this.#remaining;
  }

  /** Sorted ranges without overlap. */
  get done(): readonly SeedRange[] {
    return this.#done;
  }

  /** Claims the next range, of at most `max` seeds. Returns null if there are no more. */
  claim(max: number): { readonly from: number; readonly seeds: number } | null {
    const enclosing = this.#done.find(([first, last]) => first <= this.#next && this.#next <= last);
    if (enclosing !== undefined) this.#next = enclosing[1] + 1;
    const from = this.#next;
    const nextDone = this.#done.find(([first]) => first > from)?.[0] ?? Number.POSITIVE_INFINITY;
    const seeds = Math.min(Math.max(1, max), this.#last - from + 1, nextDone - from);
    if (seeds <= 0) return null;
    this.#next = from + seeds;
    this.#remaining -= seeds;
    return { from, seeds };
  }

  finish(from: number, seeds: number): void {
    if (seeds > 0) this.#done = mergeRanges([...this.#done, [from, from + seeds - 1]]);
  }
}

function mergeRanges(ranges: readonly SeedRange[]): SeedRange[] {
  const result: SeedRange[] = [];
  for (const [first, last] of [...ranges].sort((a, b) => a[0] - b[0])) {
    const before = result.at(-1);
    if (before !== undefined && first <= before[1] + 1)
      result[result.length - 1] = [before[0], Math.max(before[1], last)];
    else result.push([first, last]);
  }
  return result;
}
