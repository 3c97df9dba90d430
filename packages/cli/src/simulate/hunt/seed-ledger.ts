/** Tracks which seeds are pending, running and done. */

/** An inclusive range. */
export type SeedRange = readonly [first: number, last: number];

export class SeedLedger {
  readonly #lastSeed: number;
  #doneRanges: SeedRange[];
  #nextSeed: number;
  #pendingCount: number;

  /** Tracks `seedCount` seeds (possibly Infinity), starting at `firstSeed`. Seeds in `doneRanges` are skipped. */
  constructor(firstSeed: number, seedCount: number, doneRanges: readonly SeedRange[] = []) {
    this.#nextSeed = firstSeed;
    this.#lastSeed = firstSeed + seedCount - 1;
    this.#doneRanges = mergeRanges(doneRanges);
    const overlaps = this.#doneRanges.map(
      ([first, last]) => Math.min(last, this.#lastSeed) - Math.max(first, firstSeed) + 1,
    );
    this.#pendingCount = seedCount - overlaps.reduce((sum, count) => sum + Math.max(0, count), 0);
  }

  /** The number of seeds that are neither done nor running. */
  get pendingCount(): number {
    return this.#pendingCount;
  }

  /** The finished seeds, as sorted ranges without overlap. */
  get doneRanges(): readonly SeedRange[] {
    return this.#doneRanges;
  }

  /** Claims the next range of up to `maxCount` seeds. Returns null if no seeds are pending. */
  claim(maxCount: number): { readonly from: number; readonly seeds: number } | null {
    const enclosingRange = this.#doneRanges.find(([first, last]) => first <= this.#nextSeed && this.#nextSeed <= last);
    if (enclosingRange !== undefined) this.#nextSeed = enclosingRange[1] + 1;
    const from = this.#nextSeed;
    const nextDoneSeed = this.#doneRanges.find(([first]) => first > from)?.[0] ?? Number.POSITIVE_INFINITY;
    const seeds = Math.min(Math.max(1, maxCount), this.#lastSeed - from + 1, nextDoneSeed - from);
    if (seeds <= 0) return null;
    this.#nextSeed = from + seeds;
    this.#pendingCount -= seeds;
    return { from, seeds };
  }

  markDone(firstSeed: number, seedCount: number): void {
    if (seedCount > 0) this.#doneRanges = mergeRanges([...this.#doneRanges, [firstSeed, firstSeed + seedCount - 1]]);
  }
}

function mergeRanges(ranges: readonly SeedRange[]): SeedRange[] {
  const result: SeedRange[] = [];
  for (const [first, last] of [...ranges].sort((a, b) => a[0] - b[0])) {
    const previous = result.at(-1);
    if (previous !== undefined && first <= previous[1] + 1)
      result[result.length - 1] = [previous[0], Math.max(previous[1], last)];
    else result.push([first, last]);
  }
  return result;
}
