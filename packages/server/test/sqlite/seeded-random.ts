import { randomAt, scaleRandom } from '@polder/core/internal';

/** A stream of random choices that depends only on its seed. */
export class SeededRandom {
  readonly #seed: number;
  #drawCount = 0;

  constructor(seed: number) {
    this.#seed = seed;
  }

  /** Returns an integer in [0, bound). */
  intBelow(bound: number): number {
    return scaleRandom(randomAt(this.#seed, 0, 0, this.#drawCount++), bound);
  }

  /** Returns an integer in [min, max]. */
  intBetween(min: number, max: number): number {
    return min + this.intBelow(max - min + 1);
  }

  /** Returns true with this probability. */
  chance(probability: number): boolean {
    return this.intBelow(1_000) < probability * 1_000;
  }

  pick<const Value>(values: readonly Value[]): Value {
    return values[this.intBelow(values.length)] as Value;
  }

  /** Returns between `min` and `max` results of `create`. */
  list<Value>(min: number, max: number, create: (index: number) => Value): Value[] {
    return Array.from({ length: this.intBetween(min, max) }, (_, index) => create(index));
  }
}
