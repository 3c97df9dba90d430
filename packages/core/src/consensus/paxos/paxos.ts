/**
 * Multi-Paxos (Lamport, "Paxos Made Simple", cited as PMS; § refers to its sections). Each member is proposer, acceptor and learner. The leader is
 * the proposer whose ballot a majority has promised. Where to find the parts of the paper:
 *
 *   §2.2 phase 1, prepare and promise    election.ts; candidacy.ts collects the promises
 *        phase 2, accept                 leadership.ts proposes and counts votes; this file accepts (`#onAccept`); slots.ts has what was accepted
 *   §2.3 learning                        this file (`#learn`)
 *   §2.5 proposal numbers                ballots.ts
 *   §3   a new leader fills the gaps     this file (`#onElected`)
 *        membership changes              membership.ts; SPEC.md says why they are safe
 */

import { assert, unreachable } from '../../base/assert.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { Admission } from '../admission.ts';
import { type BootstrapState, ClusterIdentity } from '../cluster-identity.ts';
import { bool, type FieldSerializer, objectCodec, orNull, SerializableState, varint } from '../codecs.ts';
import { encodeConfiguration, isConfiguration } from '../configuration.ts';
import { Eligibility } from '../eligibility.ts';
import { type LogView, viewEntries } from '../log-view.ts';
import type { ProposalRoom, ProposalWindow } from '../proposal-window.ts';
import { type Proposal, Proposals } from '../proposals.ts';
import { Reads } from '../reads.ts';
import { Registration } from '../registration.ts';
import type {
  Configuration,
  Entry,
  MembershipChange,
  Outbox,
  Replica,
  ReplicaCommand,
  ReplicaEvent,
  ReplicaStatus,
  WriteSequenceNumber,
} from '../replica.ts';
import { ReplicaContext } from '../replica-context.ts';
import { SnapshotReceiver } from '../snapshot-receiver.ts';
import { DEFAULT_SNAPSHOT_TRANSFER } from '../snapshot-transfer.ts';
import { stopAsRemovedEffect } from '../stopped-members.ts';
import { SuspectLog } from '../suspect-log.ts';
import { DEFAULT_TIMING, type Timing } from '../timing.ts';
import { FIRST_FIXED_OWNER_BALLOT, ownerOf } from './ballots.ts';
import type { Candidacy } from './candidacy.ts';
import { Election } from './election.ts';
import { Leadership, NO_REPLY } from './leadership.ts';
import { Membership } from './membership.ts';
import type { MessageOf, PaxosMessage, PeerMessage } from './message.ts';
import type { PaxosOptions } from './rules.ts';
import { PAXOS_RULES, type PaxosRules } from './rules.ts';
import { Slots } from './slots.ts';

type Event<T extends ReplicaEvent<PaxosMessage>['type']> = Extract<ReplicaEvent<PaxosMessage>, { type: T }>;

export class Paxos extends SerializableState implements Replica<PaxosMessage> {
  readonly #context: ReplicaContext<PaxosMessage>;
  readonly #options: PaxosOptions;
  readonly #rules: PaxosRules;
  readonly #slots = new Slots();
  readonly #proposals: Proposals;
  readonly #reads: Reads;
  readonly #clusterIdentity: ClusterIdentity;
  readonly #registration: Registration<PeerMessage>;
  readonly #admission: Admission<PeerMessage>;
  readonly #election: Election;
  readonly #eligibility: Eligibility;
  readonly #suspectLog: SuspectLog;
  readonly #snapshots: SnapshotReceiver<PaxosMessage>;
  readonly #membership: Membership;
  #isStarted = false;
  /** The highest chosen index that a leader has announced. This member may still lack entries below it. */
  #leaderChosenIndex = 0;
  /** The highest index that is marked as chosen in this member's log. */
  #persistedChosenIndex = 0;
  /** The highest term of the applied entries (SPEC.md, "Order"). */
  #appliedTerm = 0;
  /** Everything up to this index is chosen, or accepted at the ballot `#matchBallot`. */
  #matchIndex = 0;
  #matchBallot = 0;
  /** Null unless this member leads. */
  #leadership: Leadership | null = null;
  #heartbeatDeadlineUs = 0;

  constructor(options: PaxosOptions, outbox: Outbox<PaxosMessage>) {
    super();
    const { member, members, directory, reaches = () => false } = options;
    assert(member > 0 && (members.length === 0 || members.includes(member)), 'the member list includes this member');
    const context = new ReplicaContext(member, { ...DEFAULT_TIMING, ...options.timing }, outbox);
    this.#context = context;
    this.#options = options;
    this.#rules = options.rules ?? PAXOS_RULES;
    this.#proposals = new Proposals(context);
    this.#reads = new Reads(context);
    this.#eligibility = new Eligibility(context);
    this.#suspectLog = new SuspectLog(context);
    this.#membership = new Membership(context, options);
    this.#clusterIdentity = new ClusterIdentity(context, {
      directory,
      configuration: () => this.#membership.configuration,
      bootstrapState: () => this.#bootstrapState,
      isBlank: () => this.#slots.lastIndex === 0,
      isInitialPeer: (peer) => this.#membership.initialPeers.includes(peer),
      onAwaitingJoin: () => this.#membership.join(),
    });
    this.#registration = new Registration(context, {
      directoryId: directory,
      initialPeers: () => this.#membership.initialPeers,
      isConnectedTo: reaches,
      onRejected: () => this.#onRegistrationRejected(),
      onRegistered: () => this.#election.onRegistered(),
    });
    this.#admission = new Admission<PeerMessage>({
      context,
      clusterIdentity: this.#clusterIdentity,
      registration: this.#registration,
      classifySender: (from, directory) =>
        this.#membership.classifySender(from, directory, this.#election.reportedConfigurations),
      getLeader: () => this.#election.leader,
      leaderOnlyTypes: ['accept', 'snapshotChunk'],
      voterOnlyTypes: ['accept', 'prepare', 'snapshotChunk'],
      transferType: 'takeOver',
    });
    this.#election = new Election(context, options, this.#slots, this.#membership, this.#suspectLog, {
      isReady: () => this.#registration.isRegistered && !this.#snapshots.isInstalling && this.#eligibility.mayCampaign,
      onCampaign: () => this.#scheduleHeartbeat(),
      onElected: (candidacy) => this.#onElected(candidacy),
      onDeposed: () => this.#onDeposed(),
      onLeaderChanged: () => this.#onLeaderChanged(),
    });
    this.#snapshots = new SnapshotReceiver({
      context,
      election: this.#election,
      mayInstall: (index) => index > context.commitIndex,
      buildReply: (reply) => ({ type: 'snapshotReply', ballot: this.#election.promisedBallot, ...reply }),
    });
  }

  get timing(): Timing {
    return this.#context.timing;
  }

  step(nowUs: number, event: ReplicaEvent<PaxosMessage>): void {
    assert(this.#isStarted !== (event.type === 'start'), 'start is the first event, and occurs only once');
    this.#context.nowUs = nowUs;
    switch (event.type) {
      case 'start':
        return this.#onStart(event);
      case 'needsSnapshot':
        return this.#snapshots.requireSnapshot(event.minIndex);
      case 'stateRestored':
        return this.#onStateRestored(event);
      case 'receive':
        return this.#onReceive(event);
      case 'propose':
        return this.#proposals.add(event.id, event.command, event.isUrgent);
      case 'read':
        return this.#reads.add(event.id);
      case 'control':
        return this.#onCommand(event.command);
      case 'change':
        return this.#changeMembership(event.id, event.changes);
      case 'tick':
        return this.#onTick();
      case 'fitness':
        return this.#eligibility.setEligibility(event.fitness);
      case 'unreachable':
        if (event.peer === this.#election.leader) this.#proposals.onLeaderUnreachable();
        return this.#election.onUnreachable(event.peer);
      case 'flush':
        return this.#onFlush();
      case 'persisted':
        return this.#onPersisted(event.mark);
      case 'applied':
        assert(event.index <= this.#context.commitIndex, 'only what is chosen is applied');
        return this.#proposals.onApplied(event.index);
      case 'compacted':
        return this.#slots.compact(this.#leadership?.limitCompaction(event.through) ?? event.through);
      case 'snapshotRead':
        return this.#leadership?.onSnapshotRead(event);
      case 'snapshotStored':
        return this.#snapshots.onStored(event);
      case 'snapshotInstalled':
        return this.#onSnapshotInstalled(event);
      default:
        return unreachable(event);
    }
  }

  #onCommand(command: ReplicaCommand): void {
    if (command.type === 'transferLeadership') return this.#transferLeadership(command.to);
    if (command.type === 'trustLog') {
      this.#suspectLog.trust();
      return this.#election.onLogTrusted();
    }
    if (command.type === 'withdraw') return this.#proposals.withdraw(command.id);
    if (command.type === 'abandonProposals') return this.#proposals.abandon();
    this.#proposals.expire(Number.POSITIVE_INFINITY);
    this.#reads.expire(Number.POSITIVE_INFINITY);
  }

  get proposalRoom(): ProposalRoom {
    return this.#proposals;
  }

  get proposalWindow(): ProposalWindow {
    return this.#proposals.window;
  }

  removeEntries(message: PaxosMessage): PaxosMessage {
    return message.type === 'accept' ? { ...message, entries: [] } : message;
  }

  deadlineUs(): number {
    if (!this.#isStarted) return Number.POSITIVE_INFINITY;
    const isFollower = this.#election.leader !== 0 && this.#leadership === null;
    const requestDeadlineUs = Math.min(this.#proposals.deadlineUs(isFollower), this.#reads.deadlineUs(isFollower));
    if (this.#leadership !== null) {
      return Math.min(requestDeadlineUs, this.#heartbeatDeadlineUs, this.#leadership.quorumDeadlineUs);
    }
    const needsRetransmit = this.#election.role === 'candidate' || this.#registration.isInProgress;
    return Math.min(
      requestDeadlineUs,
      this.#election.deadlineUs,
      needsRetransmit ? this.#heartbeatDeadlineUs : Number.POSITIVE_INFINITY,
    );
  }

  viewLog(): LogView {
    const ballot = this.#election.promisedBallot;
    const promisedTo = ballot === 0 ? 0 : ownerOf(ballot, this.#membership.ids);
    return viewEntries(this.status(), promisedTo, (index) => this.#slots.get(index)?.entry);
  }

  status(): ReplicaStatus {
    return {
      role: this.#election.role,
      term: this.#election.promisedBallot,
      leader: this.#election.leader,
      commitIndex: this.#context.commitIndex,
      lastIndex: this.#slots.lastIndex,
      firstIndex: this.#slots.firstIndex,
      registered: this.#registration.isRegistered,
      cluster: this.#clusterIdentity.advertisedId,
      configuration: this.#membership.configuration,
      configurationIndex: this.#membership.index,
    };
  }

  // ── starting ──────────────────────────────────────────────────────────────────────────────────────────────

  #onStart({ recovered, configuration, isStateLost = false, isLogSuspect = false }: Event<'start'>): void {
    const { accepted = [], chosenIndex = 0, snapshotIndex, snapshotTerm } = recovered;
    this.#isStarted = true;
    this.#eligibility.knowsMembers = !isStateLost;
    this.#suspectLog.isSuspect = isLogSuspect;
    this.#context.boot = recovered.boot;
    this.#slots.recover(snapshotIndex, accepted);
    this.#context.commitIndex = snapshotIndex;
    this.#matchIndex = snapshotIndex;
    this.#appliedTerm = snapshotTerm;
    this.#persistedChosenIndex = chosenIndex;
    this.#membership.recover(snapshotIndex, configuration, accepted);
    this.#registration.recover(recovered.directories, recovered.registered);
    this.#clusterIdentity.recover(recovered.directories);
    this.#election.recover(recovered.term);
    this.#heartbeatDeadlineUs = this.#context.nowUs;
    this.#learn(this.#slots.lastContiguousIndex(snapshotIndex, chosenIndex));
  }

  get #bootstrapState(): BootstrapState {
    if (this.#membership.index > 0) return 'committed';
    return this.#slots.lastIndex > this.#context.commitIndex ? 'tentative' : 'none';
  }

  // ── messages ──────────────────────────────────────────────────────────────────────────────────────────────

  #onReceive(event: Event<'receive'>): void {
    const message = this.#admission.admit(event);
    if (message !== null) this.#onMessage(event.from, message, event.cluster);
  }

  #onRegistrationRejected(): void {
    if (!this.#registration.isRegistered || this.#membership.isAwaitingAdmission) this.#membership.stopAsReplaced();
  }

  /**
   * Whether this member is joining with an empty log. It may be an initial member that lost its disk and forgot its
   * promises. So it promises nothing until it has learned the membership from the log (zoo rule R26).
   */
  get #isEmptyJoiner(): boolean {
    return this.#membership.isJoining && this.#slots.lastIndex === 0;
  }

  #onMessage(from: number, message: PeerMessage, clusterId: number | undefined): void {
    switch (message.type) {
      case 'prepare':
        if (!this.#isEmptyJoiner) this.#election.onPrepare(from, message);
        return;
      case 'promise':
      case 'suspectPromise':
        return this.#election.onPromise(from, clusterId, message);
      case 'accept':
        this.#eligibility.onLeaderHeard();
        return this.#onAccept(from, message, clusterId);
      case 'accepted':
        if (message.ballot === this.#election.promisedBallot) this.#leadership?.onAccepted(from, message);
        return;
      case 'preempted':
        return this.#election.onPreempted(message);
      case 'behind':
        return this.#election.onBehind(message);
      case 'takeOver':
        return this.#election.onTakeOver(from, message);
      case 'snapshotChunk':
        return this.#onSnapshotChunk(from, message, clusterId);
      case 'snapshotReply':
        if (message.ballot === this.#election.promisedBallot) this.#leadership?.onSnapshotReply(from, message);
        return;
      case 'readIndex':
        if (this.#leadership !== null) this.#reads.onRequest(from, message);
        return;
      case 'needSnapshot':
        return this.#leadership?.onNeedSnapshot(from, message.minIndex);
      case 'readIndexReply':
        if (from === this.#election.leader) this.#suspectLog.onLeaderReply(message);
        return this.#reads.onReply(message);
      case 'forward':
        this.#leadership?.onForwarded(from, message.proposals);
        return message.proposals.forEach((proposal) => this.#propose(proposal));
      default:
        return unreachable(message);
    }
  }

  #onTick(): void {
    this.#proposals.expire();
    this.#reads.expire();
    if (this.#context.nowUs >= this.#heartbeatDeadlineUs) this.#onHeartbeat();
    const leadership = this.#leadership;
    if (leadership !== null && this.#context.nowUs >= leadership.quorumDeadlineUs) this.#checkQuorum(leadership);
    this.#election.onTick();
  }

  #scheduleHeartbeat(): void {
    this.#heartbeatDeadlineUs = this.#context.nowUs + this.#context.timing.heartbeatUs;
  }

  #onHeartbeat(): void {
    this.#scheduleHeartbeat();
    this.#registration.sendRegisterRequests();
    this.#election.retransmitPrepares();
    const leadership = this.#leadership;
    if (leadership === null) return;
    leadership.heartbeat();
    const successor = this.#eligibility.pickTransferTarget(() => leadership.successors());
    if (successor !== 0) this.#transferLeadership(successor);
  }

  /**
   * CheckQuorum: a leader without a responsive majority steps down, because it cannot get anything chosen and keeps
   * others from leading.
   */
  #checkQuorum(leadership: Leadership): void {
    leadership.quorumDeadlineUs = this.#context.nowUs + this.#context.timing.electionTimeoutUs;
    if (!leadership.checkQuorumActive() && this.#rules.checksQuorum()) this.#election.stepDown();
  }

  // ── leading (PMS §3) ──────────────────────────────────────────────────────────────────────────────────────

  /**
   * Re-proposes whatever may have been chosen, fills gaps with no-ops, and then appends this ballot's first new entry.
   */
  #onElected(candidacy: Candidacy): void {
    const { ballot } = candidacy;
    this.#leadership = this.#newLeadership(ballot);
    this.#leadership.quorumDeadlineUs = this.#context.nowUs + this.#context.timing.electionTimeoutUs;
    this.#scheduleHeartbeat();
    const isBootstrapping = this.#membership.index === 0;
    if (isBootstrapping && candidacy.reportedProposalAt(candidacy.fromIndex) === undefined)
      this.#clusterIdentity.generateId();
    else this.#clusterIdentity.adoptLeaderId(candidacy.reporterClusterId);
    const last = Math.max(candidacy.lastIndex, this.#context.commitIndex);
    for (let index = this.#context.commitIndex + 1; index <= last; index++) {
      // A no-op that fills a gap has term 0, so that `#noOpIfLate` does not discard the entries after it.
      this.#proposeAt(
        candidacy.reportedProposalAt(index)?.entry ?? { term: 0, index, origin: null, command: EMPTY_BYTES },
      );
    }
    this.#leadership.firstOwnIndex = last + 1;
    // A cluster's first log entry lists the members.
    const command =
      isBootstrapping && ballot < FIRST_FIXED_OWNER_BALLOT
        ? encodeConfiguration(this.#membership.configuration)
        : EMPTY_BYTES;
    this.#proposeAt({ term: ballot, index: last + 1, origin: null, command });
  }

  #onDeposed(): void {
    this.#leadership?.close();
    this.#leadership = null;
  }

  #onLeaderChanged(): void {
    this.#proposals.retransmitAll();
    this.#reads.retransmitAll();
    this.#suspectLog.onLeaderChanged();
  }

  #newLeadership(ballot: number): Leadership {
    const snapshots = { ...DEFAULT_SNAPSHOT_TRANSFER, ...this.#options.snapshots };
    const { leaseReads = false } = this.#options;
    const parts = { context: this.#context, slots: this.#slots, rules: this.#rules };
    const propose = (configuration: Configuration) =>
      this.#proposeNext({ origin: null, command: encodeConfiguration(configuration) });
    return new Leadership({ ...parts, leaseReads, membership: this.#membership, ballot, snapshots, propose });
  }

  /** Transfers leadership. The target need not be caught up, because it learns all accepted proposals in phase 1. */
  #transferLeadership(to: number): void {
    if (this.#leadership === null || to === this.#context.member || !this.#membership.isVoter(to)) return;
    this.#leadership.lease.relinquish();
    this.#election.onTransferStarted();
    this.#context.send(to, { type: 'takeOver', ballot: this.#election.promisedBallot });
  }

  /** Proposes a command. Returns false if this member is not the leader, or has too many pending proposals. */
  #propose(proposal: Proposal): boolean {
    if (this.#leadership?.hasRoomFor(proposal) !== true) return false;
    this.#proposeNext(proposal);
    return true;
  }

  /** Proposes an entry at the next free index, and returns that index. */
  #proposeNext({ origin, command }: Pick<Entry, 'origin' | 'command'>): number {
    const index = this.#slots.lastIndex + 1;
    this.#proposeAt({ term: this.#election.promisedBallot, index, origin, command });
    return index;
  }

  /** Accepts the leader's own proposal. The other members receive it at the end of the batch. */
  #proposeAt(entry: Entry): void {
    assert(this.#leadership !== null, 'only a leader proposes');
    this.#accept(entry, this.#election.promisedBallot);
    this.#leadership.onProposed(entry.index);
  }

  #onFlush(): void {
    if (!this.#registration.isRegistered) return;
    const leadership = this.#leadership;
    const { leader } = this.#election;
    this.#proposals.window.setHasLink(this.#membership.configuration.members.length !== 1);
    this.#proposals.send(leader, leadership === null ? null : (proposal) => this.#propose(proposal));
    this.#snapshots.requestIfDue();
    this.#suspectLog.advance(leader, this.#slots.lastIndex);
    if (leadership === null) return this.#reads.requestReadIndex(leader);
    for (
      let chosen = leadership.advanceChosenIndex();
      chosen > this.#context.commitIndex;
      chosen = leadership.advanceChosenIndex()
    ) {
      this.#clusterIdentity.onCommittedAsLeader();
      this.#learn(chosen);
    }
    // A newly chosen configuration may have demoted or removed this leader, in which case it has stepped down.
    if (this.#leadership === null) return;
    leadership.completeChange();
    if (leadership.lease.isEnabled) leadership.lease.renew(leadership.confirmedRound);
    this.#reads.confirm(leadership, this.#slots.lastIndex);
    leadership.replicate();
  }

  /**
   * Starts a membership change. This requires a fixed-owner ballot, whose owner does not depend on the membership (see
   * ballots.ts). A leader that lacks such a ballot first campaigns again.
   */
  #changeMembership(id: number, changes: readonly MembershipChange[]): void {
    if (this.#leadership === null) return this.#context.reject(id, 'NotLeader');
    if (!this.#membership.hasFixedOwnerBallots) return this.#context.reject(id, 'InvalidChange');
    if (this.#election.promisedBallot >= FIRST_FIXED_OWNER_BALLOT)
      return this.#leadership.changeMembership(id, changes);
    this.#context.reject(id, 'ChangeUnderWay');
    this.#election.campaignWithFixedOwnerBallot();
  }

  // ── accepting (PMS §2.2, phase 2b) ────────────────────────────────────────────────────────────────────────

  #onAccept(from: number, message: MessageOf<'accept'>, clusterId: number | undefined): void {
    const { ballot, entries: receivedEntries, chosenIndex, round } = message;
    if (!this.#election.follow(from, ballot) || !this.#suspectLog.mayAcknowledge(ballot)) return;
    const entries = this.#isEmptyJoiner && (receivedEntries[0]?.index ?? 1) > 1 ? [] : receivedEntries;
    // Keep an earlier leader's cluster id until this leader overwrites the first unchosen entry.
    const next = this.#context.commitIndex + 1;
    if (entries[0]?.index === next || this.#slots.get(next) === undefined)
      this.#clusterIdentity.adoptLeaderId(clusterId);
    for (const entry of entries) if (this.#isNewProposal(entry.index, ballot)) this.#accept(entry, ballot);
    this.#advanceMatchIndex(ballot);
    this.#leaderChosenIndex = Math.max(this.#leaderChosenIndex, chosenIndex);
    this.#learn(this.#rules.learns(this.#leaderChosenIndex, this.#matchIndex));
    if (round === NO_REPLY && entries.length === 0) return;
    const [firstIndex, lastIndex] = [entries[0]?.index ?? 1, entries.at(-1)?.index ?? 0];
    // Do not acknowledge the round while installing a snapshot: the leader would conclude that this member has learned
    // the announced entries.
    const ackedRound = this.#snapshots.isInstalling ? NO_REPLY : round;
    const reply = { ballot, round: ackedRound, firstIndex, lastIndex, throughIndex: this.#matchIndex };
    this.#context.sendOnceDurable(from, { type: 'accepted', ...reply });
  }

  /** Whether the entry is not yet chosen and not yet accepted in this ballot. A ballot has one proposal per index. */
  #isNewProposal(index: number, ballot: number): boolean {
    if (index < this.#slots.firstIndex || !this.#rules.mayReplace(index, this.#context.commitIndex)) return false;
    return this.#slots.get(index)?.ballot !== ballot;
  }

  #accept(entry: Entry, ballot: number): void {
    // Piggyback the chosen index on this entry's fsync, so that after a restart this member need not ask its peers what
    // was chosen.
    if (this.#context.commitIndex > this.#persistedChosenIndex) this.#recordChosen();
    this.#clusterIdentity.persistId();
    this.#membership.adoptInitialConfiguration(entry);
    const accepted = { ballot, entry };
    this.#slots.put(accepted, this.#context.persist({ type: 'accepted', accepted }));
  }

  #recordChosen(): void {
    this.#persistedChosenIndex = this.#context.commitIndex;
    this.#context.persist({ type: 'chosen', index: this.#context.commitIndex });
  }

  #advanceMatchIndex(ballot: number): void {
    if (ballot !== this.#matchBallot || this.#matchIndex < this.#context.commitIndex) {
      this.#matchBallot = ballot;
      this.#matchIndex = this.#context.commitIndex;
    }
    while (this.#slots.get(this.#matchIndex + 1)?.ballot === ballot) this.#matchIndex++;
  }

  // ── learning (PMS §2.3) ───────────────────────────────────────────────────────────────────────────────────

  /** Applies all entries up to `chosenIndex`. This member must already have them. */
  #learn(chosenIndex: number): void {
    if (this.#snapshots.isInstalling) return;
    for (let index = this.#context.commitIndex + 1; index <= chosenIndex; index++) {
      const entry = this.#noOpIfLate(this.#slots.entryAt(index));
      this.#context.emit({ type: 'apply', entry, after: this.#slots.writeSeqAt(index) });
      this.#proposals.onCommitted(entry);
      this.#context.commitIndex = index;
      if (isConfiguration(entry)) this.#onConfiguration(entry);
    }
  }

  /** Adopts a chosen configuration, whose voters choose all later entries. */
  #onConfiguration({ index, command }: Entry): void {
    const previousConfiguration = this.#membership.configuration;
    this.#membership.learn(index, command);
    // Persist that the configuration is chosen: old voters leave only once enough new voters have this record.
    if (index > this.#persistedChosenIndex) this.#recordChosen();
    this.#leadership?.onConfiguration(previousConfiguration);
    this.#leaveIfRemoved();
  }

  #leaveIfRemoved(): void {
    const { configuration } = this.#membership;
    if (configuration.joint) return;
    const { member } = this.#context;
    if (this.#leadership !== null && !this.#membership.isVoter(member)) {
      this.#leadership.replicate();
      this.#transferLeadership(this.#leadership.successors()[0] ?? 0);
      this.#election.stepDown();
    }
    if (this.#membership.isRemoved) this.#context.emit(stopAsRemovedEffect(member));
  }

  /** Replaces a late entry with a no-op. It is late if it follows an entry from a newer leader (SPEC.md, "Order"). */
  #noOpIfLate(entry: Entry): Entry {
    if (this.#rules.isLate(entry.term, this.#appliedTerm)) {
      return { term: this.#appliedTerm, index: entry.index, origin: null, command: EMPTY_BYTES };
    }
    this.#appliedTerm = entry.term;
    return entry;
  }

  // ── snapshots ─────────────────────────────────────────────────────────────────────────────────────────────

  #onSnapshotChunk(from: number, message: MessageOf<'snapshotChunk'>, clusterId: number | undefined): void {
    if (!this.#election.follow(from, message.ballot)) return;
    this.#clusterIdentity.adoptSnapshotId(clusterId);
    this.#snapshots.onChunk(message);
  }

  #onStateRestored({ index, configuration }: Event<'stateRestored'>): void {
    assert(index <= this.#context.commitIndex, 'a restored state is not ahead of the commit index');
    // Use the restored configuration only if none has been learned since startup: a learned one would be newer.
    if (!this.#eligibility.knowsMembers && this.#membership.index === 0) this.#membership.learn(index, configuration);
    this.#eligibility.knowsMembers = true;
    this.#snapshots.onInstalled(index);
  }

  #onSnapshotInstalled({ index, term, configuration, settled }: Event<'snapshotInstalled'>): void {
    assert(index > this.#context.commitIndex, 'a snapshot never rolls the state back');
    this.#slots.compact(index);
    this.#context.commitIndex = index;
    this.#appliedTerm = term;
    this.#membership.learn(index, configuration);
    this.#leaveIfRemoved();
    this.#eligibility.knowsMembers = true;
    this.#proposals.onSnapshotInstalled(settled);
    this.#snapshots.onInstalled(index);
  }

  #onPersisted(writeSeq: WriteSequenceNumber): void {
    this.#context.onPersisted(writeSeq);
    this.#suspectLog.durableWriteSeq = writeSeq;
    this.#leadership?.onPersisted(writeSeq);
    this.#registration.onPersisted(writeSeq);
    this.#election.onPersisted(writeSeq);
  }

  serializeFields(field: FieldSerializer): void {
    this.#isStarted = field(bool, this.#isStarted);
    this.#persistedChosenIndex = field(varint, this.#persistedChosenIndex);
    this.#appliedTerm = field(varint, this.#appliedTerm);
    this.#matchIndex = field(varint, this.#matchIndex);
    this.#matchBallot = field(varint, this.#matchBallot);
    this.#heartbeatDeadlineUs = field(varint, this.#heartbeatDeadlineUs);
    this.#leaderChosenIndex = field(varint, this.#leaderChosenIndex);
    const sharedParts = [this.#proposals, this.#reads, this.#registration, this.#snapshots, this.#clusterIdentity];
    for (const component of [this.#context, this.#membership, this.#election, this.#slots, ...sharedParts])
      component.serializeFields(field);
    this.#eligibility.serializeFields(field);
    this.#suspectLog.serializeFields(field);
    this.#leadership = field(
      orNull(objectCodec(() => this.#newLeadership(this.#election.promisedBallot))),
      this.#leadership,
    );
  }
}
