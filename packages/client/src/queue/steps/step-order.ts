/** Resolves finished steps in their stored order, so that `Promise.race` has the same winner in each replay (Q14 in SPEC.md). */
import type { FinishedStep } from '../../store/types.ts';
import type { Clock } from '../../support/clock.ts';

export class StepOrder {
  readonly #clock: Clock;
  /** The steps that the handler has called, and that have not resolved. */
  readonly #expectedNames = new Set<string>();
  /** The steps that are ready to resolve. */
  readonly #pending = new Map<string, () => void>();
  #storedSteps: readonly FinishedStep[] = [];
  #isReleasing = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A step may be stored before its caller learns of that, if a response is late. The steps after it then wait for it. */
  expect(name: string): void {
    this.#expectedNames.add(name);
  }

  /** Call it when the attempt fails, because an expected step may then never be ready. */
  expectNoMore(): void {
    this.#expectedNames.clear();
    void this.#release();
  }

  /** `storedSteps` has this step, and all that were stored before it. */
  awaitTurn(name: string, storedSteps: readonly FinishedStep[]): Promise<void> {
    const turn = new Promise<void>((resolve) => this.#pending.set(name, resolve));
    this.#storedSteps = storedSteps;
    void this.#release();
    return turn;
  }

  /** Before each step, the handler goes as far as it can without I/O, and so calls every step that it can reach. */
  async #release(): Promise<void> {
    if (this.#isReleasing) return;
    this.#isReleasing = true;
    // `drainMicrotasks` must be called from a promise callback.
    await Promise.resolve();
    while (this.#pending.size > 0) {
      await (this.#clock.drainMicrotasks?.() ?? this.#clock.sleep(0));
      const next = this.#storedSteps.find(({ name }) => this.#pending.has(name) || this.#expectedNames.has(name));
      const resolve = next && this.#pending.get(next.name);
      if (next === undefined || resolve === undefined) break;
      this.#pending.delete(next.name);
      this.#expectedNames.delete(next.name);
      resolve();
    }
    this.#isReleasing = false;
  }
}
