import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { MISTAKES } from './mistakes.ts';
import { runSeed } from './run.ts';

/** Seeds that `npm test` runs. `npm run hunt:client` runs more. */
const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);

test.each(SEEDS)('the recipes keep their invariants under general faults: seed %i', async (seed) => {
  expect((await runSeed(seed)).violation, `npm run hunt:client -- --seeds 1 --from ${seed}`).toBeNull();
});

test('the same seed gives the same run, and another seed another one', async () => {
  const [one, again, other] = [await runSeed(7), await runSeed(7), await runSeed(8)];
  expect(again.hash).toBe(one.hash);
  expect(other.hash).not.toBe(one.hash);
});

describe('the README of the zoo', () => {
  const zoo = readFileSync(
    new URL('../../../../core/src/verification/protocols/zoo/README.md', import.meta.url),
    'utf8',
  );

  test.each(MISTAKES)('$id is caught by the seed that the page names', async ({ id, breaks, sabotage }) => {
    const [, seed, invariant] =
      zoo.split(`| \`${id}\` | ${breaks} | general | `)[1]?.match(/^(\d+) \| ([^|]+) \|/) ?? [];
    expect(seed, 'the mistake has a row').toBeDefined();
    expect((await runSeed(Number(seed), sabotage)).violation?.invariant).toBe(invariant);
  });
});
