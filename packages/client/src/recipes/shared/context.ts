import type { BasicStore } from '../../store/types.ts';
import { Backoff } from '../../support/backoff.ts';
import type { Clock } from '../../support/clock.ts';
import { ClientError, type ErrorCode } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { RoundTripEstimator } from '../../support/round-trip-estimator.ts';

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

/**
 * The errors that recipes retry. `transient`: members and networks recover by themselves, so every recipe retries.
 * `needsOperator`: an operator must repair the cluster first. Long-running recipes such as `lead` wait for the repair,
 * but a single call reports the error.
 *
 * Other errors reach the program, unless the recipe handles them. Retrying them would hide wrong credentials,
 * certificates or permissions.
 */
const RECOVERY_BY_CODE: Readonly<Partial<Record<ErrorCode, 'transient' | 'needsOperator'>>> = {
  NoAnswer: 'transient',
  NoLeader: 'transient',
  Timeout: 'transient',
  Unknown: 'transient',
  TooManyRequests: 'transient',
  NoSpace: 'needsOperator',
  CorruptCluster: 'needsOperator',
};
/**
 * Timeout of the first attempt of an idempotent write. The client needs 2 s to fail over from an unresponsive member,
 * so the timeout is longer than that. It doubles with each retry.
 */
const FIRST_ATTEMPT_TIMEOUT_MS = 2_500;
const MAX_ATTEMPT_TIMEOUT_MS = 20_000;

const roundTripsByStore = new WeakMap<BasicStore, RoundTripEstimator>();

/** Returns the response times of the store's successful attempts in `retryUntilAnswered`. */
export function getRoundTrips({ store }: RecipeContext): RoundTripEstimator {
  const roundTrips = roundTripsByStore.get(store) ?? new RoundTripEstimator();
  roundTripsByStore.set(store, roundTrips);
  return roundTrips;
}

/** Whether to retry a request that failed with this error. */
export function isRetryable(
  error: unknown,
  { isLongRunning = false }: Pick<RecipeContext, 'isLongRunning'> = {},
): boolean {
  const recovery = error instanceof ClientError ? RECOVERY_BY_CODE[error.code] : undefined;
  return recovery === 'transient' || (recovery === 'needsOperator' && isLongRunning);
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
      if (!isRetryable(error, context)) throw error;
      await backoff.wait(signal);
    }
  }
}

export interface Deadline {
  /** The caller's signal. */
  readonly signal?: AbortSignal | undefined;
  /** Null means no timeout. */
  readonly timeoutMs: number | null;
  readonly createTimeoutError: () => ClientError;
}

/** Calls `work` with a signal that aborts when the caller's signal aborts, the timeout expires, or the store closes. */
export async function withDeadline<T>(
  { clock, closeSignal }: RecipeContext,
  { signal, timeoutMs, createTimeoutError }: Deadline,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new LinkedController(closeSignal, signal);
  if (timeoutMs !== null) {
    void clock.sleep(timeoutMs, controller.signal).then(() => {
      if (!controller.signal.aborted) controller.abort(createTimeoutError());
    });
  }
  try {
    return await work(controller.signal);
  } finally {
    controller.release();
    // Cancels the timer. Without an explicit reason, `abort` would create an error object, which is expensive.
    controller.abort(null);
  }
}

/** Settles like `promise`, but rejects as soon as `signal` is aborted. */
export async function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  if (signal.aborted) {
    // Nothing else awaits the promise, and an unhandled rejection would crash the process.
    promise.catch(() => undefined);
    throw abortError(signal);
  }
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const onAbort = (): void => reject(abortError(signal));
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    return await Promise.race([promise, aborted]);
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

/** Converts an abort reason, which can be any value, to a `ClientError`. */
export function abortError({ reason }: AbortSignal): ClientError {
  if (reason instanceof ClientError) return reason;
  return new ClientError('Aborted', 'notApplied', 'The wait was aborted by its signal.', { cause: reason });
}
