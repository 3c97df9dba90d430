/** The state that all parts of one replica share: options, store, clocks, counters, and the outbox for effects. */

import { assert, defined } from '../base/assert.ts';
import { type ByteReader, utf8 } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';
import { compareHybridTimes, successorOf } from '../clocks/hybrid-clock.ts';
import { HybridClock, type HybridTime, VectorClock } from '../clocks/index.ts';
import {
  bool,
  type FieldSerializer,
  json,
  list,
  record,
  SerializableState,
  serializeNested,
  varint,
} from '../consensus/codecs.ts';
import { NEGLIGIBLE_BYTES } from '../consensus/congestion-window.ts';
import { initialMembership, type Membership } from '../consensus/epochs.ts';
import type { WriteSequenceNumber } from '../consensus/replica.ts';
import { REPLACE_JOURNAL_ADVICE } from '../log/index.ts';
import { detach } from './arena.ts';
import { laterTime } from './causal-context.ts';
import { ClockSkewMonitor, type ClockState } from './clock-skew-monitor.ts';
import type { ClockReadings, RegisterOutbox } from './effects.ts';
import { Liveness } from './liveness.ts';
import type { RegisterMessage } from './message.ts';
import {
  type Bucket,
  configurationId,
  DEFAULT_TURN_KEYS,
  MAX_DRIFT_MS,
  majoritySize,
  REGISTER_LIMITS,
  REGISTER_TIMING,
  type RegisterLimits,
  type RegistersOptions,
  type RegisterTiming,
} from './options.ts';
import { type InitialRecord, initialRecord, REGISTER_RECORD, type RegisterRecord } from './record.ts';
import type { FailureCode, RegisterOutcome } from './request.ts';
import { REGISTER_RULES, type RegisterRules } from './rules.ts';
import { Store } from './store.ts';
import { formatOrigin, isExpired, PAGE_BYTES, type Tag, type Version } from './version.ts';

const CORRELATION_IDS_PER_BOOT = 2 ** 32;
const CORRELATION_IDS_PER_MS = 2 ** 10;

/** What to do after a record is durable and applied. */
export type Continuation =
  | { readonly type: 'nothing' }
  /** Acknowledges a coordinator's request to store a version. */
  | { readonly type: 'stored'; readonly to: number; readonly operation: number; readonly round: number }
  /** Acknowledges a version that a peer pushed. */
  | { readonly type: 'pushed'; readonly to: number }
  /** Acknowledges a peer's join, now that the peer's data directory ID is recorded. */
  | { readonly type: 'bound'; readonly to: number }
  /** Continues a pull, or completes a `sync`, now that a page is durable. */
  | { readonly type: 'pulled'; readonly from: number; readonly isLast: boolean; readonly endsSync: boolean }
  /** Tells the sweep that its last record is durable. */
  | { readonly type: 'swept' }
  /** Ends the distrust in a suspect log. */
  | { readonly type: 'trusted' }
  /** Notifies the other parts of the replica of a membership change. */
  | { readonly type: 'moved' }
  /** Resumes a request whose version is now durable locally. */
  | { readonly type: 'logged'; readonly operation: number; readonly round: number };

export type OnDurable = (record: RegisterRecord, continuation: Continuation) => void;

export interface Counters {
  unknownOutcomes: number;
  readRepairs: number;
  /** Number of clock readings and received tags that were rejected because of clock drift. */
  driftRefusals: number;
  /** Number of strong requests that fell back to a weaker level. */
  degraded: number;
  /** Number of strong reads that failed because they kept finding newer versions. */
  contended: number;
  /** Number of requests that waited for this member to catch up with their session token. */
  waits: number;
  hintsDelivered: number;
  hintsDropped: number;
  auditRepairs: number;
  malformedTokens: number;
  /** Number of join messages that were rejected because the sender has different initial data. */
  foreignJoins: number;
  /** Number of expired values that this member has removed. */
  expired: number;
}

export const COUNTERS = [
  'unknownOutcomes',
  'readRepairs',
  'driftRefusals',
  'degraded',
  'contended',
  'waits',
  'hintsDelivered',
  'hintsDropped',
  'auditRepairs',
  'malformedTokens',
  'foreignJoins',
  'expired',
] as const satisfies readonly (keyof Counters)[];

interface PendingRecord {
  /** The record is durable once the log reports this number. */
  readonly writeSequence: WriteSequenceNumber;
  readonly record: RegisterRecord;
  readonly continuation: Continuation;
}

const PENDING_RECORD_CODEC = record<PendingRecord>({
  writeSequence: varint,
  record: REGISTER_RECORD,
  continuation: json(),
});

/** The IDs under which this store is accepted. The first of each list is the one that this member uses. */
interface StoreIds {
  readonly inMessages: readonly [number, ...number[]];
  /** For session tokens and causal contexts. */
  readonly inTokens: readonly [number, ...number[]];
}

export class RegistersContext extends SerializableState {
  readonly member: number;
  /** The ID of this member's data directory. */
  readonly directory: number;
  /** Identifies this member and its data directory in write IDs (dots). */
  readonly origin: string;
  readonly timing: RegisterTiming;
  readonly limits: RegisterLimits & { readonly turnKeys: number };
  /** The protocol's decisions, which tests replace to inject bugs. */
  readonly rules: RegisterRules;
  readonly waitsForJoin: boolean;
  readonly store: Store;
  readonly clockSkew: ClockSkewMonitor;
  readonly liveness: Liveness;
  #clock: HybridClock;
  readonly counters = Object.fromEntries(COUNTERS.map((name) => [name, 0])) as unknown as Counters;
  readonly #initialMembership: Membership;
  /** The other members, in ascending order. */
  #peers: readonly number[] = [];
  #ids!: StoreIds;
  #hasReplayed = false;
  readonly #options: RegistersOptions;
  /** The warnings that were given. They are not saved, because they do not affect the protocol. */
  readonly #warnings = new Set<string>();
  #lastClockState: ClockState = 'trusted';
  readonly bucketsChecksum: number;
  /** The newest membership epoch written to the log. Its record may not be durable yet. */
  #loggedEpoch = 0;
  readonly #initialRecord: InitialRecord | null;
  readonly #buckets: readonly Bucket[];
  readonly #maxDriftMs: number;
  readonly #outbox: RegisterOutbox;
  now: ClockReadings = { monotonicUs: 0, wallMs: 0 };
  /** The incarnation number: how many times this member has started. */
  boot = 0;
  /** The wall-clock time at which this process started. */
  startWallMs = 0;
  /** The latest time in the log at the start. */
  #loggedTimeMs = 0;
  #lastWriteSequence: WriteSequenceNumber = 0;
  #pendingRecords: PendingRecord[] = [];
  #lastDotSequence = 0;
  #correlationIdCount = 0;
  /** Whether the log may lack this member's last dots, and none has been used since the start. */
  #expectsLostDots = false;
  /** For each key, the latest timestamp among this member's versions that are still being logged. */
  #issuedTimes = new Map<string, HybridTime>();

  constructor(options: RegistersOptions, outbox: RegisterOutbox) {
    super();
    const { member, members, directory } = options;
    assert(directory > 0, 'a data directory has an id');
    this.member = member;
    this.#initialMembership = initialMembership(members);
    this.directory = directory;
    this.origin = formatOrigin(member, directory);
    this.timing = options.timing ?? REGISTER_TIMING;
    const limits = { turnKeys: DEFAULT_TURN_KEYS, ...REGISTER_LIMITS, ...options.limits };
    this.limits = { ...limits, pageKeys: Math.min(limits.pageKeys, limits.turnKeys) };
    this.rules = options.rules ?? REGISTER_RULES;
    this.waitsForJoin = options.waitsUntilJoined ?? false;
    this.#buckets = [...(options.buckets ?? [])].sort((a, b) => b.prefix.length - a.prefix.length);
    this.bucketsChecksum = crc32c(
      utf8(JSON.stringify(this.#buckets.map(({ prefix, admits }) => `${admits} ${prefix}`).sort())),
    );
    this.#options = options;
    const keepsSiblings = (key: string): boolean => this.policyFor(key) === 'siblings';
    this.#initialRecord = initialRecord(options.initial ?? new Map(), keepsSiblings);
    this.#maxDriftMs = options.maxDriftMs ?? MAX_DRIFT_MS;
    this.#outbox = outbox;
    this.store = new Store(this.rules, {
      ...this.limits,
      keepsSiblings,
      hashSeed: options.hashSeed ?? options.directory,
    });
    this.clockSkew = new ClockSkewMonitor({ majority: majoritySize(this.voters), maxDriftMs: this.#maxDriftMs });
    this.liveness = new Liveness(this.timing);
    this.#clock = this.#newClock();
    this.#applyMembership();
  }

  get membership(): Membership {
    return this.store.membership ?? this.#initialMembership;
  }

  get members(): readonly number[] {
    return this.membership.members;
  }

  get peers(): readonly number[] {
    return this.#peers;
  }

  get voters(): readonly number[] {
    return this.membership.voters;
  }

  /** Whether this member counts towards quorums in the current membership epoch. */
  get countsInQuorum(): boolean {
    return this.store.countsInQuorum || !this.rules.joinsFirst;
  }

  /** 1 for a voter, 0 for a learner. */
  get ownQuorumWeight(): 0 | 1 {
    return this.voters.includes(this.member) ? 1 : 0;
  }

  get ids(): StoreIds {
    return this.#ids;
  }

  /** Whether the record of a later epoch is still being logged. */
  get isChangingMembership(): boolean {
    return this.#loggedEpoch > this.membership.epoch;
  }

  /** Adopts a newer membership. The current one stays in effect until the `move` record is durable. */
  changeMembership(membership: Membership, onDurable: OnDurable): void {
    const isLater = membership.epoch > Math.max(this.#loggedEpoch, this.membership.epoch);
    // A membership that removes this member is ignored: the member will shut down soon.
    if (!isLater || !membership.members.includes(this.member)) return;
    this.#loggedEpoch = membership.epoch;
    this.persist({ type: 'move', membership }, { type: 'moved' }, onDurable);
  }

  #applyMembership(): void {
    const { first, members, voters } = this.membership;
    this.#peers = members.filter((id) => id !== this.member);
    this.#ids = this.#computeIds(first);
    this.clockSkew.setVoters(voters, majoritySize(voters));
  }

  /** The id with the buckets is that of a store without an `upgrade` record, which a peer may still have. */
  #computeIds(initialMembers: readonly number[]): StoreIds {
    const { upgrade } = this.store;
    const id = configurationId(initialMembers);
    const clusterId = crc32c(utf8(`${id} ${this.#options.cluster ?? ''}`));
    const idWithBuckets = configurationId(initialMembers, this.#buckets);
    if (upgrade === null) return { inMessages: [idWithBuckets, id], inTokens: [idWithBuckets, clusterId] };
    if (upgrade.formerId === null) return { inMessages: [id, idWithBuckets], inTokens: [clusterId] };
    const formerIds = [upgrade.formerId, idWithBuckets];
    return { inMessages: [id, ...formerIds], inTokens: [clusterId, ...formerIds] };
  }

  /** Records that this store uses today's formats, before it writes any, and which id its older tokens have. */
  #upgrade(onDurable: OnDurable): void {
    if (this.store.upgrade !== null) return;
    const upgradeRecord = { type: 'upgrade', upgrade: { formerId: this.#ids.inMessages[0] } } as const;
    this.#apply(upgradeRecord);
    this.persist(upgradeRecord, { type: 'nothing' }, onDurable);
  }

  warn(message: string): void {
    if (!this.#warnings.has(message)) this.#options.onWarning?.(message);
    this.#warnings.add(message);
  }

  get isOutOfMemory(): boolean {
    return this.#options.isOutOfMemory?.() === true;
  }

  /** Whether another message to the peer would have to wait. */
  isLinkFull(peer: number): boolean {
    return this.#options.getFreeBytes?.(peer) === 0;
  }

  /** Returns the size at which a page for the peer ends, so that it does not hold up a narrow link. */
  getPageBytes(peer: number): number {
    return Math.max(NEGLIGIBLE_BYTES, Math.min(PAGE_BYTES, this.#options.getFreeBytes?.(peer) ?? PAGE_BYTES));
  }

  /** Returns the policy of the key's bucket. */
  policyFor(key: string): Bucket['admits'] {
    return this.#buckets.find(({ prefix }) => key.startsWith(prefix))?.admits ?? 'any';
  }

  /** Whether any key that starts with `prefix` keeps siblings. */
  hasSiblings(prefix: string): boolean {
    if (this.policyFor(prefix) === 'siblings') return true;
    return this.#buckets.some((bucket) => bucket.admits === 'siblings' && bucket.prefix.startsWith(prefix));
  }

  /** Returns the directory id of each member, in the order of `members`, or 0 where it is unknown. */
  bindings(): number[] {
    return this.members.map((id) => (id === this.member ? this.directory : this.store.boundDirectory(id)));
  }

  /**
   * Takes one bounded step of recovery. Returns false if it must be called again with the same record. Null stands for
   * the end of the log.
   */
  replay(record: RegisterRecord | null): boolean {
    if (this.store.isDelivering && record?.type !== 'checkpoint') {
      this.store.deliver();
      return false;
    }
    if (record === null) return true;
    this.#hasReplayed = true;
    this.store.apply(record);
    return true;
  }

  /**
   * Recovers from the log. Initial data can safely be applied before it is durable, because a restart would recreate
   * the same data.
   */
  start(boot: number, records: readonly RegisterRecord[], onDurable: OnDurable): void {
    this.boot = boot;
    this.startWallMs = this.now.wallMs;
    for (const record of [...records, null]) while (!this.replay(record));
    if (!this.#hasReplayed && this.#initialRecord !== null) {
      this.store.apply(this.#initialRecord);
      this.persist(this.#initialRecord, { type: 'nothing' }, onDurable);
    }
    this.#applyMembership();
    this.store.resetCounters();
    this.#loggedTimeMs = Math.max(this.store.latestTagMs, this.store.collectedThrough?.time.physicalMs ?? 0);
    this.#upgrade(onDurable);
    this.#checkBuckets();
    this.#lastDotSequence = this.store.lastSequence(this.member, this.directory);
  }

  #checkBuckets(): void {
    const key = this.store.findBucketMismatch();
    if (key === null) return;
    const problem = `The key ${JSON.stringify(key)} was written with different buckets.`;
    if (!this.store.isInitialKey(key))
      return this.warn(`${problem} Reads of such keys fail until they are written again, or the buckets are restored.`);
    throw new PolderError(
      'BucketMismatch',
      `${problem} Which keys keep siblings is fixed for initial keys: restore the earlier buckets.`,
    );
  }

  /**
   * Sends a message once the log is durable up to write sequence number `requiredSeq`. The message is addressed to the
   * peer's current data directory ID, so that the peer ignores the message if its directory has been replaced.
   */
  send(
    to: number,
    message: RegisterMessage,
    requiredSeq: WriteSequenceNumber = 0,
    toDirectoryId = this.store.boundDirectory(to),
  ): void {
    if (toDirectoryId === 0 && message.type !== 'join') return;
    this.#outbox.put({
      type: 'send',
      to,
      epoch: this.membership.epoch,
      addressee: toDirectoryId,
      message,
      after: this.rules.logsFirst ? requiredSeq : 0,
    });
  }

  /**
   * Returns an ID for a request, which the reply echoes. A late reply must not match a request of a later process. The
   * boot number repeats if the log loses its tail, and the clock can be set back, so the IDs depend on both.
   */
  nextCorrelationId(): number {
    const firstId = this.boot * CORRELATION_IDS_PER_BOOT + Math.floor(this.startWallMs) * CORRELATION_IDS_PER_MS;
    // The modulus keeps the IDs safe integers, whatever the clock shows.
    return (firstId % 2 ** 52) + ++this.#correlationIdCount;
  }

  respond(id: number, outcome: RegisterOutcome): void {
    this.#outbox.put({ type: 'answer', id, outcome, after: 0 });
  }

  /** Logs a record. Once it is durable, it is applied to the store and `onDurable` is called. */
  persist(record: RegisterRecord, continuation: Continuation, onDurable: OnDurable): WriteSequenceNumber {
    const writeSequence = ++this.#lastWriteSequence;
    this.#outbox.put({ type: 'persist', mark: writeSequence, record });
    if (this.rules.logsFirst) this.#pendingRecords.push({ writeSequence, record, continuation });
    else {
      this.#apply(record);
      onDurable(record, continuation);
    }
    return writeSequence;
  }

  onPersisted(durableSequence: WriteSequenceNumber, onDurable: OnDurable): void {
    while ((this.#pendingRecords[0]?.writeSequence ?? Number.POSITIVE_INFINITY) <= durableSequence) {
      const { record, continuation } = defined(this.#pendingRecords.shift(), 'a record is pending');
      this.#apply(record);
      onDurable(record, continuation);
    }
  }

  #apply(record: RegisterRecord): void {
    this.store.apply(record);
    if (record.type === 'move' || record.type === 'upgrade') this.#applyMembership();
    if (record.type !== 'install') return;
    for (const { key, tag } of record.versions) {
      const issuedTime = this.#issuedTimes.get(key);
      if (issuedTime !== undefined && compareHybridTimes(tag.time, issuedTime) >= 0) this.#issuedTimes.delete(key);
    }
  }

  /** Creates a version with this member's next dot (write ID). The version must be logged before it is used. */
  createVersion(key: string, tag: Tag, value: Uint8Array | null, dependencies = VectorClock.empty): Version {
    this.#issuedTimes.set(key, laterTime(this.#issuedTimes.get(key) ?? tag.time, tag.time));
    if (this.#expectsLostDots) this.#skipDots(this.store.lastSequence(this.member, this.directory));
    this.#expectsLostDots = false;
    const dot = { origin: this.origin, sequence: ++this.#lastDotSequence };
    return { key, tag, dot, dependencies, value, siblings: null };
  }

  /** Gives a weak version a dot, so that it can be logged. It keeps its tag and its deadline. */
  makeDurable(weak: Version): Version {
    return { ...weak, ...this.createVersion(weak.key, weak.tag, weak.value) };
  }

  /** Returns the value that a read sees by this member's clock. */
  liveValue(version: Version | null): Uint8Array | null {
    return version?.value == null || isExpired(version, this.now.wallMs) ? null : detach(version.value);
  }

  /** Returns why this member cannot answer a read of the key with this version, or null if it can. */
  findReadFailure(key: string, version: Version | null): FailureCode | null {
    if (version === null) return this.store.hasBucketMismatch(key) ? 'BucketMismatch' : null;
    if (version.expiresAtMs === undefined) return null;
    const mayHaveExpired = this.isClockBehindLog && isExpired(version, this.#loggedTimeMs);
    return mayHaveExpired || this.clockState !== 'trusted' ? 'ClockDrift' : null;
  }

  /**
   * Checks that the log still has every local write that a peer has seen. Those writes were durable before they were
   * sent (REG7 in SPEC.md). If the log has lost its tail, new writes would reuse dots that peers already know.
   */
  checkOwnWrites(peerVector: VectorClock): void {
    if (this.#expectsLostDots) this.#skipDots(peerVector.get(this.origin));
    if (peerVector.get(this.origin) <= this.#lastDotSequence) return;
    throw new PolderError(
      'LostEntries',
      `The registers' log has lost writes that other members have seen (it has ${this.#lastDotSequence} of ` +
        `${peerVector.get(this.origin)}): the disk did not keep synced data. ${REPLACE_JOURNAL_ADVICE}`,
    );
  }

  /** Whether the log had ended before this tag when the member started. */
  didLogEndBefore({ time }: Tag): boolean {
    return this.#loggedTimeMs < time.physicalMs;
  }

  /** Lets this member continue after the dots that its peers report, as long as it has used no new one. */
  expectLostDots(): void {
    this.#expectsLostDots = true;
  }

  #skipDots(sequence: number): void {
    this.#lastDotSequence = Math.max(this.#lastDotSequence, sequence);
  }

  get lastDotSequence(): number {
    return this.#lastDotSequence;
  }

  /**
   * Returns a tag (version timestamp) that is later than `dependencyTime`, `floor` and every locally known tag of the
   * key. Returns null if the clock is untrusted, unless `floor` comes from a majority. In that case the successor of
   * `floor` is a correct tag, so no clock is needed (zoo rule G14; see zoo/README.md).
   */
  newTag(key: string, dependencyTime: HybridTime, floor: Tag | null = null, isFromMajority = false): Tag | null {
    const localFloor = this.store.tagFloor(key);
    const highestTag = this.rules.compare(floor, localFloor) >= 0 ? floor : localFloor;
    const minTime = [highestTag?.time ?? dependencyTime, this.#issuedTimes.get(key) ?? dependencyTime].reduce(
      laterTime,
      dependencyTime,
    );
    let time = this.#readClock();
    if (time === null) {
      this.counters.driftRefusals++;
      if (!isFromMajority) return null;
      time = successorOf(minTime);
    }
    if (compareHybridTimes(time, minTime) <= 0) {
      if (!this.rules.allowsSuccessors) return null;
      time = successorOf(minTime);
    }
    return { time, member: this.member, incarnation: this.directory, boot: this.boot };
  }

  #readClock(): HybridTime | null {
    if (this.clockState !== 'trusted') return null;
    const reading = this.#clock.send(this.now.wallMs);
    if (reading.type === 'time') return reading.time;
    // A wrong wall clock has pushed the hybrid clock ahead. Reset the hybrid clock once a majority confirms the
    // corrected time.
    if (!this.clockSkew.isConfirmedAt(this.now)) return null;
    this.#clock = this.#newClock();
    const retry = this.#clock.send(this.now.wallMs);
    return retry.type === 'time' ? retry.time : null;
  }

  #newClock(): HybridClock {
    return new HybridClock({ maxDriftMs: this.rules.boundsDrift ? this.#maxDriftMs : Number.MAX_SAFE_INTEGER });
  }

  /**
   * The state of this member's wall clock. While the clock is untrusted, the member works normally but derives no tags
   * from it.
   */
  get clockState(): ClockState {
    return this.rules.boundsDrift ? this.clockSkew.stateAt(this.now) : 'trusted';
  }

  /**
   * Whether the wall clock shows an earlier time than the log did at the start, and no majority has confirmed it. The
   * log may be the one that is wrong, so this stops only what depends on a deadline. Two trusted clocks can differ by
   * twice the limit.
   */
  get isClockBehindLog(): boolean {
    return this.now.wallMs < this.#loggedTimeMs - 2 * this.#maxDriftMs && !this.clockSkew.isConfirmedAt(this.now);
  }

  /** What operators are told about the wall clock. */
  get reportedClockState(): ClockState {
    const { clockState } = this;
    return clockState === 'trusted' && this.isClockBehindLog ? 'behind' : clockState;
  }

  /** Warns each time that the clock goes wrong. */
  warnAboutClock(): void {
    const state = this.reportedClockState;
    if (state === this.#lastClockState) return;
    this.#lastClockState = state;
    if (state === 'trusted') return;
    const reference = this.clockState === 'trusted' ? 'the writes in its own log' : 'those of most members';
    this.#options.onWarning?.(
      `The clock of this member is ${state === 'ahead' ? 'ahead of' : 'behind'} ${reference}, so requests that depend on it fail with ClockDrift. Set the clock.`,
    );
  }

  /** Logs the durable versions that a comparison with a peer has shown to be missing here. */
  installMissing(versions: readonly Version[], onDurable: OnDurable): void {
    if (versions.length === 0) return;
    for (const { tag } of versions) this.observeTag(tag);
    this.persist({ type: 'install', versions, vector: null }, { type: 'nothing' }, onDurable);
  }

  /**
   * Advances the hybrid clock past a received tag, unless the tag is too far ahead. The version is accepted either way.
   */
  observeTag(tag: Tag): void {
    if (this.#clock.receive(tag.time, this.now.wallMs).type === 'drift') this.counters.driftRefusals++;
  }

  serializeFields(field: FieldSerializer): void {
    serializeNested(field, this.store);
    serializeNested(field, this.#clock);
    serializeNested(field, this.clockSkew);
    serializeNested(field, this.liveness);
    for (const name of COUNTERS) this.counters[name] = field(varint, this.counters[name]);
    this.now = field(json<ClockReadings>(), this.now);
    this.#hasReplayed = field(bool, this.#hasReplayed);
    this.boot = field(varint, this.boot);
    this.startWallMs = field(varint, this.startWallMs);
    this.#loggedTimeMs = field(varint, this.#loggedTimeMs);
    this.#loggedEpoch = field(varint, this.#loggedEpoch);
    this.#lastWriteSequence = field(varint, this.#lastWriteSequence);
    this.#pendingRecords = field(list(PENDING_RECORD_CODEC), this.#pendingRecords);
    this.#lastDotSequence = field(varint, this.#lastDotSequence);
    this.#correlationIdCount = field(varint, this.#correlationIdCount);
    this.#expectsLostDots = field(bool, this.#expectsLostDots);
    this.#issuedTimes = new Map(field(json<[string, HybridTime][]>(), [...this.#issuedTimes]));
  }

  override load(reader: ByteReader): void {
    super.load(reader);
    this.#applyMembership();
  }
}
