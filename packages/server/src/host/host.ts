/**
 * Runs one member, whatever its state machine. The host connects the consensus driver to the disk and the peers, and
 * returns the outcome of each request to its caller.
 */
import {
  type AnyDriver,
  assert,
  type ByzantineFault,
  type ChangeOutcome,
  type ClientPort,
  type DriverEvent,
  type DriverStatus,
  injectByzantineFault,
  type Network,
  type ProposalOutcome,
  protocolOf,
  type ReadOutcome,
  SnapshotEncoder,
} from '@polder/core';
import { CHANNELS } from '../base/channels.ts';
import {
  abortError,
  asError,
  NotLeaderError,
  OperationError,
  stoppedInFlightError,
  stoppingError,
} from '../base/errors.ts';
import type { MemberAddresses } from '../base/member-addresses.ts';
import type { MemberEventLog } from '../causality/member-event-log.ts';
import { FileDisk } from '../storage/disk/file-disk.ts';
import { realFileSystem } from '../storage/disk/file-system.ts';
import type { StorageUsage } from '../storage/lmdb-storage.ts';
import { MemoryDisk } from '../storage/memory-disk.ts';
import { NO_BACKUP, readBackupId } from '../storage/restore/backup-id.ts';
import type { PeerTransport } from '../transport/peer-transport.ts';
import { type CallOptions, PendingCalls, type ProposeOptions, type WithPosition } from './calls.ts';
import { CatchUp } from './catch-up.ts';
import { runCloseSteps } from './close-steps.ts';
import type { HostedMachine, MachineBinding, StorageLocation } from './hosted.ts';
import { type CloseOptions, type LeadershipHost, transferBeforeShutdown, transferLeadership } from './leadership.ts';
import { LinearizableReads } from './linearizable-reads.ts';
import { type MemberTransport, NO_PEERS } from './local-network.ts';
import { MemberEventEmitter, type MemberEventMap, type MemberEvents } from './member-event-emitter.ts';
import { Admission, greetingClusterId } from './membership/admission.ts';
import { type ClusterMembers, withRecordedId } from './membership/cluster-members.ts';
import { createClusterMembers } from './membership/create-cluster-members.ts';
import { MembershipService } from './membership/membership-service.ts';
import { ReplacementService } from './membership/replacement-service.ts';
import { RestoreGuard } from './membership/restore-guard.ts';
import { MembershipClient, toMemberView } from './membership-client.ts';
import { newDriver } from './new-driver.ts';
import { newEventLog } from './new-event-log.ts';
import { newTelemetry } from './new-telemetry.ts';
import { newTransport } from './new-transport.ts';
import { explainNoQuorum, explainRejection, repairingError } from './not-serving.ts';
import { openDisk } from './open-disk.ts';
import { type HostOptions, type MemberEnvironment } from './options.ts';
import { QuorumMonitor } from './quorum-monitor.ts';
import { Recovery } from './recovery.ts';
import { StatusWaiters } from './status-waiters.ts';
import type { MemberTelemetry } from './telemetry.ts';
import { RealWorld } from './world/real-world.ts';

export type { ProposeOptions };

export class Host<Result, Query, Answer, Machine extends HostedMachine<Result, Query, Answer>>
  implements ClientPort<Result, Answer>
{
  readonly options: HostOptions;
  readonly telemetry: MemberTelemetry;
  /** The TCP transport, or null if the member has no peers or they run in this process. */
  readonly tcp: PeerTransport | null;
  /** The members in the newest configuration. */
  readonly clusterMembers: ClusterMembers;
  readonly membershipService: MembershipService;
  readonly membership: MembershipClient;
  readonly replacement: ReplacementService;
  readonly admission: Admission;
  readonly restoreGuard: RestoreGuard;
  /** Decides when this member's own state may be read after a restart. */
  readonly catchUp: CatchUp;
  /**
   * Resolves when the member has released all resources: with null if it was closed, otherwise with the error that
   * stopped it.
   */
  readonly stopped: Promise<Error | null>;
  readonly #disk: FileDisk | MemoryDisk;
  readonly #transport: MemberTransport;
  readonly #recovery: Recovery;
  /** The event log, or null if it is disabled. */
  readonly #eventLog: MemberEventLog | null;
  /** Sends frames, through the event log if there is one. */
  readonly #links: Pick<MemberTransport, 'send'>;
  readonly #world: RealWorld;
  readonly #driver: AnyDriver<Result, Query, Answer>;
  /** Status after the last tick. It is null during a tick and before the first one. */
  #status: DriverStatus | null = null;
  readonly #machineBinding: MachineBinding<Result, Query, Answer, Machine>;
  readonly #emitter: MemberEventEmitter;
  readonly #proposals: PendingCalls<WithPosition<Result>>;
  readonly #reads: LinearizableReads;
  readonly #statusWaiters = new StatusWaiters();
  readonly #quorumMonitor: QuorumMonitor;
  readonly #channels = new Map<number, (from: number, directoryId: number, frame: Uint8Array) => void>();
  readonly #closeHooks: (() => Promise<void>)[] = [];
  readonly #drainHooks: (() => Promise<void>)[] = [];
  #isRejectingRequests = false;
  readonly #openResult = Promise.withResolvers<Error | null>();
  readonly #stoppedResolvers = Promise.withResolvers<Error | null>();
  /** Injects a Byzantine fault into this member, or clears it with null. Requires PBFT. */
  readonly corrupt = (fault: ByzantineFault | null): void => injectByzantineFault(this.#driver, fault);
  #closePromise: Promise<void> | null = null;
  #releasePromise: Promise<void> | null = null;

  private constructor(
    options: HostOptions & { readonly backupId: number },
    telemetry: MemberTelemetry,
    disk: FileDisk | MemoryDisk,
    createMachineBinding: (location: StorageLocation) => MachineBinding<Result, Query, Answer, Machine>,
    environment: MemberEnvironment,
  ) {
    const isJoining = options.join === true || (disk instanceof FileDisk && disk.identity.joins === true);
    this.options = { ...options, join: isJoining };
    this.telemetry = telemetry;
    this.#proposals = new PendingCalls<WithPosition<Result>>(telemetry.requests.createObserver('proposal'));
    this.#reads = new LinearizableReads(telemetry.requests.createObserver('read'));
    this.#disk = disk;
    this.#recovery = new Recovery(options, disk);
    this.stopped = this.#stoppedResolvers.promise;
    this.#machineBinding = createMachineBinding(this.#storageLocation());
    if (this.#machineBinding.durable !== undefined) telemetry.enableCommitHistogram();
    this.#emitter = new MemberEventEmitter((id) => this.addressesOf(id), this.#machineBinding.revision);
    this.clusterMembers = createClusterMembers(this.options, disk, (peers) => this.#transport.setPeers(peers));
    const getMachineVersions = () => this.#machineBinding.machine.rules;
    this.restoreGuard = new RestoreGuard(this, options.backupId);
    this.admission = new Admission({
      ...options,
      restoreGuard: this.restoreGuard,
      rules: getMachineVersions,
      getClusterId: () => greetingClusterId(this.status()),
    });
    this.tcp = options.network === undefined && options.self.peerPort !== undefined ? this.#newTcp() : null;
    const onFrame = this.#onFrame.bind(this);
    const localTransport = options.network?.join(this.clusterMembers.handshake, disk.identity.directory, onFrame);
    this.#transport = this.admission.wrapTransport(this.tcp ?? localTransport ?? NO_PEERS);
    this.#eventLog = newEventLog(this.options, this.clusterMembers, () => this.status());
    this.#links = this.#eventLog?.wrapLinks(this.#transport) ?? this.#transport;
    const send = (to: number, frame: Uint8Array): void => this.#links.send(to, frame);
    const network = { send, flush: () => this.tcp?.flush() };
    this.membershipService = this.#newMembershipService();
    this.membership = new MembershipClient(this);
    this.#world = new RealWorld({ network, disk, onFailure: (error) => this.#fail(asError(error)) });
    this.#driver = newDriver(this.options, {
      directory: disk.identity.directory,
      world: this.#world,
      mustWaitForPeer: (member) => this.replacement.mustWaitForPeer(this.#transport.reachable().includes(member)),
      admission: this.admission,
      recovery: this.#recovery,
      hosted: this.#machineBinding,
      clients: this,
      observer: telemetry.progress,
      sizes: environment.sizes ?? {},
    });
    this.replacement = new ReplacementService(this, disk, this.admission, environment);
    this.#quorumMonitor = this.#newQuorumMonitor();
    this.catchUp = new CatchUp(this, {
      isLeaderOverdue: () => this.#quorumMonitor.isLeaderOverdue,
      startCatchUpRead: () => {
        this.#world.scheduleTick();
        return this.#driver.read(null);
      },
    });
    this.#world.attach({
      onFrame: (from, frame) => this.#driver.onFrame(from, frame),
      onDisk: (token, result) => this.#driver.onDisk(token, result),
      onWake: () => this.#driver.onWake(),
      onUnreachable: (peer) => this.#driver.onUnreachable(peer),
      tick: () => this.#tick(),
    });
  }

  /**
   * Opens the disk and starts the member. Throws the errors of `FileDisk.open`, `PortInUse`, `ListenFailed`,
   * `CorruptLog`, `CorruptSnapshot` and `DiskError`. If the log or state cannot be loaded, `onLoadFailed` is awaited
   * while the peer connections are still open.
   */
  static async start<Result, Query, Answer, Machine extends HostedMachine<Result, Query, Answer>>(
    options: HostOptions,
    createMachineBinding: (location: StorageLocation) => MachineBinding<Result, Query, Answer, Machine>,
    environment: MemberEnvironment = {},
    onLoadFailed?: (host: Host<Result, Query, Answer, Machine>, error: Error) => Promise<void>,
  ): Promise<Host<Result, Query, Answer, Machine>> {
    let host: Host<Result, Query, Answer, Machine> | undefined;
    const telemetry = newTelemetry(options, () => host);
    let disk: FileDisk | MemoryDisk | undefined;
    try {
      const fileSystem = telemetry.disk.instrument(environment.fileSystem ?? realFileSystem);
      disk = await openDisk(options, fileSystem);
      const backupId = disk instanceof FileDisk ? await readBackupId(disk, fileSystem) : NO_BACKUP;
      const hostOptions = { ...withRecordedId(options, disk.identity), backupId };
      host = new Host(hostOptions, telemetry, disk, createMachineBinding, environment);
      await host.#open(onLoadFailed);
      return host;
    } catch (error) {
      telemetry.stop();
      await (host === undefined ? disk?.close() : host.#release());
      throw error;
    }
  }

  async #open(onLoadFailed?: (host: this, error: Error) => Promise<void>): Promise<void> {
    await this.#transport.listen();
    this.onClose(() =>
      this.#openResult.promise.then((error) => (error === null ? undefined : onLoadFailed?.(this, error))),
    );
    this.#world.dispatch(() => this.#driver.start());
    const error = await this.#openResult.promise;
    if (error !== null) throw error;
  }

  #storageLocation(): StorageLocation {
    const disk = this.#disk;
    // A protocol that signs its messages (PBFT) keeps the state in memory.
    if (disk instanceof MemoryDisk || protocolOf(this.options.consensus).signs) return null;
    const { cluster, self } = this.options;
    return {
      directory: disk.directory,
      // The owner includes the directory id, so that a new member with the same name cannot use this store.
      owner: `${cluster}/${self.name}#${disk.identity.directory}`,
      deliver: (token, result) => this.#world.dispatch((sink) => sink.onDisk(token, result)),
      onDamage: () => this.#world.scheduleTick(),
      onCommitted: (seconds) => this.telemetry.onStoreCommitted(seconds),
    };
  }

  #newTcp(): PeerTransport {
    return newTransport(this.options, this.clusterMembers, {
      directory: this.#disk.identity.directory,
      admission: this.admission,
      onFrame: (...received) => this.#onFrame(...received),
      onLinkChange: (peer, isUp) => {
        if (!isUp) return this.#world.onUnreachable(peer);
        this.telemetry.onLinkUp();
        this.catchUp.retryRead();
      },
    });
  }

  #newQuorumMonitor(): QuorumMonitor {
    return new QuorumMonitor({
      member: this.options.self.id,
      timing: this.options.timing ?? {},
      status: () => this.status(),
      probe: (peer) => this.admission.probe(peer),
      onCutOff: (ids, reason) => {
        const silentPeers = ids.map((id) => this.addressesOf(id)?.name ?? id);
        this.options.logger.warn({ silent: silentPeers }, reason);
        this.#driver.giveUp();
        this.#world.scheduleTick();
      },
    });
  }

  #onFrame(from: number, directoryId: number, frame: Uint8Array, channel: number): void {
    this.#quorumMonitor.onFrameFrom(from);
    if (!this.admission.filterFrame(from, channel, frame)) return;
    this.#eventLog?.received(from, channel, frame);
    if (channel === CHANNELS.replica) return this.#world.onFrame(from, directoryId, frame);
    this.#channels.get(channel)?.(from, directoryId, frame);
  }

  /** Opens a channel on the peer connections for another component. Frames for an unopened channel are dropped. */
  openChannel(channel: number, onFrame: (from: number, directoryId: number, frame: Uint8Array) => void): Network {
    assert(channel !== CHANNELS.replica && !this.#channels.has(channel), 'the channel is already in use');
    this.#channels.set(channel, onFrame);
    return { send: (to, frame) => this.#links.send(to, frame, channel) };
  }

  #newMembershipService(): MembershipService {
    return new MembershipService({
      driver: () => this.#driver,
      schedule: () => this.#world.scheduleTick(),
      clusterMembers: this.clusterMembers,
      transport: this.#transport,
      openChannel: (...channel) => this.openChannel(...channel),
      member: this.options.self.id,
      logger: this.options.logger,
      mayChange: () => protocolOf(this.options.consensus).changesMembers(this.machine.rules ?? {}),
    });
  }

  // ── requests ───────────────────────────────────────────────────────────────────────────────────────

  get machine(): Machine {
    return this.#machineBinding.machine;
  }

  /** Returns the current time of the driver's clock. */
  nowUs(): number {
    return this.#world.clock.monotonicUs();
  }

  /** Returns the state machine's disk usage, or null if it uses no files. */
  usage(): StorageUsage | null {
    return this.#machineBinding.usage?.() ?? null;
  }

  get events(): MemberEvents {
    return this.#emitter.events;
  }

  /** Like `events`, but for internal listeners, which users cannot remove. */
  get internalEvents(): MemberEvents {
    return this.#emitter.internalEvents;
  }

  get leaderChanges(): number {
    return this.#emitter.leaderChanges;
  }

  /** The last step of startup: waits for the member to catch up, then starts emitting events. */
  finishStartup(): Promise<void> {
    return this.catchUp.waitAtStartup().then(() => {
      this.#recovery.recordIfComplete(this.status());
      this.#emitter.replayLatest();
    });
  }

  /** Returns the driver's status. It is cached between ticks, because every response reads it. */
  status(): DriverStatus {
    return this.#status ?? this.#driver.status();
  }

  /** Returns null if no leader is known. */
  leader(): MemberAddresses | null {
    return this.addressesOf(this.status().leader);
  }

  addressesOf(id: number): MemberAddresses | null {
    const known = this.clusterMembers.byId(id);
    if (known !== undefined) return toMemberView(known);
    const configured = this.options.members.find((member) => member.id === id);
    return configured === undefined ? null : { ...configured };
  }

  /** Whether requests are rejected because this member cannot reach a quorum. */
  get isQuorumUnreachable(): boolean {
    return this.#quorumMonitor.isCutOff;
  }

  reachable(): MemberAddresses[] {
    return this.#transport.reachable().flatMap((id) => this.addressesOf(id) ?? []);
  }

  /** Proposes a command and resolves with its outcome, mapped by `convert` if given. */
  propose<Value = WithPosition<Result>>(
    command: Uint8Array,
    options: ProposeOptions = {},
    convert?: (outcome: WithPosition<Result>) => Value,
  ): Promise<Value> {
    const rejection = this.#earlyRejection(options.signal);
    if (rejection !== null) return Promise.reject(rejection);
    if (options.forward === false && this.status().role !== 'leader') {
      return Promise.reject(new NotLeaderError(this.leader()));
    }
    if (this.isQuorumUnreachable) return Promise.reject(explainNoQuorum(this));
    const outcome = this.#proposals.wait(this.#driver.propose(command), options, convert);
    this.#world.scheduleTick();
    return outcome;
  }

  /** Proposes a command without waiting for an outcome (fire and forget). It may be lost. */
  submit(command: Uint8Array): void {
    if (this.#earlyRejection(undefined) !== null || this.isQuorumUnreachable) return;
    this.#driver.propose(command);
    this.#world.scheduleTick();
  }

  /** Executes a linearizable read. */
  read(query: Query, options: CallOptions = {}): Promise<WithPosition<Answer>> {
    return this.readLinearizably(() => this.#driver.query(query), options);
  }

  /** Calls `read` once a quorum has confirmed that this member's state is up to date. */
  readLinearizably<Value>(read: () => Value, options: CallOptions = {}): Promise<WithPosition<Value>> {
    const rejection = this.#earlyRejection(options.signal) ?? (this.isQuorumUnreachable ? explainNoQuorum(this) : null);
    if (rejection !== null) return Promise.reject(rejection);
    const outcome = this.#reads.wait(this.#driver.read(null), read, options);
    this.#world.scheduleTick();
    return this.clusterMembers.withExplainedFailure(outcome);
  }

  /** Reads this member's own state, which may be stale. */
  readLocally(query: Query): WithPosition<Answer> {
    this.assertReadable();
    return this.withPosition(this.#driver.query(query));
  }

  /** Throws `NoLeader` while this member's state is being repaired and must not be read. */
  assertReadable(): void {
    if (this.status().isRepairing) throw repairingError();
  }

  /** Tags a value read from the state with this member's current log position. */
  withPosition<Value>(value: Value): WithPosition<Value> {
    const { term, appliedIndex: index } = this.status();
    return { term, index, value };
  }

  /** Opens a snapshot of this member's own state. The caller must close it. Throws `Stopped`. */
  snapshot(): SnapshotEncoder {
    const rejection = this.#earlyRejection(undefined);
    if (rejection !== null) throw rejection;
    this.assertReadable();
    const { name, source } = this.#driver.openSnapshot();
    return new SnapshotEncoder(name, source);
  }

  snapshotSoon(): void {
    this.#driver.snapshotSoon?.();
    this.#world.scheduleTick();
  }

  /**
   * Implements `HostedMember.transferLeadership`. Another member may win the election. Throws `Unknown` if this member
   * stops meanwhile.
   */
  async transferLeadership(to?: string, options: CallOptions = {}): Promise<MemberAddresses> {
    const rejection = this.#earlyRejection(options.signal);
    if (rejection !== null) throw rejection;
    return transferLeadership(this.#leadershipHost(), to, options);
  }

  #leadershipHost(): LeadershipHost {
    return {
      options: this.options,
      clusterMembers: this.clusterMembers,
      status: () => this.status(),
      leader: () => this.leader(),
      addressesOf: (id) => this.addressesOf(id),
      reachableIds: () => this.#transport.reachable(),
      startTransfer: (to) => {
        this.#driver.transferLeadership(to);
        this.#world.scheduleTick();
      },
      waitUntil: (condition, options) => this.#statusWaiters.waitUntil(condition, this.status(), options),
    };
  }

  /**
   * Resolves after the first tick in which the condition holds. Throws `Timeout`, `Aborted` or `Stopped`. Throws
   * `Unknown` if the member stops during the wait.
   */
  async waitUntil(condition: (status: DriverStatus) => boolean, options: CallOptions = {}): Promise<void> {
    const rejection = this.#earlyRejection(options.signal);
    if (rejection !== null) throw rejection;
    await this.#statusWaiters.waitUntil(condition, this.status(), options);
  }

  #earlyRejection(signal: AbortSignal | undefined): OperationError | null {
    if (this.#isRejectingRequests) return stoppingError();
    return signal?.aborted === true ? abortError(signal, false) : null;
  }

  // ── driver callbacks ──────────────────────────────────────────────────────────────────────────────────────

  onProposed(id: number, outcome: ProposalOutcome<Result>): void {
    if (outcome.type === 'rejected') return this.#proposals.fail(id, explainRejection(this, outcome.reason));
    this.catchUp.markCaughtUp();
    this.#proposals.complete(id, { term: outcome.term, index: outcome.index, value: outcome.result });
  }

  onRead(id: number, outcome: ReadOutcome<Answer>): void {
    assert(outcome.type === 'rejected', 'the host executes the reads itself');
    if (this.catchUp.isCatchUpRead(id)) return this.catchUp.retryRead();
    this.#reads.fail(id, explainRejection(this, outcome.reason));
  }

  /** Called once the local state is up to date for the linearizable read with this ID. */
  onCurrent(id: number): void {
    this.catchUp.markCaughtUp();
    this.#reads.confirm(id);
  }

  /** Called with the outcome of a membership change. */
  onChanged(id: number, outcome: ChangeOutcome): void {
    this.membershipService.onChangeOutcome(id, outcome);
  }

  onStarted(): void {
    const restoreError = this.restoreGuard.findInterruptedRestore();
    if (restoreError !== null) return this.#fail(restoreError);
    // A full disk is fatal only during startup. From now on writes wait for space, and reads are still served.
    this.#disk.waitWhenFull();
    this.admission.onStarted();
    this.#quorumMonitor.start(this.tcp !== null || this.options.network !== undefined);
    this.catchUp.start();
    this.#openResult.resolve(null);
  }

  onWarning(code: string, member: number, message: string): void {
    this.options.logger.warn({ code, about: this.addressesOf(member)?.name ?? member }, message);
  }

  onEvent(event: DriverEvent): void {
    this.telemetry.events.record(event, (id) => this.addressesOf(id)?.name ?? `member ${id}`);
    if (event.type === 'damageFound') this.catchUp.reset();
  }

  /** Called when this member starts waiting to be added. `reporter` is the peer that reported an existing cluster. */
  onWaits(reporter: number, nextMemberId: number): void {
    this.options.logger.warn({ code: 'NotAdded' }, this.clusterMembers.buildJoinInstructions(reporter, nextMemberId));
  }

  /** Stops the member. Other components also call this on a fatal error. */
  onStopped(error: Error): void {
    this.#fail(error);
  }

  reportDivergence(event: MemberEventMap['diverged'][0]): void {
    this.options.logger.error({ err: event.error }, 'the states of the members have diverged');
    this.#emitter.emitDiverged(event);
  }

  #tick(): void {
    const wasRepairing = this.#status?.isRepairing === true;
    this.#status = null;
    this.#driver.turn();
    const status = this.#driver.status();
    this.#status = status;
    if (wasRepairing && !status.isRepairing) this.catchUp.retryRead();
    if (!this.#reads.runConfirmed(status)) this.#world.scheduleTick();
    this.#eventLog?.observe();
    const hasMembershipChanged = this.clusterMembers.observe(status.configuration, status.lastIndex > 0);
    if (hasMembershipChanged) this.#emitter.emitMembersChanged(() => this.membership.list());
    this.#emitter.observe(status);
    this.#statusWaiters.observe(status);
  }

  // ── closing ─────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Registers a shutdown hook. If the member is already closing, the hook runs immediately. With `servesClients`, it
   * also runs before leadership is transferred, so that clients can drain while the member still works.
   */
  onClose(close: () => Promise<void>, servesClients = false): void {
    if (servesClients) this.#drainHooks.push(close);
    if (this.#closePromise === null) this.#closeHooks.push(close);
    else queueMicrotask(() => void close());
  }

  /** Drains clients, transfers leadership, fails pending requests with `Unknown`, releases resources. Idempotent. */
  close({ graceful: isGraceful = true }: CloseOptions = {}): Promise<void> {
    this.#closePromise ??= this.#close(isGraceful);
    return this.#closePromise;
  }

  async #close(isGraceful: boolean): Promise<void> {
    const drainHooks = isGraceful ? this.#drainHooks : [];
    this.#isRejectingRequests = drainHooks.length === 0;
    for (const drain of drainHooks) await drain();
    this.#isRejectingRequests = true;
    // Yield, so that the caller sets `#closePromise` first.
    await Promise.resolve();
    if (isGraceful) await transferBeforeShutdown(this.#leadershipHost());
    await this.#shutDown(null);
    this.options.logger.info('stopped');
  }

  #fail(cause: Error): void {
    const error = this.replacement.onFailure(cause);
    this.#openResult.resolve(error);
    this.#isRejectingRequests = true;
    this.#closePromise ??= this.#shutDown(error);
  }

  async #shutDown(error: Error | null): Promise<void> {
    this.#world.stop();
    this.#quorumMonitor.stop();
    this.catchUp.stop();
    for (const calls of [this.#proposals, this.#reads]) calls.failAll(() => stoppedInFlightError(error));
    this.membershipService.stop();
    this.#statusWaiters.stop();
    const releaseError = await this.#release().then(() => null, asError);
    this.#emitter.emitStopped(error ?? releaseError);
    this.#stoppedResolvers.resolve(error ?? releaseError);
  }

  #release(): Promise<void> {
    this.#releasePromise ??= this.#closeResources();
    return this.#releasePromise;
  }

  async #closeResources(): Promise<void> {
    this.#world.stop();
    this.telemetry.stop();
    this.#eventLog?.close();
    const resourceClosers = [
      () => this.#transport.close(),
      () => this.#machineBinding.close?.(),
      () => this.#disk.close(),
    ];
    await runCloseSteps([...this.#closeHooks, ...resourceClosers], this.status().isDiskStalled);
  }
}
