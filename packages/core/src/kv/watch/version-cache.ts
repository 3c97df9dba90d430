import type { Version } from '../version.ts';
import type { FoundChange } from './found-changes.ts';
import { type RecentLimits, sizeOfVersion } from './recent-changes.ts';

/** A cache of versions that one watch has read from the store and that others will need soon. */
export class VersionCache {
  readonly #limits: RecentLimits;
  /** When the young generation reaches half of a limit, it replaces the old generation. */
  #younger = new Map<FoundChange, Version>();
  #older: ReadonlyMap<FoundChange, Version> = new Map();
  #sizeBytes = 0;

  constructor(limits: RecentLimits) {
    this.#limits = limits;
  }

  get(change: FoundChange, load: () => Version): Version {
    const cached = this.#younger.get(change) ?? this.#older.get(change);
    if (cached !== undefined) return cached;
    const version = load();
    this.#younger.set(change, version);
    this.#sizeBytes += sizeOfVersion(version);
    const { changes, sizeBytes } = this.#limits;
    if (this.#younger.size >= changes / 2 || this.#sizeBytes >= sizeBytes / 2) this.#rotate(this.#younger);
    return version;
  }

  clear(): void {
    this.#rotate(new Map());
  }

  #rotate(older: ReadonlyMap<FoundChange, Version>): void {
    this.#older = older;
    this.#younger = new Map();
    this.#sizeBytes = 0;
  }
}
