import { assert } from '../../../base/assert.ts';

/** The maximum number of random values per step. Without a limit, rejection sampling could loop forever. */
export const MAX_DRAWS = 32;

/**
 * Supplies predetermined random numbers to one step of a participant, so that the model checker can enumerate all
 * outcomes. A *draw* is one request for a random number.
 */
export class PlannedDraws {
  /** If a draw aborted the step because no planned value was left, that draw's exclusive upper bound. Otherwise 0. */
  unplannedBound = 0;
  /** The delays of the timers that the step has set. */
  readonly timerDelaysUs: number[] = [];
  readonly #plannedValues: readonly number[];
  readonly #fallback: 'abort' | 'min' | 'max';
  #drawCount = 0;

  /**
   * `fallback` decides what a draw does once the planned values run out: abort the step, or return the lowest (`min`)
   * or highest (`max`) possible value.
   */
  constructor(plannedValues: readonly number[], fallback: 'abort' | 'min' | 'max' = 'abort') {
    this.#plannedValues = plannedValues;
    this.#fallback = fallback;
  }

  next(bound: number): number {
    assert(bound >= 1, 'a draw needs a bound of at least 1');
    const plannedValue = this.#plannedValues[this.#drawCount++];
    if (plannedValue !== undefined) return plannedValue;
    if (this.#fallback !== 'abort' && this.#drawCount <= MAX_DRAWS) return this.#fallback === 'min' ? 0 : bound - 1;
    this.unplannedBound ||= bound;
    throw new Error('no random number is planned');
  }

  /** Runs `action`. An unplanned draw aborts the step by throwing, and that error is swallowed here. */
  run(action: () => void): void {
    try {
      action();
    } catch (error) {
      if (this.unplannedBound === 0) throw error;
    }
  }
}
