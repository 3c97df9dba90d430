/**
 * Simulated clients that watch and read the store at each member, through crashes and restarts. Their results go
 * through the same checker as those of real clients. In this file, "told" means reported to a client.
 */

import { compareBytes, EMPTY_BYTES, equalBytes } from '../../../base/bytes.ts';
import { crc32c } from '../../../base/crc32c.ts';
import { type FieldSerializer, objectCodec, SerializableState, varint } from '../../../consensus/codecs.ts';
import type { Entry } from '../../../consensus/replica.ts';
import { successor } from '../../../kv/bounds.ts';
import type { KvResult } from '../../../kv/request.ts';
import { KvStateMachine } from '../../../kv/state-machine.ts';
import type { Version } from '../../../kv/version.ts';
import type { VersionedStore } from '../../../kv/versioned-store.ts';
import type { Watch, WatchBatch } from '../../../kv/watch/watch.ts';
import type { WatchLimits, WatchRules } from '../../../kv/watch/watches.ts';
import { type Watchable, Watches } from '../../../kv/watch/watches.ts';
import {
  type ReportedChange,
  RevisionChecker,
  type RevisionCheckerState,
} from '../../checkers/revisions/reported-revisions.ts';
import { byteKey } from '../../explore/interned.ts';
import { json, jsonMap, jsonSet } from '../../simulation/json-codecs.ts';

/**
 * The `keen` client reads its watch immediately. The `slow` client lags, so the store must serve it from older
 * revisions.
 */
const READERS = ['keen', 'slow'] as const;
/** The `new` client watches from the current revision; the others resume after the last revision that they received. */
type Reader = (typeof READERS)[number] | 'new';
const SLOW_READER_LAG = 40;
/** Interval, in revisions, at which the `new` client reopens its watch. */
const REOPEN_INTERVAL = 16;
/** Interval between historical reads, in revisions. Each goes back at most `MAX_HISTORICAL_AGE` revisions. */
const HISTORICAL_READ_INTERVAL = 4;
const MAX_HISTORICAL_AGE = 50;

/** Limits so small that readers fall behind within seconds. */
const LIMITS: WatchLimits = {
  recent: { changes: 16, sizeBytes: 64 * 1024 },
  piece: { events: 8, sizeBytes: 16 * 1024, searched: 16 },
  places: { all: 16, each: 16 },
};
const ALL_KEYS = { from: Uint8Array.of(0), to: null };

/** The reference watch, which receives the log's changes before any member can report them. */
const REFERENCE_WATCH = 'log';

/**
 * Checks what clients receive. It derives each revision's changes by diffing all keys after each entry, so it is
 * independent of the watch code.
 */
export class WatchHistory extends SerializableState {
  readonly #reportViolation: (rule: string, sentence: string) => void;
  #referenceMachine = new KvStateMachine();
  /**
   * The newest version of each existing key. Versions are immutable, so a different object means that the key changed.
   */
  #versions: readonly Version[] = [];
  #checker: RevisionChecker;
  /** For each member, the cluster's newest revision at the time the member started. */
  #revisionAtStart = new Map<number, number>();
  #eventCount = 0;
  /**
   * Members whose store may have undetected corruption. Their watch clients are paused. A saved run omits the watch
   * clients, so if their reads could detect the corruption, a restored run would diverge from the original.
   */
  corruptedMembers = new Set<number>();

  constructor(reportViolation: (rule: string, sentence: string) => void) {
    super();
    this.#reportViolation = reportViolation;
    this.#checker = new RevisionChecker(reportViolation);
    this.#checker.add({
      type: 'watch',
      watch: REFERENCE_WATCH,
      member: 'the log',
      atLeast: 0,
      from: null,
      revision: 1,
    });
  }

  /** Number of changes that watches have received. */
  get events(): number {
    return this.#eventCount;
  }

  /** The checker for everything that was reported to clients. */
  get told(): RevisionChecker {
    return this.#checker;
  }

  /** Called once for each index, in order. */
  onApplied(entry: Entry): void {
    const previousRevision = this.#referenceMachine.revision();
    this.#referenceMachine.apply(entry);
    const revision = this.#referenceMachine.revision();
    if (revision === previousRevision) return;
    const versions = this.#readAllVersions();
    const changes = changesBetween(this.#versions, versions, revision);
    this.#checker.add({ type: 'changes', watch: REFERENCE_WATCH, changes, through: revision });
    this.#versions = versions;
  }

  onStart(member: number): void {
    this.#revisionAtStart.set(member, this.#checker.watchedRevision);
  }

  /**
   * Whether the member may serve clients at this revision. A member must first catch up with everything committed
   * before it started. Real members learn that commit point from a quorum.
   */
  serves(member: number, revision: number): boolean {
    return revision >= (this.#revisionAtStart.get(member) ?? 0);
  }

  /** Returns the last revision that the watch has received. */
  notifiedThrough(watch: string): number {
    return this.#checker.resumeRevision(watch) - 1;
  }

  /** Checks and records a notification that a watch has received. */
  onTold(member: number, watch: string, notification: WatchBatch): void {
    if (notification.type === 'compacted')
      return this.#checker.add({ type: 'compacted', watch, from: notification.from });
    const changes = notification.events.map((event) => {
      const { revision, key } = event;
      return { revision, key: byteKey(key), value: event.type === 'put' ? hashValue(event.kv.value) : null };
    });
    const futureChange = changes.find(({ revision }) => revision > this.#checker.watchedRevision);
    if (futureChange !== undefined)
      this.#reportViolation(
        'Watch',
        `member ${member} sent a watch event for nonexistent revision ${futureChange.revision}`,
      );
    // Do not count the events of `new` watches, because their start times change if a run is saved and restored.
    if (watch !== getNames(member).new) this.#eventCount += changes.length;
    this.#checker.add({ type: 'changes', watch, changes, through: notification.through });
  }

  /** Checks that no client sees corrupt data: each key-value pair in a response must have been written by the log. */
  onReadResult(result: KvResult): void {
    if (result.type === 'error' || result.response.type !== 'range') return;
    const { versions } = this.#referenceMachine;
    for (const { key, value, modRevision } of result.response.kvs) {
      if (modRevision < versions.compacted) continue;
      const found = versions.range(key, successor(key), Math.min(modRevision, versions.revision), 0).versions[0];
      if (found?.modRevision === modRevision && equalBytes(found.value ?? EMPTY_BYTES, value)) continue;
      this.#reportViolation(
        'Integrity',
        `a client got a value of "${byteKey(key)}" that was not written at revision ${modRevision}`,
      );
    }
  }

  /** Called when all members are idle. */
  onSettled(member: number): void {
    const notifiedRevision = this.notifiedThrough(getNames(member).keen);
    if (notifiedRevision >= this.#checker.watchedRevision || this.corruptedMembers.has(member)) return;
    this.#reportViolation(
      'Watch',
      `the watch on member ${member} stalled at revision ${notifiedRevision}; the latest revision is ${this.#checker.watchedRevision}`,
    );
  }

  serializeFields(field: FieldSerializer): void {
    const machine = field(
      objectCodec(() => new KvStateMachine()),
      this.#referenceMachine,
    );
    if (machine !== this.#referenceMachine) {
      this.#referenceMachine = machine;
      this.#versions = this.#readAllVersions();
    }
    const { state } = this.#checker;
    const savedState = field(json<RevisionCheckerState>(), state);
    if (savedState !== state) this.#checker = new RevisionChecker(this.#reportViolation, savedState);
    this.#revisionAtStart = field(jsonMap(), this.#revisionAtStart);
    this.corruptedMembers = field(jsonSet(), this.corruptedMembers);
    this.#eventCount = field(varint, this.#eventCount);
  }

  #readAllVersions(): readonly Version[] {
    const { versions } = this.#referenceMachine;
    return versions.range(ALL_KEYS.from, ALL_KEYS.to, versions.revision, 0).versions;
  }
}

/** Diffs the versions of all keys just before `revision` against those at `revision`. Both lists are sorted by key. */
function changesBetween(before: readonly Version[], after: readonly Version[], revision: number): ReportedChange[] {
  const changes: ReportedChange[] = [];
  for (let i = 0, j = 0; i < before.length || j < after.length;) {
    const old = before[i];
    const current = after[j];
    const order =
      old === current ? 0 : old === undefined ? 1 : current === undefined ? -1 : compareBytes(old.key, current.key);
    if (order <= 0) i++;
    if (order >= 0) j++;
    if (order < 0) changes.push({ revision, key: byteKey((old as Version).key), value: null });
    else if (current !== old && current?.modRevision === revision)
      changes.push({ revision, key: byteKey(current.key), value: hashValue(current.value) });
  }
  return changes;
}

/** The watch clients of one incarnation of a member. They read when the store notifies them. */
export class WatchReaders {
  readonly #member: number;
  readonly #machine: Watchable;
  readonly #history: WatchHistory;
  readonly #watches: Watches;
  readonly #openWatches = new Map<Reader, Watch>();
  readonly #notifiedReaders = new Set<Reader>();
  /** The store and revision up to which the readers are caught up, or null if one of them must connect. */
  #caughtUpTo: { readonly store: VersionedStore; readonly revision: number } | null = null;

  constructor(member: number, machine: Watchable, history: WatchHistory, rules: WatchRules) {
    this.#member = member;
    this.#machine = machine;
    this.#history = history;
    this.#watches = new Watches(machine, LIMITS, rules);
  }

  /** Called after each tick of the member. */
  poll(): void {
    this.#readOnce();
    // A reader whose revision was compacted reconnects now, because the run may end before the member's next tick.
    if (this.#caughtUpTo === null) this.#readOnce();
  }

  #readOnce(): void {
    const store = this.#machine.versions;
    const { revision } = store;
    const isUnchanged = this.#caughtUpTo?.revision === revision && this.#caughtUpTo.store === store;
    // A store that is not open yet is empty.
    if (revision === 1 || isUnchanged || this.#history.corruptedMembers.has(this.#member)) return;
    this.#caughtUpTo = { store, revision };
    this.#watches.observe();
    for (const reader of READERS) {
      const next = this.#history.told.resumeRevision(getNames(this.#member)[reader]);
      const watch = this.#openWatches.get(reader) ?? this.#connect(reader, next);
      const shouldRead = reader === 'keen' || next + SLOW_READER_LAG <= revision;
      if (shouldRead && this.#notifiedReaders.delete(reader)) this.#read(reader, watch);
    }
    if (this.#history.serves(this.#member, revision)) this.#issueReads(store);
  }

  /** Closes all watches, as if the clients had connected again. */
  reconnect(): void {
    for (const watch of this.#openWatches.values()) watch.close();
    this.#openWatches.clear();
    this.#notifiedReaders.clear();
    this.#caughtUpTo = null;
  }

  #connect(reader: Reader, from: number | null): Watch {
    const checker = this.#history.told;
    const { revision } = this.#machine.versions;
    const { member } = getNames(this.#member);
    const atLeast = checker.highestRevision(member);
    checker.add({ type: 'watch', watch: getNames(this.#member)[reader], member, atLeast, from, revision });
    const watch = this.#watches.open({ keys: ALL_KEYS, fromRevision: from ?? 0 }, () =>
      this.#notifiedReaders.add(reader),
    );
    this.#openWatches.set(reader, watch);
    this.#notifiedReaders.add(reader);
    return watch;
  }

  #read(reader: Reader, watch: Watch): void {
    for (let hasMore = true; hasMore;) {
      const notification = watch.read();
      this.#history.onTold(this.#member, getNames(this.#member)[reader], notification);
      hasMore = notification.type === 'events' && notification.more;
      if (notification.type !== 'compacted') continue;
      this.#openWatches.delete(reader);
      if (reader !== 'new') this.#caughtUpTo = null;
    }
  }

  /** Reads the most recently changed key. Sometimes also reads a key at an older revision. */
  #issueReads(store: VersionedStore): void {
    const { revision } = store;
    if (revision % REOPEN_INTERVAL === 0) {
      this.#openWatches.get('new')?.close();
      this.#openWatches.delete('new');
    }
    const watch = this.#openWatches.get('new') ?? this.#connect('new', null);
    if (this.#notifiedReaders.delete('new')) this.#read('new', watch);
    this.#readKey(store, revision);
    if (revision % HISTORICAL_READ_INTERVAL === 0)
      this.#readKey(store, revision - ((revision * 7) % MAX_HISTORICAL_AGE));
  }

  #readKey(store: VersionedStore, revision: number): void {
    const checker = this.#history.told;
    const key = checker.keyChangedAt(revision);
    if (key === null || revision < store.compacted) return;
    const { versions } = store.range(stringToKey(key, 0), stringToKey(key, 1), revision, 0);
    const kvs = versions.map(({ modRevision, value }) => ({ key, value: hashValue(value), modRevision }));
    const { member } = getNames(this.#member);
    const answer = { revision: store.revision, kvs };
    checker.add({ type: 'read', member, atLeast: checker.highestRevision(member), asked: { key, revision }, answer });
  }
}

/**
 * Cached names of each member and its watches. The names are used as `Map` keys, and a lookup with a freshly built
 * string is much slower.
 */
const NAMES: Readonly<Record<Reader | 'member', string>>[] = [];

function getNames(member: number): (typeof NAMES)[number] {
  NAMES[member] ??= {
    member: `member ${member}`,
    keen: `${member} keen`,
    slow: `${member} slow`,
    new: `${member} new`,
  };
  return NAMES[member];
}

/** Inverts `byteKey`, and appends `zeros` zero bytes. */
function stringToKey(name: string, zeros: number): Uint8Array {
  const bytes = new Uint8Array(name.length + zeros);
  for (let i = 0; i < name.length; i++) bytes[i] = name.charCodeAt(i);
  return bytes;
}

/**
 * Returns the checksum in base 36. The last digit is converted separately, because V8 converts numbers below 2^31 much
 * faster.
 */
function hashValue(value: Uint8Array | null): string {
  const sum = crc32c(value ?? EMPTY_BYTES);
  return Math.floor(sum / 36).toString(36) + ((sum % 36) | 0).toString(36);
}
