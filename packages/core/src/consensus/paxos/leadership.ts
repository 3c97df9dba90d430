import { assert, defined } from '../../base/assert.ts';
import { type FieldSerializer, map, objectCodec, SerializableState, varint } from '../codecs.ts';
import { isConfiguration } from '../configuration.ts';
import { NEGLIGIBLE_BYTES } from '../congestion-window.ts';
import type { Proposal } from '../proposals.ts';
import type { ReadLeader } from '../reads.ts';
import type { Configuration, MembershipChange, WriteSequenceNumber } from '../replica.ts';
import type { ReplicaContext } from '../replica-context.ts';
import { type SnapshotRead, SnapshotSender } from '../snapshot-sender.ts';
import type { SnapshotTransferOptions } from '../snapshot-transfer.ts';
import { commandBytes } from '../window.ts';
import { Lease } from './lease.ts';
import type { Membership } from './membership.ts';
import type { MessageOf, PaxosMessage } from './message.ts';
import { Progress } from './progress.ts';
import type { PaxosRules, QuorumPurpose } from './rules.ts';
import type { Slots } from './slots.ts';

const MAX_ACCEPT_ENTRIES = 1024;
/** Limits on proposals that are not chosen yet. */
const MAX_PENDING_ENTRIES = 64 * 1024;
const MAX_PENDING_BYTES = 64 * 1024 * 1024;
/** The round number of a message that needs no reply: it only announces what is chosen. */
export const NO_REPLY = 0;

export interface LeadershipOptions {
  readonly context: ReplicaContext<PaxosMessage>;
  readonly membership: Membership;
  readonly ballot: number;
  readonly slots: Slots;
  /** The protocol's decisions, which tests replace to inject bugs. */
  readonly rules: PaxosRules;
  readonly leaseReads: boolean;
  readonly snapshots: SnapshotTransferOptions;
  /** Proposes a configuration. Returns its index. */
  readonly propose: (configuration: Configuration) => number;
}

/**
 * The leader's state for phase 2 of one ballot ("Paxos Made Simple" §2.2, §3). It covers the whole log after the prefix
 * known to be chosen. An instance is created when a majority has promised, and dropped when this member stops leading.
 */
export class Leadership extends SerializableState implements ReadLeader {
  readonly #context: ReplicaContext<PaxosMessage>;
  readonly #options: LeadershipOptions;
  readonly #snapshotSender: SnapshotSender<PaxosMessage>;
  readonly lease: Lease;
  #progress = new Map<number, Progress>();
  /** For each index that is not chosen yet, a bitmask of the members that have accepted the proposal. */
  #acceptedBy = new Map<number, number>();
  #memberBits = new Map<number, number>();
  /** Up to this index, this member's own accepts are durable and counted. */
  #durableIndex: number;
  #pendingBytes = 0;
  /** Index of the first new entry of this ballot. All entries before it were proposed by earlier leaders. */
  firstOwnIndex = 0;
  /** The current heartbeat round. Replies from a majority confirm that this member led when the round began. */
  round = NO_REPLY + 1;
  quorumDeadlineUs = 0;
  /** Index of the newest configuration that this leader has proposed, or 0. */
  #configurationIndex = 0;
  /** A reply to this round or a later one shows that the peer was told that the current configuration is chosen. */
  #configurationRound = NO_REPLY + 1;
  /** Request ID of the membership change in progress, or 0 if there is none. */
  #changeId = 0;
  #cachedAccept: MessageOf<'accept'> | null = null;

  constructor(options: LeadershipOptions) {
    super();
    this.#options = options;
    const { context, rules, leaseReads, snapshots } = options;
    this.#context = context;
    this.lease = new Lease(context, leaseReads, rules);
    this.#durableIndex = context.commitIndex;
    this.#snapshotSender = new SnapshotSender(context, snapshots, (chunk, done) => this.#chunkMessage(chunk, done));
    this.#trackPeers();
  }

  /** Stops sending to removed members, and begins to send to new members. */
  #trackPeers(): void {
    const { membership } = this.#options;
    for (const member of this.#memberBits.keys()) if (!membership.has(member)) this.#untrackMember(member);
    for (const peer of membership.otherMembers) {
      if (!this.#progress.has(peer))
        this.#progress.set(peer, new Progress(this.#context, peer, this.#context.commitIndex));
    }
    for (const member of membership.ids)
      if (!this.#memberBits.has(member)) this.#memberBits.set(member, this.#findFreeBit());
  }

  #untrackMember(member: number): void {
    this.#discardAccepts(member, 0);
    this.#memberBits.delete(member);
    this.#progress.delete(member);
    this.#snapshotSender.end(member);
  }

  #findFreeBit(): number {
    let bit = 1;
    for (const usedBits = new Set(this.#memberBits.values()); usedBits.has(bit);) bit <<= 1;
    return bit;
  }

  // ── proposing ─────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns false if too many proposals are pending. The member that originated the proposal retransmits it later. */
  hasRoomFor({ command }: Proposal): boolean {
    return this.#acceptedBy.size < MAX_PENDING_ENTRIES && this.#pendingBytes + command.length <= MAX_PENDING_BYTES;
  }

  onProposed(index: number): void {
    assert(!this.#acceptedBy.has(index), 'a ballot has one proposal for an index');
    this.#acceptedBy.set(index, 0);
    this.#pendingBytes += this.#options.slots.entryAt(index).command.length;
  }

  // ── sending (phase 2a) ────────────────────────────────────────────────────────────────────────────────────

  /** Sends each peer what its window allows, and announces new rounds and chosen entries immediately. */
  replicate(): void {
    const { commitIndex } = this.#context;
    for (const progress of this.#progress.values()) {
      const { lastIndex } = this.#options.slots;
      while (progress.nextIndex <= lastIndex && progress.isWindowOpen) {
        if (!this.#sendAccept(progress)) break;
      }
      if (progress.sentRound < this.round) this.#sendHeartbeat(progress, this.round);
      else if (progress.sentChosenIndex < commitIndex) this.#sendHeartbeat(progress, NO_REPLY);
    }
  }

  heartbeat(): void {
    if (this.lease.isEnabled) this.startRound();
    const { nowUs, timing } = this.#context;
    for (const progress of this.#progress.values()) {
      this.#snapshotSender.resumeIfStalled(progress.peer);
      if (progress.rewindIfStalled(nowUs, 2 * timing.heartbeatUs)) {
        this.#discardAccepts(progress.peer, progress.matchIndex);
        this.startRound();
        progress.minTrustedRound = this.round;
      }
      this.#sendHeartbeat(progress, this.round);
    }
  }

  /**
   * Sends the next batch of entries. Returns false if the peer needs compacted entries, and so gets a snapshot instead.
   */
  #sendAccept(progress: Progress): boolean {
    const { peer, nextIndex } = progress;
    if (this.#snapshotSender.isSendingTo(peer)) return false;
    if (nextIndex < this.#options.slots.firstIndex) {
      this.#snapshotSender.start(peer);
      return false;
    }
    const message = this.#buildAccept(progress);
    progress.onSent(nextIndex + message.entries.length - 1, commandBytes(message.entries), this.#context.nowUs);
    this.#sendTo(progress, message);
    return true;
  }

  /** Returns the same object for all peers that need the same message, so that it is encoded once. */
  #buildAccept({ nextIndex, maxMessageBytes }: Progress): MessageOf<'accept'> {
    const chosenIndex = this.#context.commitIndex;
    const { slots, ballot } = this.#options;
    const entries = slots.slice(nextIndex, MAX_ACCEPT_ENTRIES, maxMessageBytes);
    const cached = this.#cachedAccept;
    const isCacheHit =
      cached?.entries[0]?.index === nextIndex &&
      cached.entries.length === entries.length &&
      cached.chosenIndex === chosenIndex &&
      cached.round === this.round;
    if (isCacheHit) return cached;
    this.#cachedAccept = { type: 'accept', ballot, entries, chosenIndex, round: this.round };
    return this.#cachedAccept;
  }

  #sendHeartbeat(progress: Progress, round: number): void {
    const chosenIndex = this.#context.commitIndex;
    this.#sendTo(progress, { type: 'accept', ballot: this.#options.ballot, entries: [], chosenIndex, round });
  }

  #sendTo(progress: Progress, message: MessageOf<'accept'>): void {
    progress.sentRound = Math.max(progress.sentRound, message.round);
    progress.sentChosenIndex = message.chosenIndex;
    // The message need not wait for the disk: this member's own accept counts only once durable, and no ballot is
    // reused after a crash.
    this.#context.send(progress.peer, message);
  }

  // ── counting (phase 2b) ───────────────────────────────────────────────────────────────────────────────────

  onAccepted(from: number, message: MessageOf<'accepted'>): void {
    const progress = this.#recordResponse(from, message.round);
    if (progress === undefined || message.round < progress.minTrustedRound) return;
    const { firstIndex, lastIndex, throughIndex } = message;
    for (let index = firstIndex; index <= lastIndex; index++) this.#countAccept(from, index);
    // A new leader's `matchIndex` is 0, and the chosen entries, which may be billions, need no counting.
    const firstUncounted = Math.max(progress.matchIndex, this.#context.commitIndex) + 1;
    for (let index = firstUncounted; index <= throughIndex; index++) this.#countAccept(from, index);
    progress.onAcceptedThrough(throughIndex, this.#context.nowUs);
    if (throughIndex + 1 >= this.#options.slots.firstIndex) this.#snapshotSender.endUnlessRequested(from);
  }

  /** Counts this member's own accepts once they are durable. */
  onPersisted(durableWriteSeq: WriteSequenceNumber): void {
    const { slots } = this.#options;
    while (this.#durableIndex < slots.lastIndex && slots.writeSeqAt(this.#durableIndex + 1) <= durableWriteSeq) {
      this.#durableIndex++;
      this.#countAccept(this.#context.member, this.#durableIndex);
    }
  }

  #countAccept(member: number, index: number): void {
    const acceptorMask = this.#acceptedBy.get(index);
    if (acceptorMask !== undefined) this.#acceptedBy.set(index, acceptorMask | (this.#memberBits.get(member) ?? 0));
  }

  /**
   * Discards a member's accepts above `throughIndex`, because it may have lost them (raft/SPEC.md, "Lost
   * confirmations").
   */
  #discardAccepts(member: number, throughIndex: number): void {
    const otherMembersMask = ~(this.#memberBits.get(member) ?? 0);
    for (const [index, acceptorMask] of this.#acceptedBy) {
      if (index > throughIndex) this.#acceptedBy.set(index, acceptorMask & otherMembersMask);
    }
  }

  /**
   * Returns the index up to which everything is chosen, that is, accepted by a majority of the voters. The scan stops
   * at a configuration entry, because that configuration determines the next entry's voters and must take effect first.
   */
  advanceChosenIndex(): number {
    const { slots, membership } = this.#options;
    const voterMask = membership.voters.reduce((bits, voter) => bits | (this.#memberBits.get(voter) ?? 0), 0);
    const majority = this.#quorumSize('choose');
    let chosenIndex = this.#context.commitIndex;
    for (let acceptorMask = this.#acceptedBy.get(chosenIndex + 1); acceptorMask !== undefined;) {
      if (countBits(acceptorMask & voterMask) < majority) break;
      chosenIndex++;
      this.#acceptedBy.delete(chosenIndex);
      const entry = slots.entryAt(chosenIndex);
      this.#pendingBytes -= entry.command.length;
      if (isConfiguration(entry)) break;
      acceptorMask = this.#acceptedBy.get(chosenIndex + 1);
    }
    return chosenIndex;
  }

  #quorumSize(purpose: QuorumPurpose): number {
    return this.#options.rules.majority(this.#options.membership.voters.length, purpose);
  }

  /** Records a response from the peer. Returns undefined if it is no longer a member. */
  #recordResponse(from: number, round: number): Progress | undefined {
    const progress = this.#progress.get(from);
    if (progress === undefined) return undefined;
    progress.isRecentlyActive = true;
    progress.retransmitTimer.onResponse(this.#context.nowUs, this.#context.timing.heartbeatUs);
    this.#snapshotSender.recordActivity(from, this.#options.slots.firstIndex);
    progress.ackedRound = Math.max(progress.ackedRound, round);
    return progress;
  }

  get mayServeReads(): boolean {
    return this.#options.rules.mayServeReads(this.#context.commitIndex, this.firstOwnIndex);
  }

  get hasLease(): boolean {
    return this.lease.isValid;
  }

  startRound(): void {
    this.round++;
    this.lease.onRound(this.round);
  }

  /** The newest round that a majority of the voters has acknowledged, counting this leader. */
  get confirmedRound(): number {
    const { voters } = this.#options.membership;
    const rounds = voters.map((voter) =>
      this.#isSelf(voter) ? this.round : (this.#progress.get(voter)?.ackedRound ?? 0),
    );
    rounds.sort((a, b) => b - a);
    return defined(rounds[this.#quorumSize('read') - 1], 'a majority is no larger than the voter set');
  }

  #isSelf(member: number): boolean {
    return member === this.#context.member;
  }

  /** Whether a majority of the voters has responded since the last call. */
  checkQuorumActive(): boolean {
    const { voters } = this.#options.membership;
    const activeVoters = voters.filter(
      (voter) => this.#isSelf(voter) || this.#progress.get(voter)?.isRecentlyActive === true,
    );
    for (const progress of this.#progress.values()) progress.isRecentlyActive = false;
    return activeVoters.length >= this.#quorumSize('lead');
  }

  /** A peer's replies may be queued behind its large proposals, which also show that it follows this leader. */
  onForwarded(peer: number, proposals: readonly Proposal[]): void {
    const progress = this.#progress.get(peer);
    if (progress !== undefined && commandBytes(proposals) > NEGLIGIBLE_BYTES) progress.isRecentlyActive = true;
  }

  // ── membership changes (SPEC.md, "Membership") ────────────────────────────────────────────────────────────────

  changeMembership(id: number, changes: readonly MembershipChange[]): void {
    const { membership, rules, slots } = this.#options;
    const { commitIndex } = this.#context;
    if (!this.#hasNoPendingConfiguration || membership.configuration.joint || this.#changeId !== 0) {
      return this.#context.reject(id, 'ChangeUnderWay');
    }
    const matchIndexOf = (member: number): number => this.#progress.get(member)?.matchIndex ?? 0;
    const nextConfiguration = membership.planChange(changes, (learner) =>
      rules.isCaughtUp(matchIndexOf(learner), commitIndex, slots),
    );
    if (typeof nextConfiguration === 'string') return this.#context.reject(id, nextConfiguration);
    this.#changeId = id;
    this.#configurationIndex = this.#options.propose(nextConfiguration);
  }

  /** Whether no configuration is pending, from this leader or an earlier one. */
  get #hasNoPendingConfiguration(): boolean {
    const { mayChangeMembership } = this.#options.rules;
    return mayChangeMembership(this.#context.commitIndex, this.firstOwnIndex, this.#configurationIndex);
  }

  /** Leaves the joint configuration when that is safe, even if an earlier leader began the change. */
  completeChange(): void {
    const { membership, rules } = this.#options;
    if (!membership.configuration.joint || !this.#hasNoPendingConfiguration) return;
    const informedVoters = membership.voters.filter((voter) => this.#isSelf(voter) || this.#knowsConfiguration(voter));
    if (!rules.mayLeave(informedVoters.length >= this.#quorumSize('lead'))) return;
    this.#configurationIndex = this.#options.propose(membership.buildFinalConfiguration());
  }

  /** Whether the peer has durably recorded that the current configuration is chosen. */
  #knowsConfiguration(peer: number): boolean {
    const progress = this.#progress.get(peer);
    if (progress === undefined || progress.ackedRound < this.#configurationRound) return false;
    return progress.matchIndex >= this.#options.membership.index;
  }

  /** Called when a new configuration is chosen. */
  onConfiguration(previousConfiguration: Configuration): void {
    const { membership } = this.#options;
    this.#trackPeers();
    this.lease.onVotersChanged();
    this.startRound();
    this.#configurationRound = this.round;
    if (membership.configuration.joint) return;
    if (this.#changeId !== 0) this.#context.emit({ type: 'changed', id: this.#changeId, index: membership.index });
    this.#changeId = 0;
    // If this message is lost, the member learns of its removal by asking its peers after an election timeout.
    for (const { id } of previousConfiguration.members) {
      if (!this.#isSelf(id) && !membership.has(id)) this.#context.send(id, { type: 'removed' });
    }
  }

  /** Returns the voting peers, most up to date first. */
  successors(): readonly number[] {
    const voters = [...this.#progress.values()].filter(({ peer }) => this.#options.membership.isVoter(peer));
    return voters.sort((a, b) => b.matchIndex - a.matchIndex).map(({ peer }) => peer);
  }

  // ── snapshots ─────────────────────────────────────────────────────────────────────────────────────────────

  #chunkMessage({ index, term: snapshotTerm, offset, data }: SnapshotRead, done: boolean): MessageOf<'snapshotChunk'> {
    return { type: 'snapshotChunk', ballot: this.#options.ballot, index, snapshotTerm, offset, data, done };
  }

  onNeedSnapshot(from: number, minIndex: number): void {
    if (this.#progress.has(from)) this.#snapshotSender.onRequest(from, minIndex);
  }

  onSnapshotRead(chunk: SnapshotRead): void {
    this.#snapshotSender.onRead(chunk);
  }

  onSnapshotReply(from: number, message: MessageOf<'snapshotReply'>): void {
    const progress = this.#recordResponse(from, NO_REPLY);
    if (progress === undefined) return;
    if (!message.installed) return this.#snapshotSender.onSnapshotReply(from, message.index, message.nextOffset);
    this.#snapshotSender.end(from);
    progress.onAcceptedThrough(message.index, this.#context.nowUs);
  }

  /**
   * Returns how far the log may be compacted. While a peer catches up from a snapshot, the entries after that snapshot
   * are retained, up to a size limit. Otherwise the peer would immediately need another snapshot.
   */
  limitCompaction(throughIndex: number): number {
    const { rules, slots } = this.#options;
    const { index, maxBytes } = this.#snapshotSender.computeRetention(
      throughIndex,
      (peer) => this.#progress.get(peer)?.matchIndex,
    );
    const retainedIndex = rules.mayForget(throughIndex, index);
    return retainedIndex === throughIndex
      ? throughIndex
      : Math.max(retainedIndex, Math.min(throughIndex, slots.compactionIndexFor(maxBytes)));
  }

  /** Called when this member stops leading. */
  close(): void {
    this.#snapshotSender.endAll();
    // The outcome is unknown, because the next leader may or may not complete the change.
    if (this.#changeId !== 0) this.#context.reject(this.#changeId, 'Unknown');
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#durableIndex = field(varint, this.#durableIndex);
    this.#pendingBytes = field(varint, this.#pendingBytes);
    this.firstOwnIndex = field(varint, this.firstOwnIndex);
    this.round = field(varint, this.round);
    this.quorumDeadlineUs = field(varint, this.quorumDeadlineUs);
    this.#configurationIndex = field(varint, this.#configurationIndex);
    this.#configurationRound = field(varint, this.#configurationRound);
    this.#changeId = field(varint, this.#changeId);
    this.#memberBits = field(map(varint, varint), this.#memberBits);
    this.#acceptedBy = field(map(varint, varint), this.#acceptedBy);
    const progressCodec = objectCodec(() => new Progress(this.#context, 0, 0));
    this.#progress = field(map(varint, progressCodec), this.#progress);
    this.#snapshotSender.serializeFields(field);
    this.lease.serializeFields(field);
  }
}

/** Population count of a mask with at most 31 bits. */
function countBits(mask: number): number {
  let count = 0;
  for (let rest = mask; rest !== 0; rest &= rest - 1) count++;
  return count;
}
