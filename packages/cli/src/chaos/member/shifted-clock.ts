/** Injects clock faults into this process. Drift affects all clocks, whereas jumps affect only the wall clock. */
import type { ClockConditions } from './messages.ts';

const MILLION = 1_000_000n;

export class ShiftedClock {
  readonly #realMonotonicNs = process.hrtime.bigint.bind(process.hrtime);
  readonly #realWallMs = Date.now.bind(Date);
  #conditions: ClockConditions = { driftPpm: 0, aheadMs: 0 };
  /** When the drift rate last changed. */
  #lastChangeNs = this.#realMonotonicNs();
  /** The drift accumulated up to `#lastChangeNs`. */
  #driftAtLastChangeNs = 0n;

  /**
   * Patches the functions that read the time. Timers are not patched. Members still see the fault, because they read
   * the clock whenever a timer fires.
   */
  install(): void {
    const monotonicNs = (): bigint => this.#realMonotonicNs() + this.#driftNs();
    const hrtime = (since: readonly [number, number] = [0, 0]): [number, number] => {
      const elapsedNs = monotonicNs() - (BigInt(since[0]) * 1_000_000_000n + BigInt(since[1]));
      return [Number(elapsedNs / 1_000_000_000n), Number(elapsedNs % 1_000_000_000n)];
    };
    process.hrtime = Object.assign(hrtime, { bigint: monotonicNs });
    const originMs = Number(monotonicNs()) / 1e6 - performance.now();
    performance.now = () => Number(monotonicNs()) / 1e6 - originMs;
    Date.now = () => this.#realWallMs() + this.#conditions.aheadMs + Math.round(Number(this.#driftNs()) / 1e6);
  }

  /** A new drift rate applies only from now on, so the monotonic clock never jumps. */
  set conditions(conditions: ClockConditions) {
    this.#driftAtLastChangeNs = this.#driftNs();
    this.#lastChangeNs = this.#realMonotonicNs();
    this.#conditions = conditions;
  }

  #driftNs(): bigint {
    return (
      this.#driftAtLastChangeNs +
      ((this.#realMonotonicNs() - this.#lastChangeNs) * BigInt(this.#conditions.driftPpm)) / MILLION
    );
  }
}
