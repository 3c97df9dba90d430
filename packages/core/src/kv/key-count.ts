/** Counts the keys of a range in bounded steps. The result is cached for the later pages of a paginated read. */
import type { KeyRange } from './bounds.ts';
import { countNetCreations } from './key-change-log.ts';
import type { StepSize } from './step-size.ts';
import { VersionWalk } from './version-walk.ts';
import type { VersionsView } from './versioned-store.ts';

export class KeyCounter {
  readonly #stepSize: StepSize;
  readonly #revision: number;
  /** Reads the versions at a past revision. Its remaining range is what the tree and the corrections must cover. */
  readonly #walk: VersionWalk;
  /** The segments of the key change log that are not subtracted yet. Null as long as the walk does the counting. */
  #corrections: Uint8Array[] | null = null;
  /** The key from which the tree has yet to count. */
  #from: Uint8Array | null;
  count = 0;
  stepCount = 0;

  constructor(range: KeyRange, revision: number, stepSize: StepSize) {
    this.#stepSize = stepSize;
    this.#revision = revision;
    this.#walk = new VersionWalk(range, revision, stepSize);
    this.#from = range.from;
  }

  /** Counts the next batch of keys. Returns true once all are counted. The view's revision must not change. */
  step(view: VersionsView): boolean {
    this.stepCount++;
    // At a past revision the walk always takes the first step, because a short range is cheaper than a long log.
    if (this.#revision < view.revision && this.#corrections === null) return this.#countVersions(view);
    const segment = this.#corrections?.pop();
    if (segment === undefined) return this.#countCurrentKeys(view);
    this.count -= countNetCreations(segment, this.#walk.remainingRange, this.#revision, view.revision);
    return false;
  }

  #countVersions(view: VersionsView): boolean {
    this.count += this.#walk.next(view).length;
    if (this.#walk.isDone) return true;
    this.#from = this.#walk.remainingRange.from;
    this.#corrections = view.keyChanges?.segmentsAfter(this.#revision) ?? null;
    return false;
  }

  #countCurrentKeys({ current }: VersionsView): boolean {
    if (this.#from === null) return true;
    const { count, next } = current.countSome(this.#from, this.#walk.remainingRange.to, this.#stepSize.maxCountedKeys);
    this.count += count;
    this.#from = next;
    return next === null;
  }
}

const MAX_CACHED_COUNTS = 1_000;
/** A range's count is not cached if its start and end keys together exceed this size. */
const MAX_KEY_BYTES = 1_024;

/**
 * A cache of key counts, indexed by revision and range. Entries never go stale, because a revision is immutable. A
 * client that paginates at one revision therefore pays for counting only once.
 */
export class CountCache {
  readonly #counts = new Map<string, number>();

  get(revision: number, range: KeyRange): number | undefined {
    return this.#counts.size === 0 || hasLongKeys(range) ? undefined : this.#counts.get(cacheKey(revision, range));
  }

  add(revision: number, range: KeyRange, count: number): void {
    if (hasLongKeys(range)) return;
    const key = cacheKey(revision, range);
    // The least recently added count is evicted first.
    this.#counts.delete(key);
    this.#counts.set(key, count);
    const [oldest] = this.#counts.keys();
    if (this.#counts.size > MAX_CACHED_COUNTS && oldest !== undefined) this.#counts.delete(oldest);
  }
}

function hasLongKeys({ from, to }: KeyRange): boolean {
  return from.length + (to?.length ?? 0) > MAX_KEY_BYTES;
}

function cacheKey(revision: number, { from, to }: KeyRange): string {
  const bytes = to === null ? from : [...from, ...to];
  return `${revision} ${to === null ? 'end' : from.length} ${String.fromCharCode(...bytes)}`;
}
