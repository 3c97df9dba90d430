/** Which errors the workload `jobs` expects under faults, and how it retries them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '@polder/client';

export const RETRY_PAUSE_MS = 500;
const TRANSIENT_CODES = ['NoAnswer', 'NoLeader', 'Timeout', 'Unknown', 'TooManyRequests', 'NoSpace'];

/**
 * Returns the error if injected faults can explain it. Any other error is rethrown, which ends the process and is
 * reported as a violation.
 */
export function expectTransient(error: unknown): ClientError {
  if (error instanceof ClientError && TRANSIENT_CODES.includes(error.code)) return error;
  throw error;
}

export async function retryUntilAnswered<T>(call: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      expectTransient(error);
      await sleep(RETRY_PAUSE_MS, undefined, { signal });
    }
  }
}
