import { randomAt, scaleRandom } from '@polder/core/internal';

/**
 * The purpose of a random stream. Each purpose has its own stream, so extra values taken from one stream do not affect
 * the others.
 */
export const StreamPurpose = {
  latency: 1,
  partitions: 2,
  operations: 3,
  requestDelays: 4,
  sequential: 5,
  lastWriteWins: 6,
  workers: 7,
  processes: 8,
  damage: 9,
} as const;

/**
 * A seeded stream of random numbers. The seed determines the choices but not their timing, because the run uses real
 * time.
 */
export class SeededStream {
  readonly #seed: number;
  readonly #purpose: number;
  #count = 0;

  constructor(seed: number, purpose: (typeof StreamPurpose)[keyof typeof StreamPurpose]) {
    this.#seed = seed;
    this.#purpose = purpose;
  }

  /** Returns a random integer in [0, bound). */
  nextInt(bound: number): number {
    return scaleRandom(this.#next(), bound);
  }

  /** Returns a random number in [0, 1). */
  nextFloat(): number {
    return this.#next() / 0x100000000;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.nextInt(items.length)];
    if (item === undefined) throw new RangeError('Cannot pick from an empty list');
    return item;
  }

  shuffle<T>(items: readonly T[]): T[] {
    const remaining = [...items];
    const result: T[] = [];
    while (remaining.length > 0) result.push(...remaining.splice(this.nextInt(remaining.length), 1));
    return result;
  }

  #next(): number {
    return randomAt(this.#seed, this.#purpose, 0, this.#count++);
  }
}
