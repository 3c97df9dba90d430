import { readFileSync } from 'node:fs';
import { play } from '@polder/testing';
import { describe, expect, test } from 'vitest';
import { RECIPE_BUGS } from './bugs.ts';
import { recipesScenario } from './run.ts';

/** Seeds that `npm test` runs. `npm run hunt:client` runs more. */
const SEEDS = Array.from({ length: 20 }, (_, index) => index + 1);
const scenario = recipesScenario();

test.each(SEEDS)('the recipes uphold their invariants under random faults: seed %i', async (seed) => {
  expect((await play(scenario, seed)).violation, `npm run hunt:client -- --seeds 1 --from ${seed}`).toBeNull();
});

test('runs are deterministic: equal seeds give equal hashes, and different seeds do not', async () => {
  const [firstRun, sameSeedRun, otherSeedRun] = [
    await play(scenario, 7),
    await play(scenario, 7),
    await play(scenario, 8),
  ];
  expect(sameSeedRun.hash).toBe(firstRun.hash);
  expect(otherSeedRun.hash).not.toBe(firstRun.hash);
});

describe('the zoo’s README', () => {
  const zooReadme = readFileSync(
    new URL('../../../core/src/verification/protocols/zoo/README.md', import.meta.url),
    'utf8',
  );

  test.each(RECIPE_BUGS)('$id is caught by the seed listed in the README', async ({ id, description, injection }) => {
    const [, seed, invariant] =
      zooReadme.split(`| \`${id}\` | ${description} | general | `)[1]?.match(/^(\d+) \| ([^|]+) \|/) ?? [];
    expect(seed, 'the README has a row for this bug').toBeDefined();
    expect((await play(recipesScenario(injection), Number(seed))).violation?.rule).toBe(invariant);
  });
});
