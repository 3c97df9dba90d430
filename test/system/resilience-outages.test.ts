/** What one line must do in an outage. `npm run bench -- resilience` compares it with other libraries. */
import { expect, test } from 'vitest';
import { simulateOutage } from '../../bench/resilience/outages.ts';

test.each(['waiting', 'steady'] as const)(
  'service() keeps a service answering through an outage, and is back within a second (%s)',
  async (outage) => {
    const { answered, unheard, recoveredS } = await simulateOutage('Polder', outage, 1);
    // The best of the other libraries answers 45,000 and 44,000.
    expect(answered).toBeGreaterThan(46_500);
    expect(unheard).toBeLessThan(1_000);
    expect(recoveredS).toBe(0);
  },
);
