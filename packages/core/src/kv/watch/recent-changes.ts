/**
 * A store's most recent changes, in order, for watches that are up to date. The buffer references the store's `Version`
 * objects without copying them, and is used only while there are watches.
 */
import { compareBytes } from '../../base/bytes.ts';
import type { KeyRange } from '../bounds.ts';
import type { Version } from '../version.ts';
import { versionSize } from '../version-reader.ts';

export interface RecentChangesLimits {
  /** Maximum number of changes. */
  readonly changes: number;
  /** Maximum size of keys and values. */
  readonly sizeBytes: number;
}

const MIN_CHANGES_TO_SKIP = 64;
/** Sorting some changes costs about as much as this many scans of them. */
const SORT_COST = 16;
const NO_POSITIONS = new Int32Array(0);

export class RecentChanges {
  readonly #limits: RecentChangesLimits;
  readonly #onEvicted: (versions: readonly Version[], from: number, through: number) => void;
  #versions: Version[] = [];
  #sizeBytes = 0;
  #firstRevision = 1;
  /** The positions of the oldest versions, in the order of their keys. */
  #positionsByKey = NO_POSITIONS;
  /** How many of the other versions were scanned since the last sort. */
  #scannedCount = 0;

  /** `onEvicted` receives all changes of the revisions that are evicted. */
  constructor(
    limits: RecentChangesLimits,
    onEvicted: (versions: readonly Version[], from: number, through: number) => void,
  ) {
    this.#limits = limits;
    this.#onEvicted = onEvicted;
  }

  /** The oldest revision whose changes are all still in the buffer. */
  get first(): number {
    return this.#firstRevision;
  }

  add(version: Version): void {
    this.#versions.push(version);
    this.#sizeBytes += versionSize(version);
    const { changes, sizeBytes } = this.#limits;
    if (this.#versions.length > changes || this.#sizeBytes > sizeBytes) this.#evictHalf();
  }

  /**
   * Adds the changes of one revision. A very large revision is skipped, because adding it would be slow. Watches then
   * have to scan the store for its changes.
   */
  addAll(versions: readonly Version[]): void {
    const last = versions.at(-1);
    if (last === undefined || versions.length <= this.#limits.changes) {
      for (const version of versions) this.add(version);
      return;
    }
    const [evicted, from, through] = [this.#versions, this.#firstRevision, last.modRevision - 1];
    this.restart(last.modRevision);
    if (from <= through) this.#onEvicted(evicted, from, through);
  }

  /** Empties the buffer. From now on, it covers only the changes after `revision`. */
  restart(revision: number): void {
    this.#versions = [];
    this.#positionsByKey = NO_POSITIONS;
    this.#sizeBytes = 0;
    this.#firstRevision = revision + 1;
  }

  /** Yields the changes at or after `revision`. Requires `revision >= first`. */
  *since(revision: number): Generator<Version> {
    for (let index = this.#findPosition(revision); index < this.#versions.length; index++)
      yield this.#versions[index] as Version;
  }

  /**
   * Like `since`, but may skip the changes of keys outside `keys`. Without that, many watches that resume at once would
   * each look at every change.
   */
  *sinceWithin(revision: number, keys: KeyRange): Generator<Version> {
    const versions = this.#versions;
    let position = this.#findPosition(revision);
    if (versions.length - position >= MIN_CHANGES_TO_SKIP) {
      const byKey = this.#sortByKeyIfWorthwhile(position);
      const findBound = (key: Uint8Array | null): number =>
        key === null
          ? byKey.length
          : countLeading(byKey, (each) => compareBytes((versions[each] as Version).key, key) < 0);
      const [low, high] = [findBound(keys.from), findBound(keys.to)];
      if (SORT_COST * (high - low) < byKey.length - position) {
        for (const each of byKey.slice(low, high).sort()) if (each >= position) yield versions[each] as Version;
        position = byKey.length;
      }
    }
    for (; position < versions.length; position++) yield versions[position] as Version;
  }

  /** Sorts once the scans that it would have saved have cost as much. `position` is the start of the next scan. */
  #sortByKeyIfWorthwhile(position: number): Int32Array {
    const versions = this.#versions;
    this.#scannedCount += versions.length - Math.max(position, this.#positionsByKey.length);
    if (this.#scannedCount > SORT_COST * versions.length) {
      this.#positionsByKey = Int32Array.from(versions.keys()).sort((a, b) =>
        compareBytes((versions[a] as Version).key, (versions[b] as Version).key),
      );
      this.#scannedCount = 0;
    }
    return this.#positionsByKey;
  }

  #findPosition(revision: number): number {
    return countLeading(this.#versions, ({ modRevision }) => modRevision < revision);
  }

  /** Evicts half of the changes in one go, which keeps the amortized cost per change constant. */
  #evictHalf(): void {
    const half = Math.ceil(this.#versions.length / 2);
    // The revision at the midpoint may be incomplete, as its transaction may still change other keys. So evict only
    // the revisions before it, if there are any.
    const { modRevision } = this.#versions[half] ?? (this.#versions[half - 1] as Version);
    let count = half;
    while (count > 0 && this.#versions[count - 1]?.modRevision === modRevision) count--;
    const endsAtRevisionBoundary = count > 0;
    const evicted = this.#versions.splice(0, endsAtRevisionBoundary ? count : half);
    this.#positionsByKey = NO_POSITIONS;
    for (const version of evicted) this.#sizeBytes -= versionSize(version);
    const from = this.#firstRevision;
    this.#firstRevision = endsAtRevisionBoundary ? modRevision : modRevision + 1;
    if (endsAtRevisionBoundary) this.#onEvicted(evicted, from, modRevision - 1);
  }
}

/** Returns the number of items that match. All of those must precede the others. */
function countLeading<Item>(items: ArrayLike<Item>, matches: (item: Item) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (matches(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}
