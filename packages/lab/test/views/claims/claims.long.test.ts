/** Plays random visitors in each view, and checks that every sentence is true, has a check, and is reached. */
import { seedCount } from '@polder/test-support/seeds';
import { expect, test } from 'vitest';
import { parsePlan } from '../../../src/views/levels/actions.ts';
import { parseSettings } from '../../../src/views/load/settings.ts';
import { CLIENT_CLAIMS, CLUSTER_CLAIMS, DARE_CLAIMS, SIDE_CLAIMS } from './cluster-claims.ts';
import { CLUSTER_NAMES, visitCluster } from './cluster-visit.ts';
import { choosePlan, LEVELS_CLAIMS, QUORUM_CLAIMS, visitLevels, visitQuorums } from './levels-claims.ts';
import { chooseSettings, EXPERIMENT_CLAIMS, OUTAGE_CLAIMS, visitExperiments, visitOutage } from './load-claims.ts';
import { Oracle } from './oracle.ts';

const SEED_COUNT = seedCount({ sample: 4, full: 40 });

/** Situations that a few random visitors may miss. */
const RARE_PLANS = [
  '3.1.1~0w1strong~15000c1',
  '3.1.1~0c1~50000w1eventual~0w1strong',
  '3.1.1~0w1weak~0w2strong',
  '5.1.1~0w1strong~27000c1',
];
const RARE_SETTINGS = [
  '974.10',
  '950.5',
  '1000.20',
  'retries.800.5',
  'retries.budget.800.5',
  'retries.400.4',
  'breaker.800.5',
  'breaker.300.1',
];

const CAPTION_FILES = [
  'cluster/caption.ts',
  'cluster/pbft-caption.ts',
  'cluster/plain-caption.ts',
  'cluster/words.ts',
  'dare/narration.ts',
  'levels/caption.ts',
  'levels/quorums.ts',
  'load/caption.ts',
  'load/experiments.ts',
];

test('each sentence of Cluster, Break it, Consistency and Load is true whenever it is shown', {
  timeout: SEED_COUNT * 60_000,
}, async () => {
  const oracle = new Oracle();
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    for (const name of CLUSTER_NAMES) await visitCluster(oracle, name, seed, 1_500);
    visitLevels(oracle, choosePlan(seed, 8), `Seed ${seed}`);
    visitOutage(oracle, chooseSettings(seed));
  }
  // With this seed, a member notices that the bug has damaged its data.
  await visitCluster(oracle, 'Break it with the bug', 41, 1_500);
  // With this seed, a leader has not heard of a newer term.
  await visitCluster(oracle, 'Raft with 5', 6, 1_500);
  for (const plan of RARE_PLANS) visitLevels(oracle, parsePlan(plan), 'A fixed plan');
  for (const settings of RARE_SETTINGS) visitOutage(oracle, parseSettings(settings));
  for (const members of [3, 5, 7]) visitQuorums(oracle, members);
  visitExperiments(oracle);

  const claims = [
    CLUSTER_CLAIMS,
    SIDE_CLAIMS,
    CLIENT_CLAIMS,
    DARE_CLAIMS,
    LEVELS_CLAIMS,
    QUORUM_CLAIMS,
    OUTAGE_CLAIMS,
    EXPERIMENT_CLAIMS,
  ];
  expect.soft(claims.flatMap((each) => oracle.listUnreachedClaims(each))).toEqual([]);
  for (const file of CAPTION_FILES)
    expect
      .soft(await oracle.listUnshownPhrases(new URL(`../../../src/views/${file}`, import.meta.url)), file)
      .toEqual([]);
});
