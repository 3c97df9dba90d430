import { seedCount } from '@polder/test-support/seeds';
import { play, run } from '@polder/testing';
import { expect, test } from 'vitest';
import { SWEEP } from './link-oracle.ts';
import { listPatterns } from './link-patterns.ts';
import { brokenLinks, createLinkSweep, linkSweep, soundLinks } from './scenarios.ts';

test('among five members, 998 of the 1,024 patterns leave a majority connected', () => {
  const countPatterns = (staleCount) => listPatterns(5, staleCount).reduce((sum, { size }) => sum + size, 0);
  expect([0, 1, 2].map(countPatterns)).toEqual([998, 998, 998]);
  expect(listPatterns(5, 0)).toHaveLength(85);
});

const sweepCount = seedCount({ sample: 5, full: SWEEP.length });
const sweepSeeds = Array.from(
  { length: sweepCount },
  (_, index) => 1 + Math.floor((index * SWEEP.length) / sweepCount),
);

test.each(sweepSeeds)('every connected member serves within five election timeouts: seed %i', async (seed) => {
  expect((await play(linkSweep, seed)).violation).toBeNull();
});

test('without tunnels, the sweep finds a connected member that does not serve', async () => {
  const options = { seeds: 85, onSeed: ({ violation }) => violation === null };
  const { violations } = await run(createLinkSweep({ tunnels: false }), options);
  expect(violations).toMatchObject([{ rule: 'Connected members serve' }]);
});

test.each([
  ['members serve, and histories are linearizable, while links break and flap', brokenLinks],
  ['members that pause, stall or crash cause no tunnel (T1)', soundLinks],
])('%s', async (_, scenario) => {
  const { violations } = await run(scenario, { seeds: seedCount({ sample: 1, full: 20 }) });
  expect(violations).toEqual([]);
});
