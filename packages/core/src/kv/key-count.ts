/** Counts the keys of a range in bounded steps. The result is cached for the later pages of a paginated read. */
import type { KeyRange } from './bounds.ts';
import type { StepSize } from './step-size.ts';
import { VersionWalk } from './version-walk.ts';
import type { VersionsView } from './versioned-store.ts';

export class KeyCounter {
  readonly #stepSize: StepSize;
  readonly #revision: number;
  /** Used at past revisions, where counting requires reading the versions. */
  readonly #walk: VersionWalk;
  readonly #to: Uint8Array | null;
  #from: Uint8Array | null;
  count = 0;
  stepCount = 0;

  constructor(range: KeyRange, revision: number, stepSize: StepSize) {
    this.#stepSize = stepSize;
    this.#revision = revision;
    this.#walk = new VersionWalk(range, revision, stepSize);
    this.#from = range.from;
    this.#to = range.to;
  }

  /** Counts the next batch of keys. Returns true once all keys are counted. */
  step(view: VersionsView): boolean {
    this.stepCount++;
    if (this.#revision < view.revision) {
      this.count += this.#walk.next(view).length;
      return this.#walk.isDone;
    }
    if (this.#from === null) return true;
    const { count, next } = view.current.countSome(this.#from, this.#to, this.#stepSize.maxCountedKeys);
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
