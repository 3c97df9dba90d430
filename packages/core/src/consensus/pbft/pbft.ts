/**
 * Practical Byzantine Fault Tolerance (Castro and Liskov, OSDI 1999). Section numbers (§) refer to that paper, and
 * "TOCS" to the longer version of 2002. Up to f of 3f + 1 members may be Byzantine. The others execute the same
 * requests in the same order. SPEC.md describes the details.
 */

import { assert, unreachable } from '../../base/assert.ts';
import { ByteReader } from '../../base/bytes.ts';
import {
  bool,
  type FieldSerializer,
  map,
  objectCodec,
  orNull,
  SerializableState,
  serializeNested,
  varint,
} from '../codecs.ts';
import type { WriteSequenceNumber } from '../replica.ts';
import { Checkpoints } from './checkpoints.ts';
import { batchCodec, encodeBatch, MISSING_DIGESTS_MAX } from './codec.ts';
import type { Context } from './context.ts';
import type { PbftEvent, PbftOutbox, PbftStatus } from './contract.ts';
import { DurableState } from './durable-state.ts';
import { Execution } from './execution.ts';
import type { NewView, PbftMessage, Reply, Request, Status, Suspicion } from './message.ts';
import {
  checkOptions,
  DEFAULT_PBFT_LIMITS,
  DEFAULT_PBFT_SIZES,
  DEFAULT_PBFT_TIMING,
  type PbftLimits,
  type PbftOptions,
  type PbftTiming,
  sortMembers,
} from './options.ts';
import { type HeldBatch, Ordering } from './ordering.ts';
import { PendingRequests } from './pending-requests.ts';
import { Proofs } from './proofs.ts';
import { type PbftRecord, recordCodec } from './record.ts';
import { StatusReports } from './reports.ts';
import { PBFT_RULES, type PbftRules } from './rules.ts';
import { SlowPrimaryDetector } from './slow-primary-detector.ts';
import { StateTransfer } from './snapshot.ts';
import { Suspicions } from './suspicions.ts';
import { Views } from './views.ts';

/** Maximum number of log slots that are retransmitted in response to one status message. */
const MAX_RETRANSMITTED_SEQUENCES = 16;
/**
 * The log is compacted once it has this many records per sequence number of the window. (A batch that commits in its
 * first view needs two.) Compaction writes an image: a single record that holds all durable state.
 */
const RECORDS_PER_SEQUENCE = 8;

export class Pbft extends SerializableState {
  readonly #options: PbftOptions;
  readonly #timing: PbftTiming;
  readonly #limits: PbftLimits;
  /** The protocol decisions that tests can replace to inject bugs. */
  readonly #rules: PbftRules;
  readonly #outbox: PbftOutbox;
  readonly #peers: readonly number[];
  readonly #proofs: Proofs;
  readonly #execution: Execution;
  readonly #checkpoints: Checkpoints;
  readonly #ordering: Ordering;
  readonly #views: Views;
  readonly #durableState: DurableState;
  readonly #pending = new PendingRequests();
  readonly #slowPrimary: SlowPrimaryDetector;
  readonly #reports: StatusReports;
  /** Signed reports that the primary seems to have crashed. A quorum of them starts a view change early. */
  readonly #suspicions: Suspicions;
  #nowUs = 0;
  #isStarted = false;
  #lastWriteSeq: WriteSequenceNumber = 0;
  readonly #maxLogRecords: number;
  #recordsSinceImage = 0;
  #nextStatusAtUs = 0;
  /** When this member last executed a request. */
  #lastExecutedAtUs = 0;
  /** For each member, when its status was last answered. */
  #statusRepliedAtUs = new Map<number, number>();
  /** Index of the member that was last asked for missing data. */
  #lastSourceIndex = 0;
  #transfer: StateTransfer | null = null;
  #transferCount = 0;

  constructor(options: PbftOptions, outbox: PbftOutbox) {
    super();
    const { member, seals: signer, service, rules = PBFT_RULES } = options;
    const members = sortMembers(options.members);
    const sizes = { ...DEFAULT_PBFT_SIZES, ...options.shape };
    checkOptions(options, sizes);
    const { window, partBytes, checkpointEvery } = sizes;
    this.#options = options;
    this.#timing = { ...DEFAULT_PBFT_TIMING, ...options.timing };
    this.#limits = { ...DEFAULT_PBFT_LIMITS, ...options.limits };
    this.#rules = rules;
    this.#outbox = outbox;
    this.#maxLogRecords = RECORDS_PER_SEQUENCE * window;
    this.#peers = members.filter((other) => other !== member);
    this.#proofs = new Proofs({ member, members, signer, windowSize: window, rules });
    const context: Context = {
      member,
      proofs: this.#proofs,
      rules,
      windowSize: window,
      nowUs: () => this.#nowUs,
      persist: (record) => this.#persist(record),
      broadcast: (message) => this.#broadcast(message),
    };
    this.#execution = new Execution({ service, signer, partBytes, rules });
    this.#checkpoints = new Checkpoints(context, checkpointEvery);
    this.#ordering = new Ordering(context, (batch) => this.#onAccepted(batch));
    this.#slowPrimary = new SlowPrimaryDetector(rules);
    this.#reports = new StatusReports(this.#proofs);
    this.#suspicions = new Suspicions(context, this.#timing.statusUs);
    this.#views = new Views(context, this.#viewsHooks(), this.#timing);
    this.#durableState = new DurableState(this.#execution, this.#checkpoints, this.#ordering, this.#views);
  }

  #viewsHooks(): ConstructorParameters<typeof Views>[1] {
    return {
      viewChangeContents: () => {
        const { stableSequence, proof } = this.#checkpoints;
        return { stable: stableSequence, proof, prepared: this.#ordering.certificates() };
      },
      onViewLeft: () => {
        this.#ordering.leaveView();
        this.#slowPrimary.reset();
        this.#reports.clear();
        this.#suspicions.reset();
      },
      onViewEntered: (newView) => this.#onViewEntered(newView),
    };
  }

  step(nowUs: number, event: PbftEvent): void {
    assert(nowUs >= this.#nowUs, 'time never goes back');
    assert(this.#isStarted !== (event.type === 'start'), 'start is the first event, and occurs only once');
    this.#nowUs = nowUs;
    switch (event.type) {
      case 'start':
        return this.#onStart(event.records);
      case 'receive':
        if (this.#isActivePrimary(event.from)) this.#suspicions.onPrimaryMessage();
        this.#onReceive(event.from, event.message);
        return this.#execute();
      case 'persisted':
        this.#ordering.onPersisted(event.mark);
        return this.#execute();
      case 'unreachable':
        if (this.#isActivePrimary(event.peer)) this.#suspicions.onConnectionClosed();
        return;
      case 'tick':
        return this.#onTick();
      case 'flush':
        this.#propose();
        // Checkpoints compact the log, but repeated view changes could grow it without bound between two checkpoints.
        if (this.#recordsSinceImage > this.#maxLogRecords) this.#persist(this.#durableState.buildImage());
        return;
      default:
        return unreachable(event);
    }
  }

  deadlineUs(): number {
    if (!this.#isStarted) return Number.POSITIVE_INFINITY;
    return Math.min(
      this.#nextStatusAtUs,
      this.#viewChangeDeadlineUs(),
      this.#views.deadlineUs,
      this.#suspicions.deadlineUs,
    );
  }

  listBatches(): HeldBatch[] {
    return this.#ordering.listBatches();
  }

  status(): PbftStatus {
    const { view, isActive } = this.#views;
    const activeView = isActive ? view : this.#reports.quorumView;
    return {
      view,
      active: isActive,
      primary: this.#proofs.getPrimary(view),
      followed: activeView === null ? 0 : this.#proofs.getPrimary(activeView),
      executed: this.#execution.sequence,
      stable: this.#checkpoints.stableSequence,
      highest: this.#ordering.highestSequence,
      waiting: this.#pending.count,
      transfers: this.#transferCount,
    };
  }

  /** The replicated state, including the last replies. It is equal on members that have executed the same requests. */
  state(): Uint8Array {
    return this.#execution.encodeState();
  }

  /**
   * Whether this member was restored from a backup, and no quorum has confirmed that state yet (PB30). Any other member
   * keeps the snapshot of sequence number 0 until a checkpoint is stable.
   */
  get #isRestoreUnconfirmed(): boolean {
    return this.#checkpoints.stableSequence === 0 && this.#execution.snapshots[0]?.sequence !== 0;
  }

  #onReceive(from: number, message: PbftMessage): void {
    if (this.#isRestoreUnconfirmed && !['checkpoint', 'stable', 'status'].includes(message.type)) return;
    switch (message.type) {
      case 'request':
        return this.#onRequest(message);
      case 'proposal':
        return this.#ordering.onProposal(message.prePrepare, message.batch);
      case 'prePrepare':
      case 'prepare':
      case 'commit':
        return this.#ordering.onVote(message);
      case 'committed':
        // Ignore an already executed batch. Otherwise this would recreate a slot that a checkpoint has discarded.
        if ((message.commits[0]?.sequence ?? 0) <= this.#execution.sequence) return;
        return this.#ordering.onCommitted(message.commits, message.batch);
      case 'checkpoint':
        if (this.#checkpoints.onVote(message)) this.#onStableCheckpoint();
        return;
      case 'stable':
        if (this.#checkpoints.onProof(message.proof)) this.#onStableCheckpoint();
        return;
      case 'viewChange':
        return this.#views.onViewChange(message);
      case 'newView':
        return this.#views.onNewView(message);
      case 'content':
        return this.#onContent(message.bytes);
      case 'status':
        return this.#onStatus(from, message);
      case 'suspicion':
        return this.#onSuspicion(message);
      case 'suspected':
        return this.#onSuspicionQuorum(message.proof);
      default:
        return unreachable(message);
    }
  }

  // ── requests (§4.1, §4.2) ─────────────────────────────────────────────────────────────────────────────────

  #onRequest(request: Request): void {
    const { client, timestamp } = request;
    const lastReply = this.#execution.lastReply(client);
    if (!this.#rules.isNew(timestamp, lastReply?.timestamp ?? 0)) {
      if (lastReply?.timestamp === timestamp) this.#reply(client, timestamp, lastReply.result);
      return;
    }
    if (!this.#proofs.isSignedByClient(request) || !this.#pending.add(request, this.#nowUs)) return;
    if (!this.#isPrimary()) this.#send(this.#proofs.getPrimary(this.#views.view), request);
  }

  /** Keeps proposed requests pending, because a faulty primary may have sent different proposals to other members. */
  #onAccepted(batch: readonly Request[]): void {
    const { view } = this.#views;
    for (const request of batch) {
      const lastTimestamp = this.#execution.lastReply(request.client)?.timestamp ?? 0;
      if (request.timestamp > lastTimestamp) this.#pending.add(request, this.#nowUs, view);
    }
  }

  #isPrimary(): boolean {
    return this.#views.isActive && this.#proofs.getPrimary(this.#views.view) === this.#options.member;
  }

  #propose(): void {
    const { batch: maxBatchSize, underway: maxBatchesInFlight } = this.#limits;
    const hasCapacity = () => this.#ordering.nextSequence - this.#execution.sequence <= maxBatchesInFlight;
    while (this.#isPrimary() && this.#ordering.isWindowOpen && hasCapacity()) {
      const batch = this.#pending.takeBatch(this.#views.view, maxBatchSize);
      if (batch.length === 0) return;
      this.#ordering.propose(this.#views.view, batch);
    }
  }

  #execute(): void {
    for (;;) {
      const sequence = this.#execution.sequence + 1;
      const committed = this.#ordering.getCommittedBatch(sequence);
      if (committed === null) return;
      const requests = this.#execution.execute(committed.batch);
      this.#outbox.put({ type: 'executed', sequence, digest: committed.digest, requests });
      for (const { client, timestamp, result } of requests) this.#reply(client, timestamp, result);
      this.#removeExecuted();
      if (this.#checkpoints.isDue(sequence)) this.#checkpoint();
    }
  }

  /** Removes executed requests from the pending set. */
  #removeExecuted(): void {
    let waitedUs = -1;
    const { view, timeoutUs } = this.#views;
    for (const client of this.#pending.clients()) {
      const executedRequest = this.#pending.removeExecuted(client, this.#execution.lastReply(client)?.timestamp ?? 0);
      if (executedRequest === null) continue;
      waitedUs = Math.max(waitedUs, this.#nowUs - executedRequest.waitingSinceUs);
      if (executedRequest.proposedInView === view && !this.#isPrimary())
        this.#slowPrimary.onExecuted(this.#nowUs, executedRequest, timeoutUs);
    }
    if (waitedUs < 0) return;
    this.#lastExecutedAtUs = this.#nowUs;
    this.#views.onProgress(waitedUs);
  }

  #reply(client: number, timestamp: number, result: Uint8Array): void {
    const { member } = this.#options;
    const { view } = this.#views;
    const reply = this.#proofs.sign<Reply>({ type: 'reply', member, view, client, timestamp, result });
    this.#outbox.put({ type: 'reply', reply, after: this.#lastWriteSeq });
  }

  // ── checkpoints and the transfer of state (§4.3) ──────────────────────────────────────────────────────────

  /**
   * Takes a checkpoint. Its state is persisted before it is announced, so a quorum can still serve the state of a
   * stable checkpoint after crashes.
   */
  #checkpoint(): void {
    const { sequence, digest } = this.#execution.takeSnapshot();
    this.#persist(this.#durableState.buildImage());
    if (this.#checkpoints.announce(sequence, digest)) this.#onStableCheckpoint();
  }

  #onStableCheckpoint(): void {
    const { stableSequence, digest, proof } = this.#checkpoints;
    this.#persist({ type: 'stable', proof });
    const ownSnapshot = this.#execution.snapshots.find(({ sequence }) => sequence === stableSequence);
    assert(ownSnapshot === undefined || ownSnapshot.digest === digest, 'a correct member has the state of the quorum');
    this.#ordering.raiseLowWatermark(stableSequence, this.#execution.sequence);
    this.#execution.dropSnapshotsBefore(stableSequence);
  }

  /** Whether this member is behind a stable checkpoint. The others may have deleted the batches in between. */
  #needsStateTransfer(): boolean {
    return this.#checkpoints.stableSequence > this.#execution.sequence && this.#rules.transfersState();
  }

  #missingDigests(): string[] {
    if (!this.#needsStateTransfer()) {
      this.#transfer = null;
      return this.#ordering.missingDigests();
    }
    const { stableSequence, digest } = this.#checkpoints;
    if (this.#transfer?.sequence !== stableSequence) {
      const cachedParts = this.#transfer?.contents ?? this.#execution.snapshots.at(-1)?.contents ?? new Map();
      this.#transfer = new StateTransfer(stableSequence, digest, cachedParts);
    }
    return this.#transfer.missingDigests();
  }

  #onContent(bytes: Uint8Array): void {
    const digest = this.#options.seals.digest(bytes);
    if (this.#transfer?.addContent(digest, bytes)) {
      if (this.#transfer.missingDigests().length === 0) this.#install(this.#transfer);
      return;
    }
    // A quorum vouches for this digest, so the batch is well formed.
    if (this.#ordering.missingDigests().includes(digest))
      this.#ordering.onBatch(digest, batchCodec.decode(new ByteReader(bytes)));
  }

  #install(transfer: StateTransfer): void {
    this.#transfer = null;
    if (transfer.sequence <= this.#execution.sequence) return;
    this.#execution.install(transfer.sequence, transfer.assembleState());
    this.#transferCount++;
    // A later checkpoint may be stable by now.
    this.#ordering.raiseLowWatermark(this.#checkpoints.stableSequence, transfer.sequence);
    this.#persist(this.#durableState.buildImage());
    this.#removeExecuted();
  }

  // ── views (§4.4, §4.5.2) ──────────────────────────────────────────────────────────────────────────────────

  /**
   * Returns the time at which to start a view change. That is the oldest request's deadline, or now if the primary is
   * slow.
   */
  #viewChangeDeadlineUs(): number {
    if (!this.#views.isActive) return Number.POSITIVE_INFINITY;
    if (this.#slowPrimary.isSlow) return this.#nowUs;
    if (this.#pending.count === 0) return Number.POSITIVE_INFINITY;
    return this.#rules.waitsFromUs(this.#pending.oldestArrivalUs, this.#lastExecutedAtUs) + this.#views.timeoutUs;
  }

  /**
   * Whether this member is far behind, as after a restart or a pause. Its requests are then delayed through no fault of
   * the primary, so it must not start a view change. No peer would join that view change, and a member cannot return to
   * a view that it has left.
   */
  #isFarBehind(): boolean {
    const wasPaused = this.#nowUs > this.#nextStatusAtUs + this.#timing.viewTimeoutUs / 2;
    return (
      wasPaused ||
      this.#needsStateTransfer() ||
      this.#reports.executedSequence > this.#execution.sequence + MAX_RETRANSMITTED_SEQUENCES
    );
  }

  #onTick(): void {
    if (this.#isFarBehind()) {
      this.#pending.restartTimers(this.#nowUs);
      this.#suspicions.restartSilenceTimer();
    }
    if (this.#nowUs >= this.#viewChangeDeadlineUs()) this.#views.startViewChange(this.#views.view + 1);
    this.#views.onTick();
    if (this.#nowUs >= Math.min(this.#nextStatusAtUs, this.#suspicions.deadlineUs)) this.#broadcastStatus();
    this.#execute();
  }

  /** Whether `other` is a peer and the primary of the current view. Always false during a view change. */
  #isActivePrimary(other: number): boolean {
    const { view, isActive } = this.#views;
    return isActive && other === this.#proofs.getPrimary(view) && other !== this.#options.member;
  }

  #broadcastSuspicion(): void {
    const ownSuspicion = this.#suspicions.signIfSuspected(this.#views.view, this.#execution.sequence);
    if (ownSuspicion === null) return;
    this.#broadcast(ownSuspicion);
    this.#onSuspicion(ownSuspicion);
  }

  #onSuspicion(suspicion: Suspicion): void {
    if (suspicion.view === this.#views.view) this.#onSuspicionQuorum(this.#suspicions.add(suspicion));
  }

  /** Relays the proof before leaving the view: a faulty member may have sent its suspicion only to this member. */
  #onSuspicionQuorum(proof: readonly Suspicion[]): void {
    const view = proof[0]?.view ?? -1;
    if (view < this.#views.view || !this.#proofs.isSuspicionProof(proof)) return;
    this.#suspicions.storeProof(proof);
    this.#broadcast({ type: 'suspected', proof });
    this.#views.startViewChange(view + 1);
  }

  #onViewEntered({ view, viewChanges, prePrepares }: NewView): void {
    this.#suspicions.reset();
    const { proof } = this.#proofs.computeViewStart(viewChanges);
    if (this.#checkpoints.onProof(proof)) this.#onStableCheckpoint();
    this.#pending.restartTimers(this.#nowUs);
    this.#ordering.enterView(view, prePrepares);
    this.#relayRequests();
    if (this.#ordering.missingDigests().length > 0) this.#broadcastStatus();
  }

  /**
   * Relays requests to the primary, which may not have received them (§4.1). During a view change, relays them to all
   * peers.
   */
  #relayRequests(): void {
    const { view, isActive } = this.#views;
    if (this.#isPrimary()) return;
    const recipients = isActive ? [this.#proofs.getPrimary(view)] : this.#peers;
    for (const request of this.#pending.unproposedRequests(view)) for (const id of recipients) this.#send(id, request);
  }

  // ── retransmission (TOCS §5.2) ───────── ──────────────────────────────────────────────────────────────────

  /** Reports this member's progress to all peers, and requests missing data from one peer, chosen round-robin. */
  #broadcastStatus(): void {
    this.#nextStatusAtUs = this.#nowUs + this.#timing.statusUs;
    this.#lastSourceIndex = (this.#lastSourceIndex + 1) % Math.max(1, this.#peers.length);
    const missing = this.#missingDigests();
    // If the state is unchanged since an earlier checkpoint, this member already has every part of the snapshot.
    if (this.#transfer !== null && missing.length === 0) this.#install(this.#transfer);
    const { view, isActive } = this.#views;
    const status = {
      type: 'status',
      view,
      active: isActive,
      executed: this.#execution.sequence,
      stable: this.#checkpoints.stableSequence,
    } as const;
    for (const [i, other] of this.#peers.entries())
      this.#send(other, { ...status, missing: i === this.#lastSourceIndex ? missing : [] });
    this.#relayRequests();
    this.#broadcastSuspicion();
  }

  /** Retransmits what a member lacks. This is rate-limited, because replies are larger than status messages. */
  #onStatus(from: number, status: Status): void {
    const nextReplyUs =
      (this.#statusRepliedAtUs.get(from) ?? Number.NEGATIVE_INFINITY) + Math.floor(this.#timing.statusUs / 2);
    if (!this.#peers.includes(from)) return;
    this.#reports.add(from, status);
    if (this.#nowUs < nextReplyUs) return;
    this.#statusRepliedAtUs.set(from, this.#nowUs);
    const { stableSequence, proof } = this.#checkpoints;
    if (status.stable < stableSequence) this.#send(from, { type: 'stable', proof });
    for (const vote of this.#checkpoints.ownVotes()) if (vote.sequence > status.stable) this.#send(from, vote);
    this.#retransmitView(from, status);
    for (let sequence = status.executed + 1; sequence <= status.executed + MAX_RETRANSMITTED_SEQUENCES; sequence++) {
      for (const message of this.#ordering.messagesToRetransmit(sequence)) this.#send(from, message);
    }
    for (const digest of status.missing.slice(0, MISSING_DIGESTS_MAX)) this.#sendContent(from, digest);
  }

  #retransmitView(to: number, { view, active }: Status): void {
    const { newView, ownViewChange } = this.#views;
    const isBehindInView = view < this.#views.view || (view === this.#views.view && !active);
    if (isBehindInView && newView !== null) this.#send(to, newView);
    if (ownViewChange !== null && isBehindInView) this.#send(to, ownViewChange);
    const { proof } = this.#suspicions;
    if (ownViewChange !== null && view <= (proof[0]?.view ?? -1)) this.#send(to, { type: 'suspected', proof });
  }

  #sendContent(to: number, digest: string): void {
    for (const { contents } of this.#execution.snapshots) {
      const bytes = contents.get(digest);
      if (bytes !== undefined) return this.#send(to, { type: 'content', bytes });
    }
    const batch = this.#ordering.findBatchByDigest(digest);
    if (batch !== null) this.#send(to, { type: 'content', bytes: encodeBatch(batch) });
  }

  // ── the log ───────────────────────────────────────────────────────────────────────────────────────────────

  #onStart(records: readonly PbftRecord[]): void {
    this.#isStarted = true;
    for (const record of records) this.#durableState.recover(record);
    this.#ordering.resume();
    this.#views.resume();
    this.#nextStatusAtUs = this.#nowUs;
    for (const { sequence, digest } of this.#execution.snapshots) {
      if (sequence > this.#checkpoints.stableSequence && this.#checkpoints.announce(sequence, digest))
        this.#onStableCheckpoint();
    }
  }

  #persist(record: PbftRecord): WriteSequenceNumber {
    this.#lastWriteSeq++;
    this.#recordsSinceImage = record.type === 'image' ? 0 : this.#recordsSinceImage + 1;
    this.#outbox.put({ type: 'persist', mark: this.#lastWriteSeq, record });
    return this.#lastWriteSeq;
  }

  /** Sends a message once all earlier records are durable, because it may depend on any of them. */
  #send(to: number, message: PbftMessage): void {
    if (to !== this.#options.member) this.#outbox.put({ type: 'send', to, message, after: this.#lastWriteSeq });
  }

  #broadcast(message: PbftMessage): void {
    for (const other of this.#peers) this.#send(other, message);
  }

  /** Serializes or deserializes each field. `save` and `load` must be called only between steps. */
  serializeFields(field: FieldSerializer): void {
    const image = this.#durableState.buildImage();
    const saved = field<PbftRecord>(recordCodec, image);
    if (saved !== image) this.#durableState.recover(saved);
    serializeNested(field, this.#execution);
    for (const component of [
      this.#checkpoints,
      this.#ordering,
      this.#views,
      this.#pending,
      this.#slowPrimary,
      this.#reports,
    ])
      component.serializeFields(field);
    this.#suspicions.serializeFields(field);
    this.#isStarted = field(bool, this.#isStarted);
    this.#nowUs = field(varint, this.#nowUs);
    this.#lastWriteSeq = field(varint, this.#lastWriteSeq);
    this.#recordsSinceImage = field(varint, this.#recordsSinceImage);
    this.#nextStatusAtUs = field(varint, this.#nextStatusAtUs);
    this.#lastExecutedAtUs = field(varint, this.#lastExecutedAtUs);
    this.#lastSourceIndex = field(varint, this.#lastSourceIndex);
    this.#transferCount = field(varint, this.#transferCount);
    this.#statusRepliedAtUs = field(map(varint, varint), this.#statusRepliedAtUs);
    this.#transfer = field(orNull(objectCodec(() => new StateTransfer(0, '', new Map()))), this.#transfer);
  }
}
