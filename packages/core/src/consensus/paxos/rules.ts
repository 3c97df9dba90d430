import { isWithinMaxLag, type LeaderLog } from '../learner-lag.ts';
import type { ReplicaOptions } from '../log-protocol.ts';
import type { AcceptedProposal } from '../replica.ts';

/**
 * Multi-Paxos's protocol rules in one place, each with its source: PMS is Lamport's "Paxos Made Simple", and PMMC is
 * van Renesse and Altinbuken's "Paxos Made Moderately Complex". Only tests override the rules: the zoo (a collection of
 * injected bugs) breaks one rule at a time and checks that the simulator notices. Citations such as "zoo rule M1" refer
 * to zoo/README.md.
 */

/** What the leader or candidate needs a majority for. */
export type QuorumPurpose = 'promise' | 'choose' | 'read' | 'lead';

export interface PaxosRules {
  /** PMS §2.2: a majority is more than half of the configured voters, for every purpose. */
  readonly majority: (members: number, purpose: QuorumPurpose) => number;
  /** PMS §2.2, P1a: an acceptor accepts a proposal unless it has promised a higher ballot. What it accepted before does not matter. */
  readonly mayAccept: (ballot: number, promisedBallot: number, acceptedBallot: number) => boolean;
  /**
   * PMS §2.2, P2c: whether a proposal reported in a promise replaces `best` as the value that the new leader must
   * propose. The highest ballot wins.
   */
  readonly binds: (reported: AcceptedProposal, best: AcceptedProposal) => boolean;
  /**
   * Whether a promise reports the entry at `index`. Every requested entry must be reported, even if it is known to be
   * chosen (zoo rule M1).
   */
  readonly tells: (index: number, commitIndex: number) => boolean;
  /**
   * Whether the acceptor can report all requested entries. If it has compacted any, it must not promise (zoo rule M1).
   */
  readonly canTell: (fromIndex: number, firstIndex: number) => boolean;
  /** A chosen entry is never overwritten by a later `accept` message (zoo rule M9). */
  readonly mayReplace: (index: number, commitIndex: number) => boolean;
  /**
   * Returns the highest index that a follower may learn. An entry qualifies if the leader announced it as chosen and
   * the follower accepted it in that leader's ballot.
   */
  readonly learns: (chosenIndex: number, acceptedThrough: number) => number;
  /**
   * A leader serves reads once the first new entry of its ballot is chosen, because all earlier entries are then chosen
   * too.
   */
  readonly mayServeReads: (commitIndex: number, firstOwnIndex: number) => boolean;
  /** An older leader's entry is late if it follows an entry of a newer leader. It is then applied as a no-op (SPEC.md, "Order"). */
  readonly isLate: (term: number, appliedTerm: number) => boolean;
  /** PMMC §3: a pre-empted candidate waits for a random time. Otherwise two candidates could pre-empt each other forever. */
  readonly backOffUs: (randomTimeoutUs: number) => number;
  /** Whether a member with a live leader ignores other candidates. */
  readonly sticksToLeader: () => boolean;
  /** Whether a leader without a responsive majority steps down (CheckQuorum). */
  readonly checksQuorum: () => boolean;
  /**
   * Returns the start of the leader's lease: the time when the heartbeat was sent, not when it was acknowledged.
   * Members time the lease from the heartbeat's arrival, which may be immediate (zoo rule R10).
   */
  readonly leaseFromUs: (roundSentUs: number, confirmedUs: number) => number;
  /**
   * Whether a restarted member waits for one lease period before it promises. It must, because it may have granted a
   * lease just before the restart (zoo rule R25).
   */
  readonly waitsOutLeases: () => boolean;
  /**
   * Whether a leader keeps its lease during a leadership transfer. It must not, because members make promises to the
   * transfer target despite the lease (zoo rule R25).
   */
  readonly keepsLeaseInHandover: () => boolean;
  /**
   * Whether a candidate also needs a majority of promises from each configuration that it discovers in a promise. It
   * does, because such a configuration may have been chosen.
   */
  readonly asksToldVoters: () => boolean;
  /**
   * A leader changes the membership only after its ballot's first new entry and the previous change are chosen (zoo
   * rule R13).
   */
  readonly mayChangeMembership: (commitIndex: number, firstOwnIndex: number, configurationIndex: number) => boolean;
  /** A learner becomes a voter only once it has caught up. Otherwise the cluster could stall while waiting for it. */
  readonly isCaughtUp: (matchIndex: number, commitIndex: number, log: LeaderLog) => boolean;
  /**
   * Old voters leave only once a majority of the new voters has durably learned the change. Until then, the old voters
   * may be needed to complete it.
   */
  readonly mayLeave: (isKnownToNewVoters: boolean) => boolean;
  /**
   * Returns the last index that may be compacted while snapshots are being sent. `sentIndex` is the index of the oldest
   * such snapshot (zoo rule R18).
   */
  readonly mayForget: (requestedIndex: number, sentIndex: number) => number;
}

export type PaxosOptions = ReplicaOptions<PaxosRules>;

export const PAXOS_RULES: PaxosRules = {
  majority: (members) => Math.floor(members / 2) + 1,
  mayAccept: (ballot, promisedBallot) => ballot >= promisedBallot,
  binds: (reported, best) => reported.ballot > best.ballot,
  tells: () => true,
  canTell: (fromIndex, firstIndex) => fromIndex >= firstIndex,
  mayReplace: (index, commitIndex) => index > commitIndex,
  learns: (chosenIndex, acceptedThrough) => Math.min(chosenIndex, acceptedThrough),
  mayServeReads: (commitIndex, firstOwnIndex) => commitIndex >= firstOwnIndex,
  isLate: (term, appliedTerm) => term < appliedTerm,
  backOffUs: (randomTimeoutUs) => randomTimeoutUs,
  sticksToLeader: () => true,
  checksQuorum: () => true,
  leaseFromUs: (roundSentUs) => roundSentUs,
  waitsOutLeases: () => true,
  keepsLeaseInHandover: () => false,
  asksToldVoters: () => true,
  mayChangeMembership: (commitIndex, firstOwnIndex, configurationIndex) =>
    commitIndex >= firstOwnIndex && commitIndex >= configurationIndex,
  isCaughtUp: isWithinMaxLag,
  mayLeave: (isKnownToNewVoters) => isKnownToNewVoters,
  mayForget: (requestedIndex, sentIndex) => Math.min(requestedIndex, sentIndex),
};
