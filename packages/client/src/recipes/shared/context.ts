import { FailureStreak, isRetryable } from '../../recovery/recovery.ts';
import type { BasicStore } from '../../store/types.ts';
import { Backoff } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { abortError } from '../../support/deadline.ts';
import { RoundTripEstimator } from '../../support/round-trip-estimator.ts';
import { FAILOVER_MS } from '../../support/timing.ts';

/**
 * The state that all recipes of one store share. A recipe is a higher-level feature built on the basic key-value calls,
 * such as a lock or a queue.
 */
export interface RecipeContext {
  readonly store: BasicStore;
  readonly clock: Clock;
  /**
   * Aborted with `Closed` when the store starts to close. Requests still work for a moment, so that recipes can clean
   * up.
   */
  readonly closeSignal: AbortSignal;
  /** The work that `close` waits for. */
  readonly pendingWork: Set<Promise<unknown>>;
  /** Adds the likely cause to a timeout, such as an address that leads to another cluster. */
  readonly explainTimeout?: (error: Error) => void;
  /** Whether the recipe runs until the program stops it. Default: false. */
  readonly isLongRunning?: boolean;
}

/** Returns the context for a recipe that runs until the program stops it. Such recipes retry more kinds of errors. */
export function asLongRunning(context: RecipeContext): RecipeContext {
  return { ...context, isLongRunning: true };
}

/** Registers `work`, so that the store's `close` waits up to 2 s for it. */
export function trackPendingWork<T>({ pendingWork }: RecipeContext, work: Promise<T>): Promise<T> {
  const settled = work.then(
    () => void pendingWork.delete(settled),
    () => void pendingWork.delete(settled),
  );
  pendingWork.add(settled);
  return work;
}

/** Timeout of the first attempt of an idempotent write, which must outlast a failover. It doubles with each retry. */
export const FIRST_ATTEMPT_TIMEOUT_MS = 1.25 * FAILOVER_MS;
const MAX_ATTEMPT_TIMEOUT_MS = 20_000;

const roundTripsByStore = new WeakMap<BasicStore, RoundTripEstimator>();

/** Returns the response times of the store's successful attempts in `retryUntilAnswered`. */
export function getRoundTrips({ store }: RecipeContext): RoundTripEstimator {
  const roundTrips = roundTripsByStore.get(store) ?? new RoundTripEstimator();
  roundTripsByStore.set(store, roundTrips);
  return roundTrips;
}

/**
 * Retries a request with backoff until a member responds. The request must be idempotent, even if an earlier attempt is
 * applied late. When `signal` is aborted, throws its reason as a `ClientError`. For a write, `call` should forward both
 * fields of `attemptOptions` to the store. For a read, the signal is enough.
 */
export async function retryUntilAnswered<T>(
  context: RecipeContext,
  signal: AbortSignal,
  call: (attemptOptions: { readonly signal: AbortSignal; readonly timeout: number }) => Promise<T>,
): Promise<T> {
  const backoff = new Backoff(context.clock);
  const failures = new FailureStreak(context.clock);
  for (let timeout = FIRST_ATTEMPT_TIMEOUT_MS; ; timeout = Math.min(MAX_ATTEMPT_TIMEOUT_MS, timeout * 2)) {
    if (signal.aborted) throw abortError(signal);
    try {
      const sentAtMs = context.clock.monotonicMs();
      const response = await call({ signal, timeout });
      // The cap keeps a pause of this process from counting as a round trip.
      getRoundTrips(context).addSample(Math.min(timeout, context.clock.monotonicMs() - sentAtMs));
      return response;
    } catch (error) {
      if (signal.aborted) throw abortError(signal);
      if (context.isLongRunning === true) failures.reportOrThrow(error);
      else if (!isRetryable(error)) throw error;
      await backoff.wait(signal);
    }
  }
}
