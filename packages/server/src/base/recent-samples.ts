export const SAMPLE_COUNT = 25;

/** The latest samples of a quantity. Its statistics are 0 while there are none. */
export class RecentSamples {
  readonly #values: number[] = [];

  add(value: number): void {
    if (this.#values.push(value) > SAMPLE_COUNT) this.#values.shift();
  }

  get latest(): number {
    return this.#values.at(-1) ?? 0;
  }

  get mean(): number {
    return this.#values.reduce((sum, value) => sum + value / this.#values.length, 0);
  }

  /** Samples that are still missing count as 0, so that the first few prove nothing. */
  get median(): number {
    return this.#getNthLargest(SAMPLE_COUNT / 2);
  }

  get upperOctile(): number {
    return this.#getNthLargest(this.#values.length / 8);
  }

  #getNthLargest(rank: number): number {
    return this.#values.toSorted((a, b) => b - a)[Math.floor(rank)] ?? 0;
  }
}
