import { retry } from '@polder/resilience';
import { VirtualPlatform } from '@polder/resilience/testing';

const clock = new VirtualPlatform(7); // Virtual time and seeded jitter. In a service, omit the option `runtime`.

for (const jitter of ['none', 'full', 'full'] as const) {
  const delays: number[] = [];
  const policy = retry({
    maxRetries: 5,
    baseDelay: '100ms',
    jitter,
    idempotent: true,
    onRetry: ({ delayMs }) => delays.push(Math.round(delayMs)),
    runtime: clock.runtime,
  });
  const result = policy.run(async ({ attempt }) => {
    if (attempt < 5) throw new Error('HTTP 503');
    return `attempt ${attempt} succeeds`;
  });
  await clock.advance(60_000);
  console.log(`jitter ${jitter}: ${await result} after delays of ${delays.join(', ')} ms`);
}
