/**
 * Runs one replica: passes events to it and carries out its effects, one batch at a time:
 *
 *   events ──► replica.step … flush ──► outbox ──► one group of log records ──► one sync ──► persisted(mark)
 *                                         │                                                      │
 *                                         └─ messages without a mark leave       the others leave, entries are applied
 *
 * This is group commit: while one group of records is being synced, the next one gathers.
 */
import { assert, unreachable } from '../base/assert.ts';
import { PolderError } from '../base/error.ts';
import { type Archive, Archived, archivePart, oneOf, orNull, varint } from '../consensus/codecs.ts';
import type { Effect, Mark, MembershipChange, Replica, ReplicaEvent } from '../consensus/replica.ts';
import type { DurableStateMachine } from '../consensus/state-machine.ts';
import { DEFAULT_TIMING } from '../consensus/timing.ts';
import { HeldFrames, Log } from '../log/index.ts';
import type { DiskOperation, DiskResult } from '../world/world.ts';
import { CHECKPOINT_RULES, type CheckpointProgress, Checkpoints, storeName } from './checkpoints.ts';
import { decodeFrame, FrameWriter } from './frame.ts';
import { Health } from './health.ts';
import type { DriverOptions, DriverStatus } from './options.ts';
import { PendingRequests } from './pending-requests.ts';
import { Retention } from './retention.ts';
import { diskError, type SnapshotName, snapshotFile } from './snapshot-file.ts';
import { notStored, SNAPSHOT_RULES, type Stored } from './snapshot-install.ts';
import { type OpenSnapshot, type Purpose, type SnapshotProgress, Snapshots } from './snapshots.ts';
import { Applier, GROUP, type Group, type Input, refuseEarly } from './waiting.ts';

const NEVER = Number.POSITIVE_INFINITY;
/** Size of the pieces in which snapshots are read and written. */
const SNAPSHOT_PIECE_BYTES = 256 * 1024;
const PHASES = ['opening', 'running', 'stopped'] as const;

/** How long a turn applies entries before other work, such as heartbeats, gets its turn. */
const APPLY_US = 20_000;

/**
 * Hosts one replica for one run of a member. The owner calls `start` once, passes on everything that arrives, and calls `turn` after that.
 * Requests are answered through `clients`. `load` continues a driver that was saved between two turns.
 */
export class Driver<Message, Result, Query, Answer> extends Archived {
  readonly #options: DriverOptions<Message, Result, Query, Answer>;
  readonly #replica: Replica<Message>;
  readonly #log: Log;
  readonly #snapshots: Snapshots;
  /** null if the state machine keeps its state in memory. Its snapshots are then files. */
  readonly #checkpoints: Checkpoints | null;
  readonly #frames: FrameWriter<Message>;
  readonly #retention: Retention;
  readonly #applier: Applier<Result>;
  #effects: Effect<Message>[] = [];
  #inbox: Input<Query>[] = [];
  #phase: DriverStatus['phase'] = 'opening';
  #boot = 0;
  #nextToken = 1;
  #nextId = 1;
  #persisted: Mark = 0;
  #group: Group = { records: [], mark: 0, snapshot: null };
  #writing: Group | null = null;
  readonly #sends: HeldFrames;
  readonly #requests: PendingRequests<Result, Query, Answer>;
  readonly #health: Health;
  #appliedTerm = 0;
  #snapshotIndex = 0;
  #malformed = 0;

  constructor(options: DriverOptions<Message, Result, Query, Answer>) {
    super();
    this.#options = options;
    this.#frames = new FrameWriter(options.codec, options.directory);
    this.#sends = new HeldFrames(options.world.network);
    this.#retention = new Retention(options, options.durable !== undefined);
    const submit = (operation: DiskOperation) => this.#submit(operation);
    const { segmentBytes, logRules, durable, checkpoints = {} } = options;
    this.#applier = new Applier(options.stateMachine, () => (durable ?? options.stateMachine).mayApply !== false);
    const reusesMemory = options.world.disk.releasesBytes === true;
    this.#log = new Log({ submit, reusesMemory, segmentBytes, rules: logRules });
    this.#checkpoints = durable === undefined ? null : new Checkpoints(durable, () => this.#nextToken++, checkpoints);
    this.#snapshots = new Snapshots({
      submit,
      stage: () => options.stateMachine.stageSnapshot(),
      sink: this.#checkpoints?.sink ?? null,
      pieceBytes: options.snapshotPieceBytes ?? SNAPSHOT_PIECE_BYTES,
      rules: { ...SNAPSHOT_RULES, ...options.snapshotRules },
    });
    this.#replica = options.createReplica({ put: (effect) => this.#effects.push(effect) });
    this.#requests = new PendingRequests(options.clients);
    this.#health = new Health({
      electionTimeoutUs: (this.#replica.timing ?? DEFAULT_TIMING).electionTimeoutUs,
      rules: options.stallRules,
      step: (event) => this.#step(event),
      report: (event) => options.clients.onEvent?.(event),
    });
  }

  /** Number of frames that could not be decoded. They are ignored. */
  get malformedFrames(): number {
    return this.#malformed;
  }

  start(): void {
    this.#log.open();
  }

  // ── inputs, which wait for the next turn() ──────────────────────────────────────────────────────────────────────

  onFrame(from: number, frame: Uint8Array): void {
    this.#inbox.push({ type: 'frame', from, frame });
  }

  onDisk(token: number, result: DiskResult): void {
    this.#inbox.push({ type: 'disk', token, result });
  }

  onWake(): void {
    this.#inbox.push({ type: 'wake' });
  }

  /** The connection to a peer broke, so its process may have died. */
  onUnreachable(peer: number): void {
    this.#inbox.push({ type: 'unreachable', peer });
  }

  /** Returns the id under which `clients.onProposed` answers. */
  propose(command: Uint8Array): number {
    const id = this.#nextId++;
    this.#inbox.push({ type: 'propose', id, command });
    return id;
  }

  /** A linearizable read for `clients.onRead`, by the returned id. With null, the caller reads after `clients.onCurrent`. */
  read(query: Query | null): number {
    const id = this.#nextId++;
    this.#inbox.push({ type: 'read', id, query });
    return id;
  }

  transferLeadership(to: number): void {
    this.#inbox.push({ type: 'control', command: { type: 'transferLeadership', to } });
  }

  /** Rejects all waiting requests, as if their time was over. */
  giveUp(): void {
    this.#inbox.push({ type: 'control', command: { type: 'giveUp' } });
  }

  /** Only the leader can change the membership. Returns the id under which `clients.onChanged` answers. */
  changeMembership(changes: readonly MembershipChange[]): number {
    const id = this.#nextId++;
    this.#inbox.push({ type: 'change', id, changes });
    return id;
  }

  /** Reads this member's own state, which may be stale. */
  query(query: Query): Answer {
    return this.#options.stateMachine.query(query);
  }

  /** Makes a snapshot of all that is applied due. `status` shows when it is durable. */
  snapshotSoon(): void {
    this.#retention.wantedIndex = this.#options.stateMachine.appliedIndex();
  }

  status(): DriverStatus {
    return {
      ...this.#replica.status(),
      phase: this.#phase,
      appliedIndex: this.#options.stateMachine.appliedIndex(),
      storeIsFull: this.#checkpoints?.full ?? false,
      isDiskStalled: this.#health.isDiskStalled,
      isRepairing: false,
      snapshotIndex: this.#snapshotIndex,
      isTakingSnapshot: this.#isTakingSnapshot,
    };
  }

  // ── a turn ────────────────────────────────────────────────────────────────────────────────────────────────

  turn(): void {
    if (this.#phase === 'stopped') return;
    const inputs = this.#inbox;
    this.#inbox = [];
    try {
      for (const input of inputs) this.#onInput(input);
      if (this.#phase !== 'running') return;
      this.#keepTime();
      if (this.#snapshotIndex < this.#retention.wantedIndex) this.#maybeNameStore();
      this.#step({ type: 'flush' });
      this.#drain();
      this.#sends.release(this.#persisted);
      // Peers and the disk can work while this member applies entries.
      this.#options.world.network.flush?.();
      this.#write();
      this.#apply();
      const { stateMachine } = this.#options;
      this.#requests.answerReads(stateMachine.appliedIndex(), this.#appliedTerm, stateMachine);
      const isCompacting = this.#options.stateMachine.continueCompaction?.() === true;
      if (!isCompacting || this.#checkpoints !== null) this.#maybeSnapshot();
      this.#checkHealth();
      const isBusy = isCompacting || this.#applier.hasMore;
      const dueUs = Math.min(this.#checkpoints?.dueUs ?? NEVER, this.#options.timekeeper?.dueUs ?? NEVER);
      this.#options.world.clock.wakeAt(isBusy ? 0 : Math.min(this.#replica.deadlineUs(), dueUs));
    } catch (error) {
      this.#stop(error instanceof Error ? error : new Error(String(error)));
    }
  }

  #checkHealth(): void {
    const { stateMachine, durable, world } = this.#options;
    const appliedIndex = stateMachine.appliedIndex();
    const waitsForStore = !this.#applier.isEmpty && durable?.mayApply === false;
    const waits = {
      log: this.#log.busy ? this.#health.logProgress : 0,
      checkpoint: this.#checkpoints?.writing ?? 0,
      apply: waitsForStore ? appliedIndex + 1 : 0,
    };
    const isStoreFull = this.#checkpoints?.full ?? false;
    this.#health.observe(world.clock.monotonicUs(), {
      waits,
      replica: this.#replica.status(),
      appliedIndex,
      isStoreFull,
    });
    if (!this.#health.rejectsRequests) return;
    this.#drain();
    this.#requests.rejectReadyReads();
  }

  /** Proposes the timekeeper's commands. No client waits for them, and the timekeeper sees their effect in the state. */
  #keepTime(): void {
    const { timekeeper, world, stateMachine } = this.#options;
    if (timekeeper === undefined) return;
    const nowUs = world.clock.monotonicUs();
    const unservedUs = this.#health.lag.takeUnservedUs(nowUs);
    if (unservedUs > 0) timekeeper.onUnserved?.(nowUs, unservedUs);
    const commands = timekeeper.onTurn(nowUs, this.#replica.status(), stateMachine);
    for (const command of commands) this.#step({ type: 'propose', id: this.#nextId++, command });
  }

  #onInput(input: Input<Query>): void {
    if (this.#phase === 'stopped') return;
    if (input.type === 'disk') return this.#onDiskResult(input.token, input.result);
    if (this.#phase === 'opening') return refuseEarly(input, this.#options.clients);
    switch (input.type) {
      case 'frame':
        return this.#onPeerFrame(input.from, input.frame);
      case 'wake':
        return this.#step({ type: 'tick' });
      case 'propose':
        if (this.#health.rejectsRequests) return refuseEarly(input, this.#options.clients);
        this.#options.observer?.onProposed(input.id);
        return this.#step({ type: 'propose', id: input.id, command: input.command });
      case 'read':
        this.#requests.addRead(input.id, input.query);
        return this.#step({ type: 'read', id: input.id });
      case 'change':
        this.#requests.addChange(input.id);
        return this.#step({ type: 'change', id: input.id, changes: input.changes });
      case 'unreachable':
      case 'control':
        return this.#step(input);
      default:
        return unreachable(input);
    }
  }

  #onPeerFrame(from: number, frame: Uint8Array): void {
    let decoded: { directory: number; message: Message; cluster: number | undefined };
    try {
      decoded = decodeFrame(this.#options.codec, frame);
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      this.#malformed++;
      return;
    }
    const { directory, message, cluster } = decoded;
    this.#options.observer?.onMessage(from, message);
    this.#step({ type: 'receive', from, directory, message, cluster });
  }

  #step(event: ReplicaEvent<Message>): void {
    this.#replica.step(this.#options.world.clock.monotonicUs(), event);
  }

  // ── effects ───────────────────────────────────────────────────────────────────────────────────────────────

  #drain(): void {
    const effects = this.#effects;
    if (effects.length === 0) return;
    this.#effects = [];
    const { cluster } = this.#replica.status();
    for (const effect of effects) this.#onEffect(effect, cluster);
  }

  #onEffect(effect: Effect<Message>, cluster: number | undefined): void {
    switch (effect.type) {
      case 'send': {
        const isRead = this.#options.readsCluster?.(effect.to) !== false;
        const frame = this.#frames.frameOf(effect.message, isRead ? cluster : undefined);
        return this.#sends.send(effect.to, frame, effect.after, this.#persisted);
      }
      case 'persist':
        if (effect.record.type === 'entry') this.#options.observer?.onAppended(effect.record.entry.index);
        if (effect.record.type === 'accepted') this.#options.observer?.onAppended(effect.record.accepted.entry.index);
        this.#group.records.push(effect.record);
        this.#group.mark = effect.mark;
        return;
      case 'apply':
        this.#options.observer?.onCommitted(effect.entry.index);
        return this.#applier.add(effect.entry, effect.after);
      case 'readReady':
        return this.#requests.onReadReady(effect.id, effect.index);
      case 'changed':
        return this.#requests.onChanged(effect.id, effect.index);
      case 'rejected':
        return this.#requests.reject(effect.id, effect.reason);
      case 'readSnapshot':
        return this.#snapshots.read(effect, this.#replica.status().firstIndex - 1, () => this.openSnapshot());
      case 'closeSnapshot':
        return this.#snapshots.close(effect.to);
      case 'storeSnapshot':
        return this.#onStored(this.#snapshots.store(effect));
      case 'installSnapshot':
        this.#snapshots.install();
        return this.#checkpoints?.stage({ index: effect.index, term: effect.term });
      case 'warning':
        return this.#options.clients.onWarning?.(effect.code, effect.member, effect.message);
      case 'waits':
        return this.#options.clients.onWaits?.(effect.told, effect.number);
      case 'stop':
        throw new PolderError(effect.code, effect.message);
      default:
        return unreachable(effect);
    }
  }

  #apply(): void {
    const { stateMachine, clients, member, observer, timekeeper } = this.#options;
    if (this.#applier.isEmpty) return;
    observer?.onApplying();
    const { clock } = this.#options.world;
    const nowUs = clock.monotonicUs();
    const isLate = (): boolean => clock.monotonicUs() - nowUs >= APPLY_US;
    const done = this.#applier.run(this.#persisted, isLate, (entry, result) => {
      this.#appliedTerm = entry.term;
      this.#retention.onApplied(entry.index, entry.command.length);
      const { origin } = entry;
      if (result !== null) timekeeper?.onApplied(nowUs, result);
      if (result === null || origin?.member !== member || origin.boot !== this.#boot) return;
      clients.onProposed(origin.sequence, { type: 'applied', index: entry.index, term: entry.term, result });
    });
    if (done === 0) return;
    observer?.onApplied(stateMachine.appliedIndex());
    this.#step({ type: 'applied', index: stateMachine.appliedIndex() });
  }

  // ── the log ───────────────────────────────────────────────────────────────────────────────────────────────

  #write(): void {
    if (this.#log.busy || this.#writing !== null || this.#group.records.length === 0) return;
    this.#writing = this.#group;
    this.#group = { records: [], mark: this.#writing.mark, snapshot: null };
    this.#options.observer?.onWriting();
    this.#log.write(this.#writing.records, this.#writing.mark);
  }

  #onDiskResult(token: number, result: DiskResult): void {
    const checkpoint = this.#checkpoints?.onDisk(this.#options.world.clock.monotonicUs(), token, result) ?? null;
    if (checkpoint !== null) return this.#onCheckpoint(checkpoint);
    const progress = this.#snapshots.onDisk(token, result);
    if (progress !== null) return this.#onSnapshot(progress);
    if (!this.#log.onDisk(token, result)) {
      // Only the removal of an old snapshot arrives here. A failure loses nothing, but shows that the disk is broken,
      // unless the file is gone already.
      if (result.type === 'error' && result.code !== 'ENOENT') throw diskError(result.code, result.message);
      return;
    }
    this.#health.logProgress++;
    if (this.#log.failure !== null) throw this.#log.failure;
    if (this.#phase === 'opening') return this.#onLogProgress();
    if (this.#writing !== null && !this.#log.busy) this.#onGroupWritten(this.#writing);
  }

  #onLogProgress(): void {
    const { recovered } = this.#log;
    if (this.#log.state !== 'open' || recovered === null) return;
    if (this.#checkpoints !== null) this.#checkpoints.open(recovered.snapshotFile);
    else if (recovered.snapshotIndex === 0) this.#startReplica();
    else this.#snapshots.start(recovered);
  }

  #startReplica(): void {
    assert(this.#log.recovered !== null, 'the log is open');
    this.#snapshotIndex = this.#log.recovered.snapshotIndex;
    const recovered = this.#checkpoints?.join(this.#log.recovered) ?? this.#log.recovered;
    assert(this.#options.stateMachine.appliedIndex() === recovered.snapshotIndex, 'the state is the snapshot’s');
    this.#boot = recovered.boot;
    this.#appliedTerm = recovered.snapshotTerm;
    this.#phase = 'running';
    this.#step({ type: 'start', recovered, configuration: this.#options.stateMachine.configuration() });
    this.#log.releaseRecovered();
    this.#snapshots.removeLeftovers();
    this.#options.clients.onStarted();
  }

  #onGroupWritten(group: Group): void {
    this.#writing = null;
    if (group.mark > this.#persisted) {
      this.#persisted = group.mark;
      this.#options.observer?.onDurable();
      this.#step({ type: 'persisted', mark: group.mark });
    }
    if (group.snapshot !== null) this.#onNamedInLog(group.snapshot.snapshot, group.snapshot.purpose);
  }

  // ── snapshots ─────────────────────────────────────────────────────────────────────────────────────────────

  #maybeSnapshot(): void {
    if (this.#checkpoints !== null) {
      return this.#checkpoints.maybeBegin(this.#options.world.clock.monotonicUs(), this.#appliedTerm);
    }
    const applied = this.#options.stateMachine.appliedIndex();
    const isDue = this.#retention.isDue(this.#snapshotIndex, applied, this.#snapshots.newestBytes);
    if (!isDue || this.#isTakingSnapshot) return;
    this.#snapshotIndex = applied;
    this.#snapshots.write(this.openSnapshot());
  }

  /**
   * The driver begins no snapshot until the log names the previous one. Otherwise the log could name an older snapshot after a newer one
   * of the leader, and the entries between the two would be missing (zoo rule R17).
   */
  get #isTakingSnapshot(): boolean {
    return this.#snapshots.busy || this.#namingInLog;
  }

  get #namingInLog(): boolean {
    return this.#group.snapshot !== null || (this.#writing?.snapshot ?? null) !== null;
  }

  #onCheckpoint(progress: CheckpointProgress): void {
    switch (progress.type) {
      case 'opened':
        return this.#startReplica();
      case 'hungry':
        return this.#snapshots.fill();
      case 'written':
      case 'staged':
        return this.#maybeNameStore();
      case 'unstaged':
        this.#snapshots.drop();
        return this.#onStored(notStored(progress.snapshot));
      default:
        return unreachable(progress);
    }
  }

  /** Names the store in the log, which may then drop the entries that the store holds durably, but no later ones (zoo rule R29). */
  #maybeNameStore(): void {
    const { durable, checkpointRules = CHECKPOINT_RULES } = this.#options;
    if (this.#checkpoints === null || durable === undefined || this.#namingInLog) return;
    const { staged } = this.#checkpoints;
    if (staged !== null) return this.#nameInLog(staged, 'peer', storeName(staged.index, staged.term));
    const applied = { index: durable.appliedIndex(), term: this.#appliedTerm };
    const { index, term } = checkpointRules.mayForget(durable.durable, applied);
    if (!this.#retention.isDue(this.#snapshotIndex, index)) return;
    this.#snapshotIndex = index;
    this.#nameInLog({ index, term }, 'own', durable.store);
  }

  #onSnapshot(progress: SnapshotProgress): void {
    switch (progress.type) {
      case 'working':
        if (this.#snapshots.fillPauses) this.#checkpoints?.flush();
        return;
      case 'started':
        return this.#startReplica();
      case 'written':
        if (this.#checkpoints === null) return this.#nameInLog(progress.snapshot, 'own');
        this.#snapshots.adopt(progress.snapshot, 'own');
        return this.#snapshots.serve();
      case 'chunk':
        return this.#step({ type: 'snapshotRead', ...progress.chunk });
      case 'stored':
        return this.#onStored(progress.stored);
      case 'arrived':
        if (this.#checkpoints !== null) return this.#checkpoints.finish(progress.snapshot);
        return this.#maybeNameArrived();
      case 'refused':
        this.#checkpoints?.discard();
        if (progress.why !== '')
          this.#options.clients.onWarning?.('SnapshotRefused', this.#options.member, progress.why);
        return this.#onStored(notStored(progress.snapshot));
      default:
        return unreachable(progress);
    }
  }

  /** Names a peer's snapshot in the log. This member's own snapshot, if one is being written, is older and must be named first. */
  #maybeNameArrived(): void {
    const { arrived } = this.#snapshots;
    if (arrived !== null && !this.#namingInLog && !this.#snapshots.isWriting) this.#nameInLog(arrived, 'peer');
  }

  #onStored(stored: Stored | null): void {
    if (stored === null) return;
    this.#step({ type: 'snapshotStored', ...stored });
    this.#drain();
    // The replica did not ask for its installation, because the state is already ahead of it.
    if (stored.whole && !this.#snapshots.installs && this.#checkpoints?.hasPeer !== true) this.#snapshots.drop();
  }

  #nameInLog(snapshot: SnapshotName, purpose: Purpose, file = snapshotFile(snapshot.index)): void {
    const { index, term } = snapshot;
    this.#group.records.push({ type: 'snapshot', index, term, file });
    this.#group.snapshot = { snapshot, purpose };
  }

  /** The log names the snapshot durably, so everything that it replaces may be deleted. */
  #onNamedInLog(snapshot: SnapshotName, purpose: Purpose): void {
    const { index, term } = snapshot;
    if (this.#checkpoints === null) this.#snapshots.adopt(snapshot, purpose);
    this.#log.compact(index);
    if (purpose === 'own') {
      this.#step({ type: 'compacted', index, term, through: this.#retention.through(index) });
    } else {
      this.#install(snapshot);
    }
    this.#maybeNameStore();
    this.#maybeNameArrived();
  }

  #install({ index, term }: SnapshotName): void {
    do this.#apply();
    while (this.#applier.hasMore);
    const { stateMachine, member } = this.#options;
    assert(stateMachine.appliedIndex() < index, 'a snapshot never takes the state back');
    // Entries that could not be applied because the store was full are part of the snapshot.
    assert(this.#applier.lastIndex <= index, 'nothing is committed while a snapshot is installed');
    this.#applier.clear();
    this.#checkpoints?.adopt();
    this.#snapshots.finish();
    this.#snapshotIndex = index;
    this.#appliedTerm = term;
    const settled = (sequence: number) => stateMachine.contains(member, this.#boot, sequence);
    this.#step({ type: 'snapshotInstalled', index, term, configuration: stateMachine.configuration(), settled });
  }

  /** Opens the present state as a snapshot. The caller must close its source. */
  openSnapshot(): OpenSnapshot {
    const { stateMachine } = this.#options;
    const name = { index: stateMachine.appliedIndex(), term: this.#appliedTerm };
    return { name, source: stateMachine.openSnapshot() };
  }

  // ── stopping, saving ──────────────────────────────────────────────────────────────────────────────────────

  #submit(operation: DiskOperation): number {
    const token = this.#nextToken++;
    this.#options.world.disk.submit(token, operation);
    return token;
  }

  archive(field: Archive): void {
    const { queryCodec, stateMachine, durable, timekeeper } = this.#options;
    assert(queryCodec !== undefined, 'a driver that is saved knows the bytes of its queries');
    assert(this.#inbox.length === 0 && this.#effects.length === 0, 'a driver is saved between turns');
    this.#phase = field(oneOf(PHASES), this.#phase);
    this.#boot = field(varint, this.#boot);
    this.#nextToken = field(varint, this.#nextToken);
    this.#nextId = field(varint, this.#nextId);
    this.#persisted = field(varint, this.#persisted);
    this.#appliedTerm = field(varint, this.#appliedTerm);
    this.#snapshotIndex = field(varint, this.#snapshotIndex);
    this.#malformed = field(varint, this.#malformed);
    this.#group = field(GROUP, this.#group);
    this.#writing = field(orNull(GROUP), this.#writing);
    archivePart(field, this.#sends);
    archivePart(field, this.#applier);
    this.#requests.archive(field, queryCodec);
    this.#health.archive(field);
    for (const part of [this.#log, this.#snapshots, this.#replica, this.#retention]) archivePart(field, part);
    if (timekeeper !== undefined) archivePart(field, timekeeper);
    if (this.#checkpoints !== null) archivePart(field, this.#checkpoints);
    archivePart(field, durable === undefined ? stateMachine : processOf(durable));
  }

  #stop(error: Error): void {
    this.#phase = 'stopped';
    this.#options.world.clock.wakeAt(NEVER);
    this.#options.clients.onStopped(error);
  }
}

/** The part of a durable state machine that is not on disk. */
function processOf(machine: DurableStateMachine<unknown, unknown, unknown>): Pick<Archived, 'save' | 'load'> {
  return { save: (writer) => machine.saveProcess(writer), load: (reader) => machine.loadProcess(reader) };
}
