import { describe, expect, test } from 'vitest';
import { defined } from '../../base/assert.ts';
import { text, utf8 } from '../../base/bytes.ts';
import { NO_LEASE } from '../lease/lease.ts';
import { MemoryStore } from '../memory-store.ts';
import type { Version } from '../version.ts';
import { ChangeHistory } from './change-history.ts';
import { HISTORY_ENTRIES_PER_VERSION, loadVersion, Search } from './search.ts';

const ALL_KEYS = { from: utf8('k'), to: null };
const revisions = (from: number, through: number): number[] =>
  Array.from({ length: through - from + 1 }, (_, index) => from + index);

/**
 * Returns a store and its change history, which holds up to `capacity` changes. Each `write` creates one key at the
 * given revision.
 */
function storeWithHistory(capacity: number) {
  const stores = { current: new MemoryStore<Version>(), past: new MemoryStore<Version>() };
  const history = new ChangeHistory({ changes: capacity, keysBytes: 1_024 });
  const write = (revision: number, key = utf8(`k${revision}`)): Version => {
    const position = { createRevision: revision, modRevision: revision, sub: 0, endRevision: 0 };
    const version = { ...position, key, version: 1, value: key, lease: NO_LEASE };
    stores.current.put(key, version);
    history.add([version], revision, revision);
    return version;
  };
  const startSearch = (from: number, through: number): Search => {
    const next = defined(history.find(from, through) ?? undefined, 'the history lists these revisions');
    return new Search(ALL_KEYS, from, through, { history, next });
  };
  const runToCompletion = (search: Search): number[] => {
    while (!search.isDone) search.advance(stores, 1);
    return [...search.changes(search.from)].map((change) => Number(text(loadVersion(stores, change).key).slice(1)));
  };
  return { stores, history, write, begin: startSearch, finish: runToCompletion };
}

describe('a lagging watch’s catch-up scan (Search) of the change history', () => {
  test('continues over several steps, and stops at its last revision', () => {
    const { write, begin, finish } = storeWithHistory(100);
    for (const revision of revisions(1, 80)) write(revision);
    expect(finish(begin(3, 70))).toEqual(revisions(3, 70));
  });

  test('finds each change once if the search is extended between steps', () => {
    const { stores, write, begin, finish } = storeWithHistory(100);
    for (const revision of revisions(1, 40)) write(revision);
    const search = begin(1, 40);
    search.advance(stores, 1);
    search.extend([write(41)], 41);
    expect(finish(search)).toEqual(revisions(1, 41));
  });

  test('falls back to the store if the history evicts unread changes, and finds each change once', () => {
    const { stores, write, begin, finish } = storeWithHistory(50);
    for (const revision of revisions(1, 50)) write(revision);
    const search = begin(1, 50);
    search.advance(stores, 1);
    expect(search.size).toBe(HISTORY_ENTRIES_PER_VERSION);
    for (const revision of revisions(51, 90)) search.extend([write(revision)], revision);
    expect(finish(search)).toEqual(revisions(1, 90));
  });
});

test('the history does not cover a revision if the changed key was too long to record', () => {
  const { history, write, begin, finish } = storeWithHistory(10);
  write(1);
  write(2, utf8('k'.repeat(2_000)));
  write(3);
  expect([history.find(1, 3), history.find(2, 3)]).toEqual([null, null]);
  expect(finish(begin(3, 3))).toEqual([3]);
});
