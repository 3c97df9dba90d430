import { WakeUpSignal } from '../recipes/shared/wake-up-signal.ts';
import type { Clock } from '../support/clock.ts';

/**
 * Wakes one waiting loop, immediately or at the earliest requested time. If the alarm rings while the loop is busy, the
 * next call of `wait` returns immediately.
 */
export class Alarm {
  readonly #clock: Clock;
  readonly #wakeUp = new WakeUpSignal();
  readonly wake = this.#wakeUp.notify;
  #timer: { readonly atMs: number; readonly cancel: AbortController } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Rings after `ms`, or never if `ms` is infinite. The timer does not keep the process alive. */
  scheduleIn(ms: number): void {
    if (ms <= 0) return this.wake();
    const atMs = this.#clock.monotonicMs() + ms;
    if (atMs >= (this.#timer?.atMs ?? Number.POSITIVE_INFINITY)) return;
    this.cancel();
    const timer = { atMs, cancel: new AbortController() };
    this.#timer = timer;
    void this.#clock.sleep(Math.ceil(ms), timer.cancel.signal, true).then(() => {
      if (this.#timer !== timer) return;
      this.#timer = null;
      this.wake();
    });
  }

  cancel(): void {
    // Pass null as the reason. Without a reason, `abort()` creates an error object, which is slow.
    this.#timer?.cancel.abort(null);
    this.#timer = null;
  }

  /**
   * Waits until the alarm rings. The alarm remembers only the earliest requested time, so after waking, the loop must
   * call `scheduleIn` again for any later deadlines.
   */
  wait(): Promise<void> {
    return this.#wakeUp.wait();
  }
}
