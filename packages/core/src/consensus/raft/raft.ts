/**
 * Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", extended version; § = its sections;
 * "dissertation" = Ongaro's, 2014). Where to find the boxes of Figure 2:
 *
 *   State                       election.ts (currentTerm, votedFor), raft-log.ts (log[]), replica-context.ts (commitIndex),
 *                               progress.ts (nextIndex[], matchIndex[]); the driver applies entries (lastApplied)
 *   AppendEntries RPC           append-entries.ts
 *   RequestVote RPC             election.ts
 *   Rules for Servers: All      this file: `step`, `#commit`; the rule about terms is `observeTerm` in election.ts
 *     Followers, Candidates     election.ts
 *     Leaders                   leadership.ts
 *
 * Beyond Figure 2: membership.ts (§6), and, in the parent directory, snapshot-sender.ts and snapshot-receiver.ts (§7), reads.ts, proposals.ts and
 * sessions.ts (§8). rules.ts lists every decision that tests can replace.
 */

import { assert, unreachable } from '../../base/assert.ts';
import { Admission } from '../admission.ts';
import { ClusterIdentity } from '../cluster-identity.ts';
import { bool, type FieldSerializer, objectCodec, orNull, SerializableState, varint } from '../codecs.ts';
import { encodeConfiguration, findConfiguredMember } from '../configuration.ts';
import { Eligibility } from '../eligibility.ts';
import { type LogView, viewEntries } from '../log-view.ts';
import type { ProposalRoom, ProposalWindow } from '../proposal-window.ts';
import { Proposals } from '../proposals.ts';
import { Reads } from '../reads.ts';
import { Registration } from '../registration.ts';
import type { Outbox, Replica, ReplicaCommand, ReplicaEvent, ReplicaStatus, WriteSequenceNumber } from '../replica.ts';
import { ReplicaContext } from '../replica-context.ts';
import { SnapshotReceiver } from '../snapshot-receiver.ts';
import { stopAsRemovedEffect } from '../stopped-members.ts';
import { SuspectLog } from '../suspect-log.ts';
import { DEFAULT_TIMING, type Timing } from '../timing.ts';
import { AppendEntries, NO_REPLY } from './append-entries.ts';
import { Election } from './election.ts';
import { Leadership, type LeadershipOptions } from './leadership.ts';
import { Membership } from './membership.ts';
import type { MessageOf, PeerMessage, RaftMessage } from './message.ts';
import { RaftLog } from './raft-log.ts';
import type { RaftOptions } from './rules.ts';
import { RAFT_RULES } from './rules.ts';

type Event<T extends ReplicaEvent<RaftMessage>['type']> = Extract<ReplicaEvent<RaftMessage>, { type: T }>;

const STOP_STATE_LOST = {
  type: 'stop',
  code: 'CorruptStore',
  message:
    'The data of this member is damaged, so it cannot continue alone. Use another member, or create a new cluster from a backup with "polder snapshot restore".',
} as const;

/** The Raft state machine of one member. A learner is a follower that does not campaign. */
export class Raft extends SerializableState implements Replica<RaftMessage> {
  readonly #context: ReplicaContext<RaftMessage>;
  readonly #log: RaftLog;
  readonly #proposals: Proposals;
  readonly #reads: Reads;
  readonly #clusterIdentity: ClusterIdentity;
  readonly #registration: Registration<PeerMessage>;
  readonly #admission: Admission<PeerMessage>;
  readonly #membership: Membership;
  readonly #election: Election;
  readonly #eligibility: Eligibility;
  readonly #suspectLog: SuspectLog;
  readonly #appendEntries: AppendEntries;
  readonly #leadershipOptions: LeadershipOptions;
  readonly #snapshots: SnapshotReceiver<RaftMessage>;
  #isStarted = false;
  /** Null unless this member leads. */
  #leadership: Leadership | null = null;
  #heartbeatDeadlineUs = 0;

  constructor(raftOptions: RaftOptions, outbox: Outbox<RaftMessage>) {
    super();
    const { member, members, directory: directoryId, reaches: isConnectedTo = () => false } = raftOptions;
    assert(member > 0 && (members.length === 0 || members.includes(member)), 'the member list includes this member');
    const context = new ReplicaContext(member, { ...DEFAULT_TIMING, ...raftOptions.timing }, outbox);
    this.#context = context;
    this.#proposals = new Proposals(context);
    this.#reads = new Reads(context);
    this.#eligibility = new Eligibility(context);
    this.#suspectLog = new SuspectLog(context);
    this.#clusterIdentity = new ClusterIdentity(context, {
      directory: directoryId,
      configuration: () => this.#membership.latest,
      bootstrapState: () => this.#membership.bootstrapState,
      isBlank: () => this.#log.lastIndex === 0,
      isInitialPeer: (peer) => this.#membership.initialPeers.includes(peer),
      onAwaitingJoin: () => this.#membership.join(),
    });
    this.#registration = new Registration(context, {
      directoryId,
      initialPeers: () => this.#membership.initialPeers,
      isConnectedTo,
      onRejected: () => this.#onRegistrationRejected(),
      onRegistered: () => this.#election.onRegistered(),
    });
    this.#admission = new Admission<PeerMessage>({
      context,
      clusterIdentity: this.#clusterIdentity,
      registration: this.#registration,
      classifySender: (from, senderDirectoryId) => this.#membership.classifySender(from, senderDirectoryId),
      getLeader: () => this.#election.leader,
      leaderOnlyTypes: ['append', 'snapshotChunk'],
      voterOnlyTypes: ['append', 'requestVote', 'snapshotChunk'],
      transferType: 'timeoutNow',
    });
    this.#log = new RaftLog(context, () => this.#clusterIdentity.persistId());
    this.#membership = new Membership(context, raftOptions);
    this.#election = new Election(context, raftOptions, this.#log, this.#membership, this.#suspectLog, {
      isReady: () => this.#registration.isRegistered && !this.#snapshots.isInstalling && this.#eligibility.mayCampaign,
      onElected: () => this.#onElected(),
      onDeposed: () => this.#onDeposed(),
      onLeaderChanged: () => this.#onLeaderChanged(),
    });
    const rules = raftOptions.rules ?? RAFT_RULES;
    this.#snapshots = new SnapshotReceiver({
      context,
      election: this.#election,
      mayInstall: (index) => rules.mayInstall(index, context.commitIndex),
      buildReply: (reply) => ({ type: 'snapshotReply', term: this.#election.term, ...reply }),
    });
    const parts = { context, election: this.#election, log: this.#log, membership: this.#membership, rules };
    this.#appendEntries = new AppendEntries({
      ...parts,
      suspectLog: this.#suspectLog,
      clusterIdentity: this.#clusterIdentity,
      commit: (index) => this.#commit(index),
      isInstalling: () => this.#snapshots.isInstalling,
    });
    const commitAsLeader = (index: number): void => {
      this.#clusterIdentity.onCommittedAsLeader();
      this.#commit(index);
    };
    this.#leadershipOptions = { ...parts, commit: commitAsLeader, raftOptions };
  }

  get timing(): Timing {
    return this.#context.timing;
  }

  step(nowUs: number, event: ReplicaEvent<RaftMessage>): void {
    assert(this.#isStarted !== (event.type === 'start'), 'start is the first event, and occurs only once');
    const context = this.#context;
    context.nowUs = nowUs;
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
        if (this.#leadership === null) return context.reject(event.id, 'NotLeader');
        return this.#leadership.changeMembership(event.id, event.changes);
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
        assert(event.index <= context.commitIndex, 'only what is committed is applied');
        return this.#proposals.onApplied(event.index);
      case 'compacted':
        return this.#compact(event.through);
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
    if (command.type === 'transferLeadership') return this.#leadership?.startTransfer(command.to);
    if (command.type === 'trustLog') return this.#suspectLog.trust();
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

  removeEntries(message: RaftMessage): RaftMessage {
    if (message.type !== 'append' || message.entries.length === 0) return message;
    // After a reply, the leader would send the entries again at once.
    return { ...message, entries: [], round: NO_REPLY };
  }

  deadlineUs(): number {
    if (!this.#isStarted) return Number.POSITIVE_INFINITY;
    const hasRemoteLeader = this.#election.leader !== 0 && this.#leadership === null;
    const requestDeadlineUs = Math.min(
      this.#proposals.deadlineUs(hasRemoteLeader),
      this.#reads.deadlineUs(hasRemoteLeader),
    );
    if (this.#leadership !== null)
      return Math.min(requestDeadlineUs, this.#heartbeatDeadlineUs, this.#leadership.deadlineUs);
    const registrationDeadlineUs = this.#registration.isInProgress
      ? this.#heartbeatDeadlineUs
      : Number.POSITIVE_INFINITY;
    return Math.min(requestDeadlineUs, this.#election.deadlineUs, registrationDeadlineUs);
  }

  viewLog(): LogView {
    return viewEntries(this.status(), this.#election.votedFor, (index) => this.#log.entryAt(index));
  }

  status(): ReplicaStatus {
    return {
      role: this.#election.role,
      term: this.#election.term,
      leader: this.#election.leader,
      commitIndex: this.#context.commitIndex,
      lastIndex: this.#log.lastIndex,
      lastTerm: this.#log.lastTerm,
      firstIndex: this.#log.firstIndex,
      registered: this.#registration.isRegistered,
      cluster: this.#clusterIdentity.advertisedId,
      configuration: this.#membership.latest,
      configurationIndex: this.#membership.latestIndex,
    };
  }

  #onStart({ recovered, configuration, isStateLost = false, isLogSuspect = false }: Event<'start'>): void {
    this.#isStarted = true;
    this.#eligibility.knowsMembers = !isStateLost;
    this.#suspectLog.isSuspect = isLogSuspect;
    this.#context.boot = recovered.boot;
    this.#context.commitIndex = recovered.snapshotIndex;
    this.#log.recover(recovered.snapshotIndex, recovered.snapshotTerm, recovered.entries);
    // If the state machine's data is lost, so is its configuration. `recover` would then mistake the first
    // configuration in the log for the cluster's initial one, so the entries are appended separately.
    this.#membership.recover(recovered.snapshotIndex, configuration, isStateLost ? [] : recovered.entries);
    if (isStateLost) for (const entry of recovered.entries) this.#membership.append(entry);
    this.#registration.recover(recovered.directories, recovered.registered);
    this.#clusterIdentity.recover(recovered.directories);
    this.#election.recover(recovered.term, recovered.votedFor);
    const { goesOnAs: forcedClusterId } = this.#leadershipOptions.raftOptions;
    if (forcedClusterId !== undefined && isStateLost) this.#context.emit(STOP_STATE_LOST);
    else if (forcedClusterId !== undefined) this.#forceNewCluster(forcedClusterId);
    this.#heartbeatDeadlineUs = this.#context.nowUs;
    const knownCommitIndex = Math.min(recovered.chosenIndex ?? 0, this.#log.lastIndex);
    if (knownCommitIndex > recovered.snapshotIndex) this.#commit(knownCommitIndex);
  }

  /**
   * Forces a single-member cluster by appending a configuration without the other members. Committing that
   * configuration also commits all earlier entries.
   */
  #forceNewCluster(clusterId: number): void {
    const { latest } = this.#membership;
    const self = findConfiguredMember(latest, this.#context.member);
    if (self === undefined || latest.members.length === 1) return;
    const term = Math.max(this.#election.term, this.#log.lastTerm) + 1;
    this.#context.persist({ type: 'vote', term, votedFor: 0 });
    this.#election.recover(term, 0);
    this.#clusterIdentity.reset(clusterId);
    const members = [{ ...self, votes: true, voted: false, leaves: false }];
    const command = encodeConfiguration({ ...latest, members, joint: false });
    const entry = { term, index: this.#log.lastIndex + 1, origin: null, command };
    this.#log.append(entry);
    this.#membership.append(entry);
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
   * votes, so it does not vote until it has learned the membership from the log (zoo rule R26).
   */
  #isEmptyJoiner(): boolean {
    return this.#membership.isJoining && this.#log.lastIndex === 0;
  }

  #onMessage(from: number, message: PeerMessage, cluster: number | undefined): void {
    if (message.type === 'requestVote' && this.#isEmptyJoiner()) return;
    if ('term' in message && !this.#election.observeTerm(from, message)) return;
    switch (message.type) {
      case 'requestVote':
        if (!this.#eligibility.knowsMembers) this.#requestConfiguration(from);
        return this.#election.onRequestVote(from, message);
      case 'needConfiguration':
        return this.#onNeedConfiguration(from, message);
      case 'configuration':
        return this.#onConfiguration(message);
      case 'voteReply':
      case 'suspectVoteReply':
        return this.#election.onVoteReply(from, message);
      case 'append':
        this.#eligibility.onLeaderHeard();
        return this.#appendEntries.onAppend(from, message, cluster);
      case 'appended':
        return this.#leadership?.onAppended(from, message);
      case 'conflict':
        return this.#leadership?.onConflict(from, message);
      case 'snapshotChunk':
        return this.#onSnapshotChunk(from, message, cluster);
      case 'snapshotReply':
        return this.#leadership?.onSnapshotReply(from, message);
      case 'readIndex':
        if (this.#leadership === null) return;
        this.#leadership.markAwaitingCommit(from);
        return this.#reads.onRequest(from, message);
      case 'needSnapshot':
        return this.#leadership?.onNeedSnapshot(from, message.minIndex);
      case 'readIndexReply':
        if (from === this.#election.leader) this.#suspectLog.onLeaderReply(message);
        return this.#reads.onReply(message);
      case 'forward':
        this.#leadership?.onForwarded(from, message.proposals);
        return message.proposals.forEach((proposal) => this.#leadership?.append(proposal));
      case 'timeoutNow':
        return this.#election.onTimeoutNow(from);
      default:
        return unreachable(message);
    }
  }

  // ── time and roles ────────────────────────────────────────────────────────────────────────────────────────

  #onTick(): void {
    this.#proposals.expire();
    this.#reads.expire();
    const { nowUs, timing } = this.#context;
    if (nowUs >= this.#heartbeatDeadlineUs) {
      this.#heartbeatDeadlineUs = nowUs + timing.heartbeatUs;
      this.#registration.sendRegisterRequests();
      this.#leadership?.heartbeat();
      this.#transferIfUnhealthy();
    }
    this.#leadership?.onTick();
    this.#election.onTick();
  }

  #transferIfUnhealthy(): void {
    const leadership = this.#leadership;
    if (leadership === null) return;
    const successor = this.#eligibility.pickTransferTarget(() => leadership.successors());
    if (successor !== 0) leadership.startTransfer(successor);
  }

  #onElected(): void {
    this.#heartbeatDeadlineUs = this.#context.nowUs + this.#context.timing.heartbeatUs;
    if (this.#membership.bootstrapState === 'none') this.#clusterIdentity.generateId();
    this.#leadership = new Leadership(this.#leadershipOptions);
    this.#leadership.start();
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

  // ── the end of a batch: requests go to the leader, or the leader replicates them ─────────────────────────────

  #onFlush(): void {
    if (!this.#registration.isRegistered) return;
    const leadership = this.#leadership;
    const { leader } = this.#election;
    this.#proposals.window.setHasLink(this.#membership.latest.members.length !== 1);
    this.#proposals.send(leader, leadership === null ? null : (proposal) => leadership.append(proposal));
    this.#snapshots.requestIfDue();
    this.#suspectLog.advance(leader, this.#log.lastIndex);
    if (leadership === null) return this.#reads.requestReadIndex(leader);
    leadership.advanceCommitIndex();
    // The leader may have committed its own removal.
    if (this.#leadership === null) return;
    leadership.leaveJointConfiguration();
    leadership.renewLease();
    this.#reads.confirm(leadership, this.#log.lastIndex);
    leadership.replicate();
  }

  /** "If commitIndex > lastApplied: apply log[lastApplied]" (§5.3). The driver applies the entries in this order, once durable. */
  #commit(commitIndex: number): void {
    assert(commitIndex <= this.#log.lastIndex, 'only entries in the log are committed');
    const previousCommitIndex = this.#context.commitIndex;
    for (let index = previousCommitIndex + 1; index <= commitIndex; index++) {
      const entry = this.#log.entryAt(index);
      this.#context.emit({ type: 'apply', entry, after: this.#log.writeSeqAt(index) });
      this.#proposals.onCommitted(entry);
    }
    this.#context.commitIndex = commitIndex;
    if (this.#membership.latestIndex > previousCommitIndex) this.#onConfigurationCommitted(previousCommitIndex);
  }

  #onConfigurationCommitted(previousCommitIndex: number): void {
    if (!this.#membership.hasNoPendingChange) return;
    this.#leadership?.onConfigurationCommitted(previousCommitIndex);
    if (this.#membership.isRemoved) this.#context.emit(stopAsRemovedEffect(this.#context.member));
  }

  // ── snapshots (§7) ────────────────────────────────────────────────────────────────────────────────────────

  /**
   * "InstallSnapshot RPC" in Figure 13. Step 1 is the same as in AppendEntries. The driver stores the snapshot and
   * replaces the state (steps 2 to 5, and 8). `#onSnapshotInstalled` then replaces the log (steps 6 and 7).
   */
  #onSnapshotChunk(from: number, message: MessageOf<'snapshotChunk'>, cluster: number | undefined): void {
    if (this.#appendEntries.rejectIfStaleTerm(from, message.term)) return;
    this.#election.followLeader(from);
    this.#clusterIdentity.adoptSnapshotId(cluster);
    this.#snapshots.onChunk(message);
  }

  /** A candidate shows that there is no leader to repair this member, which may be the only one that can win. */
  #requestConfiguration(candidate: number): void {
    const index = this.#log.firstIndex - 1;
    this.#context.send(candidate, { type: 'needConfiguration', index, logTerm: this.#log.termAt(index) ?? 0 });
  }

  #onNeedConfiguration(from: number, request: MessageOf<'needConfiguration'>): void {
    if (!this.#eligibility.knowsMembers || this.#membership.latestIndex === 0) return;
    const index = Math.max(request.index, this.#context.commitIndex);
    const logTerm = this.#log.termAt(index);
    // The requested entry is committed, so a log that contains it agrees with the sender's up to there (§5.3).
    if (logTerm === undefined || (index === request.index && logTerm !== request.logTerm)) return;
    const data = encodeConfiguration(this.#membership.committedAt(index));
    this.#context.send(from, { type: 'configuration', index, logTerm, data });
  }

  #onConfiguration({ index, logTerm, data }: MessageOf<'configuration'>): void {
    if (this.#eligibility.knowsMembers || this.#snapshots.isInstalling || this.#log.termAt(index) !== logTerm) return;
    this.#membership.install(index, data, this.#log.lastIndex);
    if (index > this.#context.commitIndex) this.#commit(index);
    this.#eligibility.knowsMembers = true;
  }

  #onStateRestored({ index, configuration }: Event<'stateRestored'>): void {
    assert(index <= this.#context.commitIndex, 'a restored state is not ahead of the commit index');
    if (!this.#eligibility.knowsMembers) this.#membership.install(index, configuration, this.#log.lastIndex);
    this.#eligibility.knowsMembers = true;
    this.#snapshots.onInstalled(index);
  }

  #onSnapshotInstalled({ index, term, configuration, settled: isInSnapshot }: Event<'snapshotInstalled'>): void {
    assert(index > this.#context.commitIndex, 'a snapshot never rolls the state back');
    this.#log.reset(index, term);
    this.#membership.install(index, configuration, this.#log.lastIndex);
    this.#context.commitIndex = index;
    this.#onConfigurationCommitted(index);
    this.#eligibility.knowsMembers = true;
    this.#proposals.onSnapshotInstalled(isInSnapshot);
    this.#snapshots.onInstalled(index);
  }

  #compact(throughIndex: number): void {
    const compactionIndex = this.#leadership?.limitCompaction(throughIndex) ?? throughIndex;
    this.#membership.compact(compactionIndex);
    this.#log.compact(compactionIndex);
  }

  #onPersisted(writeSeq: WriteSequenceNumber): void {
    this.#context.onPersisted(writeSeq);
    this.#suspectLog.durableWriteSeq = writeSeq;
    this.#log.onPersisted(writeSeq);
    this.#registration.onPersisted(writeSeq);
    this.#election.onPersisted(writeSeq);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#isStarted = field(bool, this.#isStarted);
    this.#heartbeatDeadlineUs = field(varint, this.#heartbeatDeadlineUs);
    const coreParts = [this.#context, this.#membership, this.#election, this.#log, this.#clusterIdentity];
    for (const component of [...coreParts, this.#proposals, this.#reads, this.#registration, this.#snapshots])
      component.serializeFields(field);
    this.#eligibility.serializeFields(field);
    this.#suspectLog.serializeFields(field);
    this.#leadership = field(orNull(objectCodec(() => new Leadership(this.#leadershipOptions))), this.#leadership);
  }
}
