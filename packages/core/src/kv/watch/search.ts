/**
 * Finds the older changes that a lagging watch has missed. If `ChangeHistory` covers them, the search reads only the
 * history. Otherwise it reads every version in the key range, because the store is ordered by key, not by time. The
 * search runs in small steps, and the store may be modified between steps.
 *
 *   change history ── fully read ────────────────────► done: changes in the order in which they happened
 *     └── the next change has been evicted ──► current versions ──► past versions ──► done
 *
 * A version that is superseded during the search moves from `current` to `past`. Scanning `current` first finds it once
 * or twice, but never misses it. All lagging watches of a key range share one search.
 *
 * Past versions are grouped by generation: the block of revisions in which they were superseded (past-key.ts). `sub` is
 * the sub-revision, which orders the changes of one transaction.
 */
import { AssertionError, assert } from '../../base/assert.ts';
import { equalBytes } from '../../base/bytes.ts';
import { isWithin, type KeyRange, successor } from '../bounds.ts';
import { encodePastKey, generationPrefix, nextGeneration, pastKeyPrefix, revisionToGeneration } from '../past-key.ts';
import type { Version, VersionStores } from '../version.ts';
import type { ChangeHistory } from './change-history.ts';
import { type FoundChange, FoundChanges } from './found-changes.ts';

/** Reading a value of this size takes about as long as finding one version. */
const BYTES_PER_COST_UNIT = 4096;
/** Number of history entries that take as long to read as one version in the store. */
export const HISTORY_ENTRIES_PER_VERSION = 16;

/** Where a search begins in the history. */
export interface HistoryCursor {
  readonly history: ChangeHistory;
  /** Sequence number of the next change. */
  next: number;
}

export class Search {
  readonly #keyRange: KeyRange;
  readonly #fromRevision: number;
  readonly #historyCursor: HistoryCursor | null;
  /** What is being scanned: the change history, the current versions, or the past versions. */
  #stage: 'history' | 'current' | 'past' | 'done';
  /** The key at which the current stage continues. */
  #nextKey: Uint8Array;
  /** The generation of past versions that is being scanned. */
  #generation = 0;
  #throughRevision: number;
  readonly #foundChanges = new FoundChanges();
  /** Number of watches that read from this search. */
  readers = 0;

  /**
   * `historyCursor` is the position of the first requested change in the history. Pass null to scan the store instead,
   * either because the history lacks the changes or because the scan is faster.
   */
  constructor(
    keys: KeyRange,
    fromRevision: number,
    throughRevision: number,
    historyCursor: HistoryCursor | null = null,
  ) {
    this.#keyRange = keys;
    this.#historyCursor = historyCursor;
    this.#stage = historyCursor === null ? 'current' : 'history';
    this.#nextKey = keys.from;
    this.#fromRevision = fromRevision;
    this.#throughRevision = throughRevision;
  }

  get from(): number {
    return this.#fromRevision;
  }

  /** The last revision that the search covers. */
  get through(): number {
    return this.#throughRevision;
  }

  get isDone(): boolean {
    return this.#stage === 'done';
  }

  /** Number of changes that the search holds. */
  get size(): number {
    return this.#foundChanges.size;
  }

  /** Reads at most `maxVersions` versions. A version with a large value counts as several. */
  advance(stores: VersionStores, maxVersions: number): void {
    let remaining = maxVersions;
    while (remaining > 0 && this.#stage !== 'done') {
      remaining =
        this.#stage === 'history' ? this.#readHistory(remaining) : this.#scanStore(stores, this.#stage, remaining);
    }
  }

  /** Returns the changes from `revision` on, in order. */
  changes(revision: number): Iterable<FoundChange> {
    assert(this.#stage === 'done', 'the order is known only after all versions were read');
    return this.#foundChanges.since(revision);
  }

  /** Keeps only about the first `count` changes. Another search has to find the later ones. */
  keepFirst(count: number): void {
    this.#throughRevision = Math.min(this.#throughRevision, this.#foundChanges.keepFirst(count));
  }

  /** Extends the search to revision `through`. `versions` are the changes made since the last revision it covered. */
  extend(versions: readonly Version[], through: number): void {
    this.#throughRevision = through;
    // The history contains these changes too, so the search will read them there.
    if (this.#stage === 'history') return;
    for (const version of versions) if (isWithin(this.#keyRange, version.key)) this.#add(version);
  }

  #readHistory(maxVersions: number): number {
    const historyCursor = this.#historyCursor as HistoryCursor;
    const filter = { keys: this.#keyRange, through: this.#throughRevision };
    const next = historyCursor.history.read(
      historyCursor.next,
      maxVersions * HISTORY_ENTRIES_PER_VERSION,
      filter,
      (key, revision, sub) => this.#foundChanges.add(key, revision, sub, revisionToGeneration(revision)),
    );
    if (next === 'done') this.#stage = 'done';
    else if (next === 'lost') this.#stage = 'current';
    else historyCursor.next = next;
    return 0;
  }

  #scanStore(stores: VersionStores, stage: 'current' | 'past', maxVersions: number): number {
    let remaining = maxVersions;
    stores[stage].scan(this.#nextKey, this.#scanEnd(stage), (key, version) => {
      this.#add(version);
      this.#nextKey = key;
      remaining -= 1 + Math.floor((version.value?.length ?? 0) / BYTES_PER_COST_UNIT);
      return remaining > 0;
    });
    if (remaining <= 0) {
      this.#nextKey = successor(this.#nextKey);
      return 0;
    }
    // A version created at `#fromRevision` or later cannot have been superseded in an earlier generation.
    const generation = stage === 'current' ? revisionToGeneration(this.#fromRevision) : this.#generation + 1;
    this.#enterGeneration(nextGeneration(stores.past, generation));
    return remaining - 1;
  }

  #scanEnd(stage: 'current' | 'past'): Uint8Array | null {
    const { to } = this.#keyRange;
    if (stage === 'current') return to;
    return to === null ? generationPrefix(this.#generation + 1) : pastKeyPrefix(this.#generation, to);
  }

  #enterGeneration(generation: number | null): void {
    this.#stage = generation === null ? 'done' : 'past';
    if (generation === null) return;
    this.#generation = generation;
    const { from, to } = this.#keyRange;
    // The versions of one key are ordered by revision, so a single-key scan can start at `#fromRevision`.
    const isOneKey = to !== null && equalBytes(to, successor(from));
    this.#nextKey = isOneKey ? encodePastKey(generation, from, this.#fromRevision, 0) : pastKeyPrefix(generation, from);
  }

  #add({ key, modRevision: revision, sub, endRevision }: Version): void {
    if (revision < this.#fromRevision || revision > this.#throughRevision) return;
    this.#foundChanges.add(key, revision, sub, revisionToGeneration(endRevision === 0 ? revision : endRevision));
  }
}

/** Reads the version that `found` refers to. The version must not have been compacted. */
export function loadVersion({ current, past }: VersionStores, found: FoundChange): Version {
  const { revision, sub, generation } = found;
  const key = found.bytes.subarray(found.start, found.end);
  const currentVersion = current.get(key);
  if (currentVersion?.modRevision === revision && currentVersion.sub === sub) return currentVersion;
  for (
    let candidateGeneration = nextGeneration(past, generation);
    candidateGeneration !== null;
    candidateGeneration = nextGeneration(past, candidateGeneration + 1)
  ) {
    const version = past.get(encodePastKey(candidateGeneration, key, revision, sub));
    if (version !== undefined) return version;
  }
  throw new AssertionError('an uncompacted version must still be in the store');
}
