/**
 * Finds the differences between members that anti-entropy misses. There are two kinds: weak (non-durable) versions are
 * not tracked by version vectors, and a damaged log may have lost versions.
 * Two members compare checksums of time ranges. A range that differs is split until it holds only a few versions
 * (Meyer, "Range-based set reconciliation", 2023). Versions are partitioned by timestamp rather than by key, because
 * most differences are recent.
 *
 * A version's *tag* is its timestamp. Its *dot* is its write ID, which is null for a weak version. `collected` and
 * `collectedThrough` are the highest tag among the tombstones that a member has garbage-collected.
 */
import { defined } from '../base/assert.ts';
import { encodeToBytes } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';
import { compareHybridTimes, HYBRID_TIME_ZERO } from '../clocks/index.ts';
import { type FieldSerializer, json, SerializableState, varint } from '../consensus/codecs.ts';
import { REPLACE_JOURNAL_ADVICE } from '../log/index.ts';
import type { RangeChecksum, RegisterMessage, TimeRange } from './message.ts';
import { COLLECTED_TOMBSTONE } from './record.ts';
import type { OnDurable, RegistersContext } from './registers-context.ts';
import { compareTags, laterTag, PAGE_BYTES, sizeOfVersion, type Tag, type Version } from './version.ts';

/** A range with at most this many versions is not split further. Its versions are sent instead. */
const MAX_LEAF_VERSIONS = 16;
/** Number of parts into which a range is divided. */
const FANOUT = 8;

export class Audit extends SerializableState {
  readonly #context: RegistersContext;
  readonly #onDurable: OnDurable;
  #nextAuditUs = 0;
  #peerIndex = 0;
  /**
   * The peers that have reported a local value as deleted, indexed by the value's key and tag. Empty unless a log has
   * lost data.
   */
  #deletionReporters = new Map<string, readonly number[]>();

  constructor(context: RegistersContext, onDurable: OnDurable) {
    super();
    this.#context = context;
    this.#onDurable = onDurable;
  }

  deadlineUs(): number {
    return this.#context.peers.length === 0 ? Number.POSITIVE_INFINITY : this.#nextAuditUs;
  }

  tick(): void {
    const { now, timing, peers, rules } = this.#context;
    if (this.#nextAuditUs > now.monotonicUs || peers.length === 0) return;
    this.#nextAuditUs = now.monotonicUs + timing.auditUs;
    if (!rules.exchanges) return;
    const peer = defined(peers[this.#peerIndex++ % peers.length], 'peer index in bounds');
    const ranges = [checksumRange(this.#sortedVersions(), { from: HYBRID_TIME_ZERO, to: null })];
    this.#context.send(peer, { type: 'audit', collected: this.#context.store.collectedThrough, ranges });
  }

  onAudit(from: number, { ranges, collected }: Extract<RegisterMessage, { type: 'audit' }>): void {
    const localVersions = this.#sortedVersions();
    const subranges: RangeChecksum[] = [];
    for (const range of ranges.slice(0, FANOUT * FANOUT)) {
      const localSum = checksumRange(localVersions, range);
      if (localSum.sum === range.sum && localSum.count === range.count) continue;
      const versionsInRange = localVersions.filter(({ tag }) => isInRange(tag, range));
      if (versionsInRange.length <= MAX_LEAF_VERSIONS || range.count <= MAX_LEAF_VERSIONS)
        this.#sendRepairPages(from, range, versionsInRange, true);
      else subranges.push(...splitRange(versionsInRange, range).map((part) => checksumRange(versionsInRange, part)));
    }
    if (subranges.length === 0) return;
    const latestCollected = laterTag(this.#context.store.collectedThrough, collected);
    this.#context.send(from, { type: 'audit', collected: latestCollected, ranges: subranges });
  }

  /** Sends `versions`, which must be sorted by tag, in pages. Each page states which part of the range it covers. */
  #sendRepairPages(to: number, range: TimeRange, versions: readonly Version[], wantsNewerVersions: boolean): void {
    const { store, limits } = this.#context;
    const send = (part: TimeRange, page: readonly Version[]): void =>
      this.#context.send(to, {
        type: 'repair',
        range: part,
        collected: store.collectedThrough,
        wants: wantsNewerVersions,
        versions: page,
      });
    let { from } = range;
    let page: Version[] = [];
    let sizeBytes = 0;
    for (const version of versions.slice(0, limits.pageVersions)) {
      const { time } = version.tag;
      const previousTime = page.at(-1)?.tag.time ?? time;
      // Ranges cannot separate versions with the same timestamp, so these stay on one page.
      if (sizeBytes >= PAGE_BYTES && compareHybridTimes(time, previousTime) > 0) {
        send({ from, to: time }, page);
        [from, page, sizeBytes] = [time, [], 0];
      }
      page.push(version);
      sizeBytes += sizeOfVersion(version);
    }
    send({ from, to: range.to }, page);
  }

  onRepair(from: number, { range, collected, wants, versions }: Extract<RegisterMessage, { type: 'repair' }>): void {
    const { store, counters } = this.#context;
    if (wants) this.#sendNewerVersions(from, range, versions);
    const durableVersions: Version[] = [];
    for (const version of versions) {
      if (this.#wasDeleted(version)) this.#context.send(from, { type: 'deleted', key: version.key, tag: version.tag });
      if (store.hasSeen(version)) continue;
      this.#context.observeTag(version.tag);
      if (version.dot !== null) durableVersions.push(version);
      else if (this.#mayAccept(version, collected)) {
        store.putWeak(version);
        counters.auditRepairs++;
      }
    }
    counters.auditRepairs += durableVersions.length;
    if (durableVersions.length > 0) {
      this.#context.persist(
        { type: 'install', versions: durableVersions, vector: null },
        { type: 'nothing' },
        this.#onDurable,
      );
    }
  }

  /** Whether this member has deleted the durable value `version` and already collected the tombstone. */
  #wasDeleted(version: Version): boolean {
    const { store, rules } = this.#context;
    const hasValue = version.siblings === null ? version.value !== null : version.siblings.values().length > 0;
    return (
      rules.guardsResurrection &&
      hasValue &&
      version.dot !== null &&
      store.countsInQuorum &&
      store.wasCollected(version)
    );
  }

  /**
   * Handles a peer's report that a value was deleted. A tombstone is collected only when every member has it. So if
   * this member still has the value, its log has lost the deletion, and no peer can resend the tombstone. One peer's
   * report is not enough, because the damage may be in that peer's log instead.
   */
  onDeleted(from: number, { key, tag }: Extract<RegisterMessage, { type: 'deleted' }>): void {
    const { store, peers } = this.#context;
    const localVersions = [store.durableVersion(key), ...store.siblings(key, false)];
    if (!localVersions.some((version) => version !== null && compareTags(version.tag, tag) === 0)) return;
    const versionId = JSON.stringify([key, tag]);
    const reporters = [...new Set([...(this.#deletionReporters.get(versionId) ?? []), from])];
    this.#deletionReporters.set(versionId, reporters);
    if (!peers.every((peer) => reporters.includes(peer))) return;
    throw new PolderError(
      'LostEntries',
      `The registers' log has lost the deletion of ${JSON.stringify(key)}, which all other members have: the disk did not ` +
        `keep synced data. ${REPLACE_JOURNAL_ADVICE}`,
    );
  }

  #sendNewerVersions(to: number, range: TimeRange, peerVersions: readonly Version[]): void {
    const peerTagsByKey = new Map<string, Tag[]>();
    for (const { key, tag } of peerVersions) peerTagsByKey.set(key, [...(peerTagsByKey.get(key) ?? []), tag]);
    const newerVersions = this.#sortedVersions().filter(({ key, tag, siblings }) => {
      const comparisons = (peerTagsByKey.get(key) ?? []).map((other) => compareTags(tag, other));
      return isInRange(tag, range) && comparisons.every((order) => (siblings === null ? order > 0 : order !== 0));
    });
    if (newerVersions.length > 0) this.#sendRepairPages(to, range, newerVersions, false);
  }

  /**
   * Whether a weak version from a peer may be stored. An old version may already have been deleted here. It is accepted
   * only if the peer's tombstone collection has progressed at least as far as this member's (zoo rule G13;
   * see zoo/README.md).
   */
  #mayAccept(version: Version, peerCollectedThrough: Tag | null): boolean {
    const { store, rules } = this.#context;
    const isOld = compareTags(version.tag, store.collectedThrough) <= 0;
    return !(isOld && rules.guardsResurrection) || compareTags(peerCollectedThrough, store.collectedThrough) >= 0;
  }

  onWeakWrite(version: Version): void {
    const { store, rules } = this.#context;
    if (version.dot !== null) return;
    this.#context.observeTag(version.tag);
    if (rules.guardsResurrection && compareTags(version.tag, store.collectedThrough) <= 0) return;
    store.putWeak(version);
  }

  #sortedVersions(): Version[] {
    const { store } = this.#context;
    return store.currentVersions().sort((a, b) => compareTags(a.tag, b.tag) || (a.key < b.key ? -1 : 1));
  }

  serializeFields(field: FieldSerializer): void {
    this.#nextAuditUs = field(varint, this.#nextAuditUs);
    this.#peerIndex = field(varint, this.#peerIndex);
    this.#deletionReporters = new Map(field(json<[string, readonly number[]][]>(), [...this.#deletionReporters]));
  }
}

function isInRange({ time }: Tag, { from, to }: TimeRange): boolean {
  return compareHybridTimes(time, from) >= 0 && (to === null || compareHybridTimes(time, to) < 0);
}

function checksumRange(versions: readonly Version[], range: TimeRange): RangeChecksum {
  let count = 0;
  let sum = 0;
  for (const { key, tag } of versions) {
    if (!isInRange(tag, range)) continue;
    count++;
    sum = (sum + crc32c(encodeToBytes((writer) => COLLECTED_TOMBSTONE.encode(writer, { key, tag })))) >>> 0;
  }
  return { from: range.from, to: range.to, count, sum };
}

/** Divides a range into parts with about the same number of versions. Versions with the same timestamp stay together. */
function splitRange(versions: readonly Version[], range: TimeRange): TimeRange[] {
  const parts: TimeRange[] = [];
  let { from } = range;
  for (let part = 1; part < FANOUT; part++) {
    const splitTime = versions[Math.floor((versions.length * part) / FANOUT)]?.tag.time;
    if (splitTime === undefined || compareHybridTimes(splitTime, from) <= 0) continue;
    parts.push({ from, to: splitTime });
    from = splitTime;
  }
  return [...parts, { from, to: range.to }];
}
