import { ClientError } from '../support/error.ts';

const MIN_FACTOR = 1 / 256;
const GROWTH = 1.1;

/** Adapts a worker's batches to the members' request limit, which clients cannot ask for. */
export class BatchScale {
  #factor = 1;

  apply(size: number): number {
    return Math.ceil(size * this.#factor);
  }

  /**
   * Resolves with null if the request was too large. Batches then halve, and grow back with each success. Throws
   * `TooLarge` if even the smallest batch fails.
   */
  async attempt<Result>(request: Promise<Result>): Promise<Result | null> {
    try {
      const result = await request;
      this.#factor = Math.min(1, this.#factor * GROWTH);
      return result;
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'TooLarge' || this.#factor < MIN_FACTOR) throw error;
      this.#factor /= 2;
      return null;
    }
  }

  reset(): void {
    this.#factor = 1;
  }
}
