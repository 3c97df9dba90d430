import { expect, it } from 'vitest';
import { cluster } from '../cluster.ts';

const SECOND_US = 1_000_000;

// A truncated log could lose the removal. That member could then form a quorum with removed voters, which no protocol
// can prevent.
it('the simulator injects no log truncation once a member has been removed', () => {
  const testCluster = cluster(4, { seed: 1, initial: 4 });
  const findLeader = (): number => [1, 2, 3, 4].find((id) => testCluster.member(id).status()?.role === 'leader') ?? 0;
  expect(testCluster.runUntil(() => findLeader() !== 0, 10 * SECOND_US)).toBe(true);
  testCluster.run(SECOND_US);
  // `mayLoseEnd` says whether a fault may truncate the end of the member's log.
  expect(testCluster.protocolRun.mayLoseEnd?.(1)).toBe(true);
  const removedMember = findLeader() === 4 ? 3 : 4;
  testCluster.changeMembership(findLeader(), `remove ${removedMember}`);
  testCluster.run(SECOND_US);
  expect(testCluster.protocolRun.mayLoseEnd?.(1)).toBe(false);
});
