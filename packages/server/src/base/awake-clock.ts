import type { Cancel, Clock } from './clock.ts';

/**
 * Measures only the time in which this process could have heard its peers. It stands still while one of its timers is
 * overdue, so that a pause of this process never counts as their silence.
 */
export class AwakeClock {
  readonly #clock: Clock;
  readonly #timers = new Set<{ readonly dueMs: number }>();
  /** From when on a timer is overdue, on the underlying clock. */
  #stopsAtMs = Infinity;
  #pausedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  nowMs(): number {
    return Math.min(this.#clock.nowMs(), this.#stopsAtMs) - this.#pausedMs;
  }

  /** After a pause, Node runs timers before it reads sockets. This calls back only after it has read them. */
  after(delayMs: number, callback: () => void): Cancel {
    const timer = { dueMs: this.#clock.nowMs() + delayMs };
    const onSocketsRead = (): void => {
      if (!this.#timers.delete(timer)) return;
      callback();
      this.#onTimersChanged();
    };
    const cancel = this.#clock.after(delayMs, () => this.#clock.soon(onSocketsRead), 'background');
    this.#timers.add(timer);
    this.#onTimersChanged();
    return () => {
      cancel();
      if (this.#timers.delete(timer)) this.#onTimersChanged();
    };
  }

  #onTimersChanged(): void {
    const nowMs = this.#clock.nowMs();
    this.#pausedMs += Math.max(0, nowMs - this.#stopsAtMs);
    this.#stopsAtMs = Math.max(nowMs, Math.min(...[...this.#timers].map(({ dueMs }) => dueMs)));
  }
}
