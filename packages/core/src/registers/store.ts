/**
 * The versions that a replica holds. The durable part is the result of applying the log's records in order. Weak
 * versions exist only in memory and are lost on restart.
 *
 * Terms:
 * - tag: the timestamp that orders the versions of a key;
 * - dot: the ID of a durable write, made of its origin (the writer's data directory) and a sequence number;
 * - vector: the version vector, which covers the dots of all causally delivered writes;
 * - feed: the keys in the order of their last change, as read by peers and checkpoints.
 */
import { defined, unreachable } from '../base/assert.ts';
import { type ByteReader, type ByteWriter, encodeToBytes } from '../base/bytes.ts';
import { VectorClock } from '../clocks/index.ts';
import {
  type FieldSerializer,
  list,
  mapBy,
  orNull,
  pair,
  SerializableState,
  serializeNested,
  string,
  varint,
  varintOr,
} from '../consensus/codecs.ts';
import type { Membership } from '../consensus/epochs.ts';
import type { Codec } from '../consensus/replica.ts';
import { CHECKPOINT, Checkpoint, type CheckpointPiece, Feed, type FeedPage } from './feed.ts';
import type { Participation } from './message.ts';
import {
  type CollectedTombstone,
  findKey,
  formatDot,
  internVersion,
  KEY_STATE,
  type RegisterRecord,
  type Slot,
  STORE_METADATA,
  type StoreMetadata,
} from './record.ts';
import type { RegisterRules } from './rules.ts';
import { addSiblingVersion, isCollectable, latestTag, type Siblings, toSiblingSet } from './siblings.ts';
import { SortedKeys } from './sorted-keys.ts';
import {
  compareTags,
  covers,
  coversVersion,
  dominatesOrEquals,
  formatOrigin,
  laterTag,
  TAG,
  type Tag,
  VERSION,
  type Version,
} from './version.ts';

/** A summary of the state that must survive a restart. */
export interface DurableSummary {
  readonly vector: VectorClock;
  /** Whether this member has ever counted towards quorums with its current data directory. */
  readonly joined: boolean;
  readonly collectedThrough: Tag | null;
  /**
   * The newest durable tag of each key. Keys with siblings are omitted, because their tags do not order their values.
   */
  readonly tags: ReadonlyMap<string, Tag>;
}

const WEAK_VERSION = orNull(VERSION);
const POSITION = varintOr(-1);
const SLOT: Codec<Slot> = {
  encode: (writer, slot) => {
    KEY_STATE.encode(writer, slot);
    WEAK_VERSION.encode(writer, slot.weak);
    POSITION.encode(writer, slot.feedPosition);
  },
  decode: (reader) => ({
    ...KEY_STATE.decode(reader),
    weak: WEAK_VERSION.decode(reader),
    feedPosition: POSITION.decode(reader),
  }),
};

/** The durable state changes only in `apply`, which must be called in log order. */
export class Store extends SerializableState {
  readonly #rules: RegisterRules;
  readonly #slots = new Map<string, Slot>();
  /** The keys of `#slots`, in sorted order. */
  readonly #sortedKeys = new SortedKeys();
  readonly #feed = new Feed(this.#slots);
  #metadata: StoreMetadata = {
    vector: VectorClock.empty,
    bindings: new Map(),
    gone: new Set(),
    initial: { id: 0, keys: new Set() },
    collectedThrough: null,
    membership: null,
    joinedIn: null,
  };
  /** Versions that are waiting for their causal dependencies, keyed by dot. */
  #awaitingDependencies = new Map<string, Version>();
  /** Keys with a tombstone. */
  #tombstoneKeys = new Set<string>();
  #collectedCount = 0;
  #supersededCount = 0;
  /** The checkpoint in progress, if any. */
  #checkpoint: Checkpoint | null = null;
  /** The cached result of `digest`. Reset to null by every change. */
  #digest: Uint8Array | null = null;

  constructor(rules: RegisterRules) {
    super();
    this.#rules = rules;
  }

  get vector(): VectorClock {
    return this.#metadata.vector;
  }

  get feedEpoch(): number {
    return this.#feed.epoch;
  }

  /** The highest tag of all collected tombstones. A key without a version may have had versions up to this tag. */
  get collectedThrough(): Tag | null {
    return this.#metadata.collectedThrough;
  }

  get collectedCount(): number {
    return this.#collectedCount;
  }

  /** Number of versions that arrived after a newer version of the same key. */
  get supersededCount(): number {
    return this.#supersededCount;
  }

  get keyCount(): number {
    return this.#slots.size;
  }

  get awaitingDependenciesCount(): number {
    return this.#awaitingDependencies.size;
  }

  /** The checksum of the initial data, or 0 if there is none. */
  get initialId(): number {
    return this.#metadata.initial.id;
  }

  get membership(): Membership | null {
    return this.#metadata.membership;
  }

  get #epoch(): number {
    return this.#metadata.membership?.epoch ?? 0;
  }

  /** Whether this member counts towards quorums in the current membership epoch. */
  get countsInQuorum(): boolean {
    return this.#metadata.joinedIn === this.#epoch;
  }

  /** Whether this member has ever counted towards quorums. False for a new data directory. */
  get hasEverJoined(): boolean {
    return this.#metadata.joinedIn !== null;
  }

  /** The epoch in which this member last counted towards quorums, relative to the current epoch. */
  get participation(): Participation {
    if (this.#metadata.joinedIn === null) return 'never';
    if (this.countsInQuorum) return 'now';
    return this.#metadata.joinedIn === this.#epoch - 1 ? 'before' : 'earlier';
  }

  /** Returns the ID of the member's current data directory, or 0 if none is recorded. */
  boundDirectory(member: number): number {
    return this.#metadata.bindings.get(member) ?? 0;
  }

  /** Whether the data directory with this ID was replaced by a newer one. */
  isRetired(directory: number): boolean {
    return this.#metadata.gone.has(directory);
  }

  /** Returns the version that weak and eventual reads see. */
  newestVersion(key: string): Version | null {
    const slot = this.#slots.get(key);
    return slot === undefined ? null : this.#laterVersion(slot.weak, slot.newest);
  }

  durableVersion(key: string): Version | null {
    return this.#slots.get(key)?.newest ?? null;
  }

  /** Returns the version that causal reads see. */
  visibleVersion(key: string): Version | null {
    const slot = this.#slots.get(key);
    if (slot === undefined) return null;
    return this.#rules.readsVisible ? slot.visible : slot.newest;
  }

  siblings(key: string, isCausal: boolean): Siblings {
    const slot = this.#slots.get(key);
    if (slot === undefined) return [];
    return isCausal && this.#rules.readsVisible ? slot.visibleSiblings : slot.siblings;
  }

  /** Returns the newest version or the siblings of each key. */
  currentVersions(): Version[] {
    return [...this.#slots.values()].flatMap(({ newest, weak, siblings }) => {
      const latest = this.#laterVersion(weak, newest);
      return latest === null ? siblings : [latest, ...siblings];
    });
  }

  /** Returns the tag that a new version of the key must exceed. */
  tagFloor(key: string): Tag | null {
    const siblings = this.#slots.get(key)?.siblings ?? [];
    return latestTag(siblings) ?? this.newestVersion(key)?.tag ?? this.#metadata.collectedThrough;
  }

  /** Whether this member knows a writer, either from its recorded directory ID or from one of its writes. */
  knowsOrigin(origin: string): boolean {
    if (this.#metadata.vector.get(origin) > 0) return true;
    const matchesOrigin = (member: number, directory: number) => formatOrigin(member, directory) === origin;
    return [...this.#metadata.bindings].some(([member, directory]) => matchesOrigin(member, directory));
  }

  /** Returns a key whose versions contradict its bucket's sibling setting, or null if there is none. */
  findBucketMismatch(keepsSiblings: (key: string) => boolean): string | null {
    for (const [key, { newest, weak, siblings }] of this.#slots) {
      if (keepsSiblings(key) ? newest !== null || weak !== null : siblings.length > 0) return key;
    }
    return null;
  }

  /** Yields the keys that start with `prefix` and follow `afterKey`, in order. The store must not change meanwhile. */
  *keys(prefix = '', afterKey: string | null = null): Generator<string> {
    for (const key of this.#sortedKeys.keysFrom(afterKey !== null && afterKey > prefix ? afterKey : prefix)) {
      if (!key.startsWith(prefix)) return;
      if (key !== afterKey) yield key;
    }
  }

  /** Whether the store has, or once had, this version or one that replaced it. */
  hasSeen(version: Version): boolean {
    if (version.dot === null) return this.#laterVersion(this.newestVersion(version.key), version) !== version;
    if (this.#isCertainlyNew(version)) return false;
    if (this.#rules.guardsResurrection && covers(this.#metadata.vector, version.dot)) return true;
    return this.#awaitingDependencies.has(formatDot(version));
  }

  /** Whether the key has neither this durable version nor one that replaced it. */
  #isMissing(version: Version): boolean {
    if (version.siblings === null)
      return this.#compareTags(version.tag, this.durableVersion(version.key)?.tag ?? null) > 0;
    const storedSiblings = this.siblings(version.key, false);
    return addSiblingVersion(storedSiblings, version) !== storedSiblings;
  }

  /**
   * Whether a version is missing and is newer than every collected tombstone. Such a version is new even if its dot
   * (write ID) is known: a member that lost its log's tail can reuse a dot. Always false before this member has joined,
   * because it may not know yet what was collected.
   */
  #isCertainlyNew(version: Version): boolean {
    return this.hasEverJoined && this.#compareTags(version.tag, this.collectedThrough) > 0 && this.#isMissing(version);
  }

  /**
   * Whether the version was deleted and its tombstone collected. If so, any message that carries it is stale. A durable
   * version was collected if the vector covers it, yet the store has neither it nor a newer one. A weak version has no
   * dot. It counts as collected if the key has no durable version and `tag <= collectedThrough`.
   */
  wasCollected(version: Version): boolean {
    const { key, tag, dot } = version;
    if (dot === null)
      return this.durableVersion(key) === null && this.#compareTags(tag, this.#metadata.collectedThrough) <= 0;
    return covers(this.#metadata.vector, dot) && this.#isMissing(version) && !this.#isCertainlyNew(version);
  }

  /** Stores a weak version. Returns false if the store has a newer version. */
  putWeak(version: Version): boolean {
    const slot = this.#getOrCreateSlot(version.key);
    if (this.#compareTags(version.tag, this.newestVersion(version.key)?.tag ?? null) <= 0) return false;
    slot.weak = version;
    this.#digest = null;
    return true;
  }

  apply(record: RegisterRecord): void {
    this.#digest = null;
    switch (record.type) {
      case 'install':
        for (const version of record.versions) this.#install(version);
        if (record.vector !== null) this.#metadata.vector = this.#metadata.vector.merge(record.vector);
        return this.#advanceVector();
      case 'initial':
        for (const version of record.versions) this.#install(version);
        this.#metadata.initial = { id: record.id, keys: new Set(record.versions.map(({ key }) => key)) };
        return this.#advanceVector();
      case 'bind':
        return this.#bind(record.member, record.directory);
      case 'joined':
        this.#metadata.joinedIn = this.#epoch;
        return this.advanceCollectedThrough(record.collected);
      case 'collect':
        for (const tombstone of record.tombstones) this.#collectTombstone(tombstone);
        return;
      case 'move':
        this.#metadata.membership = record.membership;
        return;
      case 'checkpoint':
        return this.#restorePiece(record);
      default:
        return unreachable(record);
    }
  }

  // ── checkpoints ───────────────────────────────────────────────────────────────────────────────────────────

  /** Starts a checkpoint. `readCheckpoint` then returns the store as it is now, even if it changes meanwhile. */
  beginCheckpoint(): void {
    this.#checkpoint = new Checkpoint(
      copyMetadata(this.#metadata),
      [...this.#awaitingDependencies.values()],
      this.#feed.length,
    );
  }

  get isCheckpointing(): boolean {
    return this.#checkpoint !== null;
  }

  /** Returns the next piece, of about `sizeBytes`. */
  readCheckpoint(sizeBytes: number): CheckpointPiece & { readonly isLast: boolean } {
    const checkpoint = defined(this.#checkpoint ?? undefined, 'a checkpoint is being read');
    const piece = checkpoint.read(sizeBytes, this.#feed);
    const isLast = checkpoint.isDone;
    if (isLast) this.#checkpoint = null;
    return { ...piece, isLast };
  }

  /** Loads one piece of a checkpoint. The store must hold nothing but other pieces of that checkpoint. */
  #restorePiece({ standing: metadata, uncovered, held: keyStates }: CheckpointPiece): void {
    if (metadata !== null) this.#metadata = copyMetadata(metadata);
    for (const version of uncovered) this.#awaitingDependencies.set(formatDot(version), version);
    for (const keyState of keyStates) {
      const key = defined(findKey(keyState) ?? undefined, 'a checkpoint lists keys that have a version');
      const slot = Object.assign(this.#getOrCreateSlot(key), keyState);
      this.#recordChange(key, slot);
    }
  }

  /** Returns the state that must survive a restart. */
  durableSummary(): DurableSummary {
    const tags = new Map<string, Tag>();
    for (const [key, { newest }] of this.#slots) if (newest !== null) tags.set(key, newest.tag);
    return {
      vector: this.#metadata.vector,
      joined: this.hasEverJoined,
      collectedThrough: this.#metadata.collectedThrough,
      tags,
    };
  }

  /** Called after recovery, so that replayed records are not counted twice. */
  resetCounters(): void {
    this.#collectedCount = 0;
    this.#supersededCount = 0;
  }

  /**
   * Raises `collectedThrough` to a peer's value. A value learned this way is persisted only once, in the `joined`
   * record. After joining, this member takes part in every tombstone collection and logs each of them itself.
   */
  advanceCollectedThrough(tag: Tag | null): void {
    this.#metadata.collectedThrough = laterTag(this.#metadata.collectedThrough, tag);
  }

  /**
   * Returns about `limit` versions from the feed, starting at position `from`. Skips those that `peerVector` covers.
   */
  readFeedPage(from: number, peerVector: VectorClock, limit: number): FeedPage {
    return this.#feed.page(from, peerVector, limit);
  }

  get hasTombstones(): boolean {
    return this.#tombstoneKeys.size > 0;
  }

  /** Returns the tombstones that `stableVector` covers and that are no longer needed. */
  collectableTombstones(stableVector: VectorClock): CollectedTombstone[] {
    const tombstones: CollectedTombstone[] = [];
    for (const key of [...this.#tombstoneKeys].sort(compareCodeUnits)) {
      const { newest, visible, siblings, visibleSiblings } = this.#getOrCreateSlot(key);
      if (this.#rules.keepsInitialTombstones && this.#metadata.initial.keys.has(key)) continue;
      for (const version of siblings) {
        const isOnAllMembers = coversVersion(stableVector, version) && visibleSiblings.includes(version);
        if (isOnAllMembers && isCollectable(siblings, version)) tombstones.push({ key: version.key, tag: version.tag });
      }
      // After a retried deletion, `newest` and `visible` can be different versions with the same tag.
      if (newest === null || newest.value !== null || this.#compareTags(newest.tag, visible?.tag ?? null) !== 0)
        continue;
      if (coversVersion(stableVector, newest)) tombstones.push({ key: newest.key, tag: newest.tag });
    }
    return tombstones;
  }

  #install(version: Version): void {
    if (version.dot === null || this.hasSeen(version)) return;
    const slot = this.#getOrCreateSlot(version.key);
    this.#checkpoint?.savePreimage(slot.feedPosition, slot);
    if (version.siblings !== null) slot.siblings = addSiblingVersion(slot.siblings, version);
    else if (this.#compareTags(version.tag, slot.newest?.tag ?? null) > 0) slot.newest = version;
    else this.#supersededCount++;
    if (slot.weak !== null && this.#compareTags(slot.newest?.tag ?? null, slot.weak.tag) >= 0) slot.weak = null;
    this.#awaitingDependencies.set(formatDot(version), version);
    this.#recordChange(version.key, slot);
  }

  /**
   * Makes all causally ready versions visible, and advances the vector over them. A version is ready if it is next in
   * its origin's sequence and its dependencies have arrived.
   */
  #advanceVector(): void {
    for (let hasAdvanced = this.#awaitingDependencies.size > 0; hasAdvanced; ) {
      hasAdvanced = false;
      for (const [dotId, version] of this.#awaitingDependencies) {
        if (!this.#tryDeliver(version)) continue;
        this.#awaitingDependencies.delete(dotId);
        this.#makeVisible(version);
        hasAdvanced = true;
      }
    }
  }

  /** Returns whether the version is causally ready, and if so, makes the version vector cover it. */
  #tryDeliver({ dot, dependencies }: Version): boolean {
    if (dot === null) return false;
    if (covers(this.#metadata.vector, dot)) return true;
    if (
      dot.sequence !== this.#metadata.vector.get(dot.origin) + 1 ||
      !dominatesOrEquals(this.#metadata.vector, dependencies)
    )
      return false;
    this.#metadata.vector = this.#metadata.vector.tick(dot.origin);
    return true;
  }

  #makeVisible(version: Version): void {
    const slot = this.#getOrCreateSlot(version.key);
    const isOlder = version.siblings === null && this.#compareTags(version.tag, slot.visible?.tag ?? null) <= 0;
    if (isOlder) return;
    this.#checkpoint?.savePreimage(slot.feedPosition, slot);
    const interned = internVersion([slot.newest, ...slot.siblings], version);
    if (interned.siblings === null) slot.visible = interned;
    else slot.visibleSiblings = addSiblingVersion(slot.visibleSiblings, interned);
    this.#recordChange(version.key, slot);
  }

  #bind(member: number, directory: number): void {
    const previousDirectory = this.boundDirectory(member);
    if (previousDirectory !== 0 && previousDirectory !== directory) this.#metadata.gone.add(previousDirectory);
    this.#metadata.bindings.set(member, directory);
  }

  #collectTombstone({ key, tag }: CollectedTombstone): void {
    const slot = this.#slots.get(key);
    if (this.#compareTags(slot?.newest?.tag ?? null, tag) === 0 && slot?.newest?.value === null) {
      this.#checkpoint?.savePreimage(slot.feedPosition, slot);
      this.#remove(key);
      this.#collectedCount++;
      if (slot.weak !== null) this.#getOrCreateSlot(key).weak = slot.weak;
    }
    if (slot !== undefined && slot.siblings.length > 0) this.#collectSibling(key, slot, tag);
    this.#metadata.collectedThrough = laterTag(this.#metadata.collectedThrough, tag);
  }

  #collectSibling(key: string, slot: Slot, tag: Tag): void {
    const tombstone = slot.siblings.find((version) => compareTags(version.tag, tag) === 0);
    if (tombstone === undefined || !isCollectable(slot.siblings, tombstone)) return;
    this.#checkpoint?.savePreimage(slot.feedPosition, slot);
    slot.siblings = slot.siblings.filter((version) => version !== tombstone);
    slot.visibleSiblings = slot.visibleSiblings.filter((version) => version !== tombstone);
    this.#collectedCount++;
    if (slot.siblings.length === 0) this.#remove(key);
    // Move the key to the end of the feed, so that a checkpoint in progress does not read the remaining siblings at
    // the key's old position.
    else this.#recordChange(key, slot);
  }

  #remove(key: string): void {
    this.#slots.delete(key);
    this.#sortedKeys.delete(key);
    this.#tombstoneKeys.delete(key);
  }

  #getOrCreateSlot(key: string): Slot {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = { newest: null, visible: null, weak: null, siblings: [], visibleSiblings: [], feedPosition: -1 };
      this.#slots.set(key, slot);
      this.#sortedKeys.add(key);
    }
    return slot;
  }

  #recordChange(key: string, slot: Slot): void {
    this.#updateTombstoneIndex(key, slot);
    if (this.#feed.needsCompaction) {
      this.#checkpoint?.beforeFeedCompaction(this.#feed);
      this.#feed.compact();
    }
    this.#feed.append(key, slot);
  }

  #updateTombstoneIndex(key: string, { newest, siblings }: Slot): void {
    const isDeleted = newest?.value === null || siblings.some((version) => version.siblings?.values().length === 0);
    if (isDeleted) this.#tombstoneKeys.add(key);
    else this.#tombstoneKeys.delete(key);
  }

  #laterVersion(a: Version | null, b: Version | null): Version | null {
    return this.#compareTags(a?.tag ?? null, b?.tag ?? null) >= 0 ? a : b;
  }

  #compareTags(a: Tag | null, b: Tag | null): number {
    return this.#rules.compare(a, b);
  }

  serializeFields(field: FieldSerializer): void {
    const slots = [...this.#slots].sort(([a], [b]) => compareCodeUnits(a, b));
    for (const [key, slot] of field(list(pair(string, SLOT)), slots)) this.#slots.set(key, slot);
    this.#metadata = field(STORE_METADATA, this.#metadata);
    this.#awaitingDependencies = field(mapBy(formatDot, VERSION), this.#awaitingDependencies);
    serializeNested(field, this.#feed);
    this.#collectedCount = field(varint, this.#collectedCount);
    this.#supersededCount = field(varint, this.#supersededCount);
    this.#checkpoint = field(orNull(CHECKPOINT), this.#checkpoint);
  }

  override load(reader: ByteReader): void {
    this.#slots.clear();
    this.#sortedKeys.clear();
    this.#tombstoneKeys.clear();
    super.load(reader);
    for (const [key, slot] of this.#slots) {
      this.#sortedKeys.add(key);
      this.#updateTombstoneIndex(key, slot);
    }
    this.#digest = null;
  }

  /** Returns a serialization of the current versions, by key. Members with the same digest have the same data. */
  digest(): Uint8Array {
    this.#digest ??= encodeToBytes((writer) => this.#writeDigest(writer));
    return this.#digest;
  }

  #writeDigest(writer: ByteWriter): void {
    for (const key of this.keys()) {
      for (const { id, count, value } of toSiblingSet(this.siblings(key, false)).dots()) {
        writer.string(key);
        writer.string(id);
        writer.varint(count);
        TAG.encode(writer, value.tag);
        writer.bytes(value.value);
      }
      const version = this.newestVersion(key);
      if (version === null || version.value === null) continue;
      writer.string(key);
      TAG.encode(writer, version.tag);
      writer.bytes(version.value);
    }
  }

  /** Returns the sequence number of the last write logged from this data directory. The next one must be higher. */
  lastSequence(member: number, directoryId: number): number {
    const origin = formatOrigin(member, directoryId);
    let last = this.#metadata.vector.get(origin);
    for (const { dot } of this.#awaitingDependencies.values())
      if (dot?.origin === origin) last = Math.max(last, dot.sequence);
    return last;
  }
}

/** Compares strings with `<`, so that the order does not depend on the locale. */
function compareCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Copies the metadata, including the collections that the store mutates. */
function copyMetadata(metadata: StoreMetadata): StoreMetadata {
  return { ...metadata, bindings: new Map(metadata.bindings), gone: new Set(metadata.gone) };
}
