import * as cockatiel from 'cockatiel';
import type { BreakerGuard, Guard, Library } from './library.ts';

function toBreakerGuard(policy: cockatiel.CircuitBreakerPolicy): BreakerGuard {
  return {
    run: (work, signal) => policy.execute((context) => work(context.signal), signal),
    isOpen: () => policy.state !== cockatiel.CircuitState.Closed,
    isCircuitOpenError: (error) => cockatiel.isBrokenCircuitError(error),
    onEvent: (listener) => {
      policy.onSuccess(listener);
      policy.onFailure(listener);
      policy.onBreak(listener);
    },
  };
}

function toGuard(policy: cockatiel.IPolicy): Guard {
  return { run: (work, signal) => policy.execute((context) => work(context.signal), signal) };
}

function createConsecutiveBreaker(
  threshold: number,
  halfOpenAfter: number | cockatiel.IBackoffFactory<cockatiel.IHalfOpenAfterBackoffContext>,
) {
  const breaker = new cockatiel.ConsecutiveBreaker(threshold);
  return toBreakerGuard(cockatiel.circuitBreaker(cockatiel.handleAll, { halfOpenAfter, breaker }));
}

function createRetry(retries: number, baseMs: number): cockatiel.RetryPolicy {
  const backoff = new cockatiel.ExponentialBackoff({ initialDelay: baseMs });
  return cockatiel.retry(cockatiel.handleAll, { maxAttempts: retries, backoff });
}

export const library: Library = {
  name: 'cockatiel',
  consecutiveBreaker: createConsecutiveBreaker,
  samplingBreaker: (windowMs, openForMs) => {
    const breaker = new cockatiel.SamplingBreaker({ threshold: 0.5, duration: windowMs });
    return toBreakerGuard(cockatiel.circuitBreaker(cockatiel.handleAll, { halfOpenAfter: openForMs, breaker }));
  },
  breakerWithThresholdOne: (openForMs) => createConsecutiveBreaker(1, openForMs),
  retry: (retries, baseMs, onRetry) => {
    const policy = createRetry(retries, baseMs);
    if (onRetry !== undefined) policy.onRetry(onRetry);
    return toGuard(policy);
  },
  breakerCounting503: (openForMs) => {
    const failurePolicy = cockatiel.handleAll.orWhenResult((value) => (value as { status?: number }).status === 503);
    const breaker = new cockatiel.ConsecutiveBreaker(1);
    return toBreakerGuard(cockatiel.circuitBreaker(failurePolicy, { halfOpenAfter: openForMs, breaker }));
  },
  bulkhead: (maxConcurrent, maxQueued) => toGuard(cockatiel.bulkhead(maxConcurrent, maxQueued)),
  timeout: (afterMs) => toGuard(cockatiel.timeout(afterMs, cockatiel.TimeoutStrategy.Aggressive)),
  breakerFleet: (size, openForMs) =>
    Array.from({ length: size }, () =>
      createConsecutiveBreaker(
        1,
        new cockatiel.ExponentialBackoff({ initialDelay: openForMs, maxDelay: openForMs * 4 }),
      ),
    ),
};
