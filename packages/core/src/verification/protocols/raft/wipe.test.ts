import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import type { RaftMessage } from '../../../consensus/raft/message.ts';
import { SimulatedCluster } from './protocol.ts';

const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;

/** What a member may say before it may vote. */
function isRegistration(message: RaftMessage): boolean {
  return message.type === 'register' || message.type === 'registered' || message.type === 'refused';
}

function acknowledged(cluster: SimulatedCluster, value: string): boolean {
  const at = cluster.leader();
  if (at === 0) return false;
  const id = cluster.propose(at, put(value));
  return cluster.runUntil(() => cluster.outcome(id).type === 'applied', 2_000_000);
}

function replaceDirectory(cluster: SimulatedCluster, member: number): void {
  cluster.crash(member);
  cluster.wipe(member);
  cluster.restart(member);
}

describe('a member whose directory was wiped', () => {
  it.each([3, 5])('stops with DirectoryReplaced and never votes, and the other %i - 1 continue (R26)', (members) => {
    const cluster = new SimulatedCluster({ seed: 11, members, mayStop: true });
    cluster.run(1_000_000);
    expect(acknowledged(cluster, 'before')).toBe(true);
    const victim = cluster.ids.find((id) => id !== cluster.leader()) as number;
    const said: string[] = [];
    cluster.filter = (from, _, message) => {
      if (from === victim && !isRegistration(message)) said.push(message.type);
      return 'deliver';
    };
    replaceDirectory(cluster, victim);
    cluster.run(1_000_000);
    expect(cluster.stopped.get(victim)).toMatchObject({ code: 'DirectoryReplaced' });
    expect(said).toEqual([]);
    expect(acknowledged(cluster, 'after')).toBe(true);
    expect(cluster.stopped.size).toBe(1);
  });

  /**
   * The old directory is heard by `old` alone, the new one by `fresh` alone; which of them came to speak as a voter?
   */
  function whoVotes(members: number, old: readonly number[], fresh: readonly number[]): string[] {
    const cluster = new SimulatedCluster({ seed: 3, members, mayStop: true });
    const voters = new Set<string>();
    let heardBy = old;
    let life = 'old';
    cluster.filter = (from, to, message) => {
      if (from !== members) return 'deliver';
      if (!isRegistration(message)) voters.add(life);
      return heardBy.includes(to) ? 'deliver' : 'drop';
    };
    cluster.run(1_500_000);
    heardBy = fresh;
    life = 'new';
    replaceDirectory(cluster, members);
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
    'of %i members, old heard by %j and new by %j: %j may vote, never both (R26)',
    (n, old, fresh, voters) => {
      expect(whoVotes(n, old, fresh)).toEqual(voters);
    },
  );

  /**
   * Members 3 and 4 have never heard of 5 and 6, which lose their disks. Together they are four of six, and may lack
   * what the six have acknowledged.
   */
  it('never votes, even if as many members are wiped as a cluster may lose at once (R26)', () => {
    const cluster = new SimulatedCluster({ seed: 3, members: 6, mayStop: true });
    cluster.partition([3, 4], [5, 6]);
    cluster.filter = (from, _, message) => (message.type === 'requestVote' && from !== 1 ? 'drop' : 'deliver');
    cluster.run(1_500_000);
    cluster.partition([1], [3, 4]);
    acknowledged(cluster, 'kept');
    cluster.heal();
    cluster.filter = null;
    cluster.partition([1, 2], [3, 4, 5, 6]);
    for (const member of [5, 6]) replaceDirectory(cluster, member);
    cluster.run(3_000_000);
    expect(cluster.leader()).toBe(0);
  });

  // A known bug: `registered` does not name the directory that it answers, so the frame's lateness goes unseen.
  it('does not take a late reply to its old directory for one to the new one (R26)', () => {
    const cluster = new SimulatedCluster({ seed: 3, members: 3, mayStop: true });
    cluster.filter = (_, to, message) => (to === 3 && message.type === 'registered' ? 'hold' : 'deliver');
    cluster.run(300_000);
    const said: string[] = [];
    cluster.filter = (from, _, message) => {
      if (from !== 3) return 'deliver';
      if (!isRegistration(message)) said.push(message.type);
      return 'drop';
    };
    replaceDirectory(cluster, 3);
    cluster.run(20_000);
    expect(cluster.member(3).status()?.phase).toBe('running');
    expect(cluster.releaseHeld()).toBeGreaterThan(1);
    cluster.run(1_000_000);
    expect(said).toEqual([]);
  });
});
