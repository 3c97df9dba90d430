/**
 * A replica of the leaderless registers (SPEC.md). It receives events and returns effects; it has no clock, disk,
 * socket or randomness. It coordinates the requests of its clients and stores versions for the other members.
 *
 * In this file, `directory` and `addressee` are IDs of data directories. `rules` are switches for the protocol's safety
 * measures, which tests turn off to inject bugs.
 */
import { unreachable } from '../base/assert.ts';
import type { VectorClock } from '../clocks/index.ts';
import { bool, type FieldSerializer, SerializableState, serializeNested } from '../consensus/codecs.ts';
import type { Membership } from '../consensus/epochs.ts';
import { AntiEntropy } from './anti-entropy.ts';
import { Audit } from './audit.ts';
import type { ClockState } from './clock-skew-monitor.ts';
import { Coordinator } from './coordinator.ts';
import type { ClockReadings, RegisterEvent, RegisterOutbox } from './effects.ts';
import type { CheckpointPiece } from './feed.ts';
import type { RegisterMessage } from './message.ts';
import type { RegistersOptions } from './options.ts';
import { readPage } from './range.ts';
import type { RegisterRecord } from './record.ts';
import { type Continuation, type Counters, RegistersContext } from './registers-context.ts';
import { rejectionOutcome } from './request.ts';
import { siblingValues } from './siblings.ts';
import type { DurableSummary } from './store.ts';
import { compareTags, laterTag, type Sibling, type Tag, type Version } from './version.ts';

export interface RegistersStatus {
  readonly started: boolean;
  readonly membership: Membership;
  /** The voters that are known to count in the current epoch's quorums. */
  readonly voting: readonly number[];
  /** Whether this member counts in quorums. */
  readonly joined: boolean;
  /** Whether every peer has recorded the ID of this member's data directory. */
  readonly bound: boolean;
  /** Number of keys, including those with only a tombstone. */
  readonly records: number;
  /** Number of versions that are waiting for their causal dependencies. */
  readonly uncovered: number;
  readonly vector: VectorClock;
  /** The highest tag (version timestamp) of all garbage-collected tombstones. */
  readonly collectedThrough: Tag | null;
  /** Number of tombstones that were garbage-collected. */
  readonly collected: number;
  /** Number of versions that arrived after a newer version of the same key. */
  readonly superseded: number;
  readonly hintBacklog: number;
  /** Number of requests in flight. */
  readonly underway: number;
  /** Staleness bound: this member has every write older than this. Null if the bound is unknown. */
  readonly stalenessMs: number | null;
  /**
   * `ahead` or `behind` if this member's wall clock differs from a majority of clocks by more than the drift limit. The
   * clock is then not used to timestamp writes.
   */
  readonly clock: ClockState;
  /** Members suspected to be down. No tombstone is collected until they are back (zoo rule G12). */
  readonly away: readonly number[];
  readonly counters: Readonly<Counters>;
}

/**
 * One member's replica. It rejects requests and ignores messages until the `start` event. The host must deliver a
 * `persisted` event after every sync.
 */
export class Registers extends SerializableState {
  readonly #context: RegistersContext;
  readonly #antiEntropy: AntiEntropy;
  readonly #coordinator: Coordinator;
  readonly #audit: Audit;
  #isStarted = false;

  constructor(options: RegistersOptions, outbox: RegisterOutbox) {
    super();
    const onDurable = (record: RegisterRecord, continuation: Continuation): void =>
      this.#onDurable(record, continuation);
    this.#context = new RegistersContext(options, outbox);
    this.#antiEntropy = new AntiEntropy(this.#context, onDurable);
    this.#coordinator = new Coordinator(this.#context, this.#antiEntropy, onDurable);
    this.#audit = new Audit(this.#context, onDurable);
  }

  /** Identifies the store in each message, together with the sender's epoch. */
  get storeId(): number {
    return this.#context.storeId;
  }

  step(now: ClockReadings, event: RegisterEvent): void {
    this.#context.now = now;
    switch (event.type) {
      case 'start':
        this.#isStarted = true;
        this.#context.start(event.boot, event.records, (record, continuation) => this.#onDurable(record, continuation));
        if (this.#context.membership.epoch > 0) this.#antiEntropy.onMembershipChanged();
        return this.#tick();
      case 'move':
        if (!this.#isStarted) return;
        return this.#context.changeMembership(event.membership, (record, continuation) =>
          this.#onDurable(record, continuation),
        );
      case 'receive':
        if (this.#isStarted && this.#isAddressedToSelf(event)) this.#onReceive(event);
        return;
      case 'request':
        if (this.#isStarted) return this.#coordinator.onRequest(event.id, event.request);
        return this.#context.respond(event.id, rejectionOutcome(event.request, 'Starting'));
      case 'cancel':
        return this.#coordinator.cancel(event.id);
      case 'failed':
        return this.#coordinator.failAll();
      case 'tick':
        if (this.#isStarted) this.#tick();
        return;
      case 'persisted':
        return this.#context.onPersisted(event.mark, (record, continuation) => this.#onDurable(record, continuation));
      default:
        return unreachable(event);
    }
  }

  /** Returns the monotonic time at which the replica needs its next tick. */
  deadlineUs(): number {
    if (!this.#isStarted) return Number.POSITIVE_INFINITY;
    return Math.min(this.#antiEntropy.deadlineUs(), this.#coordinator.deadlineUs(), this.#audit.deadlineUs());
  }

  get epoch(): number {
    return this.#context.membership.epoch;
  }

  status(): RegistersStatus {
    const { store, counters } = this.#context;
    return {
      started: this.#isStarted,
      membership: this.#context.membership,
      voting: this.#antiEntropy.activeVoters(),
      joined: store.countsInQuorum,
      bound: this.#antiEntropy.isKnownToAllPeers,
      records: store.keyCount,
      uncovered: store.awaitingDependenciesCount,
      vector: store.vector,
      collectedThrough: store.collectedThrough,
      collected: store.collectedCount,
      superseded: store.supersededCount,
      hintBacklog: this.#antiEntropy.hintBacklog,
      underway: this.#coordinator.inFlightCount,
      stalenessMs: this.#antiEntropy.stalenessMs(),
      clock: this.#context.clockState,
      away: this.#antiEntropy.suspectedPeers(),
      counters: { ...counters },
    };
  }

  /** Returns the highest tag (version timestamp) that this member has seen for the key. */
  highestTag(key: string): Tag | null {
    const { store } = this.#context;
    // A deleted key may have had a later tombstone that has since been collected.
    return laterTag(store.tagFloor(key), store.newestVersion(key)?.value === null ? store.collectedThrough : null);
  }

  /** Starts a checkpoint of the store. No log write may be pending, so that the store matches the log. */
  beginCheckpoint(): void {
    this.#context.store.beginCheckpoint();
  }

  get isCheckpointing(): boolean {
    return this.#context.store.isCheckpointing;
  }

  /** Returns the next piece of the checkpoint, of about `sizeBytes`. */
  readCheckpoint(sizeBytes: number): CheckpointPiece & { readonly isLast: boolean } {
    return this.#context.store.readCheckpoint(sizeBytes);
  }

  /** Returns the state that must survive a restart. */
  memory(): DurableSummary {
    return this.#context.store.durableSummary();
  }

  /** Returns the key's concurrent values at this member, visible or not, latest first. */
  siblings(key: string): readonly Sibling[] {
    return siblingValues(this.#context.store.siblings(key, false));
  }

  /** Returns a serialization of the current versions. Idle members with the same data have the same digest. */
  digest(): Uint8Array {
    return this.#context.store.digest();
  }

  #tick(): void {
    this.#antiEntropy.tick();
    this.#coordinator.tick();
    this.#audit.tick();
  }

  #isAddressedToSelf({ epoch, addressee, message }: Extract<RegisterEvent, { type: 'receive' }>): boolean {
    const { directory, rules, membership } = this.#context;
    if (rules.separatesEpochs && epoch !== membership.epoch) return false;
    return message.type === 'join' || !rules.knowsGoneDirectories || addressee === directory;
  }

  #onReceive({ from, directory, addressee, message }: Extract<RegisterEvent, { type: 'receive' }>): void {
    const { store, rules, peers } = this.#context;
    if (!peers.includes(from)) return;
    if (rules.knowsGoneDirectories && store.isRetired(directory)) return;
    if (message.type === 'join') return this.#antiEntropy.onJoin(from, directory, addressee, message);
    // Handle `prove` before the next check: it can arrive before this member knows the peer's directory ID.
    if (message.type === 'prove') return this.#antiEntropy.sendJoin(from, message.proof);
    if (rules.knowsGoneDirectories && store.boundDirectory(from) !== directory) return;
    const hasVersion = message.type === 'push' || message.type === 'store';
    if (hasVersion && !this.#antiEntropy.canDetectStale(from)) return;
    this.#onMessage(from, directory, message);
  }

  #onMessage(from: number, directory: number, message: Exclude<RegisterMessage, { type: 'join' | 'prove' }>): void {
    switch (message.type) {
      case 'bound':
        return this.#antiEntropy.onJoinAcknowledged(from, message.joined);
      case 'query':
        return this.#onQuery(from, message.operation, message.round, message.key);
      case 'queried':
        return this.#coordinator.onQueryReply(from, directory, message);
      case 'list':
        return this.#onList(from, message);
      case 'listed':
        return this.#coordinator.onListReply(from, directory, message);
      case 'store':
        return this.#onStore(from, message.operation, message.round, message.version);
      case 'stored':
        return this.#coordinator.onStoreReply(from, directory, message);
      case 'push':
        return this.#antiEntropy.onPush(from, message.version);
      case 'pushed':
        return this.#antiEntropy.onPushAck(from, message.origin, message.sequence);
      case 'weak':
        return this.#audit.onWeakWrite(message.version);
      case 'pull':
        return this.#antiEntropy.onPull(from, message);
      case 'delta':
        return this.#antiEntropy.onDelta(from, message);
      case 'audit':
        return this.#audit.onAudit(from, message);
      case 'repair':
        return this.#audit.onRepair(from, message);
      case 'deleted':
        return this.#audit.onDeleted(from, message);
      default:
        return unreachable(message);
    }
  }

  #onQuery(from: number, operation: number, round: number, key: string): void {
    const { store } = this.#context;
    const quorumFields = { votes: store.countsInQuorum, bindings: this.#context.bindings() };
    const keyState = { version: store.newestVersion(key), floor: store.tagFloor(key) };
    this.#context.send(from, { type: 'queried', operation, round, ...keyState, ...quorumFields });
  }

  #onList(requester: number, { operation, round, prefix, after }: Extract<RegisterMessage, { type: 'list' }>): void {
    const { store, limits } = this.#context;
    const quorumFields = { votes: store.countsInQuorum, bindings: this.#context.bindings() };
    const page = readPage(store, prefix, after, limits.pageKeys);
    this.#context.send(requester, { type: 'listed', operation, round, page, ...quorumFields });
  }

  #onStore(requester: number, operation: number, round: number, version: Version): void {
    if (version.dot === null) return;
    const { store } = this.#context;
    this.#context.observeTag(version.tag);
    if (store.hasSeen(version)) return this.#sendStored(requester, operation, round, version);
    const record = { type: 'install', versions: [version], vector: null } as const;
    this.#context.persist(record, { type: 'stored', to: requester, operation, round }, (durableRecord, continuation) =>
      this.#onDurable(durableRecord, continuation),
    );
  }

  #sendStored(to: number, operation: number, round: number, version: Version): void {
    const { store } = this.#context;
    const localVersion = store.durableVersion(version.key);
    const newer = compareTags(localVersion?.tag ?? null, version.tag) > 0 ? localVersion : null;
    const quorumFields = { votes: store.countsInQuorum, bindings: this.#context.bindings() };
    this.#context.send(to, { type: 'stored', operation, round, newer, ...quorumFields });
  }

  /** Runs the continuation of a record that is now durable and applied. */
  #onDurable(record: RegisterRecord, continuation: Continuation): void {
    const version = record.type === 'install' ? record.versions[0] : undefined;
    switch (continuation.type) {
      case 'nothing':
        break;
      case 'stored':
        if (version !== undefined)
          this.#sendStored(continuation.to, continuation.operation, continuation.round, version);
        break;
      case 'pushed':
        if (version !== undefined) this.#antiEntropy.acknowledge(continuation.to, version);
        break;
      case 'bound':
        this.#antiEntropy.onBindingDurable(continuation.to);
        break;
      case 'moved':
        this.#antiEntropy.onMembershipChanged();
        this.#coordinator.onMembershipChanged();
        break;
      case 'logged':
        if (version !== undefined) this.#coordinator.onLogged(continuation.operation, continuation.round, version);
        break;
      default:
        return unreachable(continuation);
    }
    if (record.type === 'joined') this.#coordinator.onJoined();
    this.#coordinator.onApplied();
  }

  serializeFields(field: FieldSerializer): void {
    this.#isStarted = field(bool, this.#isStarted);
    for (const part of [this.#context, this.#antiEntropy, this.#coordinator, this.#audit]) serializeNested(field, part);
  }
}
