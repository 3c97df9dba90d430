import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { QUEUE_MISTAKES } from './mistakes.ts';
import { runQueueSeed } from './run.ts';
import type { Invariant } from './simulation.ts';

/** Seeds that `npm test` runs. `npm run hunt:client -- --queue` runs more. */
const SEEDS = Array.from({ length: 60 }, (_, at) => at + 1);
/** Any change of the queue changes the course of a seed, so the search goes on from the seed that the zoo's README names. */
const MAX_SEEDS = 1_000;
const TIMEOUT_MS = 300_000;

test.each(SEEDS)('the queue keeps its invariants under general faults: seed %i', async (seed) => {
  expect((await runQueueSeed(seed)).violation, `npm run hunt:client -- --queue --seeds 1 --from ${seed}`).toBeNull();
});

test('the same seed gives the same run and trace, and another seed another run', async () => {
  const [one, again, other] = [await runQueueSeed(7), await runQueueSeed(7), await runQueueSeed(8)];
  expect([again.hash, again.trace()]).toEqual([one.hash, one.trace()]);
  expect(other.hash).not.toBe(one.hash);
});

describe('the search catches each injected bug', { timeout: TIMEOUT_MS }, () => {
  const zoo = readFileSync(
    new URL('../../../../../core/src/verification/protocols/zoo/README.md', import.meta.url),
    'utf8',
  );

  function testMistakesOf(invariant: Invariant): void {
    const mistakes = QUEUE_MISTAKES.filter((mistake) => mistake.invariant === invariant);
    if (mistakes.length === 0) throw new Error(`No injected bug violates ${invariant}. Add one to mistakes.ts.`);
    test.each(mistakes)('$id', async ({ id, sabotage }) => {
      const from = Number(new RegExp(`^\\| \`${id}\` \\|.*\\| (\\d+) \\| ${invariant} \\|$`, 'm').exec(zoo)?.[1]);
      expect(from, "its seed in the zoo's README").toBeGreaterThan(0);
      let seed = from;
      while (seed < from + MAX_SEEDS && (await runQueueSeed(seed, sabotage)).violation?.invariant !== invariant) seed++;
      expect(seed, `npm run hunt:client -- --mistake ${id} --from ${from}`).toBeLessThan(from + MAX_SEEDS);
    });
  }

  describe('that loses or duplicates a job (Q1)', () => testMistakesOf('Q1'));
  describe('that completes a job twice (Q2)', () => testMistakesOf('Q2'));
  describe('that charges an attempt wrongly (Q3)', () => testMistakesOf('Q3'));
  describe('that counts an interrupted attempt as a success (Q4)', () => testMistakesOf('Q4'));
  describe('that reorders a group (Q5)', () => testMistakesOf('Q5'));
  describe('that exceeds the limit of a group (Q6)', () => testMistakesOf('Q6'));
  describe('that starts a job early or during a pause (Q7)', () => testMistakesOf('Q7'));
  describe('that leaves a ready job beside an idle worker (Q8)', () => testMistakesOf('Q8'));
  describe('that lets one group starve another (Q9)', () => testMistakesOf('Q9'));
  describe('that lets a job or a callback end its worker (Q10)', () => testMistakesOf('Q10'));
  describe('that miscounts jobs (Q11)', () => testMistakesOf('Q11'));
  describe('that leaves keys behind (Q12)', () => testMistakesOf('Q12'));
});
