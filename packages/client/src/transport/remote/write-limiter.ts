import type { Clock } from '../../support/clock.ts';
import { LinkedController } from '../../support/linked-controller.ts';

const MIN_LIMIT = 16;
const TARGET_DELAY_MS = 1_500;
/** The limit ends this long after the last sign of overload. */
const ACTIVE_MS = 5_000;

/**
 * The budget that all writes of a client share, retries included. Rejecting a write costs a member almost as much
 * processor time as committing it, so the excess must stay in the client. After a sign of overload, only as many writes
 * may be in flight as succeed within `TARGET_DELAY_MS`. By Little's law, they then take about that long.
 */
export class WriteLimiter {
  readonly #clock: Clock;
  /** Aborting a waiter gives it a permit. */
  readonly #waiters = new Set<LinkedController>();
  #inFlight = 0;
  #activeUntilMs = -Infinity;
  #releasedAtMs = 0;
  /** A count that decays exponentially, so that it tends to the rate times `TARGET_DELAY_MS`. */
  #successes = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A client with few writes in flight is not the cause, and its next burst must not suffer. */
  onOverload(): void {
    if (this.#inFlight >= MIN_LIMIT) this.#activeUntilMs = this.#clock.monotonicMs() + ACTIVE_MS;
  }

  tryAcquire(): boolean {
    const isLimited = this.#clock.monotonicMs() < this.#activeUntilMs;
    if (isLimited && this.#inFlight >= Math.max(MIN_LIMIT, this.#successes)) return false;
    this.#inFlight++;
    return true;
  }

  /** Waits in line after `tryAcquire` has failed. Resolves with whether the caller got a permit. */
  async wait(timeoutMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    const waiter = new LinkedController(signal);
    this.#waiters.add(waiter);
    await this.#clock.sleep(timeoutMs, waiter.signal);
    waiter.release();
    if (!this.#waiters.delete(waiter)) return true;
    if (signal?.aborted !== true) this.onOverload();
    return false;
  }

  release(hasSucceeded: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    this.#successes = this.#successes * Math.exp((this.#releasedAtMs - nowMs) / TARGET_DELAY_MS) + Number(hasSucceeded);
    this.#releasedAtMs = nowMs;
    this.#inFlight--;
    for (const waiter of this.#waiters) {
      if (!this.tryAcquire()) return;
      this.#waiters.delete(waiter);
      waiter.abort(null);
    }
  }
}
