/** Resolves finished steps in their stored order, so that `Promise.race` has the same winner in each replay (Q14 in SPEC.md). */
import type { Clock } from '../../support/clock.ts';

export class StepOrder {
  readonly #clock: Clock;
  /** The steps that wait for their turn, by their index among the stored steps. */
  readonly #pending = new Map<number, () => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  awaitTurn(index: number): Promise<void> {
    const turn = new Promise<void>((resolve) => this.#pending.set(index, resolve));
    if (this.#pending.size === 1) void this.#release();
    return turn;
  }

  /** Before each step, the handler goes as far as it can without I/O, and so calls every step that it can reach. */
  async #release(): Promise<void> {
    // `drainMicrotasks` must be called from a promise callback.
    await Promise.resolve();
    while (this.#pending.size > 0) {
      await (this.#clock.drainMicrotasks?.() ?? this.#clock.sleep(0));
      const index = Math.min(...this.#pending.keys());
      this.#pending.get(index)?.();
      this.#pending.delete(index);
    }
  }
}
