/** Iterates over the versions of a key range as of a given revision. Each step does a bounded amount of work. */
import { compareBytes } from '../base/bytes.ts';
import { isEmpty, isWithin, type KeyRange, successor } from './bounds.ts';
import { encodePastKey, generationPrefix, pastKeyPrefix, revisionToGeneration } from './past-key.ts';
import type { StepSize } from './step-size.ts';
import type { Version } from './version.ts';
import { versionSize } from './version-reader.ts';
import type { VersionsView } from './versioned-store.ts';

/** After spending this many cost units on non-matching versions of one key, the walk seeks to the matching version. */
const SEEK_THRESHOLD = 8;
/** Reading a past version costs one unit, plus one unit per this many bytes. */
const BYTES_PER_COST_UNIT = 1_024;

export class VersionWalk {
  readonly #stepSize: StepSize;
  readonly #revision: number;
  readonly isDescending: boolean;
  #from: Uint8Array;
  #to: Uint8Array | null;
  #isDone = false;

  constructor({ from, to }: KeyRange, revision: number, stepSize: StepSize, isDescending = false) {
    this.#stepSize = stepSize;
    this.#from = from;
    this.#to = to;
    this.#revision = revision;
    this.isDescending = isDescending;
    this.#setRemainingRange(from, to);
  }

  /** Whether `next` has returned all versions. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** The part of the range that `next` has not reached yet. */
  get remainingRange(): KeyRange {
    return { from: this.#from, to: this.#isDone ? this.#from : this.#to };
  }

  /** Returns the next versions, up to about `maxCount`. The result can be empty before the end, so check `isDone`. */
  next(view: VersionsView, maxCount = this.#stepSize.maxVersions): Version[] {
    if (this.#isDone) return [];
    const limit = Math.min(maxCount, this.#stepSize.maxVersions);
    return this.#revision < view.revision
      ? this.#stepAtPastRevision(view, limit)
      : this.#stepAtCurrentRevision(view, limit);
  }

  #stepAtCurrentRevision(view: VersionsView, maxCount: number): Version[] {
    const { versions, lastKey } = this.#readCurrent(view, maxCount);
    this.#advanceTo(this.#boundaryAfter(lastKey));
    return versions;
  }

  /** `lastKey` is the key at which the step ended, or null if the step reached the end of the range. */
  #readCurrent(
    view: VersionsView,
    maxCount: number,
  ): { readonly versions: Version[]; readonly lastKey: Uint8Array | null } {
    const versions: Version[] = [];
    let bytes = 0;
    let lastKey: Uint8Array | null = null;
    const visit = (key: Uint8Array, version: Version): boolean => {
      versions.push(version);
      bytes += versionSize(version);
      if (versions.length < maxCount && bytes < this.#stepSize.maxBytes) return true;
      lastKey = key;
      return false;
    };
    if (this.isDescending) view.current.scanBackward(this.#from, this.#to, visit);
    else view.current.scan(this.#from, this.#to, visit);
    return { versions, lastKey };
  }

  /**
   * Reads a batch of current versions, and the past versions in the same part of the range. If there are too many past
   * versions, the step covers a smaller part.
   */
  #stepAtPastRevision(view: VersionsView, maxCount: number): Version[] {
    const { versions, lastKey } = this.#readCurrent(view, maxCount);
    const found = versions.filter(({ modRevision }) => modRevision <= this.#revision);
    const [firstGeneration, lastGeneration] = [
      revisionToGeneration(this.#revision + 1),
      revisionToGeneration(view.revision),
    ];
    const maxCostPerGeneration = Math.max(
      this.#stepSize.minPastPerGeneration,
      Math.floor(this.#stepSize.maxPastVersions / (lastGeneration - firstGeneration + 1)),
    );
    let boundary = this.#boundaryAfter(lastKey);
    for (let generation = firstGeneration; generation <= lastGeneration; generation++) {
      const stopKey = this.#scanGeneration(view, generation, this.#rangeUntil(boundary), maxCostPerGeneration, found);
      if (stopKey !== null) boundary = this.isDescending ? successor(stopKey) : stopKey;
    }
    const covered = this.#rangeUntil(boundary);
    this.#advanceTo(boundary);
    const sign = this.isDescending ? -1 : 1;
    return found.filter(({ key }) => isWithin(covered, key)).sort((a, b) => sign * compareBytes(a.key, b.key));
  }

  /**
   * Scans `range` in one generation (a block of revisions, see past-key.ts), and appends to `found` the versions that
   * were current at the walk's revision. Returns the first key that was not read because `maxCost` was used up, or null
   * if the scan covered the range.
   */
  #scanGeneration(
    view: VersionsView,
    generation: number,
    range: KeyRange,
    maxCost: number,
    found: Version[],
  ): Uint8Array | null {
    let from = pastKeyPrefix(generation, range.from);
    let to = range.to === null ? generationPrefix(generation + 1) : pastKeyPrefix(generation, range.to);
    let readCost = 0;
    let stopKey: Uint8Array | null = null;
    for (let shouldScan = true; shouldScan && compareBytes(from, to) < 0;) {
      shouldScan = false;
      let key: Uint8Array | null = null;
      let skippedCost = 0;
      view.past[this.isDescending ? 'scanBackward' : 'scan'](from, to, (_, version) => {
        if (key === null || compareBytes(version.key, key) !== 0) {
          if (readCost >= maxCost) stopKey = version.key;
          if (stopKey !== null) return false;
          key = version.key;
          skippedCost = 0;
        }
        const cost = 1 + Math.floor(versionSize(version) / BYTES_PER_COST_UNIT);
        readCost += cost;
        if (wasCurrent(version, this.#revision)) found.push(version);
        else skippedCost += cost;
        if (skippedCost < SEEK_THRESHOLD) return true;
        const mayMatchLater = this.isDescending
          ? version.modRevision > this.#revision
          : version.endRevision <= this.#revision;
        if (mayMatchLater) this.#seekPastVersion(view, generation, key, found);
        if (this.isDescending) to = pastKeyPrefix(generation, key);
        else from = pastKeyPrefix(generation, successor(key));
        shouldScan = true;
        return false;
      });
    }
    return stopKey;
  }

  /**
   * Finds the version of `key` that was current at the walk's revision, and appends it to `found`. Only versions
   * superseded in `generation` are considered.
   */
  #seekPastVersion(view: VersionsView, generation: number, key: Uint8Array, found: Version[]): void {
    const to = encodePastKey(generation, key, this.#revision + 1, 0);
    view.past.scanBackward(pastKeyPrefix(generation, key), to, (_, version) => {
      if (wasCurrent(version, this.#revision)) found.push(version);
      return false;
    });
  }

  /** Returns the bound between `key` and the keys that the walk visits after it. Null stands for the walk's end. */
  #boundaryAfter(key: Uint8Array | null): Uint8Array | null {
    return key === null || this.isDescending ? key : successor(key);
  }

  /** Returns the part of the remaining range that the walk visits before it reaches `boundary`. */
  #rangeUntil(boundary: Uint8Array | null): KeyRange {
    return this.isDescending
      ? { from: boundary ?? this.#from, to: this.#to }
      : { from: this.#from, to: boundary ?? this.#to };
  }

  #advanceTo(boundary: Uint8Array | null): void {
    if (boundary === null) this.#isDone = true;
    else if (this.isDescending) this.#setRemainingRange(this.#from, boundary);
    else this.#setRemainingRange(boundary, this.#to);
  }

  #setRemainingRange(from: Uint8Array, to: Uint8Array | null): void {
    this.#from = from;
    this.#to = to;
    this.#isDone = isEmpty({ from, to });
  }
}

function wasCurrent({ modRevision, endRevision }: Version, revision: number): boolean {
  return modRevision <= revision && endRevision > revision;
}
