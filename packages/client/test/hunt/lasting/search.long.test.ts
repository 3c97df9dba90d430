import { readRepoFile } from '@polder/test-support/tree';
import { play } from '@polder/testing';
import { expect, test } from 'vitest';
import { lastingQueueScenario } from '../queue/run.ts';
import { LASTING_BUGS } from './bugs.ts';
import { lastingScenario } from './run.ts';

const firstSeeds = (length: number): number[] => Array.from({ length }, (_, index) => index + 1);

/** In the last two seeds, a job kills its producer before `add` has returned. */
const RECIPE_SEEDS = [...firstSeeds(40), 3181, 4710];

test.each(RECIPE_SEEDS)('the recipes keep their promises while a condition lasts: seed %i', async (seed) => {
  const { violation } = await play(lastingScenario(), seed);
  expect(violation, `npm run hunt:client -- --export lasting --seeds 1 --from ${seed}`).toBeNull();
});

test.each(firstSeeds(8))('the queue upholds its invariants while a condition lasts: seed %i', async (seed) => {
  const { violation } = await play(lastingQueueScenario(), seed);
  expect(violation, `npm run hunt:client -- --export lastingQueue --seeds 1 --from ${seed}`).toBeNull();
});

test.each(LASTING_BUGS)('$id is caught by the seed listed in the zoo’s README', async ({ id, injection }) => {
  const readme = readRepoFile('packages/core/src/verification/protocols/zoo/README.md');
  const [, seed, invariant] = new RegExp(`^\\| \`${id}\` \\|.*\\| (\\d+) \\| ([^|]+) \\|$`, 'm').exec(readme) ?? [];
  expect(seed, 'the README has a row for this bug').toBeDefined();
  expect((await play(lastingScenario(injection), Number(seed))).violation?.rule).toBe(invariant);
});
