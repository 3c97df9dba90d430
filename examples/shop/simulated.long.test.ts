import { run } from '@polder/testing';
import { expect, it } from 'vitest';
import shop from './simulated.ts';

it('ships each accepted order once despite crashes, pauses and network faults', async () => {
  const { violations, operations } = await run(shop, { seeds: 10 });
  expect(violations).toEqual([]);
  expect(operations.ok).toBeGreaterThan(100);
});
