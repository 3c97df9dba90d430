import * as fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { ByteReader, encodeToBytes, utf8 } from '../base/bytes.ts';
import type { KeyRange } from './bounds.ts';
import { KeyCounter } from './key-count.ts';
import { DEFAULT_STEP_SIZE } from './step-size.ts';
import { VersionedStore, type VersionsView } from './versioned-store.ts';

const ALL: KeyRange = { from: utf8('\0'), to: null };
const TINY_STEPS = { ...DEFAULT_STEP_SIZE, maxVersions: 1, maxCountedKeys: 2 };

function countInSteps(view: VersionsView, range: KeyRange, revision: number, between = () => {}): number {
  const counter = new KeyCounter(range, revision, TINY_STEPS);
  while (!counter.step(view)) between();
  return counter.count;
}

/** In one transaction, deletes each key that exists and creates each that does not. */
function toggle(store: VersionedStore, keys: readonly Uint8Array[]): void {
  for (const key of keys) {
    const version = store.get(key);
    if (version === undefined) store.put(key, utf8('v'));
    else store.delete(version);
  }
  store.commit();
}

function deleteInFork(store: VersionedStore, keys: readonly Uint8Array[], end: 'join' | 'discard'): void {
  const fork = store.fork();
  for (const key of keys) if (fork.get(key) !== undefined) fork.delete(fork.existing(key));
  if (end === 'join') store.join(fork);
  else fork.close();
  store.commit();
}

function restart(store: VersionedStore): VersionedStore {
  const restarted = new VersionedStore(() => store.stores);
  restarted.loadScalars(new ByteReader(encodeToBytes((writer) => store.saveScalars(writer))));
  return restarted;
}

function installSnapshot(source: VersionedStore): VersionedStore {
  const store = new VersionedStore();
  const staged = store.stage(source.revision, source.compacted);
  for (const tree of [source.current, source.past]) {
    tree.scan(new Uint8Array(0), null, (_, version) => {
      staged.add(version, tree === source.past);
      return true;
    });
  }
  store.adopt(staged);
  return store;
}

// The long key fills segments of the log.
const keys = fc.constantFrom('a', 'a\0', 'b', 'c', 'd', 'e', 'f'.repeat(9_000), 'g').map(utf8);
const steps = fc.record({
  type: fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom('toggle', 'put', 'join') },
    { weight: 1, arbitrary: fc.constantFrom('discard', 'compact', 'restart', 'snapshot') },
  ),
  keys: fc.array(keys, { maxLength: 5 }),
  range: fc.oneof(fc.constant(ALL), fc.record({ from: keys, to: fc.option(keys) })),
  revisionsAgo: fc.nat(10),
});

it('a count at a past revision equals a full scan, across compactions, restarts, snapshots and later writes', async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 30, size: 'max' }), (stepList) => {
      let store = new VersionedStore();
      for (const { type, keys, range, revisionsAgo } of stepList) {
        const revision = Math.max(1, store.compacted, store.revision - revisionsAgo);
        if (type === 'toggle') toggle(store, keys);
        else if (type === 'put') for (const key of keys) store.put(key, key);
        else if (type === 'join' || type === 'discard') deleteInFork(store, keys, type);
        else if (type === 'restart') store = restart(store);
        else if (type === 'snapshot') store = installSnapshot(store);
        else if (revision > store.compacted) store.compact(revision);
        store.commit();
        const view = store.view();
        toggle(store, keys.slice(3));
        expect(countInSteps(view, range, revision)).toBe(store.count(range.from, range.to, revision));
      }
    }),
    { numRuns: 60 },
  );
});

const createKeys = (prefix: string, count: number, length = 0) =>
  Array.from({ length: count }, (_, index) => utf8(`${prefix}${index}.`.padEnd(length, '.')));

it('a count at a recent revision reads only the first step of versions', () => {
  const store = new VersionedStore();
  toggle(store, createKeys('k', 100));
  toggle(store, createKeys('k', 130).slice(90));
  const scan = vi.spyOn(store.past, 'scan');
  expect(countInSteps(store, ALL, 2)).toBe(100);
  expect(scan).toHaveBeenCalledOnce();
});

it('a count stays right if the log overflows, before the count or during it', () => {
  const store = new VersionedStore();
  const longKeys = createKeys('l', 70, 64_000);
  toggle(store, createKeys('k', 10));
  toggle(store, createKeys('m', 5));
  const overflowOnce = vi.fn().mockImplementationOnce(() => toggle(store, longKeys));
  expect(countInSteps(store.view(), ALL, 2, overflowOnce)).toBe(10);
  expect(store.keyChanges.segmentsAfter(3)).toBeNull();
  toggle(store, createKeys('n', 3));
  deleteInFork(store, longKeys, 'join');
  const range = { from: utf8('k'), to: utf8('l2') };
  expect([2, 3, 4, 5].map((revision) => countInSteps(store, range, revision))).toEqual([10, 10, 22, 22]);
});
