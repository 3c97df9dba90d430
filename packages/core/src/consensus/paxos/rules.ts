import { isWithinOneMessage, type LeaderLog } from '../learner-lag.ts';
import type { ReplicaOptions } from '../log-protocol.ts';
import type { Accepted } from '../replica.ts';

/**
 * Multi-Paxos's decisions in one place, each with its source: PMS is Lamport's "Paxos Made Simple", and PMMC is van Renesse and
 * Altinbuken's "Paxos Made Moderately Complex". Only tests replace them: the zoo breaks one rule at a time and checks that the simulator
 * notices.
 */

/** What the leader or candidate needs a majority for. */
export type QuorumPurpose = 'promise' | 'choose' | 'read' | 'lead';

export interface PaxosRules {
  /** PMS §2.2: a majority is more than half of the configured voters, for every purpose. */
  readonly majority: (members: number, purpose: QuorumPurpose) => number;
  /** PMS §2.2, P1a: an acceptor accepts a proposal unless it has promised a higher ballot. What it accepted before does not matter. */
  readonly mayAccept: (ballot: number, promised: number, accepted: number) => boolean;
  /** PMS §2.2, P2c: a new leader proposes, for each index, the accepted proposal with the highest ballot. */
  readonly binds: (told: Accepted, known: Accepted) => boolean;
  /** A promise reports the accepted entry of every requested index, even if it is known to be chosen (zoo rule M1). */
  readonly tells: (index: number, commitIndex: number) => boolean;
  /** An acceptor that has compacted a requested entry cannot report it, so it does not promise (zoo rule M1). */
  readonly canTell: (fromIndex: number, firstIndex: number) => boolean;
  /** A later accept never replaces a chosen entry (zoo rule M9). */
  readonly mayReplace: (index: number, commitIndex: number) => boolean;
  /** A learner takes entries as chosen only if the leader says so and the learner has accepted them in this ballot. */
  readonly learns: (chosenIndex: number, acceptedThrough: number) => number;
  /** A leader answers reads once the first own entry of its ballot is chosen, because everything before it is then chosen too. */
  readonly mayServeReads: (commitIndex: number, openedAt: number) => boolean;
  /** An older leader's entry is late if it follows an entry of a newer leader. It is then applied as a no-op (SPEC.md, "Order"). */
  readonly isLate: (term: number, appliedTerm: number) => boolean;
  /** PMMC §3: a pre-empted candidate waits for a random time. Otherwise two candidates could pre-empt each other forever. */
  readonly backOffUs: (drawnUs: number) => number;
  /** Whether a member that hears a leader ignores other candidates. */
  readonly sticksToLeader: () => boolean;
  /** Whether a leader that hears no majority steps down. */
  readonly checksQuorum: () => boolean;
  /** A lease begins when the leader sends the round, since members may hear it right then (zoo rule R10). */
  readonly leaseFromUs: (roundSentUs: number, confirmedUs: number) => number;
  /** A member may have heard a leader just before it restarted, so it promises only after that leader's lease has ended (zoo rule R25). */
  readonly waitsOutLeases: () => boolean;
  /** Members answer the target of a hand-over despite the lease, so the old leader must give its lease up (zoo rule R25). */
  readonly keepsLeaseInHandover: () => boolean;
  /** A candidate needs the promises of every configuration that it is told of and that may be chosen, besides the one that it knows. */
  readonly asksToldVoters: () => boolean;
  /** A leader changes the members only after the first own entry of its ballot is chosen, and the change before (zoo rule R13). */
  readonly mayChangeMembership: (commitIndex: number, openedAt: number, configurationIndex: number) => boolean;
  /** A learner becomes a voter only once it has caught up. Otherwise nothing might be chosen until it has. */
  readonly isCaughtUp: (throughIndex: number, commitIndex: number, log: LeaderLog) => boolean;
  /** Old voters leave only once a majority of the new ones know durably that they are the voters. Until then they may be needed. */
  readonly mayLeave: (isKnownToNewVoters: boolean) => boolean;
  /** The last index that the log may drop while it sends snapshots, the oldest of them at `sentIndex` (zoo rule R18). */
  readonly mayForget: (through: number, sentIndex: number) => number;
}

export type PaxosOptions = ReplicaOptions<PaxosRules>;

export const PAXOS_RULES: PaxosRules = {
  majority: (members) => Math.floor(members / 2) + 1,
  mayAccept: (ballot, promised) => ballot >= promised,
  binds: (told, known) => told.ballot > known.ballot,
  tells: () => true,
  canTell: (fromIndex, firstIndex) => fromIndex >= firstIndex,
  mayReplace: (index, commitIndex) => index > commitIndex,
  learns: (chosenIndex, acceptedThrough) => Math.min(chosenIndex, acceptedThrough),
  mayServeReads: (commitIndex, openedAt) => commitIndex >= openedAt,
  isLate: (term, appliedTerm) => term < appliedTerm,
  backOffUs: (drawnUs) => drawnUs,
  sticksToLeader: () => true,
  checksQuorum: () => true,
  leaseFromUs: (roundSentUs) => roundSentUs,
  waitsOutLeases: () => true,
  keepsLeaseInHandover: () => false,
  asksToldVoters: () => true,
  mayChangeMembership: (commitIndex, openedAt, configurationIndex) =>
    commitIndex >= openedAt && commitIndex >= configurationIndex,
  isCaughtUp: isWithinOneMessage,
  mayLeave: (isKnownToNewVoters) => isKnownToNewVoters,
  mayForget: (through, sentIndex) => Math.min(through, sentIndex),
};
