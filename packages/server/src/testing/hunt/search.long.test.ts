import { seedCount } from '@polder/test-support/seeds';
import { play, run } from '@polder/testing';
import { expect, test } from 'vitest';
import {
  aimedFaults,
  createAimedFaults,
  createDivergedMember,
  createOverload,
  createSlowMember,
  divergedMember,
  embeddedState,
  lastingConditions,
  randomFaults,
  slowLeadership,
} from './scenarios.ts';

/** The campaign workflow runs the full counts on many machines. */
test.each([
  ['random faults', randomFaults, { sample: 2, full: 20 }],
  ['aimed faults (RI38 RI40 RI42)', aimedFaults, { sample: 2, full: 20 }],
  ['a diverged member (I6)', divergedMember, { sample: 2, full: 15 }],
  ['embedded state', embeddedState, { sample: 6, full: 40 }],
  ['lasting conditions', lastingConditions, { sample: 1, full: 15 }],
  ['slowness that follows the leader', slowLeadership, { sample: 1, full: 5 }],
])('the shipped member keeps its promises in the scenario %s', async (_, scenario, counts) => {
  const { violations } = await run(scenario, { seeds: seedCount(counts) });
  expect(violations).toEqual([]);
});

test.each([
  { consensus: 'raft', bytesPerSecond: 100_000, valueBytes: 8_000 },
  { consensus: 'paxos', bytesPerSecond: 1_250_000, valueBytes: 50_000 },
])('$consensus keeps its rate, its leader and its locks on full links of $bytesPerSecond B/s', async (config) => {
  const scenario = createOverload({ ...config, factor: 2, clients: 'all', seconds: 15 });
  expect((await run(scenario, { seeds: seedCount({ sample: 1, full: 5 }) })).violations).toEqual([]);
});

test.each([
  { target: 'registers', level: 'eventual', factor: 5 },
  { consensus: 'pbft', factor: 2 },
])('the cluster recovers from full links with %j', async (config) => {
  const scenario = createOverload({
    ...config,
    bytesPerSecond: 100_000,
    valueBytes: 8_000,
    clients: 'all',
    seconds: 5,
  });
  expect((await run(scenario, { seeds: seedCount({ sample: 1, full: 5 }) })).violations).toEqual([]);
});

test.each([
  ['leader', { cause: 'pauses', calls: ['put', 'watch'] }],
  ['follower', { cause: 'sync300', calls: ['put', 'register'] }],
  ['all', { cause: 'narrowLinks', calls: ['put'] }],
])('leadership and clients move only to quicker members, with slow members: %s, %j', async (victims, config) => {
  const seeds = seedCount({ sample: 1, full: 10 });
  expect((await run(createSlowMember([victims], config), { seeds })).violations).toEqual([]);
});

test('without autoTransfer, a slow leader stays and slows everybody', async () => {
  const config = { cause: 'distance', calls: ['put'], options: { autoTransfer: false } };
  expect((await play(createSlowMember(['leader'], config), 1)).violation).toMatchObject({ rule: 'Latency' });
});

test('a seed replays identically', async () => {
  expect((await play(aimedFaults, 1)).hash).toBe((await play(aimedFaults, 1)).hash);
});

/** Each search begins at a seed with the incident that the bug needs, to save time. */
test.each([
  ['takes any notice for its admission', createAimedFaults, 26, 'One directory per id'],
  ['keeps its damaged files', createAimedFaults, 26, 'No stop'],
  ['takes a missing hash for 0', createAimedFaults, 7, 'No false alarm'],
  ['takes silence for agreement', createDivergedMember, 1, 'Different data never agree'],
  ['removes a voter before the new one has the registers', createAimedFaults, 49, 'Voters hold the registers'],
  ['acknowledges before its sync', createAimedFaults, 1, 'Durable Election'],
  ['renews a lease without a quorum', createAimedFaults, 9, 'Lease Renewal'],
  ['never times out a silent peer', createAimedFaults, 7, 'Silent peers time out'],
])('the search catches a member that %s', async (bug, createScenario, from, rule) => {
  const onSeed = ({ violation }) => violation === null;
  const { violations } = await run(createScenario(bug), { from, seeds: 60, onSeed });
  expect(violations).toMatchObject([{ rule }]);
});
