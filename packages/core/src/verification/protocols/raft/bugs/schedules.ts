/**
 * Hand-written schedules for bugs that random faults rarely expose. Each throws a `Violation` if it exposes its bug.
 * Ids such as R4 refer to the rules in zoo/README.md.
 */

import { utf8 } from '../../../../base/bytes.ts';
import type { RaftMessage } from '../../../../consensus/raft/message.ts';
import { Violation } from '../../../simulation/errors.ts';
import { leaseSchedules } from '../../store/lease-schedules.ts';
import type { Recording } from '../../zoo/recording.ts';
import { withRecording } from '../../zoo/store-recording.ts';
import { type RaftBugHooks, SimulatedCluster } from '../protocol.ts';

/** Runs a fixed sequence of events on a cluster. `bugHooks` injects a bug into the members. */
export type Schedule = (bugHooks: RaftBugHooks, seed: number, recording?: Recording) => void;

const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;

function newCluster(
  members: number,
  bugHooks: RaftBugHooks,
  seed: number,
  recording?: Recording,
  initialVoterCount = members,
): SimulatedCluster {
  const cluster = withRecording(
    new SimulatedCluster({ seed, members, bugHooks, initial: initialVoterCount }),
    recording,
  );
  cluster.runUntil(() => cluster.status().every((status) => status?.registered === true), 3_000_000);
  return cluster;
}

/** Lets only `candidate` become leader, and only `followers` receive its entries. */
function restrictMessages(cluster: SimulatedCluster, candidate: number, followers: readonly number[]): void {
  cluster.filter = (from, to, message: RaftMessage) => {
    if (message.type === 'requestVote' && from !== candidate) return 'drop';
    const carriesEntries = message.type === 'append' && message.entries.length > 0;
    return carriesEntries && !followers.includes(to) ? 'drop' : 'deliver';
  };
}

/** Waits until the member leads. Returns false if it is not elected, which is the expected result in some schedules. */
function elect(cluster: SimulatedCluster, member: number, followers: readonly number[]): boolean {
  restrictMessages(cluster, member, followers);
  return cluster.runUntil(() => cluster.member(member).status()?.role === 'leader', 3_000_000);
}

/** Figure 8 of the Raft paper: entry X of an earlier term reaches a majority, then a log with a later term wins. */
export const figure8: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(5, bugHooks, seed, recording);
  elect(cluster, 1, [2, 3, 4, 5]);
  cluster.run(100_000);
  // (a) Only member 2 receives X. The entry fills a whole message, so no other entry is sent with it in (c).
  restrictMessages(cluster, 1, [2]);
  cluster.propose(1, put('x'.repeat(1 << 20)));
  cluster.run(20_000);
  cluster.crash(1);
  // (b) Member 5 starts a later term, and no other member receives its entry.
  elect(cluster, 5, []);
  cluster.run(20_000);
  cluster.crash(5);
  // (c) Member 1 leads again. Member 3 receives X, but nothing of the new term.
  cluster.restart(1);
  elect(cluster, 1, []);
  cluster.filter = (_, to, message) => {
    if (message.type === 'requestVote') return 'drop';
    if (message.type !== 'append' || message.entries.length === 0) return 'deliver';
    // Member 2 may receive everything, because two of five members are not a majority. Member 3 receives only
    // two appends. It rejects the first, so the leader backtracks to X. The second carries X alone.
    const willBeRejected = message.previousIndex > (cluster.member(3).status()?.lastIndex ?? 0);
    const hasOnlyOldEntries = message.entries.every((entry) => entry.term < message.term);
    return to === 2 || (to === 3 && (willBeRejected || hasOnlyOldEntries)) ? 'deliver' : 'drop';
  };
  cluster.run(80_000);
  cluster.crash(1);
  // (d) Member 5 wins with its later term, and its log replaces X.
  cluster.restart(5);
  elect(cluster, 5, [3, 4]);
  cluster.run(200_000);
};

/**
 * An old leader returns with a log that is longer than the others but ends in an earlier term. The shorter logs hold a
 * committed entry.
 */
export const oldLeaderReturns: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(3, bugHooks, seed, recording);
  elect(cluster, 1, [2, 3]);
  cluster.run(100_000);
  restrictMessages(cluster, 1, []);
  for (let i = 0; i < 8; i++) cluster.propose(1, put(`lost ${i}`));
  cluster.run(5_000);
  cluster.crash(1);
  elect(cluster, 2, [1, 3]);
  const proposalId = cluster.propose(2, put('kept'));
  cluster.runUntil(() => cluster.outcome(proposalId).type === 'applied', 1_000_000);
  cluster.crash(2);
  cluster.restart(1);
  restrictMessages(cluster, 1, [2, 3]);
  cluster.run(2_000_000);
  cluster.filter = null;
  cluster.restart(2);
  cluster.run(2_000_000);
};

/** Two members are candidates in the same term. One of them reaches a single voter, whose reply arrives twice (R4). */
export const duplicatedVotes: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(5, bugHooks, seed, recording);
  elect(cluster, 1, [2, 3, 4, 5]);
  cluster.run(200_000);
  // Members 2 and 4 may be candidates. Member 2 reaches only member 3; member 4 reaches only members 1 and 5.
  const votersByCandidate = new Map([
    [2, [3]],
    [4, [1, 5]],
  ]);
  cluster.filter = (from, to, message) => {
    if (message.type === 'requestVote') {
      const reachesVoter = votersByCandidate.get(from)?.includes(to) ?? false;
      return reachesVoter || (message.preVote && votersByCandidate.has(from) && to !== 2 && to !== 4)
        ? 'deliver'
        : 'drop';
    }
    if (message.type !== 'voteReply') return 'drop';
    return from === 3 && to === 2 && !message.preVote ? 'hold' : message.preVote || to !== 2 ? 'deliver' : 'drop';
  };
  cluster.crash(1);
  cluster.restart(1);
  for (let i = 0; i < 100; i++) {
    cluster.run(10_000);
    // Each held message is delivered twice.
    cluster.releaseHeld(2);
  }
};

/** A vote for an earlier term arrives when the same member is a candidate again (R4). */
export const lateVotes: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(5, bugHooks, seed, recording);
  elect(cluster, 1, [2, 3, 4, 5]);
  cluster.run(200_000);
  cluster.crash(1);
  // Member 2 becomes a candidate, and every vote for it is held back.
  cluster.filter = (from, to, message) => {
    if (message.type === 'requestVote') return from === 2 ? 'deliver' : 'drop';
    return message.type === 'voteReply' && !message.preVote && to === 2 ? 'hold' : 'deliver';
  };
  cluster.runUntil(() => cluster.network.heldCount >= 3, 2_000_000);
  // Member 2 campaigns again, but its vote requests are lost. The others elect member 3 in the same term.
  cluster.filter = (from, to, message) => {
    const isVoteRequest = message.type === 'requestVote';
    if (isVoteRequest && from === 2) return message.preVote ? 'deliver' : 'drop';
    if (isVoteRequest) return from === 3 && to !== 2 ? 'deliver' : 'drop';
    return from === 3 && to === 2 ? 'drop' : 'deliver';
  };
  for (let i = 0; i < 30; i++) {
    cluster.run(50_000);
    if (cluster.member(3).status()?.role !== 'leader' || cluster.member(2).status()?.role !== 'candidate') continue;
    if (cluster.member(2).status()?.term === cluster.member(3).status()?.term) break;
  }
  cluster.releaseHeld();
  cluster.run(20_000);
};

/**
 * A member that was cut off for 3 seconds returns to a healthy cluster, which should keep its leader and term (R12).
 */
export const rejoinAfterLongPartition: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(5, bugHooks, seed, recording);
  cluster.runUntil(() => cluster.leader() !== 0, 3_000_000);
  cluster.run(500_000);
  const leader = cluster.leader();
  const term = cluster.member(leader).status()?.term ?? 0;
  const absentMember = cluster.ids.find((id) => id !== leader) ?? 0;
  cluster.partition(
    [absentMember],
    cluster.ids.filter((id) => id !== absentMember),
  );
  cluster.run(3_000_000);
  cluster.heal();
  cluster.run(1_000_000);
  const currentTerm = cluster.member(cluster.leader()).status()?.term ?? 0;
  if (cluster.leader() === leader && currentTerm === term) return;
  const sentence = `member ${absentMember} came back after 3 s, and the term rose from ${term} to ${currentTerm} though the leader was healthy`;
  throw new Violation('Stability', sentence, cluster.nowUs);
};

/** A leader that can send but not receive must step down, because it cannot commit anything (R11). */
export const leaderCannotReceive: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(5, bugHooks, seed, recording);
  cluster.runUntil(() => cluster.leader() !== 0, 3_000_000);
  cluster.run(500_000);
  const leader = cluster.leader();
  for (const id of cluster.ids) if (id !== leader) cluster.blockOneWay(id, leader);
  const follower = cluster.ids.find((id) => id !== leader) ?? 0;
  let id = cluster.propose(follower, put('through'));
  const hasSucceeded = (): boolean => {
    const { type } = cluster.outcome(id);
    if (type === 'rejected') id = cluster.propose(follower, put('through'));
    return type === 'applied';
  };
  if (cluster.runUntil(hasSucceeded, 5_000_000)) return;
  const sentence = `no write succeeded within 5 s, though only member ${leader}, the leader, is unable to receive`;
  throw new Violation('Availability', sentence, cluster.nowUs);
};

/**
 * Two of the three voters are partitioned away. Meanwhile the third voter, the leader, replaces them with two learners.
 * The leader's side is a majority of all five members, but not of the three old voters.
 */
export const replaceVotersDuringPartition: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(5, bugHooks, seed, recording, 3);
  elect(cluster, 1, [2, 3, 4, 5]);
  cluster.run(100_000);
  for (const change of ['add 4', 'add 5']) {
    cluster.changeMembership(1, change);
    cluster.run(100_000);
  }
  cluster.partition([1, 4, 5], [2, 3]);
  cluster.changeMembership(1, 'promote 4', 'promote 5', 'remove 2', 'remove 3');
  cluster.run(60_000);
  cluster.filter = null;
  cluster.run(1_000_000);
};

/**
 * The leader of a two-member cluster removes itself. It crashes before it has replicated the entry that ends the joint
 * configuration.
 */
export const lastVoterDies: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(2, bugHooks, seed, recording, 2);
  elect(cluster, 1, [2]);
  cluster.run(100_000);
  cluster.filter = (_, to, message) => {
    const isJoint = cluster.member(1).status()?.configuration.joint === true;
    return to === 2 && message.type === 'append' && message.entries.length > 0 && !isJoint ? 'drop' : 'deliver';
  };
  cluster.changeMembership(1, 'remove 1');
  cluster.runUntil(() => cluster.member(1).status()?.configuration.members.length === 1, 1_000_000);
  cluster.run(5_000);
  cluster.crash(1);
  cluster.filter = null;
  cluster.restart(1);
  if (cluster.runUntil(() => cluster.member(2).status()?.role === 'leader', 5_000_000)) return;
  const sentence = 'member 1 has left, member 2 is the only member, and there is no leader';
  throw new Violation('Liveness', sentence, cluster.nowUs);
};

/**
 * A member loses power right after a sync has failed. If the member wrongly reported the unsynced writes as durable, it
 * has now lost acknowledged entries.
 */
export const powerLossAfterFailedSync: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(3, bugHooks, seed, recording);
  elect(cluster, 1, [2, 3]);
  cluster.run(100_000);
  const previousLastIndex = cluster.member(2).status()?.lastIndex ?? 0;
  cluster.member(2).world.files.failNext('sync', 'EIO');
  // Allow the member to stop after the failed sync, which is the correct behaviour.
  cluster.markDamaged(2);
  cluster.propose(1, put('x'));
  cluster.runUntil(() => (cluster.member(2).status()?.lastIndex ?? 0) > previousLastIndex, 100_000);
  cluster.run(5_000);
  cluster.crash(2);
  cluster.restart(2);
  cluster.run(100_000);
};

/** One follower stores an entry while the leader's disk hangs. The leader loses power, and elects the other (R2). */
export const powerLossBeforeOwnWrite: Schedule = (bugHooks, seed, recording) => {
  const cluster = newCluster(3, bugHooks, seed, recording);
  elect(cluster, 1, [2, 3]);
  cluster.run(100_000);
  restrictMessages(cluster, 1, [2]);
  cluster.member(1).world.setDiskStall('');
  cluster.propose(1, put('x'));
  cluster.run(10_000);
  cluster.crash(1);
  cluster.member(1).world.setDiskStall(null);
  cluster.restart(1);
  elect(cluster, 3, [1, 2]);
  cluster.run(100_000);
};

/** Schedules that expose bugs in read leases. */
export const raftLeaseSchedules = leaseSchedules<RaftMessage, RaftBugHooks>({
  newCluster: (bugHooks, seed) => new SimulatedCluster({ seed, members: 3, leaseReads: true, bugHooks }),
  voteRequestType: 'requestVote',
  startsCampaign: (message) => message.type === 'requestVote' && message.preVote,
  responseType: 'appended',
});
