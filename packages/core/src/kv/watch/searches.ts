/**
 * Manages catch-up searches, which find the older changes that a lagging watch has missed. Watches on the same keys
 * share one search, so that each change is looked up only once.
 */
import type { KeyRange } from '../bounds.ts';
import type { Version, VersionStores } from '../version.ts';
import type { ChangeHistory } from './change-history.ts';
import type { RecentChangesLimits } from './recent-changes.ts';
import { HISTORY_ENTRIES_PER_VERSION, type HistoryCursor, loadVersion, Search } from './search.ts';
import { VersionCache } from './version-cache.ts';
import type { WatchedRange } from './watched-ranges.ts';

/**
 * Maximum number of revisions between the start of an unfinished search and the start of a watch that joins it. With a
 * larger gap, the search might hit its size limit and drop the revisions that the watch needs.
 */
const MAX_JOIN_DISTANCE = 16_384;
/**
 * Maximum number of searches to which `onEvicted` appends the changes that leave the `RecentChanges` buffer. Eviction
 * happens on the write path, so each such search adds to the write's latency.
 */
const MAX_EXTENDED_SEARCHES = 16;

export interface SearchLimits {
  /** Maximum number of changes that all searches together may hold. */
  readonly all: number;
  /** Number of changes that each search may hold regardless of the total. */
  readonly each: number;
}

export class Searches {
  readonly #limits: SearchLimits;
  readonly #searches = new Set<Search>();
  readonly #versionCache: VersionCache;
  /** An in-memory index of the evicted changes, or null if it is not enabled. */
  history: ChangeHistory | null = null;

  /** `cacheLimits` bounds the cache of loaded versions, which all watches share. */
  constructor(limits: SearchLimits, cacheLimits: RecentChangesLimits) {
    this.#limits = limits;
    this.#versionCache = new VersionCache(cacheLimits);
  }

  /**
   * Returns a search that finds the changes to `range` at or after `fromRevision`. The search may be shared with other
   * watches. The caller must release it with `leave`.
   */
  join(range: WatchedRange, fromRevision: number, throughRevision: number, stores: VersionStores): Search {
    for (const search of range.searches) {
      const isNear = search.isDone || fromRevision - search.from <= MAX_JOIN_DISTANCE;
      if (search.from > fromRevision || search.through < fromRevision || !isNear) continue;
      search.readers++;
      return search;
    }
    // `leave` removes unused searches only once all watches of the range have caught up. A client that stops reading
    // never catches up, so remove the unused searches here too.
    this.#removeUnused(range);
    const search = new Search(
      range.keys,
      fromRevision,
      throughRevision,
      this.#findInHistory(range.keys, fromRevision, throughRevision, stores),
    );
    search.readers = 1;
    range.searches.add(search);
    this.#searches.add(search);
    return search;
  }

  /**
   * Returns a cursor into `history` at `fromRevision`. Returns null if the search should scan the store instead: either
   * the history lacks these revisions, or the range has so few keys that a scan is faster.
   */
  #findInHistory(
    { from, to }: KeyRange,
    fromRevision: number,
    throughRevision: number,
    { current }: VersionStores,
  ): HistoryCursor | null {
    const { history } = this;
    const first = history?.find(fromRevision, throughRevision) ?? null;
    if (history === null || first === null) return null;
    const costInVersions = Math.ceil(history.countFrom(first) / HISTORY_ENTRIES_PER_VERSION);
    return current.countSome(from, to, costInVersions).count < costInVersions ? null : { history, next: first };
  }

  leave(range: WatchedRange, search: Search): void {
    search.readers--;
    this.removeUnusedIfCaughtUp(range);
  }

  /** Removes unused searches, unless another watch of the range has yet to catch up and may need them. */
  removeUnusedIfCaughtUp(range: WatchedRange): void {
    if (range.searches.size > 0 && range.watches === range.waiting.size) this.#removeUnused(range);
  }

  /** Continues a search. Returns true when it is done. */
  advance(search: Search, stores: VersionStores, maxVersions: number): boolean {
    search.advance(stores, maxVersions);
    this.#truncate(search);
    return search.isDone;
  }

  /** Yields the versions that a search has found, from `revision` on. */
  *versions(search: Search, stores: VersionStores, revision: number): Generator<Version> {
    for (const change of search.changes(revision))
      yield this.#versionCache.get(change, () => loadVersion(stores, change));
  }

  /**
   * Appends evicted changes to every search that ends at revision `from - 1`. Without this, a watch on many keys could
   * never catch up under frequent writes: by the end of each search, more changes would have been evicted.
   */
  onEvicted(versions: readonly Version[], from: number, through: number): void {
    this.history?.add(versions, from, through);
    let extendedCount = 0;
    for (const search of this.#searches) {
      if (search.through !== from - 1) continue;
      if (++extendedCount > MAX_EXTENDED_SEARCHES) return;
      search.extend(versions, through);
      this.#truncate(search);
    }
  }

  #removeUnused({ searches }: WatchedRange): void {
    for (const search of searches) {
      if (search.readers > 0) continue;
      searches.delete(search);
      this.#searches.delete(search);
    }
    if (this.#searches.size === 0) this.#versionCache.clear();
  }

  /** Truncates a search that exceeds both its fair share and the remaining free capacity. */
  #truncate(search: Search): void {
    const { all, each } = this.#limits;
    // Wait until the search reaches twice the limit, so that truncation is rare.
    if (search.size < 2 * each) return;
    const largeSearches = [...this.#searches].filter(({ size }) => size > each);
    const freeCapacity = all - largeSearches.reduce((sum, { size }) => sum + size, -search.size);
    const maxCount = Math.max(each, freeCapacity, Math.floor(all / largeSearches.length));
    if (search.size >= 2 * maxCount) search.keepFirst(maxCount);
  }
}
