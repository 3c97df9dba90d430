import { type Breaker, breaker, bulkhead, isResilienceError, isTransient, retry, timeout } from '@polder/resilience';
import type { BreakerGuard, Library, Work } from './library.ts';

function toBreakerGuard(policy: Breaker): BreakerGuard {
  return {
    run: (work, signal) => policy.run((context) => work(context.signal), { signal }),
    isOpen: () => policy.state.state !== 'closed',
    isRefusal: (error) => isResilienceError(error) && error.code === 'CIRCUIT_OPEN',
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
  consecutive: (threshold, openForMs) => toBreakerGuard(breaker({ consecutiveFailures: threshold, openFor: openForMs })),
  sampling: (windowMs, openForMs) => toBreakerGuard(breaker({ failureRate: 0.5, window: windowMs, openFor: openForMs })),
  nervous: (openForMs) => toBreakerGuard(breaker({ consecutiveFailures: 1, openFor: openForMs })),
  retry: (retries, baseMs, onRetry = () => {}) => toGuard(retry({ maxRetries: retries, baseDelay: baseMs, onRetry })),
  judging: (openForMs) => toBreakerGuard(breaker({ consecutiveFailures: 1, openFor: openForMs, on: isTransient })),
  limit: (running, queued) => toGuard(bulkhead({ limit: running, queue: queued })),
  timeout: (afterMs) => toGuard(timeout(afterMs)),
  fleet: (size, openForMs) =>
    Array.from({ length: size }, () => toBreakerGuard(breaker({ consecutiveFailures: 1, openFor: openForMs }))),
};
