import {
  breaker,
  isResilienceError,
  pipeline,
  retry as polderRetry,
  timeout as polderTimeout,
} from '@polder/resilience';
import {
  ConsecutiveBreaker,
  circuitBreaker,
  ExponentialBackoff,
  handleAll,
  isBrokenCircuitError,
  isTaskCancelledError,
  retry,
  TimeoutStrategy,
  timeout,
  wrap,
} from 'cockatiel';
import { fetchPrice, type PriceClient } from './prices.ts';

export function before(url: string): PriceClient {
  const prices = wrap(
    retry(handleAll, { maxAttempts: 2, backoff: new ExponentialBackoff({ initialDelay: 20 }) }),
    circuitBreaker(handleAll, { halfOpenAfter: 300, breaker: new ConsecutiveBreaker(5) }),
    timeout(200, TimeoutStrategy.Aggressive),
  );
  return {
    async price(symbol) {
      try {
        await prices.execute(({ signal }) => fetchPrice(url, symbol, signal));
        return 'ok';
      } catch (error) {
        if (isBrokenCircuitError(error)) return 'refused';
        return isTaskCancelledError(error) ? 'timed out' : 'failed';
      }
    },
  };
}

export function after(url: string): PriceClient {
  const prices = pipeline(
    'prices',
    polderRetry({ maxRetries: 2, baseDelay: 20, idempotent: true }),
    breaker({ consecutiveFailures: 5, openFor: 300 }),
    polderTimeout(200),
  );
  return {
    async price(symbol) {
      const outcome = await prices.tryRun(({ signal }) => fetchPrice(url, symbol, signal));
      if (outcome.ok) return 'ok';
      if (!isResilienceError(outcome.error)) return 'failed';
      if (outcome.error.code === 'CIRCUIT_OPEN') return 'refused';
      return outcome.error.code === 'TIMEOUT' ? 'timed out' : 'failed';
    },
  };
}
