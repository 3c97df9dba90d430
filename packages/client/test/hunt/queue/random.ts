import type { Clock } from '../../../src/support/clock.ts';

/** Makes random choices using the seeded `clock.random()`. */
export class Random {
  readonly #clock: Pick<Clock, 'random'>;

  constructor(clock: Pick<Clock, 'random'>) {
    this.#clock = clock;
  }

  chance(probability: number): boolean {
    return this.#clock.random() < probability;
  }

  /** Returns a whole number from `min` to `max`, both included. */
  between(min: number, max: number): number {
    return min + Math.floor(this.#clock.random() * (max - min + 1));
  }

  /** `choices` must not be empty. */
  pick<const T>(choices: readonly T[]): T {
    return choices[this.between(0, choices.length - 1)] as T;
  }

  /** Keeps each of the choices with this probability. */
  subset<const T>(choices: readonly T[], probability: number): T[] {
    return choices.filter(() => this.chance(probability));
  }
}
