/** A sample of the oracle's search, and the links whose captions were once false. */
import { simulateFleet } from '@polder/resilience/fleet/internal';
import { describe, expect, test } from 'vitest';
import { toPlainText } from '../../../src/ring/names.tsx';
import { parseAddress } from '../../../src/run/address.ts';
import { buildCaption } from '../../../src/views/cluster/caption.ts';
import { captionAt } from '../../../src/views/dare/narration.ts';
import { scoreAt } from '../../../src/views/dare/score.ts';
import { parsePlan } from '../../../src/views/levels/actions.ts';
import { buildCaption as buildLevelsCaption } from '../../../src/views/levels/caption.ts';
import { RegisterCluster } from '../../../src/views/levels/register-cluster.ts';
import { describeOutage } from '../../../src/views/load/caption.ts';
import { parseSettings, toFleetOptions } from '../../../src/views/load/settings.ts';
import { createTestRun } from '../../engine/session.ts';
import { CLUSTER_NAMES, visitCluster } from './cluster-visit.ts';
import { choosePlan, visitLevels } from './levels-claims.ts';
import { chooseSettings, visitExperiments, visitOutage } from './load-claims.ts';
import { claim, Oracle } from './oracle.ts';

/** The long search begins with seed 1. */
const SEED = 0;

describe('a random visitor sees only true sentences', () => {
  test.each(CLUSTER_NAMES)('%s', (name) => visitCluster(new Oracle(), name, SEED, 300));

  test('Consistency', () => visitLevels(new Oracle(), choosePlan(SEED, 2), `Seed ${SEED}`));

  test('Load', () => {
    visitOutage(new Oracle(), chooseSettings(SEED));
    visitExperiments(new Oracle());
  });
});

test('the oracle reports a false sentence, one without a check, and a check that is never reached', () => {
  const oracle = new Oracle();
  const claims = [claim<{ leader: string }>('<name> leads', ({ leader }, name) => name === leader)];
  const check = (caption: string) => () => oracle.check(claims, caption, { leader: 'A' }, () => 'Seed 7');
  expect(check('B leads.')).toThrow(/"B leads\." is false.*Seed 7/);
  expect(oracle.listUnreachedClaims(claims)).toHaveLength(1);
  expect(check('A leads. B follows.')).toThrow('"B follows." has no check');
  expect(oracle.listUnreachedClaims(claims)).toEqual([]);
});

async function openLink(link: string) {
  const { run, settle } = createTestRun();
  const { plan, atUs } = parseAddress(link);
  run.open(plan, atUs, '');
  await settle();
  return {
    scene: run.scene.value ?? expect.fail('nothing is shown'),
    recording: run.recording ?? expect.fail('there is no recording'),
  };
}

describe('links', () => {
  const RAFT = '#cluster?raft=5&seed=14&do=156699:stop1~156699:start1';

  test.each([
    [
      'B leads, and reaches a majority. A is cut off from the leader. x = 1 waits at A.',
      `${RAFT}~450000:cut1-2.2-1~460000:write1.1&at=900000`,
    ],
    [
      'A leads, and reaches a quorum. B is cut off from the leader. x = 1 has reached B.',
      '#cluster?pbft=4&seed=14&do=100000:cut1-2.2-1~110000:write1.1&at=600000',
    ],
    [
      'A leads view 0 without a quorum: only D can hear it.',
      '#cluster?pbft=4&seed=14&do=100000:cut1-2.2-1.1-3.3-1&at=200000',
    ],
    [
      'only when a write waits too long. x = 1 is saved.',
      '#cluster?pbft=4&seed=14&do=100000:cut2-1.3-1.4-1~110000:write1.1&at=300000',
    ],
    [
      'only when a write waits too long. Write something.',
      '#cluster?pbft=4&seed=14&do=10000:write1.1~200000:stop1&at=210000',
    ],
    [
      'B still thinks it leads, but only A can hear it. No side has a majority.',
      `${RAFT}~450000:cut1-3.3-1.1-4.4-1.1-5.5-1.2-3.3-2.2-4.4-2.2-5.5-2~450000:stop4&at=460000`,
    ],
    [
      'B leads. Each election',
      `${RAFT}~450000:stop1~450000:stop3~450000:stop4~455000:start1~455000:start3~455000:start4&at=462000`,
    ],
    [
      'B lacks the acknowledgements to confirm x = 1.',
      `${RAFT}~450000:write2.1~468000:cut2-1.1-2.2-3.3-2.2-4.4-2.2-5.5-2&at=480000`,
    ],
    [
      'C lacks the acknowledgements to confirm x = 1.',
      '#cluster?paxos=5&seed=14&do=800000:write3.1~818000:cut3-1.1-3.3-2.2-3.3-4.4-3.3-5.5-3&at=830000',
    ],
    [
      'so a cluster cannot start with only three. The client has given up on x = 1, which is not saved.',
      '#cluster?raft=5&seed=14&do=10000:cut1-2.2-1.1-3.3-1.1-4.4-1.5-2.2-5.5-3.3-5.5-4.4-5~10000:write2.1&at=5000000',
    ],
    ['One of five has it', `${RAFT}~450000:write2.1~600000:write2.1&at=605000`],
  ])('Cluster says "%s"', async (expected, link) => {
    const { scene, recording } = await openLink(link);
    const { headline, detail } = buildCaption(scene, recording);
    expect(toPlainText([...headline, ' ', ...detail])).toContain(expected);
  });

  test.each(['raft=5', 'paxos=5', 'pbft=4'])('a replica keeps its term while it restarts, with %s', async (cluster) => {
    const changes = '900000:stop1~900000:write2.1~3000000:stop3~3000000:start1~3000000:start3';
    const { recording } = await openLink(`#cluster?${cluster}&seed=14&do=${changes}&at=3100000`);
    const terms = recording.members[3]?.map(({ term }) => term) ?? [];
    expect(terms.at(-1)).toBeGreaterThan(0);
    expect(terms).toEqual(terms.toSorted((a, b) => a - b));
  });

  test('Break it tells a loss in the past tense, because the number has risen again', async () => {
    const { scene, recording } = await openLink(
      '#dare?raft=5&seed=15&bug=s1-confirms-before-copying&variant=dare&do=328329:stop4&at=750000',
    );
    const { sentence } = captionAt(recording, scene, scoreAt(recording, scene.atUs), true);
    expect(toPlainText(sentence)).toBe('The number went back to 4. D said “5 is saved” before a majority had a copy.');
  });

  test.each([
    ['5.1.3~0c2~50000w4strong~105363c0~125772w4weak', 'All replicas have x = 3.'],
    ['5.1.3~0c2~50000w1weak~64857c0', 'All replicas have x = 2.'],
  ])('in Consistency, the weak write of %s reaches all replicas, but no causal read', (plan, expected) => {
    const { members, actions } = parsePlan(plan);
    const snapshot = [...new RegisterCluster(members).play(actions)].at(-1) ?? expect.fail('nothing is shown');
    const { headline, detail } = buildLevelsCaption(snapshot, actions.at(-1));
    expect(headline).toBe(expected);
    expect(detail).toMatch(/Causal reads answer something old everywhere\..* Causal reads do not see weak writes\.$/);
  });

  test('Load does not credit breakers that never opened', () => {
    const settings = parseSettings('retries.breaker.300.1');
    const { detail } = describeOutage(simulateFleet(toFleetOptions(settings)), settings);
    expect(detail).toBe('The service answers before any caller gives up. No breaker holds back a call.');
  });
});
