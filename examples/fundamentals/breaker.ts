import { setTimeout as sleep } from 'node:timers/promises';
import { breaker, bulkhead, fallback, isResilienceError, pipeline } from '@polder/resilience';

const reason = (error: unknown) => (isResilienceError(error) ? error.code : String(error));
const prices = pipeline(
  'prices',
  fallback((outcome) => (outcome.ok ? outcome.value : `cached price (${reason(outcome.error)})`)),
  breaker({
    consecutiveFailures: 2,
    openFor: '2s',
    onStateChange: ({ from, to }) => console.log(`breaker: ${from} -> ${to}`),
  }),
  bulkhead({ limit: 2 }),
);
const failing = () => Promise.reject(new Error('HTTP 503'));
const healthy = () => sleep(10, 'live price');

for (const service of [failing, failing, healthy]) console.log(await prices.run(service));
await sleep(3000);
console.log(await prices.run(healthy));

console.log('three concurrent calls:');
for (const price of await Promise.all([1, 2, 3].map(() => prices.run(healthy)))) console.log(`  ${price}`);
