/** A common adapter interface for the compared resilience libraries, so that each scenario can run against all. */

export type Work = (signal: AbortSignal | undefined) => Promise<unknown>;

/** A configured policy, such as a retry or a timeout, through which work is run. */
export interface Guard {
  run(work: Work, signal?: AbortSignal): Promise<unknown>;
}

export interface BreakerGuard extends Guard {
  isOpen(): boolean;
  /** Whether the error means that the breaker was open and rejected the call. */
  isCircuitOpenError(error: unknown): boolean;
  onEvent(listener: () => void): void;
}

/** Each function configures the library as its documentation shows. It returns null if the library lacks the feature. */
export interface Library {
  readonly name: string;
  consecutiveBreaker(threshold: number, openForMs: number): BreakerGuard | null;
  /**
   * Creates a breaker that opens if half of the calls in a window fail. The minimum call count is left at the library's
   * default.
   */
  samplingBreaker(windowMs: number, openForMs: number): BreakerGuard | null;
  /**
   * Creates a breaker that opens at the first failure, using whichever mode the library has (consecutive or windowed).
   */
  breakerWithThresholdOne(openForMs: number): BreakerGuard | null;
  retry(retries: number, baseMs: number, onRetry?: () => void): Guard | null;
  /** Creates a breaker that counts a returned 503 as a failure. */
  breakerCounting503(openForMs: number): BreakerGuard | null;
  bulkhead(maxConcurrent: number, maxQueued: number): Guard | null;
  timeout(afterMs: number): Guard | null;
  /** Creates several breakers, with as much jitter on their open duration as the library supports. */
  breakerFleet(size: number, openForMs: number): BreakerGuard[] | null;
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

/** Returns an object that tracks the state of the promise. */
export function trackPromise(promise: Promise<unknown>): { state: 'pending' | 'ok' | 'failed'; error?: unknown } {
  const tracked: { state: 'pending' | 'ok' | 'failed'; error?: unknown } = { state: 'pending' };
  promise.then(
    () => {
      tracked.state = 'ok';
    },
    (error: unknown) => {
      tracked.state = 'failed';
      tracked.error = error;
    },
  );
  return tracked;
}

export const failingWork = (): Promise<never> => Promise.reject(new Error('down'));
export const hangingWork = (): Promise<never> => new Promise(() => {});
export const successfulWork = (): Promise<string> => Promise.resolve('good');
export const ignoreRejection = (promise: Promise<unknown>): Promise<unknown> => promise.catch(() => undefined);
