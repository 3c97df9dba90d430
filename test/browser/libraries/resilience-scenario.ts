/**
 * The in-browser half of the resilience test. It wraps real `fetch` calls in a pipeline, and runs a simulation whose
 * output must match the output in Node.
 */

import { breaker, bulkhead, isResilienceError, isTransient, pipeline, retry, timeout } from '@polder/resilience';
import { BROWNOUT, simulateFleet } from '@polder/resilience/fleet/internal';

export interface PageReport {
  readonly retriedCall: { readonly status: number; readonly attempts: number };
  readonly timedOutCall: { readonly code: unknown; readonly signalAborted: boolean };
  /** The error code of a call that the open circuit breaker rejects. */
  readonly breakerErrorCode: unknown;
  /** The error with which an aborted call fails. */
  readonly abortReason: unknown;
  readonly wasSlotAcquired: boolean;
  readonly samples: string;
}

export function simulateFleetSamples(): string {
  const policies = {
    maxRetries: 3,
    jitter: 'full',
    budgetRatio: 0.1,
    breaker: true,
    adaptiveLimit: true,
    throttle: true,
  } as const;
  return JSON.stringify(simulateFleet({ ...BROWNOUT, untilMs: 25_000, policies }));
}

export async function runInPage(): Promise<PageReport> {
  const usersPipeline = pipeline(
    'users',
    timeout('5s'),
    retry({ on: isTransient, idempotent: true, baseDelay: 10 }),
    bulkhead(5),
  );
  let attempts = 0;
  const response = await usersPipeline.run((context) => {
    attempts = context.attempt;
    return fetch('/flaky', { signal: context.signal });
  });
  let signal: AbortSignal | undefined;
  const timeoutResult = await timeout(100).tryRun((context) => {
    signal = context.signal;
    return fetch('/hang', { signal: context.signal });
  });
  const circuitBreaker = breaker({ consecutiveFailures: 1, on: isTransient });
  await circuitBreaker.run(() => fetch('/down'));
  const breakerResult = await circuitBreaker.tryRun(() => fetch('/down'));
  const controller = new AbortController();
  const pendingCall = usersPipeline.tryRun((context) => fetch('/hang', { signal: context.signal }), {
    signal: controller.signal,
  });
  controller.abort('the user left');
  const abortResult = await pendingCall;
  const slot = usersPipeline.tryAcquire();
  if (slot.ok) slot.release();
  return {
    retriedCall: { status: response.status, attempts },
    timedOutCall: {
      code: !timeoutResult.ok && isResilienceError(timeoutResult.error) ? timeoutResult.error.code : null,
      signalAborted: signal?.aborted ?? false,
    },
    breakerErrorCode: !breakerResult.ok && isResilienceError(breakerResult.error) ? breakerResult.error.code : null,
    abortReason: abortResult.ok ? null : abortResult.error,
    wasSlotAcquired: slot.ok,
    samples: simulateFleetSamples(),
  };
}
