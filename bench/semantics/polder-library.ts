import { type Breaker, breaker, bulkhead, isResilienceError, isTransient, retry, timeout } from '@polder/resilience';
import type { BreakerGuard, Library, Work } from './library.ts';

function toBreakerGuard(policy: Breaker): BreakerGuard {
  return {
    run: (work, signal) => policy.run((context) => work(context.signal), { signal }),
    isOpen: () => policy.state.state !== 'closed',
    isCircuitOpenError: (error) => isResilienceError(error) && error.code === 'CIRCUIT_OPEN',
    onEvent: (listener) => void policy.subscribe(listener),
  };
}

const toGuard = (policy: {
  run(work: (context: { signal: AbortSignal }) => Promise<unknown>, options: object): Promise<unknown>;
}) => ({
  run: (work: Work, signal?: AbortSignal) => policy.run((context) => work(context.signal), { signal }),
});

export const library: Library = {
  name: 'polder',
  consecutiveBreaker: (threshold, openForMs) =>
    toBreakerGuard(breaker({ consecutiveFailures: threshold, openFor: openForMs })),
  samplingBreaker: (windowMs, openForMs) =>
    toBreakerGuard(breaker({ failureRate: 0.5, window: windowMs, openFor: openForMs })),
  breakerWithThresholdOne: (openForMs) => toBreakerGuard(breaker({ consecutiveFailures: 1, openFor: openForMs })),
  retry: (retries, baseMs, onRetry = () => {}) => toGuard(retry({ maxRetries: retries, baseDelay: baseMs, onRetry })),
  breakerCounting503: (openForMs) =>
    toBreakerGuard(breaker({ consecutiveFailures: 1, openFor: openForMs, on: isTransient })),
  bulkhead: (maxConcurrent, maxQueued) => toGuard(bulkhead({ limit: maxConcurrent, queue: maxQueued })),
  timeout: (afterMs) => toGuard(timeout(afterMs)),
  breakerFleet: (size, openForMs) =>
    Array.from({ length: size }, () => toBreakerGuard(breaker({ consecutiveFailures: 1, openFor: openForMs }))),
};
