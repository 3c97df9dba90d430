/**
 * Checks how a default `service()` handles an outage. `npm run bench -- resilience` compares it with other libraries.
 */
import { expect, test } from 'vitest';
import { simulateOutage } from '../../bench/resilience/outages.ts';

test.each(['waiting', 'steady'] as const)(
  'service() keeps a service responding through an outage, and recovers within a second (%s)',
  async (outage) => {
    const { answered, unheard, recoveredS } = await simulateOutage('Polder', outage, 1);
    // The best competing library completes 45,000 and 44,000 requests in these two outages.
    expect(answered).toBeGreaterThan(46_500);
    expect(unheard).toBeLessThan(1_000);
    expect(recoveredS).toBe(0);
  },
);
