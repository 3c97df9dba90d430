import type { Version } from '../version.ts';
import { versionSize } from '../version-reader.ts';
import type { FoundChange } from './found-changes.ts';
import { type RecentChangesLimits } from './recent-changes.ts';

/** A cache of versions that one watch has read from the store and that other watches will need soon. */
export class VersionCache {
  readonly #limits: RecentChangesLimits;
  /** When the young generation reaches half of the count or byte limit, it replaces the old generation. */
  #youngGeneration = new Map<FoundChange, Version>();
  #oldGeneration: ReadonlyMap<FoundChange, Version> = new Map();
  #youngBytes = 0;

  constructor(limits: RecentChangesLimits) {
    this.#limits = limits;
  }

  get(change: FoundChange, load: () => Version): Version {
    const cached = this.#youngGeneration.get(change) ?? this.#oldGeneration.get(change);
    if (cached !== undefined) return cached;
    const version = load();
    this.#youngGeneration.set(change, version);
    this.#youngBytes += versionSize(version);
    const { changes, sizeBytes } = this.#limits;
    if (this.#youngGeneration.size >= changes / 2 || this.#youngBytes >= sizeBytes / 2)
      this.#rotate(this.#youngGeneration);
    return version;
  }

  clear(): void {
    this.#rotate(new Map());
  }

  #rotate(oldGeneration: ReadonlyMap<FoundChange, Version>): void {
    this.#oldGeneration = oldGeneration;
    this.#youngGeneration = new Map();
    this.#youngBytes = 0;
  }
}
