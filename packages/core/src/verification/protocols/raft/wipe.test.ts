import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import type { RaftMessage } from '../../../consensus/raft/message.ts';
import { SimulatedCluster } from './protocol.ts';

const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;

/**
 * Whether the message is part of registration, in which peers record the id of a member's data directory. A member may
 * send nothing else until it has registered.
 */
function isRegistration(message: RaftMessage): boolean {
  return message.type === 'register' || message.type === 'registered' || message.type === 'refused';
}

function putAndAwaitApplied(cluster: SimulatedCluster, value: string): boolean {
  const leader = cluster.leader();
  if (leader === 0) return false;
  const id = cluster.propose(leader, put(value));
  return cluster.runUntil(() => cluster.outcome(id).type === 'applied', 2_000_000);
}

function replaceDirectory(cluster: SimulatedCluster, member: number): void {
  cluster.crash(member);
  cluster.wipe(member);
  cluster.restart(member);
}

describe('a member whose data directory was wiped', () => {
  it.each([3, 5])(
    'stops with DirectoryReplaced and never votes, while the others continue (%i members) (R26)',
    (members) => {
      const cluster = new SimulatedCluster({ seed: 11, members, mayStop: true });
      cluster.run(1_000_000);
      expect(putAndAwaitApplied(cluster, 'before')).toBe(true);
      const victim = cluster.ids.find((id) => id !== cluster.leader()) as number;
      const sentTypes: string[] = [];
      cluster.filter = (from, _, message) => {
        if (from === victim && !isRegistration(message)) sentTypes.push(message.type);
        return 'deliver';
      };
      replaceDirectory(cluster, victim);
      cluster.run(1_000_000);
      expect(cluster.stopped.get(victim)).toMatchObject({ code: 'DirectoryReplaced' });
      expect(sentTypes).toEqual([]);
      expect(putAndAwaitApplied(cluster, 'after')).toBe(true);
      expect(cluster.stopped.size).toBe(1);
    },
  );

  /**
   * Wipes the member with the highest id. Before the wipe, its messages reach only `receiversBefore`. After the wipe,
   * they reach only `receiversAfter`. Returns the incarnations ('old', 'new') that completed registration.
   */
  function findVotingIncarnations(
    memberCount: number,
    receiversBefore: readonly number[],
    receiversAfter: readonly number[],
  ): string[] {
    const cluster = new SimulatedCluster({ seed: 3, members: memberCount, mayStop: true });
    const wipedMember = memberCount;
    const voters = new Set<string>();
    let receivers = receiversBefore;
    let incarnation = 'old';
    cluster.filter = (from, to, message) => {
      if (from !== wipedMember) return 'deliver';
      if (!isRegistration(message)) voters.add(incarnation);
      return receivers.includes(to) ? 'deliver' : 'drop';
    };
    cluster.run(1_500_000);
    receivers = receiversAfter;
    incarnation = 'new';
    replaceDirectory(cluster, wipedMember);
    cluster.run(1_500_000);
    return [...voters];
  }

  it.each([
    [3, [1], [2], []],
    [3, [1, 2], [1, 2], ['old']],
    [3, [], [1, 2], ['new']],
    [5, [1, 2], [3, 4], []],
    [5, [1, 2, 3], [4], ['old']],
    [5, [1, 2, 3], [3, 4], ['old']],
    [5, [1], [2, 3, 4], ['new']],
  ] as const)(
    '%i members; %j know the old directory id, %j the new id: only %j may vote (R26)',
    (memberCount, receiversBefore, receiversAfter, voters) => {
      expect(findVotingIncarnations(memberCount, receiversBefore, receiversAfter)).toEqual(voters);
    },
  );

  /**
   * Members 5 and 6 lose their disks, and members 3 and 4 have never heard from them. Members 3 to 6 form a majority
   * that may lack acknowledged writes, so they must not elect a leader.
   */
  it('never votes, even if the maximum tolerated number of members is wiped simultaneously (R26)', () => {
    const cluster = new SimulatedCluster({ seed: 3, members: 6, mayStop: true });
    cluster.partition([3, 4], [5, 6]);
    cluster.filter = (from, _, message) => (message.type === 'requestVote' && from !== 1 ? 'drop' : 'deliver');
    cluster.run(1_500_000);
    cluster.partition([1], [3, 4]);
    putAndAwaitApplied(cluster, 'kept');
    cluster.heal();
    cluster.filter = null;
    cluster.partition([1, 2], [3, 4, 5, 6]);
    for (const member of [5, 6]) replaceDirectory(cluster, member);
    cluster.run(3_000_000);
    expect(cluster.leader()).toBe(0);
  });

  // Regression test. The `registered` reply carries a directory id, so the wiped member can recognize a stale reply.
  it('ignores a delayed reply addressed to its old directory id (R26)', () => {
    const cluster = new SimulatedCluster({ seed: 3, members: 3, mayStop: true });
    cluster.filter = (_, to, message) => (to === 3 && message.type === 'registered' ? 'hold' : 'deliver');
    cluster.run(300_000);
    const sentTypes: string[] = [];
    cluster.filter = (from, _, message) => {
      if (from !== 3) return 'deliver';
      if (!isRegistration(message)) sentTypes.push(message.type);
      return 'drop';
    };
    replaceDirectory(cluster, 3);
    cluster.run(20_000);
    expect(cluster.member(3).status()?.phase).toBe('running');
    expect(cluster.releaseHeld()).toBeGreaterThan(1);
    cluster.run(1_000_000);
    expect(sentTypes).toEqual([]);
  });
});
