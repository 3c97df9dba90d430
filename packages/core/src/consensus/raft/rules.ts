import { votingSets } from '../configuration.ts';
import { isWithinMaxLag, type LeaderLog } from '../learner-lag.ts';
import type { ReplicaOptions } from '../log-protocol.ts';
import type { Configuration } from '../replica.ts';
import type { Timing } from '../timing.ts';

/**
 * Raft's decision rules, each with its section of the paper (Ongaro and Ousterhout, extended version). Only tests
 * replace them: the zoo (the collection of injected bugs) breaks one rule at a time and checks that the simulator
 * notices.
 */

export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

/** What the leader or candidate needs a majority for. */
export type QuorumPurpose = 'elect' | 'commit' | 'read' | 'lead';

export interface RaftRules {
  /** Dissertation §9.6: whether to use pre-vote, that is, to ask a majority before raising the term. */
  readonly asksFirst: () => boolean;
  /** §5.4.1: whether the candidate's log is at least as up to date as the voter's. Only then is the vote granted. */
  readonly isUpToDate: (candidate: LogPosition, voter: LogPosition) => boolean;
  /** §5.2: a member votes once per term, for the first candidate that qualifies. */
  readonly mayGrantVote: (votedFor: number, candidate: number) => boolean;
  /** §5.4.2, Figure 8: a leader counts replicas only for entries of its own term. Earlier entries are committed with them. */
  readonly mayCommit: (entryTerm: number, currentTerm: number) => boolean;
  /** §5.3: the last index at which a follower's log is known to equal the leader's after an AppendEntries. */
  readonly matchIndex: (previousIndex: number, entries: number, lastIndex: number) => number;
  /** §5.3, receiver step 5: a follower commits only entries that are known to match the current leader's log. */
  readonly followerCommit: (leaderCommit: number, matchIndex: number) => number;
  /** §5.3, receiver step 2: the previous entry does not match if its term differs. */
  readonly conflicts: (existingTerm: number, newTerm: number) => boolean;
  /**
   * §5.3, receiver step 3: the log is truncated only for an entry with a different term, never for a late or duplicate
   * message.
   */
  readonly mayTruncate: (existingTerm: number, newTerm: number) => boolean;
  /** §8: a leader answers reads only after it has committed an entry of its own term. */
  readonly mayServeReads: (commitTerm: number, currentTerm: number) => boolean;
  /** §5.2: a majority is more than half of the configured voters, for every purpose. */
  readonly majority: (members: number, purpose: QuorumPurpose) => number;
  /** §6: the sets of voters that must each agree by majority. A joint configuration has two: the old and the new voters. */
  readonly votingSets: (configuration: Configuration) => readonly (readonly number[])[];
  /** A leader changes the membership only after an entry of its own term is committed (zoo rule R13). */
  readonly mayChangeMembership: (commitTerm: number, currentTerm: number) => boolean;
  /** Dissertation §4.1: the next membership change begins only when the newest configuration is committed. */
  readonly isSettled: (configurationIndex: number, commitIndex: number) => boolean;
  /** §6: the leader leaves the joint configuration only once it is committed. */
  readonly mayLeaveJoint: (configurationIndex: number, commitIndex: number) => boolean;
  /** §6: truncating a configuration entry restores the previous configuration. */
  readonly revertsConfiguration: () => boolean;
  /** Dissertation §4.2.1: a learner becomes a voter only once it has caught up. Otherwise commits might have to wait for it. */
  readonly isCaughtUp: (matchIndex: number, commitIndex: number, log: LeaderLog) => boolean;
  /**
   * Dissertation §4.2.2: a member may campaign if it is a voter in any configuration that could be in force. Older
   * configurations count, because the newest may still be truncated.
   */
  readonly mayCampaign: (isVoterInNewest: boolean, isVoterInAny: boolean) => boolean;
  /** Dissertation §4.2.3: whether a member with a live leader rejects vote requests. */
  readonly sticksToLeader: () => boolean;
  /**
   * Dissertation §6.4.1: a lease begins when the leader sends the heartbeat, since followers may receive it immediately
   * (zoo rule R10).
   */
  readonly leaseFromUs: (roundSentUs: number, confirmedUs: number) => number;
  /**
   * Whether a restarted member waits for one lease period before it votes. It must, because it may have granted a lease
   * just before the restart (zoo rule R25).
   */
  readonly waitsOutLeases: () => boolean;
  /**
   * Whether a leader keeps its lease during a leadership transfer. It must not, because followers elect the target
   * despite the lease (zoo rule R25).
   */
  readonly keepsLeaseInTransfer: () => boolean;
  /** Dissertation §6.2: whether a leader without a responsive majority steps down. */
  readonly checksQuorum: () => boolean;
  /** §7: a follower installs only a snapshot that is ahead of its commit index. */
  readonly mayInstall: (index: number, commitIndex: number) => boolean;
  /**
   * The last index that may be compacted while snapshots are being sent. `sentIndex` is the index of the oldest such
   * snapshot (zoo rule R18).
   */
  readonly mayForget: (requestedIndex: number, sentIndex: number) => number;
}

export type RaftOptions = ReplicaOptions<RaftRules>;
export type RaftTiming = Timing;

export const RAFT_RULES: RaftRules = {
  asksFirst: () => true,
  isUpToDate: (candidate, voter) =>
    candidate.term > voter.term || (candidate.term === voter.term && candidate.index >= voter.index),
  mayGrantVote: (votedFor, candidate) => votedFor === 0 || votedFor === candidate,
  mayCommit: (entryTerm, currentTerm) => entryTerm === currentTerm,
  matchIndex: (previousIndex, entries) => previousIndex + entries,
  followerCommit: (leaderCommit, matchIndex) => Math.min(leaderCommit, matchIndex),
  conflicts: (existingTerm, newTerm) => existingTerm !== newTerm,
  mayTruncate: (existingTerm, newTerm) => existingTerm !== newTerm,
  mayServeReads: (commitTerm, currentTerm) => commitTerm === currentTerm,
  majority: (members) => Math.floor(members / 2) + 1,
  votingSets,
  mayChangeMembership: (commitTerm, currentTerm) => commitTerm === currentTerm,
  isSettled: (configurationIndex, commitIndex) => configurationIndex <= commitIndex,
  mayLeaveJoint: (configurationIndex, commitIndex) => configurationIndex <= commitIndex,
  revertsConfiguration: () => true,
  isCaughtUp: isWithinMaxLag,
  mayCampaign: (_, isVoterInAny) => isVoterInAny,
  sticksToLeader: () => true,
  leaseFromUs: (roundSentUs) => roundSentUs,
  waitsOutLeases: () => true,
  keepsLeaseInTransfer: () => false,
  checksQuorum: () => true,
  mayInstall: (index, commitIndex) => index > commitIndex,
  mayForget: (requestedIndex, sentIndex) => Math.min(requestedIndex, sentIndex),
};
