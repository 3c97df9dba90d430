import { readFileSync } from 'node:fs';
import { play } from '@polder/testing';
import { describe, expect, test } from 'vitest';
import { QUEUE_BUGS } from './bugs.ts';
import { queueScenario } from './run.ts';
import type { Invariant } from './simulation.ts';

/** Seeds that `npm test` runs. `npm run hunt:client -- --export queue` runs more. */
const SEEDS = Array.from({ length: 60 }, (_, at) => at + 1);
/** Any change of the queue changes the course of a seed, so the search goes on from the seed that the zoo's README names. */
const MAX_SEEDS = 1_000;
const TIMEOUT_MS = 300_000;
const scenario = queueScenario();

test.each(SEEDS)('the queue keeps its invariants under general faults: seed %i', async (seed) => {
  expect(
    (await play(scenario, seed)).violation,
    `npm run hunt:client -- --export queue --seeds 1 --from ${seed}`,
  ).toBeNull();
});

test('the same seed gives the same run, and another seed another run', async () => {
  const [one, again, other] = [await play(scenario, 7), await play(scenario, 7), await play(scenario, 8)];
  expect(again.hash).toBe(one.hash);
  expect(other.hash).not.toBe(one.hash);
});

describe('the search catches each injected bug', { timeout: TIMEOUT_MS }, () => {
  const zoo = readFileSync(
    new URL('../../../../../core/src/verification/protocols/zoo/README.md', import.meta.url),
    'utf8',
  );

  function testBugsViolating(invariant: Invariant): void {
    const bugs = QUEUE_BUGS.filter((bug) => bug.invariant === invariant);
    if (bugs.length === 0) throw new Error(`No injected bug violates ${invariant}. Add one to bugs.ts.`);
    test.each(bugs)('$id', async ({ id, injection }) => {
      const from = Number(new RegExp(`^\\| \`${id}\` \\|.*\\| (\\d+) \\| ${invariant} \\|$`, 'm').exec(zoo)?.[1]);
      expect(from, "its seed in the zoo's README").toBeGreaterThan(0);
      const buggy = queueScenario(injection);
      let seed = from;
      while (seed < from + MAX_SEEDS && (await play(buggy, seed)).violation?.rule !== invariant) seed++;
      expect(seed, `POLDER_BUG=${id} npm run hunt:client -- --seeds 1000`).toBeLessThan(from + MAX_SEEDS);
    });
  }

  describe('that loses or duplicates a job (Q1)', () => testBugsViolating('Q1'));
  describe('that completes a job twice (Q2)', () => testBugsViolating('Q2'));
  describe('that charges an attempt wrongly (Q3)', () => testBugsViolating('Q3'));
  describe('that counts an interrupted attempt as a success (Q4)', () => testBugsViolating('Q4'));
  describe('that reorders a group (Q5)', () => testBugsViolating('Q5'));
  describe('that exceeds the limit of a group (Q6)', () => testBugsViolating('Q6'));
  describe('that starts a job early or during a pause (Q7)', () => testBugsViolating('Q7'));
  describe('that leaves a ready job beside an idle worker (Q8)', () => testBugsViolating('Q8'));
  describe('that lets one group starve another (Q9)', () => testBugsViolating('Q9'));
  describe('that lets a job or a callback end its worker (Q10)', () => testBugsViolating('Q10'));
  describe('that miscounts jobs (Q11)', () => testBugsViolating('Q11'));
  describe('that leaves keys behind (Q12)', () => testBugsViolating('Q12'));
});
