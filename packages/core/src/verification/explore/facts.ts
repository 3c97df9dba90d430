/**
 * Derives facts about a run's history from the members' states, such as who led a term or which entry was committed.
 * Each set of facts is interned and referred to by its id.
 */
import { unreachable } from '../../base/assert.ts';
import type { Entry } from '../../consensus/replica.ts';
import { Interner } from './interned.ts';
import type { Fact, MemberView } from './system.ts';

export class Facts {
  readonly #sets = new Interner<readonly Fact[]>();
  readonly #unionCache = new Map<number, number>();
  readonly #entryIds = new Map<Entry, number>();

  constructor() {
    this.#sets.intern('', () => []);
  }

  get(setId: number): readonly Fact[] {
    return this.#sets.get(setId);
  }

  /**
   * Adds the facts from one member's state to the set `setId`, and returns the id of the resulting set. `view` is that
   * state, and `localStateId` is its id. The empty set has id 0.
   */
  extend(setId: number, localStateId: number, view: MemberView): number {
    const cacheKey = localStateId * 0x4000000 + setId;
    const cachedId = this.#unionCache.get(cacheKey);
    if (cachedId !== undefined) return cachedId;
    const facts = new Map(this.get(setId).map((fact) => [this.#getKey(fact), fact]));
    for (const fact of extractFacts(view)) {
      const existingFact = facts.get(this.#getKey(fact));
      const keepsExisting =
        existingFact?.type === 'committed' && fact.type === 'committed' && existingFact.term <= fact.term;
      if (!keepsExisting) facts.set(this.#getKey(fact), fact);
    }
    const sortedFacts = [...facts].sort(([a], [b]) => (a < b ? -1 : 1));
    const setKey = sortedFacts
      .map(([factKey, fact]) => (fact.type === 'committed' ? `${factKey} ${fact.term}` : factKey))
      .join(',');
    const unionId = this.#sets.intern(setKey, () => sortedFacts.map(([, fact]) => fact));
    this.#unionCache.set(cacheKey, unionId);
    return unionId;
  }

  #getKey(fact: Fact): string {
    switch (fact.type) {
      case 'led':
        return `led ${fact.term} ${fact.member}`;
      case 'committed':
      case 'applied':
        return `${fact.type} ${fact.index} ${this.#entryId(fact.entry)}`;
      default:
        return unreachable(fact);
    }
  }

  /** Returns an id for the entry. Entries are interned, so equal entries are the same object. */
  #entryId(entry: Entry): number {
    const id = this.#entryIds.get(entry) ?? this.#entryIds.size;
    this.#entryIds.set(entry, id);
    return id;
  }
}

function extractFacts({ member, status, log, applied }: MemberView): Fact[] {
  const { role, term, commitIndex } = status;
  const facts: Fact[] = role === 'leader' ? [{ type: 'led', term, member }] : [];
  for (const entry of log)
    if (entry.index <= commitIndex) facts.push({ type: 'committed', index: entry.index, entry, term });
  applied.forEach((entry, i) => facts.push({ type: 'applied', index: i + 1, entry }));
  return facts;
}
