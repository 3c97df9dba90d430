/** The functions that a library must provide, so that every scenario can test every library. */

export type Work = (signal: AbortSignal | undefined) => Promise<unknown>;

export interface Guard {
  run(work: Work, signal?: AbortSignal): Promise<unknown>;
}

export interface BreakerGuard extends Guard {
  isOpen(): boolean;
  /** Whether the error means that the breaker was open and rejected the call. */
  isRefusal(error: unknown): boolean;
  onEvent(listener: () => void): void;
}

/** Each function configures the library as its documentation shows. It returns null if the library lacks the feature. */
export interface Library {
  readonly name: string;
  consecutive(threshold: number, openForMs: number): BreakerGuard | null;
  /** Opens if half of the calls in a window fail, with the library's default minimum of calls. */
  sampling(windowMs: number, openForMs: number): BreakerGuard | null;
  /** Opens at the first failure, by consecutive failures or by a window, whichever the library has. */
  nervous(openForMs: number): BreakerGuard | null;
  retry(retries: number, baseMs: number, onRetry?: () => void): Guard | null;
  /** Counts a returned 503 as a failure. */
  judging(openForMs: number): BreakerGuard | null;
  limit(running: number, queued: number): Guard | null;
  timeout(afterMs: number): Guard | null;
  /** Returns several breakers whose open times are as different as the library allows. */
  fleet(size: number, openForMs: number): BreakerGuard[] | null;
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, ms);
  });
}

/** Returns an object that always shows the present state of a promise. */
export function watch(promise: Promise<unknown>): { state: 'pending' | 'ok' | 'failed'; error?: unknown } {
  const seen: { state: 'pending' | 'ok' | 'failed'; error?: unknown } = { state: 'pending' };
  promise.then(
    () => {
      seen.state = 'ok';
    },
    (error: unknown) => {
      seen.state = 'failed';
      seen.error = error;
    },
  );
  return seen;
}

export const down = (): Promise<never> => Promise.reject(new Error('down'));
export const hang = (): Promise<never> => new Promise(() => {});
export const good = (): Promise<string> => Promise.resolve('good');
export const swallow = (promise: Promise<unknown>): Promise<unknown> => promise.catch(() => undefined);
