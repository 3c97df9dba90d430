/**
 * Checks how a default `service()` handles an outage under two load models: closed loop (`waiting`) and open loop
 * (`steady`). `npm run figures` compares it with other libraries.
 * In the result, `unheard` counts wasted requests, whose responses reached no caller. `recoveredS` is the number of
 * seconds from the end of the outage until goodput is back to normal.
 */
import { expect, test } from 'vitest';
import { simulateOutage } from '../../bench/resilience/outages.ts';

test.each(['waiting', 'steady'] as const)(
  'service() keeps a service responding through an outage, and recovers within a second (%s)',
  async (loadModel) => {
    const { answered, unheard: wastedRequests, recoveredS } = await simulateOutage('Polder', loadModel, 1);
    // The best competing library completes 45,000 and 44,000 requests under these two load models.
    expect(answered).toBeGreaterThan(46_500);
    expect(wastedRequests).toBeLessThan(1_000);
    expect(recoveredS).toBe(0);
  },
);
