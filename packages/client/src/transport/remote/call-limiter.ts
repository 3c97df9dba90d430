import type { Clock } from '../../support/clock.ts';
import { LinkedController } from '../../support/linked-controller.ts';

/** A member proposes no more at once. The rest would wait in the socket, ahead of the pings. */
const MAX_FLIGHT_BYTES = 8 * 1024 * 1024;
const MAX_CALLS = 2_048;
const MIN_CALLS = 64;
/** Under lasting overload, the member gets one call that fails for this many that succeed. */
const SUCCESSES_PER_FAILURE = 32;
const SWEEP_MS = 50;
/** Each rejection costs an error, so a sweep yields after this many. */
const MAX_SWEPT_CALLS = 1_000;

interface Waiter {
  readonly bytes: number;
  readonly latestStartMs: number;
  /** Null once the wait has ended. */
  resolve: ((hasPermit: boolean) => void) | null;
}

/** Bounds a client's calls in flight. Sending a huge burst at once would block the event loop, and with it all renewals. */
export class CallLimiter {
  readonly #clock: Clock;
  #waiters: Waiter[] = [];
  /** The waiters before this index have had their turn. */
  #next = 0;
  #flightBytes = 0;
  #flightCalls = 0;
  /** With a fixed limit, a starved member would spend all its time on reading calls and rejecting them. */
  #maxCalls = MAX_CALLS;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  tryAcquire(bytes: number): boolean {
    if (this.#flightBytes >= MAX_FLIGHT_BYTES || this.#flightCalls >= this.#maxCalls) return false;
    this.#flightCalls++;
    this.#flightBytes += bytes;
    return true;
  }

  /** Waits in line after `tryAcquire` has failed. Resolves with whether the caller got a permit. */
  wait(bytes: number, waitMs: number, signal: AbortSignal | undefined): Promise<boolean> {
    const link = signal && new LinkedController(signal);
    const permit = new Promise<boolean>((resolve) => {
      if (link?.signal.aborted === true) return resolve(false);
      const waiter = { bytes, latestStartMs: this.#clock.monotonicMs() + waitMs, resolve };
      link?.signal.addEventListener('abort', () => settle(waiter, false));
      if (this.#waiters.push(waiter) === 1) void this.#sweep();
    });
    return link === undefined ? permit : permit.finally(() => link.release());
  }

  /** A call that failed by overload takes its place with it, until successes or an idle moment bring that back. */
  release(bytes: number, isOverloaded: boolean): void {
    const maxCalls = this.#maxCalls + (isOverloaded ? -1 : 1 / SUCCESSES_PER_FAILURE);
    this.#maxCalls = Math.min(MAX_CALLS, Math.max(MIN_CALLS, maxCalls));
    if (--this.#flightCalls === 0) this.#maxCalls = MAX_CALLS;
    this.#flightBytes -= bytes;
    for (; this.#next < this.#waiters.length; this.#next++) {
      const waiter = this.#waiters[this.#next] as Waiter;
      if (waiter.resolve === null || waiter.latestStartMs < this.#clock.monotonicMs()) continue;
      if (!this.tryAcquire(waiter.bytes)) return;
      settle(waiter, true);
    }
  }

  /** Rejects the late waiters. A timer for each would cost as much as sending. */
  async #sweep(): Promise<void> {
    while (this.#waiters.length > 0) {
      await this.#clock.sleep(SWEEP_MS);
      const nowMs = this.#clock.monotonicMs();
      let count = 0;
      for (const waiter of this.#waiters) {
        if (waiter.resolve === null || waiter.latestStartMs >= nowMs) continue;
        settle(waiter, false);
        if (++count % MAX_SWEPT_CALLS === 0) await this.#clock.sleep(0);
      }
      this.#waiters = this.#waiters.filter(({ resolve }) => resolve !== null);
      this.#next = 0;
    }
  }
}

function settle(waiter: Waiter, hasPermit: boolean): void {
  waiter.resolve?.(hasPermit);
  waiter.resolve = null;
}
