import { isRetryable } from '../recovery/recovery.ts';
import { Backoff } from '../support/backoff.ts';
import { type Clock, Moment } from '../support/clock.ts';

/** How long a store may be unreachable before the migration fails. */
const RETRY_FOR_MS = 60_000;

export interface CallContext {
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Retries a request with backoff for up to a minute while no member can serve it. The request must be idempotent. */
export async function retryTransient<T>({ clock, signal }: CallContext, call: () => Promise<T>): Promise<T> {
  const stopwatch = new Moment(clock);
  for (const backoff = new Backoff(clock); ; await backoff.wait(signal)) {
    signal.throwIfAborted();
    try {
      return await call();
    } catch (error) {
      signal.throwIfAborted();
      if (!isRetryable(error) || stopwatch.elapsedMs() > RETRY_FOR_MS) throw error;
    }
  }
}
