/**
 * Hand-written event sequences (schedules) that expose injected Paxos bugs. `bugHooks` injects the bug. A schedule
 * throws a `Violation` if the bug shows.
 */

import { text, utf8 } from '../../../../base/bytes.ts';
import type { PaxosMessage } from '../../../../consensus/paxos/index.ts';
import { Violation } from '../../../simulation/errors.ts';
import { leaseSchedules } from '../../store/lease-schedules.ts';
import type { Recording } from '../../zoo/recording.ts';
import { withRecording } from '../../zoo/store-recording.ts';
import { type PaxosBugHooks, PaxosCluster, type PaxosClusterOptions } from '../protocol.ts';

export type PaxosSchedule = (bugHooks: PaxosBugHooks, seed: number, recording?: Recording) => void;

const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;

export function newCluster(options: PaxosClusterOptions, recording?: Recording): PaxosCluster {
  const cluster = withRecording(new PaxosCluster(options), recording);
  cluster.runUntil(() => cluster.status().every((status) => status?.registered === true), 3_000_000);
  return cluster;
}

/** Gets `candidate` elected. Drops all `prepare` and `accept` messages, except those from `candidate` to `voters`. */
export function elect(cluster: PaxosCluster, candidate: number, voters: readonly number[]): void {
  cluster.filter = (from, to, message) => {
    const isRequest = message.type === 'prepare' || message.type === 'accept';
    return isRequest && (from !== candidate || !voters.includes(to)) ? 'drop' : 'deliver';
  };
  cluster.runUntil(() => cluster.member(candidate).status()?.role === 'leader', 3_000_000);
}

/** Retries a write until it succeeds. After `withinUs`, throws a `Violation` whose message ends with `context`. */
function mustWrite(cluster: PaxosCluster, member: number, withinUs: number, context: string): void {
  let id = cluster.propose(member, put('through'));
  const pollWrite = (): boolean => {
    const { type } = cluster.outcome(id);
    if (type === 'rejected') id = cluster.propose(member, put('through'));
    return type === 'applied';
  };
  if (cluster.runUntil(pollWrite, withinUs)) return;
  throw new Violation('Liveness', `no write succeeded within ${withinUs / 1_000_000} s, ${context}`, cluster.nowUs);
}

/**
 * One of the leader's entries is lost in transit, but the next entry arrives. Then the leader crashes (zoo rule M2).
 */
export const gapBeforeLastEntry: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newCluster({ seed, members: 3, bugHooks }, recording);
  elect(cluster, 1, [2, 3]);
  cluster.run(100_000);
  const gapIndex = (cluster.member(1).status()?.lastIndex ?? 0) + 1;
  cluster.filter = (from, _, message) => {
    const carriesEntry =
      from === 1 && message.type === 'accept' && message.entries.some(({ index }) => index === gapIndex);
    return carriesEntry || (message.type === 'prepare' && from !== 2) ? 'drop' : 'deliver';
  };
  for (const value of ['lost', 'kept']) {
    cluster.propose(1, put(value));
    cluster.run(2_000);
  }
  cluster.crash(1);
  mustWrite(cluster, 3, 3_000_000, 'though two of three members are connected');
};

/** Duelling proposers: all members campaign simultaneously, on disks that are slower than the network (zoo rule M7). */
export const duellingProposers: PaxosSchedule = (bugHooks, seed, recording) => {
  const diskSpeed = { minLatencyUs: 2_000, maxLatencyUs: 6_000 };
  const cluster = newCluster({ seed, members: 5, bugHooks, diskSpeed }, recording);
  mustWrite(cluster, 1, 1_500_000, 'though nothing has failed');
};

/** A leader's proposals are delayed until another leader's values have been chosen for their slots (zoo rule M9). */
export const lateAccepts: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newCluster({ seed, members: 3, bugHooks }, recording);
  elect(cluster, 1, [2, 3]);
  cluster.run(100_000);
  cluster.filter = (from, _, message) =>
    from === 1 && message.type === 'accept' && message.entries.length > 0 ? 'hold' : 'deliver';
  cluster.propose(1, put('late'));
  cluster.run(5_000);
  cluster.crash(1);
  cluster.runUntil(() => [2, 3].includes(cluster.leader()), 3_000_000);
  mustWrite(cluster, cluster.leader(), 3_000_000, 'though two of three members are connected');
  cluster.run(100_000);
  // Transfer leadership to the other survivor (2 or 3). The members promise this third ballot, whose leader proposes
  // nothing for the slot of the delayed proposal.
  cluster.transferLeadership(cluster.leader(), 5 - cluster.leader());
  cluster.run(100_000);
  cluster.releaseHeld();
  cluster.run(100_000);
  cluster.filter = null;
  cluster.restart(1);
  cluster.run(1_000_000);
};

/**
 * An old leader replicates entries to only one member. A second leader never sees them, but the third leader finds them
 * (consensus/paxos/SPEC.md, "Order").
 */
export const entriesOfOldLeader: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newCluster({ seed, members: 5, bugHooks }, recording);
  elect(cluster, 1, [2, 3, 4, 5]);
  cluster.run(100_000);
  // Member 1 already leads, so `elect` only restricts its messages: the next entries reach member 2 alone.
  elect(cluster, 1, [2]);
  for (let i = 0; i < 8; i++) cluster.propose(1, put(`left ${i}`));
  cluster.run(10_000);
  cluster.crash(1);
  // Member 3 is elected without member 2's promise, so it never learns of these entries.
  elect(cluster, 3, [4, 5]);
  // Member 3 acknowledges a write to its client, but no other member learns that the write was chosen.
  const recoveredIndex = cluster.member(3).status()?.lastIndex ?? 0;
  cluster.filter = (from, to, message) => {
    if (message.type === 'prepare') return 'drop';
    return message.type === 'accept' && (from !== 3 || to < 4 || message.chosenIndex > recoveredIndex)
      ? 'drop'
      : 'deliver';
  };
  mustWrite(cluster, 3, 3_000_000, 'though three of five members are connected');
  cluster.crash(3);
  // Member 4 learns of the old entries.
  elect(cluster, 4, [2, 5]);
  mustWrite(cluster, 4, 3_000_000, 'though three of five members are connected');
  if (cluster.invariants.counts()['late'] === 0)
    throw new Violation('Schedule', 'no entry of an older leader was chosen late', cluster.nowUs);
};

/**
 * A member accepts a value, and the write is acknowledged. The member then loses its disk and keeps participating (zoo
 * rule M6).
 */
export const wipedAcceptor: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newCluster({ seed, members: 3, bugHooks }, recording);
  elect(cluster, 1, [2]);
  mustWrite(cluster, 1, 1_000_000, 'though two of three members are connected');
  cluster.markDamaged(2);
  cluster.crash(2);
  cluster.wipe(2);
  cluster.restart(2);
  // The lost disk held the peers' data directory IDs. Restart a peer, so that it registers its ID again.
  cluster.crash(3);
  cluster.restart(3);
  elect(cluster, 1, []);
  cluster.run(300_000);
  cluster.crash(1);
  elect(cluster, 3, [2]);
};

/** Reads from a partitioned leader, after another leader has changed the value (zoo rule M8). */
export const readFromPartitionedLeader: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newCluster({ seed, members: 3, bugHooks }, recording);
  elect(cluster, 1, [2, 3]);
  write(cluster, 1, 'old');
  cluster.filter = null;
  cluster.partition([1], [2, 3]);
  cluster.runUntil(() => [2, 3].some((id) => cluster.member(id).status()?.role === 'leader'), 3_000_000);
  write(cluster, cluster.leader(), 'new');
  assertNoStaleRead(cluster, 1, 'new');
};

/**
 * A write is acknowledged after two of three members have accepted it. A new leader then receives a read before it
 * learns that the write was chosen (zoo rule M8).
 */
export const readBeforeLeaderRecovery: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newCluster({ seed, members: 3, bugHooks }, recording);
  elect(cluster, 1, [2, 3]);
  write(cluster, 1, 'old');
  cluster.run(100_000);
  const carriesAnyEntry = (message: PaxosMessage): boolean => message.type === 'accept' && message.entries.length > 0;
  cluster.filter = (from, to, message) =>
    message.type === 'prepare' || (from === 1 && !(to === 2 && carriesAnyEntry(message))) ? 'drop' : 'deliver';
  write(cluster, 1, 'new');
  cluster.crash(1);
  cluster.filter = (from, _, message) => {
    if (message.type === 'prepare') return from === 2 ? 'deliver' : 'drop';
    return carriesAnyEntry(message) ? 'drop' : 'deliver';
  };
  cluster.runUntil(() => cluster.member(2).status()?.role === 'leader', 3_000_000);
  assertNoStaleRead(cluster, 2, 'new');
};

export function write(cluster: PaxosCluster, member: number, value: string): void {
  const id = cluster.propose(member, put(value));
  if (cluster.runUntil(() => cluster.outcome(id).type === 'applied', 2_000_000)) return;
  throw new Violation('Schedule', `"${value}" was not written`, cluster.nowUs);
}

/** Reads from the member. The member need not respond, but must not return a value older than `latestValue`. */
export function assertNoStaleRead(cluster: PaxosCluster, member: number, latestValue: string): void {
  const id = cluster.read(member, { type: 'range', key: utf8('k') });
  cluster.runUntil(() => cluster.outcome(id).type !== 'pending', 1_000_000);
  const outcome = cluster.outcome(id);
  if (outcome.type !== 'answer' || outcome.answer.type !== 'ok' || outcome.answer.response.type !== 'range') return;
  const value = text(outcome.answer.response.kvs[0]?.value ?? utf8(''));
  if (value === latestValue) return;
  const sentence = `member ${member} answers a read with "${value}" after "${latestValue}" was acknowledged`;
  throw new Violation('Linearizability', sentence, cluster.nowUs);
}

/** Returns a cluster led by member 1. The first `voterCount` members are voters and the rest are learners. */
function newClusterWithLearners(
  bugHooks: PaxosBugHooks,
  seed: number,
  voterCount: number,
  memberCount: number,
  recording?: Recording,
): PaxosCluster {
  const voters = Array.from({ length: voterCount }, (_, i) => i + 1);
  const cluster = newCluster({ seed, members: memberCount, initial: voterCount, bugHooks }, recording);
  elect(cluster, 1, voters);
  cluster.filter = null;
  cluster.run(100_000);
  // The first request is a dummy that removes a nonexistent member. Its only purpose is to make the leader start a
  // ballot in which membership changes are allowed.
  for (const change of [
    'remove 99',
    ...Array.from({ length: memberCount - voterCount }, (_, i) => `add ${voterCount + i + 1}`),
  ]) {
    cluster.changeMembership(1, change);
    cluster.run(100_000);
  }
  return cluster;
}

const carriesEntry = (message: PaxosMessage, index: number): boolean =>
  message.type === 'accept' && message.entries.some((entry) => entry.index === index);

/**
 * Members 4 and 5 replace voters 2 and 3. The old voters accept the change, but never learn that it was chosen. Leader
 * 1 commits one more write together with member 5, and crashes. Then member 2 campaigns.
 */
export const campaignWithOldVoters: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newClusterWithLearners(bugHooks, seed, 3, 5, recording);
  const changeIndex = (cluster.member(1).status()?.lastIndex ?? 0) + 1;
  cluster.filter = (from, to, message) => {
    if (from !== 1 || message.type !== 'accept') return message.type === 'prepare' ? 'drop' : 'deliver';
    const revealsChange =
      message.chosenIndex >= changeIndex || message.entries.some(({ index }) => index > changeIndex);
    return revealsChange && to !== 5 ? 'drop' : 'deliver';
  };
  cluster.changeMembership(1, 'promote 4', 'promote 5', 'remove 2', 'remove 3');
  cluster.runUntil(() => cluster.member(1).status()?.configuration.joint === true, 50_000);
  write(cluster, 1, 'new');
  cluster.crash(1);
  cluster.filter = (from, _, message) => (message.type === 'prepare' && from !== 2 ? 'drop' : 'deliver');
  cluster.run(1_000_000);
};

/**
 * Leader 1 replaces itself with member 2, but the entry with that change is lost on its way to member 2. Then member 1
 * leaves permanently.
 */
export const lastVoterLeaves: PaxosSchedule = (bugHooks, seed, recording) => {
  const cluster = newClusterWithLearners(bugHooks, seed, 1, 2, recording);
  const changeIndex = (cluster.member(1).status()?.lastIndex ?? 0) + 1;
  cluster.filter = (_, to, message) => (to === 2 && carriesEntry(message, changeIndex) ? 'drop' : 'deliver');
  cluster.changeMembership(1, 'promote 2', 'remove 1');
  cluster.run(500_000);
  cluster.filter = null;
  const put = { type: 'put', key: utf8('k'), value: utf8('through') } as const;
  let id = 0;
  const pollWrite = (): boolean => {
    const { type } = cluster.outcome(id);
    if (id === 0 || type === 'rejected') id = cluster.propose(2, put);
    return type === 'applied';
  };
  if (cluster.runUntil(pollWrite, 5_000_000)) return;
  throw new Violation(
    'Liveness',
    'member 1 has left, member 2 is the only member, and there is no leader',
    cluster.nowUs,
  );
};

/** Schedules that expose bugs in read leases. */
export const paxosLeaseSchedules = leaseSchedules<PaxosMessage, PaxosBugHooks>({
  newCluster: (bugHooks, seed) => new PaxosCluster({ seed, members: 3, leaseReads: true, bugHooks }),
  voteRequestType: 'prepare',
  responseType: 'accepted',
});
