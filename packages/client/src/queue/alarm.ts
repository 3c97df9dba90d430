import { WakeUpSignal } from '../recipes/shared/wake-up-signal.ts';
import type { Clock } from '../support/clock.ts';

/** Wakes one waiting loop, now or at the earliest time that was asked for. A ring is kept while nobody waits. */
export class Alarm {
  readonly #clock: Clock;
  readonly #notice = new WakeUpSignal();
  readonly ring = this.#notice.notify;
  #timer: { readonly atMs: number; readonly cancel: AbortController } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Does not keep the process alive. Infinity means never. */
  ringIn(ms: number): void {
    if (ms <= 0) return this.ring();
    const atMs = this.#clock.monotonicMs() + ms;
    if (atMs >= (this.#timer?.atMs ?? Number.POSITIVE_INFINITY)) return;
    this.cancel();
    const timer = { atMs, cancel: new AbortController() };
    this.#timer = timer;
    void this.#clock.sleep(Math.ceil(ms), timer.cancel.signal, true).then(() => {
      if (this.#timer !== timer) return;
      this.#timer = null;
      this.ring();
    });
  }

  cancel(): void {
    // Without a reason, the platform would create an error, which is slow.
    this.#timer?.cancel.abort(null);
    this.#timer = null;
  }

  /** Only the earliest time is kept, so the loop must ask for later ones again. */
  wait(): Promise<void> {
    return this.#notice.wait();
  }
}
