import { assert, defined } from '../../base/assert.ts';
import { bool, type FieldSerializer, list, map, objectCodec, record, SerializableState, varint } from '../codecs.ts';
import { encodeConfiguration } from '../configuration.ts';
import { NEGLIGIBLE_BYTES } from '../congestion-window.ts';
import type { Proposal } from '../proposals.ts';
import type { ReadLeader } from '../reads.ts';
import type { Configuration, Effect, MembershipChange, Origin } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { CHEAP_RETRANSMISSION_BYTES } from '../retransmission-timer.ts';
import { type SnapshotRead, SnapshotSender } from '../snapshot-sender.ts';
import { DEFAULT_SNAPSHOT_TRANSFER } from '../snapshot-transfer.ts';
import { commandBytes } from '../window.ts';
import { NO_REPLY } from './append-entries.ts';
import type { Election } from './election.ts';
import type { Membership } from './membership.ts';
import type { MessageOf, RaftMessage } from './message.ts';
import { Progress } from './progress.ts';
import type { RaftLog } from './raft-log.ts';
import type { RaftOptions, RaftRules } from './rules.ts';

const MAX_APPEND_ENTRIES = 1024;
const MAX_UNCOMMITTED_BYTES = 64 * 1024 * 1024;
/**
 * A new commit index is piggybacked on the next message. If there is no such message within
 * `heartbeatUs / COMMIT_DELAY_DIVISOR`, the index is sent on its own. After a pause of that length, no next entry is likely
 * to come in time, so the index is sent at once.
 */
const COMMIT_DELAY_DIVISOR = 20;

export interface LeadershipOptions {
  readonly context: ReplicaContext<RaftMessage>;
  readonly raftOptions: RaftOptions;
  readonly election: Election;
  readonly log: RaftLog;
  readonly membership: Membership;
  readonly rules: RaftRules;
  /** Commits, and applies, everything up to `index`. */
  readonly commit: (index: number) => void;
}

interface Round {
  readonly round: number;
  readonly sentAtUs: number;
}

const roundCodec = record<Round>({ round: varint, sentAtUs: varint });

/**
 * The rules for "Leaders" in Figure 2 of the Raft paper. An instance lives from winning an election until stepping
 * down.
 */
export class Leadership extends SerializableState implements ReadLeader {
  readonly #options: LeadershipOptions;
  readonly #context: ReplicaContext<RaftMessage>;
  readonly #term: number;
  readonly #log: RaftLog;
  readonly #membership: Membership;
  readonly #rules: RaftRules;
  /** The lease duration: a tenth less than the election timeout, to allow for clock drift. 0 if leases are off. */
  readonly #leaseUs: number;
  readonly #commitDelayUs: number;
  readonly #snapshotSender: SnapshotSender<RaftMessage>;
  #progress = new Map<number, Progress>();
  #uncommittedBytes = 0;
  /**
   * The most recent AppendEntries message. The same object is sent to several peers, so that it is encoded only once.
   */
  #cachedAppend: MessageOf<'append'> | null = null;
  /** The current heartbeat round. Replies from a majority confirm that this member led when the round began. */
  round = NO_REPLY + 1;
  #quorumDeadlineUs = 0;
  /** When to send the commit index to peers that lack it. 0 if all peers have it. */
  #commitBroadcastDeadlineUs = 0;
  /** When an entry was last appended or committed. */
  #lastActivityUs = 0;
  /** Whether the newest entry came after `#commitDelayUs` without such activity. */
  #isAfterPause = false;
  /** No other leader can be elected before this time. 0 if this is not known, or leases are off. */
  #leaseUntilUs = 0;
  /** Rounds that no majority has acknowledged yet. Used for leases. */
  #unackedRounds: Round[] = [];
  /** Request ID of the membership change in progress, or 0 if there is none. */
  #changeId = 0;
  /** The target of the leadership transfer, or 0 if none is in progress. */
  #transferTarget = 0;
  #transferDeadlineUs = 0;
  /** The peer that was sent a TimeoutNow during the current transfer, or 0. */
  #timeoutNowSentTo = 0;
  /** Whether a TimeoutNow was sent in this term. That message may arrive arbitrarily late. */
  #hasSentTimeoutNow = false;

  constructor(options: LeadershipOptions) {
    super();
    const { context, election, log, membership, rules } = options;
    const { leaseReads = false, snapshots } = options.raftOptions;
    const { electionTimeoutUs, heartbeatUs } = context.timing;
    this.#options = options;
    this.#context = context;
    this.#term = election.term;
    this.#log = log;
    this.#membership = membership;
    this.#rules = rules;
    this.#leaseUs = leaseReads ? electionTimeoutUs - Math.ceil(electionTimeoutUs / 10) : 0;
    this.#commitDelayUs = Math.ceil(heartbeatUs / COMMIT_DELAY_DIVISOR);
    const transfer = { ...DEFAULT_SNAPSHOT_TRANSFER, ...snapshots };
    this.#snapshotSender = new SnapshotSender(context, transfer, (chunk, done) => this.#buildChunkMessage(chunk, done));
    this.#trackPeers();
  }

  /** Stops sending to removed members and probes new ones. */
  #trackPeers(): void {
    const previousProgress = this.#progress;
    this.#progress = new Map();
    for (const peer of this.#membership.otherMembers) {
      this.#progress.set(
        peer,
        previousProgress.get(peer) ?? new Progress(this.#context, peer, this.#log.lastIndex + 1),
      );
    }
    for (const peer of previousProgress.keys()) if (!this.#progress.has(peer)) this.#snapshotSender.end(peer);
    if (!this.#progress.has(this.#transferTarget)) this.#transferTarget = 0;
  }

  /**
   * Appends a no-op (§8). Once it is committed, so are the entries of earlier terms, and the leader may serve reads. In
   * a new cluster, the initial configuration takes the place of the no-op.
   */
  start(): void {
    this.#quorumDeadlineUs = this.#context.nowUs + this.#context.timing.electionTimeoutUs;
    for (let index = this.#context.commitIndex + 1; index <= this.#log.lastIndex; index++) {
      this.#uncommittedBytes += this.#log.entryAt(index).command.length;
    }
    const isBootstrapping = this.#membership.latestIndex === 0;
    this.#appendEntry(null, isBootstrapping ? encodeConfiguration(this.#membership.latest) : new Uint8Array(0));
  }

  /** Called when this member stops leading. */
  close(): void {
    this.#snapshotSender.endAll();
    // The outcome is unknown, because the next leader may or may not have the change.
    if (this.#changeId !== 0) this.#context.reject(this.#changeId, 'Unknown');
  }

  get deadlineUs(): number {
    return this.#commitBroadcastDeadlineUs === 0
      ? this.#quorumDeadlineUs
      : Math.min(this.#quorumDeadlineUs, this.#commitBroadcastDeadlineUs);
  }

  onTick(): void {
    if (this.#context.nowUs >= this.#transferDeadlineUs) this.#transferTarget = 0;
    if (this.#context.nowUs >= this.#quorumDeadlineUs) this.#checkQuorum();
  }

  // ── "If command received from client: append entry to local log" (§5.3) ───────────────────────────────────

  /**
   * Appends a proposal. Returns false if too many bytes are uncommitted, or if a leadership transfer is in progress
   * (its target must be able to catch up). The proposing member then retransmits later.
   */
  append({ origin, command }: Proposal): boolean {
    if (this.#transferTarget !== 0) return false;
    if (this.#uncommittedBytes + command.length > MAX_UNCOMMITTED_BYTES) return false;
    this.#appendEntry(origin, command);
    return true;
  }

  #appendEntry(origin: Origin | null, command: Uint8Array): void {
    this.#uncommittedBytes += command.length;
    this.#isAfterPause = this.#context.nowUs - this.#lastActivityUs >= this.#commitDelayUs;
    this.#lastActivityUs = this.#context.nowUs;
    const entry = { term: this.#term, index: this.#log.lastIndex + 1, origin, command };
    this.#log.append(entry);
    this.#membership.append(entry);
    if (this.#membership.latestIndex === entry.index) this.#trackPeers();
  }

  // ── "If last log index ≥ nextIndex for a follower: send AppendEntries RPC" (§5.3) ─────────────────────────

  /**
   * Sends each peer what its window allows, and announces new rounds immediately. A new commit index is announced
   * immediately after a pause, and to a peer with a waiting client. Otherwise it goes with the next message or after a
   * short delay, because a separate message would cost each peer a process wake-up.
   */
  replicate(): void {
    const { nowUs } = this.#context;
    const isCommitBroadcastDue =
      this.#isAfterPause || (this.#commitBroadcastDeadlineUs !== 0 && nowUs >= this.#commitBroadcastDeadlineUs);
    let isCommitDelayed = false;
    for (const progress of this.#progress.values()) {
      while (progress.state !== 'snapshot' && progress.nextIndex <= this.#log.lastIndex) {
        if (progress.state === 'probe' ? progress.isProbeInFlight : !progress.isWindowOpen) break;
        this.#sendAppend(progress, true);
      }
      const hasNewRound = progress.sentRound < this.round;
      const hasNewCommit = progress.state === 'replicate' && progress.sentCommitIndex < this.#context.commitIndex;
      if (hasNewRound) this.#sendAppend(progress, false);
      else if (hasNewCommit && (isCommitBroadcastDue || progress.isAwaitingCommit))
        this.#sendAppend(progress, false, NO_REPLY);
      else if (hasNewCommit) isCommitDelayed = true;
    }
    if (!isCommitDelayed) this.#commitBroadcastDeadlineUs = 0;
    else if (this.#commitBroadcastDeadlineUs === 0) this.#commitBroadcastDeadlineUs = nowUs + this.#commitDelayUs;
    if (this.#transferTarget !== 0) this.#sendTimeoutNow();
  }

  /**
   * "Repeat during idle periods to prevent election timeouts" (§5.2). Also retransmits probes and resumes stalled
   * snapshots.
   */
  heartbeat(): void {
    const suspectsLoss = [...this.#progress.values()].some(({ lossCheckRound }) => lossCheckRound > this.round);
    if (this.#leaseUs > 0 || suspectsLoss) this.startRound();
    for (const progress of this.#progress.values()) {
      progress.isProbeInFlight = false;
      progress.onHeartbeat();
      this.#snapshotSender.resumeIfStalled(progress.peer);
      this.#sendAppend(progress, progress.state === 'probe' && this.#isCheapProbe(progress));
    }
  }

  /**
   * Whether the probe is small enough to retransmit with its entries. Resending large entries would congest a slow
   * link, and an empty probe finds the match point just as well.
   */
  #isCheapProbe({ nextIndex }: Progress): boolean {
    if (nextIndex < this.#log.firstIndex) return true;
    const entries = this.#log.slice(nextIndex, MAX_APPEND_ENTRIES, Number.POSITIVE_INFINITY);
    return commandBytes(entries) <= CHEAP_RETRANSMISSION_BYTES;
  }

  #sendAppend(progress: Progress, withEntries: boolean, round: number = this.round): void {
    let previousIndex = progress.nextIndex - 1;
    let previousTerm = this.#log.termAt(previousIndex);
    if (previousTerm === undefined && progress.state !== 'snapshot') {
      // The previous entry is compacted. That is not a conflict (R18 in zoo/README.md): the peer needs the snapshot.
      progress.transitionTo('snapshot', progress.nextIndex);
      this.#snapshotSender.start(progress.peer);
    }
    const canReplicate = progress.state !== 'snapshot' && previousTerm !== undefined;
    if (!canReplicate || previousTerm === undefined) {
      // Send a plain heartbeat, which skips the log consistency check.
      previousIndex = 0;
      previousTerm = 0;
    }
    const entries =
      withEntries && canReplicate
        ? this.#log.slice(previousIndex + 1, MAX_APPEND_ENTRIES, progress.maxMessageBytes)
        : [];
    const message = this.#buildAppend({ previousIndex, previousTerm, entries, round });
    const last = entries.at(-1);
    if (progress.state === 'probe') progress.isProbeInFlight = true;
    else if (last !== undefined) progress.onSent(last.index, commandBytes(entries));
    if (round !== NO_REPLY) progress.sentRound = round;
    progress.sentCommitIndex = this.#context.commitIndex;
    progress.isAwaitingCommit = false;
    // Send without waiting for the local disk: the leader counts its own copy only once it is durable (dissertation
    // §10.2.1).
    this.#context.send(progress.peer, message);
  }

  #buildAppend(fields: Omit<MessageOf<'append'>, 'type' | 'term' | 'commitIndex'>): MessageOf<'append'> {
    const { previousIndex, previousTerm, entries, round } = fields;
    const { commitIndex } = this.#context;
    const cached = this.#cachedAppend;
    const isCacheHit =
      cached?.previousIndex === previousIndex &&
      cached.entries.length === entries.length &&
      cached.commitIndex === commitIndex &&
      cached.round === round;
    if (isCacheHit) return cached;
    this.#cachedAppend = { type: 'append', term: this.#term, previousIndex, previousTerm, entries, commitIndex, round };
    return this.#cachedAppend;
  }

  /** "If successful: update nextIndex and matchIndex for follower" (§5.3). */
  onAppended(from: number, message: MessageOf<'appended'>): void {
    const progress = this.#recordResponse(from, message.round);
    if (progress === undefined || message.round < progress.minTrustedRound) return;
    assert(message.matchIndex <= this.#log.lastIndex, 'a follower acknowledges what it was sent');
    progress.onMatch(message.matchIndex);
    // A peer that was receiving a snapshot may have caught up far enough to continue from the log.
    const needsNoSnapshot = message.matchIndex > 0 && progress.matchIndex + 1 >= this.#log.firstIndex;
    const mayReplicate = progress.state === 'snapshot' ? needsNoSnapshot : progress.state === 'probe';
    if (mayReplicate) this.#resumeLogReplication(progress, 'replicate');
  }

  #resumeLogReplication(progress: Progress, state: 'probe' | 'replicate'): void {
    this.#snapshotSender.endUnlessRequested(progress.peer);
    progress.transitionTo(state, progress.matchIndex + 1);
  }

  /** "If AppendEntries fails because of log inconsistency: decrement nextIndex and retry" (§5.3), a whole term at a time. */
  onConflict(from: number, message: MessageOf<'conflict'>): void {
    const progress = this.#recordResponse(from, message.round);
    if (progress === undefined) return;
    const { previousIndex, hintIndex, hintTerm } = message;
    if (progress.state === 'snapshot') return;
    if (previousIndex <= progress.matchIndex && !this.#detectLostEntries(progress, message)) return;
    if (progress.state === 'probe' && previousIndex !== progress.nextIndex - 1) return;
    const afterHintTerm = hintTerm > 0 ? this.#log.lastIndexOfTerm(hintTerm, previousIndex) + 1 : 0;
    const hintedIndex = afterHintTerm > 1 ? afterHintTerm : hintIndex;
    progress.transitionTo('probe', Math.max(progress.matchIndex + 1, Math.min(hintedIndex, previousIndex)));
  }

  /**
   * Whether the peer has lost entries that it had acknowledged. A rejection of such entries is no proof, because it
   * may be a delayed message from before the acknowledgement (R7 in zoo/README.md). The leader therefore starts a new
   * heartbeat round: a rejection in that round must be newer than the acknowledgement.
   */
  #detectLostEntries(progress: Progress, { round, previousIndex, hintIndex }: MessageOf<'conflict'>): boolean {
    // The peer rejected a stale term, not an entry.
    if (previousIndex === 0) return false;
    if (progress.isStalled && progress.lossCheckRound === 0) progress.lossCheckRound = this.round + 1;
    if (progress.lossCheckRound === 0 || round < progress.lossCheckRound) return false;
    this.#context.emit(lostEntriesWarning(progress, Math.min(hintIndex, previousIndex)));
    // The peer does not count towards a majority until it has the entries again (SPEC.md, "Lost confirmations").
    progress.resetMatchIndex();
    return true;
  }

  /** Records a response from the peer. Returns undefined if the peer is not in this leader's configuration. */
  #recordResponse(from: number, round: number): Progress | undefined {
    const progress = this.#progress.get(from);
    if (progress === undefined) return undefined;
    progress.isRecentlyActive = true;
    this.#snapshotSender.recordActivity(from, this.#log.firstIndex);
    progress.ackedRound = Math.max(progress.ackedRound, round);
    return progress;
  }

  // ── committing (§5.3, §5.4) ───────────────────────────────────────────────────────────────────────────────

  /**
   * "If there exists an N such that N > commitIndex, a majority of matchIndex[i] ≥ N, and log[N].term == currentTerm: set commitIndex
   * = N."
   */
  advanceCommitIndex(): void {
    const index = this.#membership.electorate.getQuorumValue('commit', (member) => this.#getMatchIndex(member));
    if (index <= this.#context.commitIndex) return;
    if (!this.#rules.mayCommit(this.#log.termAt(index) ?? 0, this.#term)) return;
    for (let committed = this.#context.commitIndex + 1; committed <= index; committed++) {
      const { origin, command } = this.#log.entryAt(committed);
      this.#uncommittedBytes -= command.length;
      // An entry without an origin (a proposing member) may be a membership change, so all peers are told immediately.
      const waitingPeers = origin === null ? this.#progress.keys() : [origin.member];
      for (const peer of waitingPeers) this.markAwaitingCommit(peer);
    }
    this.#lastActivityUs = this.#context.nowUs;
    this.#options.commit(index);
  }

  /** The leader's own entries count only once they are durable, as for any other member. */
  #getMatchIndex(member: number): number {
    if (member === this.#context.member) return this.#log.durableIndex;
    return this.#progress.get(member)?.matchIndex ?? 0;
  }

  // ── confirming that this member still leads (§8; dissertation §6.2, §6.4) ─────────────────────────────────

  /** Records that a client of the peer is waiting for the commit index. */
  markAwaitingCommit(peer: number): void {
    const progress = this.#progress.get(peer);
    if (progress !== undefined) progress.isAwaitingCommit = true;
  }

  startRound(): void {
    this.round++;
    if (this.#leaseUs > 0) this.#unackedRounds.push({ round: this.round, sentAtUs: this.#context.nowUs });
  }

  /** The newest round that a majority has acknowledged. */
  get confirmedRound(): number {
    return this.#membership.electorate.getQuorumValue('read', (member) =>
      member === this.#context.member ? this.round : (this.#progress.get(member)?.ackedRound ?? 0),
    );
  }

  get mayServeReads(): boolean {
    return this.#rules.mayServeReads(this.#log.termAt(this.#context.commitIndex) ?? 0, this.#term);
  }

  get hasLease(): boolean {
    return this.#context.nowUs < this.#leaseUntilUs;
  }

  /**
   * Extends the lease. After acknowledging a round, a member rejects other candidates for one election timeout
   * (dissertation §6.4.1). The lease also holds across a membership change: the new voters cannot elect a leader on
   * their own until a majority of them has received the joint configuration from this leader.
   */
  renewLease(): void {
    if (this.#leaseUs === 0) return;
    const confirmedRound = this.confirmedRound;
    for (
      let next = this.#unackedRounds[0];
      next !== undefined && next.round <= confirmedRound;
      next = this.#unackedRounds[0]
    ) {
      this.#unackedRounds.shift();
      this.#leaseUntilUs = this.#rules.leaseFromUs(next.sentAtUs, this.#context.nowUs) + this.#leaseUs;
    }
    const isTransferring = this.#transferTarget !== 0 || this.#hasSentTimeoutNow;
    if (isTransferring && !this.#rules.keepsLeaseInTransfer()) this.#leaseUntilUs = 0;
  }

  /**
   * CheckQuorum: a leader without a responsive majority steps down, so that its clients look for another leader
   * (dissertation §6.2).
   */
  #checkQuorum(): void {
    this.#quorumDeadlineUs = this.#context.nowUs + this.#context.timing.electionTimeoutUs;
    const hasQuorum = this.#membership.electorate.hasQuorum(
      'lead',
      (member) => member === this.#context.member || this.#progress.get(member)?.isRecentlyActive === true,
    );
    for (const progress of this.#progress.values()) progress.isRecentlyActive = false;
    if (!hasQuorum && this.#rules.checksQuorum()) this.#options.election.stepDown();
  }

  /** A peer's replies may be queued behind its large proposals, which also show that it follows this leader. */
  onForwarded(peer: number, proposals: readonly Proposal[]): void {
    const progress = this.#progress.get(peer);
    if (progress !== undefined && commandBytes(proposals) > NEGLIGIBLE_BYTES) progress.isRecentlyActive = true;
  }

  // ── membership changes (§6; dissertation §4) ──────────────────────────────────────────────────────────────

  changeMembership(id: number, changes: readonly MembershipChange[]): void {
    const { commitIndex } = this.#context;
    const mayChange = this.#rules.mayChangeMembership(this.#log.termAt(commitIndex) ?? 0, this.#term);
    const planOrError = this.#membership.planChange(changes, {
      mayChange: mayChange && this.#changeId === 0,
      isCaughtUp: (learner) => this.#rules.isCaughtUp(this.#getMatchIndex(learner), commitIndex, this.#log),
    });
    if (typeof planOrError === 'string') return this.#context.reject(id, planOrError);
    this.#changeId = id;
    this.#appendConfiguration(planOrError);
  }

  /** Leaves a joint configuration once it is committed, even if an earlier leader appended it. */
  leaveJointConfiguration(): void {
    if (this.#membership.mayLeaveJoint) this.#appendConfiguration(this.#membership.buildFinalConfiguration());
  }

  #appendConfiguration(configuration: Configuration): void {
    this.#appendEntry(null, encodeConfiguration(configuration));
  }

  /** Called when a membership change is complete. */
  onConfigurationCommitted(previousCommitIndex: number): void {
    if (this.#changeId !== 0) {
      this.#context.emit({ type: 'changed', id: this.#changeId, index: this.#membership.latestIndex });
      this.#changeId = 0;
    }
    // If this message is lost, the removed member asks its peers after its election timeout.
    for (const peer of this.#membership.removedSince(previousCommitIndex))
      this.#context.send(peer, { type: 'removed' });
    if (!this.#membership.mayVote(this.#context.member)) this.#stepDownAsNonVoter();
  }

  /**
   * §6: a leader that was demoted or removed keeps leading until the new configuration is committed. It then asks the
   * voter with the longest log to campaign.
   */
  #stepDownAsNonVoter(): void {
    this.replicate();
    const [successor] = this.successors();
    if (successor !== undefined) this.#context.send(successor, { type: 'timeoutNow', term: this.#term });
    this.#options.election.stepDown();
  }

  // ── leadership transfer (dissertation §3.10) ──────────────────────────────────────────────────────────────

  /** Returns the voting peers, those with the longest log first. */
  successors(): readonly number[] {
    const voters = [...this.#progress.values()].filter(({ peer }) => this.#membership.mayVote(peer));
    return voters.sort((a, b) => b.matchIndex - a.matchIndex).map(({ peer }) => peer);
  }

  /**
   * Starts a leadership transfer, which is abandoned after an election timeout. Does nothing unless `to` is a voting
   * peer.
   */
  startTransfer(to: number): void {
    if (!this.#membership.mayVote(to) || !this.#progress.has(to)) return;
    this.#transferTarget = to;
    this.#transferDeadlineUs = this.#context.nowUs + this.#context.timing.electionTimeoutUs;
    this.#timeoutNowSentTo = 0;
  }

  /** Asks the next leader to campaign, once it has every entry. */
  #sendTimeoutNow(): void {
    const progress = defined(this.#progress.get(this.#transferTarget), 'the target is a peer');
    if (this.#timeoutNowSentTo === this.#transferTarget || progress.matchIndex < this.#log.lastIndex) return;
    this.#timeoutNowSentTo = this.#transferTarget;
    this.#hasSentTimeoutNow = true;
    this.#context.send(this.#transferTarget, { type: 'timeoutNow', term: this.#term });
  }

  // ── snapshots (§7) ────────────────────────────────────────────────────────────────────────────────────────

  #buildChunkMessage(
    { index, term: snapshotTerm, offset, data }: SnapshotRead,
    done: boolean,
  ): MessageOf<'snapshotChunk'> {
    return { type: 'snapshotChunk', term: this.#term, index, snapshotTerm, offset, data, done };
  }

  onNeedSnapshot(from: number, minIndex: number): void {
    if (this.#progress.has(from)) this.#snapshotSender.onRequest(from, minIndex);
  }

  onSnapshotRead(chunk: SnapshotRead): void {
    this.#snapshotSender.onRead(chunk);
  }

  onSnapshotReply(from: number, message: MessageOf<'snapshotReply'>): void {
    const progress = this.#recordResponse(from, NO_REPLY);
    if (!message.installed) return this.#snapshotSender.onSnapshotReply(from, message.index, message.nextOffset);
    this.#snapshotSender.end(from);
    if (progress?.state !== 'snapshot') return;
    progress.onMatch(message.index);
    this.#resumeLogReplication(progress, 'probe');
  }

  /**
   * Returns the index up to which the log may be compacted. While a snapshot is being sent, later entries are retained,
   * up to a size limit, until the receiver has caught up. Without them, the receiver would immediately need another
   * snapshot.
   */
  limitCompaction(through: number): number {
    const { index, maxBytes } = this.#snapshotSender.computeRetention(
      through,
      (peer) => this.#progress.get(peer)?.matchIndex,
    );
    const retainedIndex = this.#rules.mayForget(through, index);
    if (retainedIndex === through) return through;
    return Math.max(retainedIndex, Math.min(through, this.#log.compactionIndexFor(maxBytes)));
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.round = field(varint, this.round);
    this.#uncommittedBytes = field(varint, this.#uncommittedBytes);
    this.#transferTarget = field(varint, this.#transferTarget);
    this.#transferDeadlineUs = field(varint, this.#transferDeadlineUs);
    this.#quorumDeadlineUs = field(varint, this.#quorumDeadlineUs);
    this.#commitBroadcastDeadlineUs = field(varint, this.#commitBroadcastDeadlineUs);
    this.#lastActivityUs = field(varint, this.#lastActivityUs);
    this.#isAfterPause = field(bool, this.#isAfterPause);
    this.#changeId = field(varint, this.#changeId);
    this.#timeoutNowSentTo = field(varint, this.#timeoutNowSentTo);
    this.#hasSentTimeoutNow = field(bool, this.#hasSentTimeoutNow);
    this.#leaseUntilUs = field(varint, this.#leaseUntilUs);
    this.#unackedRounds = field(list(roundCodec), this.#unackedRounds);
    const progressCodec = objectCodec(() => new Progress(this.#context, 0, 1));
    this.#progress = field(map(varint, progressCodec), this.#progress);
    this.#snapshotSender.serializeFields(field);
  }
}

function lostEntriesWarning({ peer, matchIndex }: Progress, fromIndex: number): Effect<never> {
  const message =
    `Member ${peer} has lost log entries from index ${fromIndex} on, although it had confirmed all up to ${matchIndex}: its disk ` +
    'did not keep what it had synced. The leader sends them again. Until then the cluster tolerates one fewer failure. ' +
    'Check the disk of that member. If it is faulty, replace the member: polder member replace NAME.';
  return { type: 'warning', code: 'LostEntries', member: peer, message };
}
