import { seedCount } from '@polder/test-support/seeds';
import { play, run } from '@polder/testing';
import { expect, test } from 'vitest';
import {
  aimedFaults,
  createAimedFaults,
  createDivergedMember,
  divergedMember,
  embeddedState,
  lastingConditions,
  randomFaults,
} from './scenarios.ts';

/** The campaign workflow runs the full counts on many machines. */
test.each([
  ['random faults', randomFaults, 4],
  ['aimed faults (RI38 RI40 RI42)', aimedFaults, 4],
  ['a diverged member (I6)', divergedMember, 3],
  ['embedded state', embeddedState, 8],
  ['lasting conditions', lastingConditions, 3],
])('the shipped member keeps its promises in the scenario %s', async (_, scenario, sample) => {
  const { violations } = await run(scenario, { seeds: seedCount({ sample, full: 5 * sample }) });
  expect(violations).toEqual([]);
});

test('a seed replays identically', async () => {
  expect((await play(aimedFaults, 1)).hash).toBe((await play(aimedFaults, 1)).hash);
});

test.each([
  ['takes any notice for its admission', createAimedFaults, 'One directory per id'],
  ['keeps its damaged files', createAimedFaults, 'No stop'],
  ['takes a missing hash for 0', createAimedFaults, 'No false alarm'],
  ['takes silence for agreement', createDivergedMember, 'Different data never agree'],
])('the search catches a member that %s', async (bug, createScenario, rule) => {
  const { violations } = await run(createScenario(bug), { seeds: 60, onSeed: ({ violation }) => violation === null });
  expect(violations).toMatchObject([{ rule }]);
});
