import { readFileSync } from 'node:fs';
import { play } from '@polder/testing';
import { describe, expect, test } from 'vitest';
import { isWorkflowBug, QUEUE_BUGS } from './bugs.ts';
import { queueScenario } from './run.ts';
import type { Invariant } from './simulation.ts';
import { COVERAGE_POINTS } from './workflows/model.ts';
import { workflowScenario } from './workflows/run.ts';

/** Seeds that `npm test` runs. `npm run hunt:client -- --export queue` runs more. */
const SEEDS = Array.from({ length: 60 }, (_, index) => index + 1);
/**
 * Maximum number of seeds to try per injected bug. Each test starts at the seed listed in the README of the zoo (the
 * catalogue of injected bugs). Later seeds are tried too, because any change to the queue changes what a seed does.
 */
const MAX_SEEDS = 1_000;
const TIMEOUT_MS = 300_000;
const scenario = queueScenario();

test.each(SEEDS)('the queue upholds its invariants under random faults: seed %i', async (seed) => {
  expect(
    (await play(scenario, seed)).violation,
    `npm run hunt:client -- --export queue --seeds 1 --from ${seed}`,
  ).toBeNull();
});

test('workflows uphold their invariants under random faults, and reach each coverage point', {
  timeout: TIMEOUT_MS,
}, async () => {
  const unreached = new Set<string>(COVERAGE_POINTS);
  for (const seed of SEEDS) {
    const { violation, seen } = await play(workflowScenario(), seed);
    expect(violation, `npm run hunt:client -- --export workflows --seeds 1 --from ${seed}`).toBeNull();
    for (const point of seen) unreached.delete(point);
  }
  expect([...unreached]).toEqual([]);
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

describe('randomized simulation catches each injected bug', { timeout: TIMEOUT_MS }, () => {
  const zooReadme = readFileSync(
    new URL('../../../../core/src/verification/protocols/zoo/README.md', import.meta.url),
    'utf8',
  );

  function testBugsViolating(invariant: Invariant): void {
    const bugs = QUEUE_BUGS.filter((bug) => bug.invariant === invariant);
    if (bugs.length === 0) throw new Error(`No injected bug violates ${invariant}. Add one to bugs.ts.`);
    test.each(bugs)('$id', async (bug) => {
      const { id, injection } = bug;
      const firstSeed = Number(
        new RegExp(`^\\| \`${id}\` \\|.*\\| (\\d+) \\| ${invariant} \\|$`, 'm').exec(zooReadme)?.[1],
      );
      expect(firstSeed, "its seed in the zoo's README").toBeGreaterThan(0);
      const buggyScenario = isWorkflowBug(bug) ? workflowScenario(injection) : queueScenario(injection);
      let seed = firstSeed;
      while (seed < firstSeed + MAX_SEEDS && (await play(buggyScenario, seed)).violation?.rule !== invariant) seed++;
      expect(seed, `POLDER_BUG=${id} npm run hunt:client -- --seeds 1000`).toBeLessThan(firstSeed + MAX_SEEDS);
    });
  }

  describe('a job is lost or duplicated (Q1)', () => testBugsViolating('Q1'));
  describe('a job is completed twice (Q2)', () => testBugsViolating('Q2'));
  describe('a job is wrongly charged an attempt (Q3)', () => testBugsViolating('Q3'));
  describe('an interrupted attempt counts as a success (Q4)', () => testBugsViolating('Q4'));
  describe('a group’s jobs are reordered (Q5)', () => testBugsViolating('Q5'));
  describe('a group’s concurrency limit is exceeded (Q6)', () => testBugsViolating('Q6'));
  describe('a job starts early or during a pause (Q7)', () => testBugsViolating('Q7'));
  describe('a ready job waits while a worker is idle (Q8)', () => testBugsViolating('Q8'));
  describe('one group starves another (Q9)', () => testBugsViolating('Q9'));
  describe('a job or a callback terminates its worker (Q10)', () => testBugsViolating('Q10'));
  describe('jobs are miscounted (Q11)', () => testBugsViolating('Q11'));
  describe('keys are left behind (Q12)', () => testBugsViolating('Q12'));
  describe('a finished step runs again, a failed one is passed over, or a round is repeated (Q14)', () =>
    testBugsViolating('Q14'));
  describe('a job is dropped halfway through its steps (Q15)', () => testBugsViolating('Q15'));
  describe('a wait ends early, out of order, or never (Q16)', () => testBugsViolating('Q16'));
  describe('an accepted message is lost or duplicated (Q17)', () => testBugsViolating('Q17'));
  describe('a parent gets wrong results (Q18)', () => testBugsViolating('Q18'));
  describe('a result is lost (Q19)', () => testBugsViolating('Q19'));
  describe('a stored failure is lost, or does not reach the parent (Q20)', () => testBugsViolating('Q20'));
  describe('a cancellation is thrown at the wrong call (Q21)', () => testBugsViolating('Q21'));
});
