import { seedCount } from '@polder/test-support/seeds';
import { play, run } from '@polder/testing';
import { expect, test } from 'vitest';
import { findOracle } from './oracle.ts';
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
import { RECIPES } from './store-config.ts';

test('under random and aimed faults, members keep their promises, and the workload does useful work (RI38 RI40 RI42)', async () => {
  const seeds = seedCount({ sample: 2, full: 20 });
  const runs = [];
  for (const scenario of [randomFaults, aimedFaults]) {
    for (let seed = 1; seed <= seeds; seed++) {
      expect((await play(scenario, seed)).violation, `seed ${seed}`).toBeNull();
      runs.push(findOracle().operations);
    }
  }
  const succeeded = runs.flatMap((each) => each.succeeded).filter((kind) => kind !== 'idle');
  expect(succeeded.length / runs.flatMap(({ begun }) => begun).length).toBeGreaterThanOrEqual(0.6);
  // Every kind succeeds ten times in ten seeds.
  const isRare = (kind) => succeeded.filter((each) => each === kind).length < runs.length;
  expect(['read', 'write', 'cas', ...RECIPES].filter(isRare)).toEqual([]);
}, 3_600_000);

/** The campaign workflow runs the full counts on many machines. */
test.each([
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

test('a single founder grows once it has restarted with a longer list', async () => {
  const scenario = createAimedFaults(undefined, { founderCount: 1, minVoters: 1, busyForUs: 0, recipes: [] });
  expect((await run(scenario, { seeds: seedCount({ sample: 1, full: 5 }) })).violations).toEqual([]);
});

test('a seed replays identically', async () => {
  expect((await play(aimedFaults, 1)).hash).toBe((await play(aimedFaults, 1)).hash);
});

/** Each bug gets the incident that it needs, so that a few seeds suffice. */
const aimedAt = (incident, config) => (bug) =>
  createAimedFaults(bug, {
    incident,
    founderCount: 3,
    minVoters: 3,
    busyForUs: 0,
    hasAuth: false,
    recipes: [],
    ...config,
  });

test.each([
  ['takes any notice for its admission', aimedAt(['log']), 9, 'One directory per id'],
  ['keeps its damaged files', aimedAt(['log']), 1, 'No stop'],
  ['takes a missing hash for 0', aimedAt(['outage'], { outage: 'on a stalled disk' }), 2, 'No false alarm'],
  ['takes silence for agreement', createDivergedMember, 1, 'Different data never agree'],
  ['removes a voter before the new one has the registers', aimedAt(['members']), 1, 'Voters hold the registers'],
  ['acknowledges before its sync', createAimedFaults, 1, 'Durable Election'],
  ['renews a lease without a quorum', aimedAt(['deposals']), 1, 'Lease Renewal'],
  ['never times out a silent peer', aimedAt(['outage'], { outage: 'paused' }), 1, 'Silent peers time out'],
  ['reports a resent command as not applied', aimedAt(['deposals']), 30, 'Outcomes are true'],
  ['trusts its log after a failed sync', aimedAt(['failedSync']), 4, 'Logs survive'],
  ['is removed before it has drained', aimedAt(['drain']), 1, 'No lost write'],
])('the search catches a member that %s', async (bug, createScenario, from, rule) => {
  const onSeed = ({ violation }) => violation === null;
  const { violations } = await run(createScenario(bug), { from, seeds: 8, onSeed });
  expect(violations).toMatchObject([{ rule }]);
});
