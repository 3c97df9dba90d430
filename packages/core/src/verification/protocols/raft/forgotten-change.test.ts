import { expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { cluster } from '../cluster.ts';

const SECOND_US = 1_000_000;

/**
 * Leader 1 proposes removing two of the five members. Only member 2 receives that entry. Members 1 and 2 are then
 * partitioned from the rest, who keep writing until member 2 needs a snapshot. That snapshot contains no configuration,
 * because no membership change was committed.
 */
it('a snapshot that replaces the log also reverts an uncommitted membership change (R14, R17)', () => {
  const testCluster = cluster(5, { seed: 1, initial: 5, snapshotEntries: 10, trailingEntries: 2 });
  const isLeader = (id: number) => () => testCluster.member(id).status()?.role === 'leader';
  const elect = (id: number) => {
    testCluster.filter = (from, _, message) => (message.type === 'requestVote' && from !== id ? 'drop' : 'deliver');
    expect(testCluster.runUntil(isLeader(id), 10 * SECOND_US)).toBe(true);
  };
  const put = (member: number, value: string): string => {
    const id = testCluster.propose(member, { type: 'put', key: utf8('k'), value: utf8(value) });
    testCluster.runUntil(() => testCluster.outcome(id).type !== 'pending', SECOND_US);
    return testCluster.outcome(id).type;
  };
  elect(1);
  testCluster.run(SECOND_US);
  testCluster.partition([1, 2], [3, 4, 5]);
  testCluster.changeMembership(1, 'remove 4', 'remove 5');
  testCluster.run(20_000);
  expect(testCluster.member(2).status()?.configuration.joint).toBe(true);
  testCluster.crash(1);
  elect(3);
  for (let i = 0; i < 30; i++) expect(put(3, `${i}`)).toBe('applied');
  testCluster.heal();
  expect(testCluster.runUntil(() => testCluster.invariants.snapshotsInstalled > 0, 5 * SECOND_US)).toBe(true);
  expect(put(3, 'all')).toBe('applied');
  testCluster.restart(1);
  testCluster.run(SECOND_US);
  testCluster.transferLeadership(3, 2);
  elect(2);
  testCluster.partition([1, 2], [3, 4, 5]);
  expect(put(2, 'minority write')).not.toBe('applied');
});
