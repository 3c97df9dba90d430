import { ByteReader, encodeToBytes } from '../../../base/bytes.ts';
import { PolderError } from '../../../base/error.ts';
import {
  bytes,
  type FieldSerializer,
  orNull,
  SerializableState,
  serializeNested,
  varint,
} from '../../../consensus/codecs.ts';
import type { LogProtocol } from '../../../consensus/log-protocol.ts';
import type { LogView } from '../../../consensus/log-view.ts';
import { REPLACEMENT_RULES } from '../../../consensus/replacement.ts';
import type { Codec, MembershipChange, Outbox, Replica, ReplicaEvent } from '../../../consensus/replica.ts';
import { RulesUpgrade } from '../../../consensus/rules-upgrade.ts';
import type { StateMachine } from '../../../consensus/state-machine.ts';
import type { Timekeeper } from '../../../consensus/timekeeper.ts';
import { Driver } from '../../../driver/driver.ts';
import type { ClientPort } from '../../../driver/options.ts';
import { decodeKvRequest, encodeKvRequest } from '../../../kv/codec.ts';
import { isCorruptStore } from '../../../kv/integrity/damage.ts';
import { INTEGRITY_RULES } from '../../../kv/integrity/rules.ts';
import type { Lessor } from '../../../kv/lease/lessor.ts';
import type { KvRequest, KvResult } from '../../../kv/request.ts';
import { KvStateMachine } from '../../../kv/state-machine.ts';
import { WATCH_RULES } from '../../../kv/watch/watches.ts';
import { LOG_RULES } from '../../../log/index.ts';
import type { DiskResult } from '../../../world/world.ts';
import { omitUndefined } from '../../simulation/optional-fields.ts';
import type { Control, Environment, Process } from '../../simulation/protocol.ts';
import { type BugHooks, createEmptyBugHooks, type DiskInterceptor } from './bug-hooks.ts';
import { FileStorage } from './file-storage.ts';
import type { GuaranteeChecker } from './guarantees.ts';
import { LeaseHolder } from './held-lease.ts';
import type { LeaseSafety } from './lease-invariants.ts';
import { planChanges } from './membership.ts';
import { intercept, ObservedDurableKv, ObservedStateMachine, type Observer, observeReplica } from './observed.ts';
import { StoreRequests } from './requests.ts';
import type { TrustLogOperator } from './trust-log-operator.ts';
import { FAST_TIMING, type StoreOptions, type StoreOutcome, type StoreStatus } from './types.ts';
import { WatchReaders } from './watch-clients.ts';

const MAINTENANCE_INTERVAL_US = 50_000;
const MAINTENANCE_BATCH_BYTES = 4 * 1024;
const PROBE_STREAM = 9;
const PROBE_RAMP_US = 50_000;

/** The invariant checkers of a run. */
export interface Checkers<Message> {
  readonly invariants: Observer<Message>;
  /** Checks the lease guarantees given to clients. */
  readonly leaseSafety: LeaseSafety;
  readonly guarantees?: GuaranteeChecker | undefined;
  readonly operator: TrustLogOperator;
  /** Called repeatedly while a member's vote does not count, because its log is suspect. */
  onLogSuspect(member: number): void;
  /** Called with the result of every entry that a member applies. */
  onResult(result: KvResult): void;
}

/** One incarnation of a member, with its driver, replica, state machine and log. */
export class StoreProcess<Message, Rules> extends SerializableState implements Process<StoreStatus> {
  readonly #environment: Environment<StoreOutcome>;
  readonly #options: StoreOptions<Message, Rules>;
  readonly #protocol: LogProtocol<Message, Rules>;
  readonly #directoryOf: (member: number) => number;
  /** Hooks for injected bugs. By default they change nothing. */
  readonly #bugHooks: BugHooks<Message, Rules>;
  readonly #invariants: Observer<Message>;
  readonly #checkers: Checkers<Message>;
  readonly #leaseHolder: LeaseHolder | null;
  readonly #lessor: Lessor;
  readonly #stateMachine: StateMachine<KvResult, KvRequest, KvResult>;
  readonly #disk: DiskInterceptor;
  /** The durable store, or null if the state is in memory. */
  readonly #storage: FileStorage | null;
  readonly #durableStore: ObservedDurableKv | null;
  readonly #driver: Driver<Message, KvResult, KvRequest, KvResult>;
  readonly #watchReaders: WatchReaders;
  readonly #requests: StoreRequests;
  /** The last proposal, for the injected bug that proposes it again later. */
  #previousProposal: Uint8Array | null = null;
  #nextMaintenanceUs = 0;
  #lastProbeUs = 0;

  /** `directoryOf` returns the data directory ID of a spare member, which is one that waits to be added. */
  constructor(
    environment: Environment<StoreOutcome>,
    protocol: LogProtocol<Message, Rules>,
    options: StoreOptions<Message, Rules>,
    checkers: Checkers<Message>,
    directoryOf: (member: number) => number,
  ) {
    super();
    const { invariants, leaseSafety } = checkers;
    this.#protocol = protocol;
    this.#directoryOf = directoryOf;
    this.#environment = environment;
    this.#options = options;
    this.#bugHooks = options.bugHooks ?? createEmptyBugHooks();
    this.#invariants = invariants;
    this.#checkers = checkers;
    this.#lessor = this.#bugHooks.lessor(environment.world.clock);
    this.#leaseHolder = options.holdsLease === true ? new LeaseHolder(this.#lessor) : null;
    const { lessor, bugHooks } = { lessor: this.#lessor, bugHooks: this.#bugHooks };
    this.#requests = new StoreRequests({
      environment,
      leaseSafety,
      lessor,
      mutateOutcome: (each) => bugHooks.outcome(each),
    });
    this.#disk = this.#bugHooks.disk({ world: environment.world, onResult: (_, result) => result });
    this.#storage = options.durable === true ? this.#createStorage() : null;
    this.#durableStore = this.#storage === null ? null : this.#createDurableStore(this.#storage);
    const machine = this.#durableStore ?? new KvStateMachine(undefined, undefined, this.#supportedVersion);
    this.#stateMachine = this.#bugHooks.stateMachine(machine);
    const watchRules = { ...WATCH_RULES, ...this.#bugHooks.watchRules };
    this.#watchReaders = new WatchReaders(environment.member, machine, invariants.watches, watchRules);
    this.#driver = this.#createDriver();
  }

  start(): void {
    if (!this.#bugHooks.servesAtOnce) this.#invariants.watches.onStart(this.#environment.member);
    this.#driver.start();
  }

  onFrame(from: number, frame: Uint8Array): void {
    if (this.#options.probesReads === true) this.#maybeProbeRead();
    this.#driver.onFrame(from, frame);
  }

  /** The odds grow with the time since the last probe, so a member that was down or paused probes soon. */
  #maybeProbeRead(): void {
    const { clock, random } = this.#environment.world;
    const nowUs = clock.monotonicUs();
    if (random.below(PROBE_STREAM, 3 * PROBE_RAMP_US) >= Math.min(nowUs - this.#lastProbeUs, PROBE_RAMP_US)) return;
    this.#lastProbeUs = nowUs;
    this.#driver.read({ type: 'leaseList' });
  }

  onDisk(token: number, result: DiskResult): void {
    const interceptedResult = this.#disk.onResult(token, result);
    if (this.#storage?.onDisk(token, interceptedResult) !== true) this.#driver.onDisk(token, interceptedResult);
  }

  onWake(): void {
    this.#driver.onWake();
  }

  onRequest(id: number, request: Uint8Array): void {
    const reader = new ByteReader(request);
    const isRead = reader.bool();
    const bytes = reader.bytes();
    const decoded = decodeKvRequest(bytes);
    this.#requests.submit(id, decoded, () => (isRead ? this.#driver.read(decoded) : this.#driver.propose(bytes)));
    if (!isRead) this.#injectDuplicateProposal(bytes);
  }

  #injectDuplicateProposal(command: Uint8Array): void {
    const { proposesAgain } = this.#bugHooks;
    if (proposesAgain === 'at once') this.#driver.propose(command);
    if (proposesAgain !== 'later') return;
    if (this.#previousProposal !== null) this.#driver.propose(this.#previousProposal);
    this.#previousProposal = command;
  }

  onControl(command: Control): void {
    if (command.type === 'transferLeadership') this.#driver.transferLeadership(Number(command['to']));
    if (command.type === 'unreachable') this.#driver.onUnreachable(Number(command['peer']));
    if (command.type === 'changeMembership') this.#changeMembership(command);
    if (command.type === 'storeRot') this.#injectBitRot(Number(command['pick']));
    if (command.type === 'reportDamage')
      this.#durableStore?.reportDamage(new PolderError('CorruptStore', 'A checksum has failed.'));
  }

  #injectBitRot(randomValue: number): void {
    // Data written by an older release has no checksums until they are backfilled, so corruption there is undetectable.
    if (this.#durableStore?.openStore?.checksummedEngine.state !== 'complete') return;
    this.#storage?.rot.scheduleCorruption(randomValue);
    this.#invariants.watches.corruptedMembers.add(this.#environment.member);
  }

  #changeMembership(command: Control): void {
    if (this.#options.initial === undefined) return;
    const spares = { lastId: this.#environment.members.length, directoryOf: this.#directoryOf };
    const changes = planChanges(this.#driver.status().configuration, command, spares);
    if (changes.length > 0) this.changeMembership(changes);
  }

  changeMembership(changes: readonly MembershipChange[]): void {
    this.#driver.changeMembership(changes);
  }

  /** Runs one iteration of the member's event loop. */
  turn(): void {
    const nowUs = this.#environment.world.clock.monotonicUs();
    this.#leaseHolder?.beforeTick(nowUs, this.#driver);
    this.#driver.turn();
    const readResult = this.#readState(() => {
      this.#watchReaders.poll();
      this.#runMaintenance(nowUs);
      return true;
    });
    if (readResult === null) this.#watchReaders.reconnect();
  }

  /**
   * Reads the state, bypassing the driver. Returns null if the state is corrupt. The store itself reports the
   * corruption to the driver.
   */
  #readState<Value>(read: () => Value): Value | null {
    if (this.#options.repairs !== true) return read();
    if (this.#driver.status().isRepairing || (this.#durableStore?.damage ?? null) !== null) return null;
    try {
      return read();
    } catch (error) {
      if (isCorruptStore(error)) return null;
      throw error;
    }
  }

  /** Scrubs the store and adds checksums to old data, as a real host does in the background. */
  #runMaintenance(nowUs: number): void {
    const store = this.#options.repairs === true ? (this.#durableStore?.openStore ?? null) : null;
    if (store === null || nowUs < this.#nextMaintenanceUs) return;
    this.#nextMaintenanceUs = nowUs + MAINTENANCE_INTERVAL_US;
    store.checksummedEngine.scrub(MAINTENANCE_BATCH_BYTES);
    store.planChecksumBackfill(MAINTENANCE_BATCH_BYTES);
  }

  status(): StoreStatus {
    const status = this.#driver.status();
    const { member } = this.#environment;
    const stateMachineVersion = this.#stateMachine.rules?.agreed ?? 0;
    return { ...status, member, leads: status.role === 'leader', ready: status.registered, rules: stateMachineVersion };
  }

  viewLog(): LogView {
    return this.#driver.viewLog();
  }

  stateBytes(): Uint8Array | null {
    return this.#readState(() => encodeToBytes((writer) => this.#stateMachine.save(writer)));
  }

  /** Saves or restores the state of the process. */
  serializeFields(field: FieldSerializer): void {
    this.#requests.serializeFields(field);
    this.#previousProposal = field(orNull(bytes), this.#previousProposal);
    this.#nextMaintenanceUs = field(varint, this.#nextMaintenanceUs);
    this.#lastProbeUs = field(varint, this.#lastProbeUs);
    this.#leaseHolder?.serializeFields(field);
    this.#storage?.serializeFields(field);
    serializeNested(field, this.#driver);
  }

  override load(reader: ByteReader): void {
    super.load(reader);
    this.#watchReaders.reconnect();
  }

  #createStorage(): FileStorage {
    return new FileStorage({
      submit: (token, operation) => this.#disk.world.disk.submit(token, operation),
      onResult: (token, result) => this.#driver.onDisk(token, result),
      splitTransaction: this.#bugHooks.transactionsOf,
    });
  }

  #createDurableStore(storage: FileStorage): ObservedDurableKv {
    const { maxOverlayBytes } = this.#options;
    const integrityRules = { ...INTEGRITY_RULES, ...this.#bugHooks.integrityRules };
    const optionalSettings = omitUndefined({ maxOverlayBytes, supportedRules: this.#supportedVersion });
    return new ObservedDurableKv(this.#environment.member, this.#invariants, {
      storage,
      integrityRules,
      ...optionalSettings,
    });
  }

  /** The highest state machine version that this member supports. The API calls this version "rules". */
  get #supportedVersion(): number | undefined {
    return this.#options.supportedRules?.(this.#environment.member);
  }

  #createTimekeeper(): Timekeeper<KvResult, KvRequest, KvResult> {
    const { supportedRules: supportOf } = this.#options;
    if (supportOf === undefined) return this.#lessor;
    return new RulesUpgrade({ stateMachine: this.#stateMachine, peers: { supportOf }, timekeeper: this.#lessor });
  }

  #createDriver(): Driver<Message, KvResult, KvRequest, KvResult> {
    const { member, directory: directoryId, stop } = this.#environment;
    const { snapshotEntries = 10_000, trailingEntries = 1_000 } = this.#options;
    const { segmentBytes, observer, snapshotBytes, trailingBytes } = this.#options;
    const { clock } = this.#environment.world;
    const clients: ClientPort<KvResult, KvResult> = {
      onProposed: (driverId, outcome) => this.#requests.respond(driverId, outcome),
      onRead: (driverId, outcome) => this.#onRead(driverId, outcome),
      onChanged: (_, outcome) => {
        if (outcome.type === 'changed') this.#invariants.onMembershipChanged();
      },
      onStarted: () => {},
      onStopped: stop,
    };
    return new Driver({
      member,
      directory: this.#bugHooks.directory(directoryId),
      world: this.#disk.world,
      logRules: { ...LOG_RULES, ...this.#bugHooks.logRules },
      codec: this.#protocol.codec,
      queryCodec: requestCodec,
      createReplica: (outbox) => this.#createCheckedReplica(outbox),
      stateMachine: new ObservedStateMachine(member, this.#invariants, this.#stateMachine, (result) =>
        this.#checkers.onResult(result),
      ),
      timekeeper: this.#createTimekeeper(),
      ...(this.#durableStore === null ? {} : { durable: this.#durableStore }),
      checkpoints: this.#options.checkpoints ?? {},
      repairs: this.#options.repairs ?? false,
      isListedAlone: member === 1 && (this.#options.initial ?? this.#environment.members.length) === 1,
      stallRules: this.#bugHooks.stallRules,
      repairRules: this.#bugHooks.repairRules,
      checkpointRules: this.#bugHooks.checkpointRules,
      snapshotRules: this.#bugHooks.snapshotRules,
      clients,
      snapshotEntries,
      trailingEntries,
      ...omitUndefined({
        snapshotPieceBytes: this.#options.snapshotChunkBytes,
        snapshotBytes,
        trailingBytes,
        segmentBytes,
        observer: observer?.(member, () => clock.monotonicUs()),
      }),
    });
  }

  #onRead(driverId: number, outcome: StoreOutcome): void {
    const { member, world } = this.#environment;
    const { guarantees } = this.#checkers;
    const began = guarantees?.endRead(member, driverId);
    if (outcome.type === 'answer') guarantees?.checkRead(member, began, outcome.index);
    const renewalCount = this.#lessor.counts.renewed;
    this.#leaseHolder?.onRead(world.clock.monotonicUs(), driverId, outcome, this.#driver);
    this.#requests.respond(driverId, outcome);
    if (began !== undefined && this.#lessor.counts.renewed > renewalCount)
      guarantees?.checkRenewal(member, began, this.#driver.status());
  }

  #createCheckedReplica(outbox: Outbox<Message>): Replica<Message> {
    const { member, files: disk } = this.#environment;
    const { guarantees } = this.#checkers;
    if (guarantees === undefined || disk === undefined) return this.#createReplica(outbox);
    return guarantees.observe(member, { disk, prefix: '' }, outbox, (checked) => this.#createReplica(checked));
  }

  #createReplica(outbox: Outbox<Message>): Replica<Message> {
    const { member, members, directory: directoryId, world } = this.#environment;
    const {
      initial: initialCount = members.length,
      leaseReads = false,
      rules,
      snapshotChunkBytes,
      startedWith,
    } = this.#options;
    const { timing = FAST_TIMING } = this.#options;
    const { outbox: wrapOutbox, replica: wrapReplica } = this.#bugHooks;
    const replacementRules = { ...REPLACEMENT_RULES, ...this.#bugHooks.replacementRules };
    const invariants = this.#invariants;
    const observedOutbox = wrapOutbox({
      put: (effect) => {
        invariants.onEffect(member, effect);
        outbox.put(effect);
      },
    });
    const replica = this.#protocol.newReplica(
      {
        ...omitUndefined({
          snapshots: snapshotChunkBytes === undefined ? undefined : { chunkBytes: snapshotChunkBytes },
        }),
        member,
        members: startedWith?.(member) ?? (member > initialCount ? [] : members.slice(0, initialCount)),
        directory: this.#bugHooks.directory(directoryId),
        ...(this.#options.autoReplace === true ? { reaches: () => replacementRules.awaits(false) } : {}),
        random: world.random,
        timing,
        leaseReads,
        rules: { ...this.#protocol.rules, ...rules, ...this.#bugHooks.rules },
      },
      observedOutbox,
    );
    const wrapped = wrapReplica(observeReplica(member, invariants, replica), observedOutbox, { member, members });
    // This is the outermost wrapper, so that it also sees events which an injected bug hides from the replica.
    return intercept(wrapped, (event, forward) => {
      if (event.type === 'persisted') invariants.onPersisted(member, event.mark);
      if (event.type === 'tick') this.#superviseSuspectLog(forward);
      forward(event);
    });
  }

  #superviseSuspectLog(step: (event: ReplicaEvent<Message>) => void): void {
    const { member } = this.#environment;
    const { isLogSuspect, leader, configuration } = this.#driver.status();
    if (isLogSuspect !== true) return;
    this.#checkers.onLogSuspect(member);
    if (leader === 0 && this.#checkers.operator.shouldOverride(member, configuration))
      step({ type: 'control', command: { type: 'trustLog' } });
  }
}

const requestCodec: Codec<KvRequest> = {
  encode: (writer, request) => writer.bytes(encodeKvRequest(request)),
  decode: (reader) => decodeKvRequest(reader.bytes()),
};
