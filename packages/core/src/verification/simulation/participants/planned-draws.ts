import { assert } from '../../../base/assert.ts';

/** The maximum number of random values per step. Without a limit, a loop until a certain value would never end. */
export const DRAWS_MAX = 32;

/** The random numbers of one step of an exploration. */
export class PlannedDraws {
  /** The bound of the first draw for which no number is planned, or 0. The step ends there. */
  missing = 0;
  /** For how long the step has set its timers. */
  readonly delays: number[] = [];
  readonly #planned: readonly number[];
  readonly #others: 'missing' | 'least' | 'most';
  #used = 0;

  /** `others` says what draws return for which no number is planned. */
  constructor(planned: readonly number[], others: 'missing' | 'least' | 'most' = 'missing') {
    this.#planned = planned;
    this.#others = others;
  }

  next(bound: number): number {
    assert(bound >= 1, 'a draw needs a bound of at least 1');
    const planned = this.#planned[this.#used++];
    if (planned !== undefined) return planned;
    if (this.#others !== 'missing' && this.#used <= DRAWS_MAX) return this.#others === 'least' ? 0 : bound - 1;
    this.missing ||= bound;
    throw new Error('no random number is planned');
  }

  /** Lets a participant act until a number is missing. */
  use(act: () => void): void {
    try {
      act();
    } catch (error) {
      if (this.missing === 0) throw error;
    }
  }
}
