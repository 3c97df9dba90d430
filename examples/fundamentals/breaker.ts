import { setTimeout as sleep } from 'node:timers/promises';
import { breaker, bulkhead, fallback, isResilienceError, pipeline } from '@polder/resilience';

const useCache = fallback((outcome) => {
  if (outcome.ok) return outcome.value;
  const reason = isResilienceError(outcome.error) ? outcome.error.code : outcome.error;
  return `cached price (${reason})`;
});
const circuit = breaker({
  consecutiveFailures: 2,
  openFor: '2s',
  onStateChange: ({ from, to }) => console.log(`breaker: ${from} -> ${to}`),
});
const twoAtOnce = bulkhead({ limit: 2 });
const prices = pipeline('prices', useCache, circuit, twoAtOnce);

const failing = () => Promise.reject(new Error('HTTP 503'));
const healthy = () => sleep(10, 'live price');

console.log(await prices.run(failing));
console.log(await prices.run(failing));
console.log(await prices.run(healthy));
await sleep(3000);
console.log(await prices.run(healthy));

console.log('three concurrent calls:');
const calls = [prices.run(healthy), prices.run(healthy), prices.run(healthy)];
for (const call of calls) console.log(`  ${await call}`);
