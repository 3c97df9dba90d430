import pRetry from 'p-retry';
import type { Guard, Library, Work } from './library.ts';

function createRetry(retries: number, baseMs: number, onRetry?: () => void): Guard {
  return {
    run: (work: Work, signal?: AbortSignal) =>
      pRetry(() => work(signal), {
        retries,
        minTimeout: baseMs,
        ...(signal === undefined ? {} : { signal }),
        ...(onRetry === undefined ? {} : { onFailedAttempt: onRetry }),
      }),
  };
}

export const library: Library = {
  name: 'p-retry',
  consecutiveBreaker: () => null,
  samplingBreaker: () => null,
  breakerWithThresholdOne: () => null,
  retry: createRetry,
  breakerCounting503: () => null,
  bulkhead: () => null,
  timeout: () => null,
  breakerFleet: () => null,
};
