import { defined } from '../../../base/assert.ts';

/** Maximum number of operation kinds in one search, so that a set id and a kind fit into one numeric cache key. */
const MAX_KINDS = 2 ** 24;
/** The `steps` charged per entry for building a set's string key. One step is the cost of one comparison. */
const STEPS_PER_KEY_ENTRY = 10;

/**
 * Interns multisets that record which operations of unknown outcome a search path has linearized. Equal operations
 * share a *kind* number, so a multiset is a sorted list of kinds, with one entry per use. The empty set has id 0.
 */
export class UsedSets {
  /** Work counter: the number of entries read. The caller also increments it per search state compared. */
  steps = 0;
  readonly #sets: (readonly number[])[] = [[]];
  readonly #ids = new Map<string, number>([['', 0]]);
  readonly #additionCache = new Map<number, number>();

  get size(): number {
    return this.#sets.length;
  }

  kinds(setId: number): readonly number[] {
    return defined(this.#sets[setId], 'the set has been interned');
  }

  withKind(setId: number, kind: number): number {
    const key = setId * MAX_KINDS + kind;
    const cachedId = this.#additionCache.get(key);
    if (cachedId !== undefined) return cachedId;
    const kinds = this.kinds(setId);
    this.steps += STEPS_PER_KEY_ENTRY * kinds.length;
    const insertionIndex = kinds.findIndex((other) => other > kind);
    const id = this.intern(
      insertionIndex < 0 ? [...kinds, kind] : [...kinds.slice(0, insertionIndex), kind, ...kinds.slice(insertionIndex)],
    );
    this.#additionCache.set(key, id);
    return id;
  }

  /** Returns the id of a set, given as sorted kinds. */
  intern(kinds: readonly number[]): number {
    const key = kinds.join();
    const cachedId = this.#ids.get(key);
    if (cachedId !== undefined) return cachedId;
    this.#ids.set(key, this.#sets.length);
    this.#sets.push(kinds);
    return this.#sets.length - 1;
  }

  countUses(setId: number, kind: number): number {
    if (setId === 0) return 0;
    let uses = 0;
    const kinds = this.kinds(setId);
    this.steps += kinds.length;
    for (const other of kinds) if (other === kind) uses++;
    return uses;
  }

  /** Whether multiset `a` is a subset of `b`. */
  isSubset(a: number, b: number): boolean {
    if (a === b || a === 0) return true;
    if (b === 0) return false;
    const [small, large] = [this.kinds(a), this.kinds(b)];
    if (small.length > large.length) return false;
    this.steps += large.length;
    let i = 0;
    for (const kind of large) if (i < small.length && small[i] === kind) i++;
    return i === small.length;
  }
}
