import { assert } from '../../base/assert.ts';
import {
  bool,
  type FieldSerializer,
  oneOf,
  SerializableState,
  sortedMap,
  sortedSet,
  varint,
  varintOr,
} from '../codecs.ts';
import type { Role, WriteSequenceNumber } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import type { SuspectLog } from '../suspect-log.ts';
import { randomEarlyCampaignDelayUs, randomElectionTimeoutUs } from '../timing.ts';
import type { Membership } from './membership.ts';
import type { MessageOf, RaftMessage } from './message.ts';
import type { RaftLog } from './raft-log.ts';
import type { RaftOptions } from './rules.ts';
import { RAFT_RULES, type RaftRules } from './rules.ts';

const ROLES: readonly Role[] = ['follower', 'precandidate', 'candidate', 'leader'];

export interface ElectionCallbacks {
  /**
   * Whether this member may campaign: it has registered its data directory with its peers (see ../registration.ts), it
   * is eligible to lead, and no snapshot is replacing its log.
   */
  readonly isReady: () => boolean;
  readonly onElected: () => void;
  /** Called when this member stops leading. */
  readonly onDeposed: () => void;
  readonly onLeaderChanged: () => void;
}

/**
 * Holds the current term, the vote and the role. Implements the boxes "RequestVote RPC", "Followers" and "Candidates"
 * in Figure 2 of the Raft paper (§5.1, §5.2, §5.4.1). Pre-vote and check-quorum are from the dissertation (§9.6,
 * §6.2). A "zoo rule" is an entry in the catalogue of injected bugs, verification/protocols/zoo/README.md.
 *
 *              election timeout              majority of pre-votes          majority of votes
 *   follower ─────────────────────► precandidate ─────────────────► candidate ─────────────────► leader
 *      ▲  ▲                              │                              │                           │
 *      │  └──────────────────────────────┴── current leader or higher term ────────────────────────┤
 *      └───────────────────────────────────────────── no majority heard (check-quorum) ────────────┘
 */
export class Election extends SerializableState {
  readonly #context: ReplicaContext<RaftMessage>;
  readonly #options: RaftOptions;
  readonly #rules: RaftRules;
  readonly #usesLeases: boolean;
  readonly #log: RaftLog;
  readonly #membership: Membership;
  readonly #suspectLog: SuspectLog;
  readonly #callbacks: ElectionCallbacks;
  readonly #votes = new Votes();
  #role: Role = 'follower';
  /** `currentTerm` of Figure 2. */
  #term = 0;
  /** 0 if this member has not voted in this term. */
  #votedFor = 0;
  #leader = 0;
  #lastLeaderContactUs = Number.NEGATIVE_INFINITY;
  #startedAtUs = 0;
  #deadlineUs = 0;

  constructor(
    context: ReplicaContext<RaftMessage>,
    options: RaftOptions,
    log: RaftLog,
    membership: Membership,
    suspectLog: SuspectLog,
    callbacks: ElectionCallbacks,
  ) {
    super();
    this.#context = context;
    this.#options = options;
    this.#rules = options.rules ?? RAFT_RULES;
    this.#usesLeases = options.leaseReads ?? false;
    this.#log = log;
    this.#membership = membership;
    this.#suspectLog = suspectLog;
    this.#callbacks = callbacks;
  }

  get role(): Role {
    return this.#role;
  }

  get votedFor(): number {
    return this.#votedFor;
  }

  get term(): number {
    return this.#term;
  }

  /** The current leader's ID, or 0 if it is unknown. */
  get leader(): number {
    return this.#leader;
  }

  get deadlineUs(): number {
    return this.#deadlineUs;
  }

  recover(term: number, votedFor: number): void {
    this.#term = term;
    this.#votedFor = votedFor;
    this.#startedAtUs = this.#context.nowUs;
    this.#resetDeadline();
    // A sole voter need not wait, because there can be no other leader.
    const isOnlyVoter = this.#membership.electorate.hasQuorum('elect', (member) => member === this.#context.member);
    if (isOnlyVoter && !this.#usesLeases) this.#deadlineUs = this.#startedAtUs;
  }

  // ── terms (§5.1) ──────────────────────────────────────────────────────────────────────────────────────────

  /**
   * "All servers: if RPC request or response contains term T > currentTerm: set currentTerm = T, convert to follower."
   * Returns false if the message must be ignored. A request with an older term is not ignored, because its handler must
   * reject it (step 1 of each RPC).
   */
  observeTerm(from: number, message: Extract<RaftMessage, { term: number }>): boolean {
    const { type, term } = message;
    const comesFromLeader = type === 'append' || type === 'snapshotChunk';
    if (term < this.#term) return comesFromLeader || type === 'requestVote';
    if (term === this.#term) return true;
    // Do not adopt the term of a pre-vote request or grant: it is only a proposed term (zoo rule R4).
    if (type === 'requestVote' && message.preVote) return true;
    if ((type === 'voteReply' || type === 'suspectVoteReply') && message.preVote && message.granted) return true;
    if (type === 'requestVote' && this.#shouldIgnoreVoteRequest(message)) return false;
    this.#becomeFollower(term, comesFromLeader ? from : 0);
    return true;
  }

  #becomeFollower(term: number, leader: number): void {
    assert(term >= this.#term, 'terms never decrease');
    if (term > this.#term) {
      this.#term = term;
      this.#votedFor = 0;
      this.#context.persist({ type: 'vote', term, votedFor: 0 });
    }
    const wasLeader = this.#role === 'leader';
    this.#role = 'follower';
    if (wasLeader) {
      this.#resetDeadline();
      this.#callbacks.onDeposed();
    }
    this.#setLeader(leader);
  }

  #setLeader(leader: number): void {
    if (this.#leader === leader) return;
    this.#leader = leader;
    this.#callbacks.onLeaderChanged();
  }

  // ── RequestVote, receiver implementation (§5.2, §5.4.1) ───────────────────────────────────────────────────

  onRequestVote(from: number, message: MessageOf<'requestVote'>): void {
    const { term, preVote } = message;
    // 1. Reply false if term < currentTerm (§5.1).
    if (term < this.#term) return this.#replyToVoteRequest(from, preVote, false);
    // 2. If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's log, grant vote.
    const candidateLogEnd = { term: message.lastLogTerm, index: message.lastLogIndex };
    const isUpToDate = this.#rules.isUpToDate(candidateLogEnd, {
      term: this.#log.lastTerm,
      index: this.#log.lastIndex,
    });
    if (preVote) {
      const granted = isUpToDate && term > this.#term && !this.#shouldIgnoreVoteRequest(message);
      // A pre-vote promises nothing, so its reply need not wait for the disk.
      return this.#context.send(from, this.#buildVoteReply(granted ? term : this.#term, preVote, granted));
    }
    // Unlike in Figure 2, a precandidate does not vote, even if it has not voted in this term.
    const mayVoteNow = this.#role === 'follower' && !(this.#usesLeases && this.#shouldIgnoreVoteRequest(message));
    const granted = mayVoteNow && isUpToDate && this.#rules.mayGrantVote(this.#votedFor, from);
    if (granted && this.#votedFor === 0) {
      this.#votedFor = from;
      this.#context.persist({ type: 'vote', term: this.#term, votedFor: from });
      this.#resetDeadline();
    }
    if (granted) this.#suspectLog.votedTerm = term;
    this.#replyToVoteRequest(from, preVote, granted);
  }

  #replyToVoteRequest(to: number, preVote: boolean, granted: boolean): void {
    this.#context.sendOnceDurable(to, this.#buildVoteReply(this.#term, preVote, granted));
  }

  #buildVoteReply(term: number, preVote: boolean, granted: boolean): RaftMessage {
    return { type: granted && this.#suspectLog.isSuspect ? 'suspectVoteReply' : 'voteReply', term, preVote, granted };
  }

  /** A member with a live leader neither grants the vote nor adopts the candidate's term (zoo rule R12). */
  #shouldIgnoreVoteRequest(message: MessageOf<'requestVote'>): boolean {
    const { nowUs, timing } = this.#context;
    if (message.transfer || !this.#rules.sticksToLeader()) return false;
    if (this.#role === 'leader') return true;
    const hasJustStarted = nowUs - this.#startedAtUs < timing.electionTimeoutUs;
    if (this.#usesLeases && this.#rules.waitsOutLeases() && hasJustStarted) return true;
    // With leases, keep ignoring candidates even after learning of a later term. This member's last reply to the old
    // leader may have extended that leader's lease (zoo rule R25).
    return (this.#usesLeases || this.#leader !== 0) && nowUs - this.#lastLeaderContactUs < timing.electionTimeoutUs;
  }

  // ── followers (§5.2) ──────────────────────────────────────────────────────────────────────────────────────

  /** Called for each message from the current term's leader. Also ends any campaign in this term. */
  followLeader(from: number): void {
    assert(this.#role !== 'leader', 'at most one leader is elected in a term (§5.2)');
    if (this.#role !== 'follower' || this.#leader !== from) this.#becomeFollower(this.#term, from);
    this.#lastLeaderContactUs = this.#context.nowUs;
    this.#resetDeadline();
  }

  /** "If election timeout elapses without receiving AppendEntries RPC from current leader or granting vote: convert to candidate." */
  onTick(): void {
    if (this.#role !== 'leader' && this.#context.nowUs >= this.#deadlineUs) this.#campaign();
  }

  /** Called once this member is registered and may vote. If there has never been a leader, it campaigns early. */
  onRegistered(): void {
    if (this.#term === 0) this.#campaignSoon();
  }

  /**
   * Called when the connection to a peer is lost. If the peer is the leader, its process has probably died, so this
   * member campaigns early.
   */
  onUnreachable(peer: number): void {
    if (this.#role !== 'follower' || this.#leader === 0 || this.#leader !== peer || this.#usesLeases) return;
    this.#lastLeaderContactUs = Number.NEGATIVE_INFINITY;
    this.#campaignSoon();
  }

  /**
   * Shortens the election timeout. A false alarm is harmless, because members with a live leader reject the pre-vote.
   * With leases, the full timeout must elapse, because the leader's lease relies on that delay.
   */
  #campaignSoon(): void {
    if (this.#usesLeases) return;
    const { nowUs, timing } = this.#context;
    const campaignAtUs = nowUs + randomEarlyCampaignDelayUs(timing, this.#options.random, this.#options.reluctance);
    if (campaignAtUs < this.#deadlineUs) this.#deadlineUs = campaignAtUs;
  }

  /** The leader asks this member to take over (dissertation §3.10). */
  onTimeoutNow(from: number): void {
    if (this.#suspectLog.isSuspect) return;
    if (from === this.#leader && this.#callbacks.isReady() && this.#mayCampaign()) this.#startElection(true);
  }

  // ── candidates (§5.2) ─────────────────────────────────────────────────────────────────────────────────────

  #campaign(): void {
    this.#resetDeadline();
    if (!this.#callbacks.isReady()) return;
    if (!this.#mayCampaign()) return this.#askWhetherRemoved();
    if (!this.#rules.asksFirst()) return this.#startElection(false);
    this.#role = 'precandidate';
    this.#setLeader(0);
    this.#votes.reset();
    this.#votes.record(this.#context.member, true);
    if (this.#isElected()) return this.#startElection(false);
    this.#requestVotes(this.#term + 1, true, false, 0);
  }

  /** "Increment currentTerm, vote for self, reset election timer, send RequestVote RPCs to all other servers." */
  #startElection(transfer: boolean): void {
    this.#resetDeadline();
    this.#role = 'candidate';
    this.#setLeader(0);
    this.#term++;
    this.#votedFor = this.#context.member;
    const writeSeq = this.#context.persist({ type: 'vote', term: this.#term, votedFor: this.#votedFor });
    this.#votes.reset();
    this.#votes.awaitOwnVote(writeSeq);
    this.#requestVotes(this.#term, false, transfer, writeSeq);
  }

  #requestVotes(term: number, preVote: boolean, transfer: boolean, durabilityBarrier: WriteSequenceNumber): void {
    const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = this.#log;
    for (const peer of this.#membership.otherMembers) {
      this.#context.send(
        peer,
        { type: 'requestVote', term, preVote, transfer, lastLogIndex, lastLogTerm },
        durabilityBarrier,
      );
    }
  }

  #mayCampaign(): boolean {
    const { member } = this.#context;
    return this.#rules.mayCampaign(this.#membership.mayVote(member), this.#membership.isPossibleVoter(member));
  }

  /**
   * Asks the peers whether this member was removed, which would explain why a learner hears from no leader. The
   * question is a `register` message, to which peers that know of the removal reply with `removed`.
   */
  #askWhetherRemoved(): void {
    for (const peer of this.#membership.otherMembers) this.#context.send(peer, { type: 'register' });
  }

  onVoteReply(from: number, message: MessageOf<'voteReply' | 'suspectVoteReply'>): void {
    const requestedTerm = this.#role === 'precandidate' ? this.#term + 1 : this.#term;
    const isExpected = message.preVote ? this.#role === 'precandidate' : this.#role === 'candidate';
    if (!isExpected) return;
    if (message.granted && message.term !== requestedTerm) return;
    this.#votes.record(from, message.granted);
    if (message.type === 'suspectVoteReply') this.#votes.suspectVoters.add(from);
    if (!this.#isElected()) return;
    if (message.preVote) this.#startElection(false);
    else this.#becomeLeader();
  }

  onPersisted(durableWriteSeq: WriteSequenceNumber): void {
    if (this.#role !== 'candidate') return;
    if (this.#votes.onPersisted(durableWriteSeq, this.#context.member) && this.#isElected()) this.#becomeLeader();
  }

  #isElected(): boolean {
    return this.#membership.electorate.elects(
      (voter) => this.#votes.isGrantedBy(voter),
      (voter) => (voter === this.#context.member ? this.#suspectLog.isSuspect : this.#votes.suspectVoters.has(voter)),
    );
  }

  /** "If votes received from majority of servers: become leader." */
  #becomeLeader(): void {
    const { member } = this.#context;
    assert(this.#role === 'candidate' && this.#votedFor === member, 'only a candidate wins an election');
    this.#role = 'leader';
    this.#leader = member;
    this.#callbacks.onElected();
    this.#callbacks.onLeaderChanged();
  }

  stepDown(): void {
    assert(this.#role === 'leader', 'only a leader steps down');
    this.#becomeFollower(this.#term, 0);
  }

  #resetDeadline(): void {
    const { nowUs, timing } = this.#context;
    this.#deadlineUs = nowUs + randomElectionTimeoutUs(timing, this.#options.random, this.#options.reluctance);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#role = field(oneOf(ROLES), this.#role);
    this.#term = field(varint, this.#term);
    this.#votedFor = field(varint, this.#votedFor);
    this.#leader = field(varint, this.#leader);
    this.#startedAtUs = field(varint, this.#startedAtUs);
    this.#deadlineUs = field(varint, this.#deadlineUs);
    this.#lastLeaderContactUs = field(varintOr(Number.NEGATIVE_INFINITY), this.#lastLeaderContactUs);
    this.#votes.serializeFields(field);
  }
}

/** The replies in one election or pre-vote. A voter counts once, however often it replies (zoo rule R4). */
class Votes extends SerializableState {
  #isGrantedByVoter = new Map<number, boolean>();
  /** The peers that voted with a suspect log. */
  suspectVoters = new Set<number>();
  /**
   * Sequence number of the write that stores the candidate's own vote. That vote, like any other, counts only once it
   * is durable (zoo rule R2).
   */
  #ownVoteWriteSeq: WriteSequenceNumber = 0;

  reset(): void {
    this.#isGrantedByVoter = new Map();
    this.suspectVoters = new Set();
    this.#ownVoteWriteSeq = 0;
  }

  awaitOwnVote(writeSeq: WriteSequenceNumber): void {
    this.#ownVoteWriteSeq = writeSeq;
  }

  /** Returns whether the candidate's own vote became durable just now. */
  onPersisted(durableWriteSeq: WriteSequenceNumber, self: number): boolean {
    if (this.#ownVoteWriteSeq === 0 || durableWriteSeq < this.#ownVoteWriteSeq || this.#isGrantedByVoter.has(self))
      return false;
    this.#isGrantedByVoter.set(self, true);
    return true;
  }

  record(voter: number, granted: boolean): void {
    this.#isGrantedByVoter.set(voter, granted);
  }

  isGrantedBy(voter: number): boolean {
    return this.#isGrantedByVoter.get(voter) === true;
  }

  serializeFields(field: FieldSerializer): void {
    this.#ownVoteWriteSeq = field(varint, this.#ownVoteWriteSeq);
    this.#isGrantedByVoter = field(sortedMap(bool), this.#isGrantedByVoter);
    this.suspectVoters = field(sortedSet, this.suspectVoters);
  }
}
