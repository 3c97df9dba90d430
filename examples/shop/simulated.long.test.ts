import { seedCount } from '@polder/test-support/seeds';
import { run } from '@polder/testing';
import { expect, it } from 'vitest';
import shop from './simulated.ts';

it('ships each accepted order once despite crashes, pauses and network faults', async () => {
  const seeds = seedCount({ sample: 2, full: 10 });
  const { violations, operations } = await run(shop, { seeds });
  expect(violations).toEqual([]);
  expect(operations.ok).toBeGreaterThan(5 * seeds);
});
