/** Reads a store, or a view of a store, as of a given revision. */
import { assert } from '../base/assert.ts';
import { compareBytes } from '../base/bytes.ts';
import { isSingleKey } from './bounds.ts';
import { generationPrefix, pastKeyPrefix, revisionToGeneration } from './past-key.ts';
import { isCompacted, type Version } from './version.ts';
import type { VersionsView } from './versioned-store.ts';

export interface RangeResult {
  readonly versions: Version[];
  /** Total number of keys in the range, including those that the limit cut off. */
  readonly count: number;
}

/** The fixed cost added to `scannedBytes` for each version that is read or counted. */
const VERSION_COST_BYTES = 100;

export class VersionReader {
  /** Total bytes that `range` and `count` have scanned. */
  scannedBytes = 0;

  /** Returns the versions of the keys in [from, to) at `revision`, in key order. A `limit` of 0 means no limit. */
  range(view: VersionsView, from: Uint8Array, to: Uint8Array | null, revision: number, limit: number): RangeResult {
    assert(revision <= view.revision, 'a future revision cannot be read');
    assert(revision >= view.compacted, 'a compacted revision cannot be read');
    if (revision === view.revision && isSingleKey({ from, to })) return this.#readKey(view, from, limit);
    if (to !== null && compareBytes(from, to) >= 0) return { versions: [], count: 0 };
    if (revision < view.revision) return this.#pastRange(view, from, to, revision, limit);
    const versions: Version[] = [];
    view.current.scan(from, to, (_, version) => {
      this.#addScanCost(version);
      versions.push(version);
      return versions.length !== limit;
    });
    return { versions, count: limit === 0 ? versions.length : this.#count(view, from, to) };
  }

  count(view: VersionsView, from: Uint8Array, to: Uint8Array | null, revision: number): number {
    if (to !== null && compareBytes(from, to) >= 0) return 0;
    return revision < view.revision ? this.#pastRange(view, from, to, revision, 1).count : this.#count(view, from, to);
  }

  /**
   * Looks up one key, at exactly the cost of a scan: members of all releases must reject the same requests. A scan with
   * a limit also counts its range, and so pays for the key twice.
   */
  #readKey(view: VersionsView, key: Uint8Array, limit: number): RangeResult {
    const version = view.current.get(key);
    if (version === undefined) return { versions: [], count: 0 };
    this.#addScanCost(version);
    if (limit !== 0) this.scannedBytes += VERSION_COST_BYTES;
    return { versions: [version], count: 1 };
  }

  #count(view: VersionsView, from: Uint8Array, to: Uint8Array | null): number {
    const count = view.current.count(from, to);
    this.scannedBytes += count * VERSION_COST_BYTES;
    return count;
  }

  #addScanCost(version: Version): void {
    this.scannedBytes += VERSION_COST_BYTES + versionSize(version);
  }

  #pastRange(
    view: VersionsView,
    from: Uint8Array,
    to: Uint8Array | null,
    revision: number,
    limit: number,
  ): RangeResult {
    const superseded = this.#findSupersededAfter(view, revision, from, to);
    const versions: Version[] = [];
    let count = 0;
    let supersededIndex = 0;
    const add = (version: Version): void => {
      count++;
      if (limit === 0 || versions.length < limit) versions.push(version);
    };
    view.current.scan(from, to, (key, version) => {
      this.#addScanCost(version);
      if (version.modRevision > revision) return true;
      for (
        let pastVersion = superseded[supersededIndex];
        pastVersion !== undefined && compareBytes(pastVersion.key, key) < 0;
        pastVersion = superseded[supersededIndex]
      ) {
        add(pastVersion);
        supersededIndex++;
      }
      add(version);
      return true;
    });
    for (const pastVersion of superseded.slice(supersededIndex)) add(pastVersion);
    return { versions, count };
  }

  /**
   * Returns the versions that were current at `revision` and have since been superseded, ordered by key. There is at
   * most one such version per key.
   */
  #findSupersededAfter(view: VersionsView, revision: number, from: Uint8Array, to: Uint8Array | null): Version[] {
    const found: Version[] = [];
    const lastGeneration = revisionToGeneration(view.revision);
    for (let generation = revisionToGeneration(revision + 1); generation <= lastGeneration; generation++) {
      const end = to === null ? generationPrefix(generation + 1) : pastKeyPrefix(generation, to);
      view.past.scan(pastKeyPrefix(generation, from), end, (_, version) => {
        // Compacted versions add no cost. Members remove them at different times, but a read must cost the same on
        // every member.
        if (isCompacted(version, view.compacted)) return true;
        this.#addScanCost(version);
        if (version.modRevision <= revision && version.endRevision > revision) found.push(version);
        return true;
      });
    }
    return found.sort((a, b) => compareBytes(a.key, b.key));
  }
}

/** Size of a version's key and value. */
export function versionSize(version: Version): number {
  return version.key.length + (version.value?.length ?? 0);
}
