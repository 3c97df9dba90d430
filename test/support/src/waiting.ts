/** Bounded polling and retries for tests that run in real time. */
import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 60_000;
const POLL_MS = 5;
const MAX_ATTEMPTS = 10;
/** etcd's message for a request with an unknown outcome. */
const ETCD_TIMEOUT_MESSAGE = 'etcdserver: request timed out';

export interface WaitOptions {
  /** Default: one minute. */
  readonly timeoutMs?: number;
  readonly pollMs?: number;
  readonly signal?: AbortSignal;
}

/**
 * Polls until `probe` returns neither null nor false, and resolves with that value. `description` names the awaited
 * condition in the timeout error.
 */
export async function waitFor<Value>(
  description: string,
  probe: () => Value | null | false | Promise<Value | null | false>,
  { timeoutMs = TIMEOUT_MS, pollMs = POLL_MS, signal }: WaitOptions = {},
): Promise<Value> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const value = await probe();
    if (value !== null && value !== false) return value;
    if (performance.now() > deadlineMs) {
      throw Object.assign(new Error(`Timed out after ${timeoutMs} ms waiting for ${description}.`), {
        code: 'WaitTimeout',
      });
    }
    await sleep(pollMs, undefined, { signal });
  }
}

/** Retries `attempt` after each retryable error, such as one caused by a busy machine. Makes at most ten attempts. */
export async function retryOn<Value>(
  attempt: () => Promise<Value>,
  isRetryable: (error: Error & { readonly code?: string | number }) => boolean,
  reset?: () => Promise<void>,
): Promise<Value> {
  for (let count = 1; count < MAX_ATTEMPTS; count++) {
    try {
      return await attempt();
    } catch (error) {
      if (!isRetryable(error as Error)) throw error;
    }
    await reset?.();
  }
  return attempt();
}

/**
 * Reruns a test if one of its requests had an unknown outcome. That can happen on a busy machine, where a leader may be
 * deposed at any time.
 */
export function retryOnUnknownOutcome(test: () => Promise<void>, reset: () => Promise<void>): Promise<void> {
  return retryOn(test, ({ code, message }) => code === 'Unknown' || message === ETCD_TIMEOUT_MESSAGE, reset);
}
