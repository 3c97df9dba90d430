import { breaker, fallback, isResilienceError, pipeline, timeout } from '@polder/resilience';
import CircuitBreaker from 'opossum';
import { fetchPrice, type Price, type PriceClient } from './prices.ts';

const UNKNOWN_PRICE: Price = { symbol: '?', cents: 0 };

export function before(url: string): PriceClient {
  const prices = new CircuitBreaker((symbol: string) => fetchPrice(url, symbol), {
    timeout: 200,
    errorThresholdPercentage: 50,
    volumeThreshold: 5,
    resetTimeout: 300,
  });
  prices.fallback(() => UNKNOWN_PRICE);
  return {
    async price(symbol) {
      return (await prices.fire(symbol)) === UNKNOWN_PRICE ? 'fallback' : 'ok';
    },
  };
}

export function after(url: string): PriceClient {
  const prices = pipeline(
    'prices',
    fallback(() => UNKNOWN_PRICE),
    breaker({ failureRate: 0.5, window: '10s', minimumCalls: 5, openFor: 300 }),
    timeout(200),
  );
  return {
    async price(symbol) {
      const outcome = await prices.tryRun(({ signal }) => fetchPrice(url, symbol, signal));
      if (outcome.ok) return outcome.degraded === undefined ? 'ok' : 'fallback';
      return isResilienceError(outcome.error) ? 'refused' : 'failed';
    },
  };
}
