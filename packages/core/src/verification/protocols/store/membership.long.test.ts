import { seedCount } from '@polder/test-support/seeds';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../base/bytes.ts';
import { PaxosCluster } from '../paxos/protocol.ts';
import { paxosMembershipStorm, paxosMembershipWalk } from '../paxos/searches.ts';
import { SimulatedCluster } from '../raft/protocol.ts';
import { raftMembershipStorm, raftMembershipWalk } from '../raft/searches.ts';

const SECOND_US = 1_000_000;
const SEEDS = seedCount({ sample: 10, full: 30 });

type Cluster = SimulatedCluster | PaxosCluster;

const PROTOCOLS = [
  { name: 'Raft', Cluster: SimulatedCluster, walkScenario: raftMembershipWalk, churnScenario: raftMembershipStorm },
  { name: 'Paxos', Cluster: PaxosCluster, walkScenario: paxosMembershipWalk, churnScenario: paxosMembershipStorm },
] as const;

/** Runs until there is a leader that all running voters follow, and returns it. */
function awaitLeader(cluster: Cluster): number {
  const allFollowLeader = () => {
    const leader = cluster.leader();
    const voters = leader === 0 ? [] : cluster.voters(leader);
    return voters.length > 0 && voters.every((id) => [leader, undefined].includes(cluster.member(id).status()?.leader));
  };
  expect(cluster.runUntil(allFollowLeader, 10 * SECOND_US)).toBe(true);
  return cluster.leader();
}

function put(cluster: Cluster, value: string): void {
  const id = cluster.propose(awaitLeader(cluster), { type: 'put', key: utf8('k'), value: utf8(value) });
  expect(cluster.runUntil(() => cluster.outcome(id).type !== 'pending', 10 * SECOND_US)).toBe(true);
  expect(cluster.outcome(id).type).toBe('applied');
}

/** Retries the membership change until `isDone` returns true, because a learner may have to catch up first. */
function changeUntil(cluster: Cluster, isDone: () => boolean, ...changes: readonly string[]): void {
  for (let i = 0; i < 20 && !isDone(); i++) {
    cluster.changeMembership(awaitLeader(cluster), ...changes);
    cluster.runUntil(isDone, SECOND_US);
  }
  expect(isDone()).toBe(true);
}

const knowsOwnMembership = (cluster: Cluster, member: number): boolean =>
  cluster
    .member(member)
    .status()
    ?.configuration.members.some(({ id }) => id === member) === true;

function addVoter(cluster: Cluster, id: number): void {
  changeUntil(cluster, () => knowsOwnMembership(cluster, id), `add ${id}`);
  changeUntil(cluster, () => cluster.voters(cluster.leader()).includes(id), `promote ${id}`);
}

describe.each(PROTOCOLS)('a $name cluster with membership changes', ({ Cluster, walkScenario, churnScenario }) => {
  type Options = { readonly snapshotEntries?: number; readonly seed?: number; readonly mayStop?: boolean };

  function startCluster(initialSize: number, members: number, options: Options = {}): Cluster {
    const cluster = new Cluster({ members, seed: 7, initial: initialSize, trailingEntries: 5, ...options });
    // Send a dummy membership change first. A Paxos leader responds to its first change request by moving to a new
    // ballot, without applying the change.
    cluster.changeMembership(awaitLeader(cluster), 'remove 99');
    awaitLeader(cluster);
    return cluster;
  }

  it('is unavailable while its leader is down, after growing from one member to two (R15)', () => {
    const cluster = startCluster(1, 2);
    addVoter(cluster, 2);
    cluster.crash(1);
    cluster.run(2 * SECOND_US);
    expect(cluster.leader()).toBe(0);
    cluster.restart(1);
    put(cluster, 'after');
  });

  it('survives the loss of its leader right after growing from three members to four (R15)', () => {
    const cluster = startCluster(3, 4);
    addVoter(cluster, 4);
    cluster.crash(awaitLeader(cluster));
    put(cluster, 'after');
  });

  it('sends a new member a snapshot, including the configuration, if the log was compacted (R17)', () => {
    const cluster = startCluster(3, 4, { snapshotEntries: 10 });
    for (let i = 0; i < 30; i++) put(cluster, `before ${i}`);
    addVoter(cluster, 4);
    expect(cluster.invariants.snapshotsInstalled).toBeGreaterThan(0);
    cluster.crash(4);
    cluster.restart(4);
    put(cluster, 'after');
    cluster.run(SECOND_US);
    expect(cluster.member(4).stateBytes()).toEqual(cluster.member(awaitLeader(cluster)).stateBytes());
    expect(cluster.voters(4)).toEqual([1, 2, 3, 4]);
  });

  it('makes a removed member stop whenever it restarts, even if it was down during its removal (R12)', () => {
    const cluster = startCluster(3, 3);
    const victim = [1, 2, 3].find((id) => id !== awaitLeader(cluster)) as number;
    // Let the first entries replicate: a member with an empty log does not know that it ever was a member.
    cluster.run(SECOND_US / 10);
    cluster.crash(victim);
    changeUntil(cluster, () => cluster.voters(cluster.leader()).length === 2, `remove ${victim}`);
    for (let i = 0; i < 2; i++) {
      cluster.restart(victim);
      expect(cluster.runUntil(() => !cluster.member(victim).alive, 5 * SECOND_US)).toBe(true);
      expect(cluster.stopped.get(victim)).toMatchObject({ code: 'Removed' });
    }
    put(cluster, 'after');
  });

  it('gets a new leader without an election timeout when the leader removes itself (R16)', () => {
    const cluster = startCluster(3, 3);
    put(cluster, 'before');
    const firstLeader = awaitLeader(cluster);
    cluster.changeMembership(firstLeader, `remove ${firstLeader}`);
    // Election timeouts are 100 to 200 ms here.
    expect(cluster.runUntil(() => cluster.leader() !== 0 && cluster.leader() !== firstLeader, 50_000)).toBe(true);
    expect(cluster.voters(cluster.leader())).toHaveLength(2);
  });

  it('rejects an added member that lost its disk and uses its old ID (R26)', () => {
    const cluster = startCluster(3, 4, { seed: 3, mayStop: true });
    addVoter(cluster, 4);
    cluster.wipe(4);
    cluster.restart(4);
    expect(cluster.runUntil(() => !cluster.member(4).alive, 5 * SECOND_US)).toBe(true);
    expect(cluster.stopped.get(4)).toMatchObject({ code: 'DirectoryReplaced' });
    put(cluster, 'after');
  });

  it('grows from one member to five, replaces all five and shrinks to one, despite faults', () => {
    const report = walkScenario().run({ seeds: SEEDS });
    expect(report.violations).toEqual([]);
    expect(report.counts['walked']).toBeGreaterThan(SEEDS / 6);
    expect(report.counts['membershipChanges']).toBeGreaterThan(10 * SEEDS);
  });

  it('keeps its guarantees under constant membership churn', () => {
    const report = churnScenario().run({ seeds: SEEDS });
    expect(report.violations).toEqual([]);
    expect(report.counts['membershipChanges']).toBeGreaterThan((10 * SEEDS) / 3);
  });
});
