import { retry } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';

const clock = new VirtualPlatform(7); // Virtual time and seeded jitter. In a service, omit the option `runtime`.

async function flakyService({ attempt }: { attempt: number }) {
  if (attempt < 5) throw new Error('HTTP 503');
  return `attempt ${attempt} succeeds`;
}

async function callWithRetries(jitter: 'none' | 'full') {
  const delays: number[] = [];
  const policy = retry({
    maxRetries: 5,
    baseDelay: '100ms',
    jitter,
    idempotent: true,
    onRetry: ({ delayMs }) => delays.push(Math.round(delayMs)),
    runtime: clock.runtime,
  });
  const call = policy.run(flakyService);
  await clock.advance('1m');
  const result = await call;
  console.log(`jitter ${jitter}: ${result} after delays of ${delays.join(', ')} ms`);
}

await callWithRetries('none');
await callWithRetries('full');
await callWithRetries('full');
