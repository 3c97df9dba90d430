/**
 * A store's most recent changes, in order, for watches that are up to date. The buffer references the store's `Version`
 * objects without copying them, and is used only while there are watches.
 */
import type { Version } from '../version.ts';
import { versionSize } from '../version-reader.ts';

export interface RecentChangesLimits {
  /** Maximum number of changes. */
  readonly changes: number;
  /** Maximum size of keys and values. */
  readonly sizeBytes: number;
}

export class RecentChanges {
  readonly #limits: RecentChangesLimits;
  readonly #onEvicted: (versions: readonly Version[], from: number, through: number) => void;
  #versions: Version[] = [];
  #sizeBytes = 0;
  #firstRevision = 1;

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
    this.#sizeBytes = 0;
    this.#firstRevision = revision + 1;
  }

  /** Yields the changes at or after `revision`. Requires `revision >= first`. */
  *since(revision: number): Generator<Version> {
    let low = 0;
    let high = this.#versions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#versions[middle] as Version).modRevision < revision) low = middle + 1;
      else high = middle;
    }
    for (let index = low; index < this.#versions.length; index++) yield this.#versions[index] as Version;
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
    for (const version of evicted) this.#sizeBytes -= versionSize(version);
    const from = this.#firstRevision;
    this.#firstRevision = endsAtRevisionBoundary ? modRevision : modRevision + 1;
    if (endsAtRevisionBoundary) this.#onEvicted(evicted, from, modRevision - 1);
  }
}
