import type { Clock } from './clock.ts';
import { ClientError } from './error.ts';
import { LinkedController } from './linked-controller.ts';

export interface Deadline {
  /** The caller's signal. */
  readonly signal?: AbortSignal | undefined;
  /** Null means no timeout. */
  readonly timeoutMs: number | null;
  /** Creates the signal's abort reason. */
  readonly createTimeoutError?: () => ClientError;
}

interface Environment {
  readonly clock: Clock;
  readonly closeSignal?: AbortSignal;
  /** Adds the likely cause to a timeout, such as an address that leads to another cluster. */
  readonly explainTimeout?: (error: ClientError) => void;
}

/** Calls `work` with a signal that aborts when the caller's signal aborts, the timeout expires, or the store closes. */
export async function withDeadline<T>(
  environment: Environment,
  { signal, timeoutMs, createTimeoutError }: Deadline,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { clock, closeSignal } = environment;
  const controller = new LinkedController(closeSignal, signal);
  if (timeoutMs !== null) {
    void clock.sleep(timeoutMs, controller.signal).then(() => {
      if (controller.signal.aborted) return;
      const error = createTimeoutError?.();
      if (error !== undefined) environment.explainTimeout?.(error);
      controller.abort(error);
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

/** Settles like `promise`, or resolves with undefined where `withDeadline` would abort. */
export function waitAtMost<T>(
  environment: Environment,
  deadline: Deadline,
  promise: T,
): Promise<Awaited<T> | undefined> {
  return withDeadline(environment, deadline, (signal) =>
    unlessAborted(Promise.resolve(promise), signal).catch((error: unknown) =>
      signal.aborted ? undefined : Promise.reject(error),
    ),
  );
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
