import CircuitBreaker from 'opossum';
import type { BreakerGuard, Library, Work } from './library.ts';

type Options = ConstructorParameters<typeof CircuitBreaker>[1];

const runWork = (work: Work): Promise<unknown> => work(undefined);

function createBreakerGuard(options: Options): BreakerGuard {
  const breaker = new CircuitBreaker(runWork, { timeout: false, ...options });
  return {
    run: (work) => breaker.fire(work),
    isOpen: () => breaker.opened || breaker.halfOpen,
    isCircuitOpenError: (error) => (error as { code?: unknown }).code === 'EOPENBREAKER',
    onEvent: (listener) => {
      for (const event of ['success', 'failure', 'open']) breaker.on(event, listener);
    },
  };
}

const createSensitiveBreaker = (openForMs: number): BreakerGuard =>
  createBreakerGuard({ errorThresholdPercentage: 1, resetTimeout: openForMs });

export const library: Library = {
  name: 'opossum',
  consecutiveBreaker: () => null,
  samplingBreaker: (windowMs, openForMs) =>
    createBreakerGuard({ errorThresholdPercentage: 50, rollingCountTimeout: windowMs, resetTimeout: openForMs }),
  breakerWithThresholdOne: createSensitiveBreaker,
  retry: () => null,
  breakerCounting503: () => null,
  bulkhead: () => null,
  timeout: (afterMs) => {
    // Opossum has no per-call abort signal, so all calls share the signal of this controller.
    const abortController = new AbortController();
    const runWithSignal = (work: Work): Promise<unknown> => work(abortController.signal);
    const breaker = new CircuitBreaker(runWithSignal, { timeout: afterMs, abortController } as Options);
    return { run: (work) => breaker.fire(work) };
  },
  breakerFleet: (size, openForMs) => Array.from({ length: size }, () => createSensitiveBreaker(openForMs)),
};
