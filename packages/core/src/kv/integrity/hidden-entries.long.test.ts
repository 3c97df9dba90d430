/**
 * Tests the detection of corrupt pages that hide an entry or resurrect an older version. Per-entry checksums cannot
 * detect either case, because every visible entry is intact.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { apply, CorruptibleEngine, checkpoint, open } from '../../../test/kv/integrity/corruptible-engine.ts';
import { MemoryStorage } from '../../../test/kv/memory-storage.ts';
import { ByteReader, encodeToBytes, utf8 } from '../../base/bytes.ts';
import { encodeVersionUpgrade } from '../../consensus/rules-version.ts';
import { DurableKvStateMachine } from '../durable-state-machine.ts';
import { encodeLeaseId } from '../lease/lease.ts';
import { MemoryEngine } from '../memory-engine.ts';
import { OpenStore } from '../open-store.ts';
import type { KvRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import { ChecksumTable } from './checksum-table.ts';

const corruptError = expect.objectContaining({ code: 'CorruptStore' });
const makeKey = (n: number): Uint8Array => utf8(`dir/${String(n).padStart(3, '0')}`);
const put = (n: number, value = 'old'): KvRequest => ({ type: 'put', key: makeKey(n), value: utf8(value) });
const KEY = makeKey(7);
const READ_ALL: KvRequest = { type: 'range', key: utf8('a'), rangeEnd: utf8('z') };

/**
 * Returns a store whose engine misreports `KEY`. The entry is missing (`hidden`), has its previous value (`outdated`),
 * or reappears after its deletion (`resurrected`).
 */
function createDamagedStore(damage: 'hidden' | 'outdated' | 'resurrected'): {
  store: OpenStore;
  engine: CorruptibleEngine;
} {
  const engine = new CorruptibleEngine();
  const store = open(engine);
  checkpoint(store, encodeVersionUpgrade(4), ...Array.from({ length: 20 }, (_, n) => put(n)));
  const oldEntry = engine.tree('current').get(KEY) as Uint8Array;
  checkpoint(store, damage === 'resurrected' ? { type: 'deleteRange', key: KEY } : put(7, 'new'));
  engine.override('current', KEY, damage === 'hidden' ? null : oldEntry);
  return { store, engine };
}

function scrubAll(store: OpenStore): void {
  while (!store.checksummedEngine.scrub(200).isPassComplete);
}

const FULL_SCANS: Record<string, (store: OpenStore) => unknown> = {
  'the scrub': scrubAll,
  'a snapshot': (store) => store.machine.openSnapshot().rest(),
  'a full verification': (store) => [...store.checksummedEngine.verifyAll(200)],
  'building the index': (store) => store.checksummedEngine.buildIndexes(1e9),
};

describe.each(['hidden', 'outdated'] as const)('an entry that is %s', (damage) => {
  const keyIsAbsent = { key: KEY, target: 'create', result: 'equal', createRevision: 0 } as const;

  it.each<[string, KvRequest]>([
    ['a get', { type: 'range', key: KEY }],
    ['a count', { type: 'range', key: KEY, countOnly: true }],
    ['a put', put(7)],
    ['a deletion', { type: 'deleteRange', key: KEY }],
    ['a comparison', { type: 'txn', compare: [keyIsAbsent], success: [], failure: [] }],
  ])('causes %s on its key to fail (I9)', (_, request) => {
    const { store } = createDamagedStore(damage);
    expect(() => apply(store.machine, request)).toThrow(corruptError);
    expect(store.damage).toEqual(corruptError);
  });

  it.each(Object.entries(FULL_SCANS))('is found by %s, without an index (I8)', (_, scan) => {
    const store = open(createDamagedStore(damage).engine);
    expect(() => scan(store)).toThrow(corruptError);
    expect(store.damage).toEqual(corruptError);
  });
});

it('a range read fails if it includes an outdated entry (I9)', () => {
  expect(() => createDamagedStore('outdated').store.machine.query(READ_ALL)).toThrow(corruptError);
});

it('a resurrected key still reads as absent, and a range read that includes it fails (I9)', () => {
  const { machine } = createDamagedStore('resurrected').store;
  expect(machine.versions.get(KEY)).toBeUndefined();
  expect(() => machine.query(READ_ALL)).toThrow(corruptError);
});

it.each([{}, { sortTarget: 'create', sortOrder: 'ascend', limit: 1 }] as const)(
  'a prefix read with options %j fails if it includes a hidden entry (I9)',
  (options) => {
    const { machine } = createDamagedStore('hidden').store;
    expect(() => machine.query({ type: 'range', key: utf8('dir/'), rangeEnd: utf8('dir0'), ...options })).toThrow(
      corruptError,
    );
  },
);

it('revoking a lease fails if one of its keys is hidden (I9)', () => {
  const engine = new CorruptibleEngine();
  const store = open(engine);
  const puts = [6, 7, 8].map((n): KvRequest => ({ type: 'put', key: makeKey(n), lease: 7n }));
  checkpoint(store, encodeVersionUpgrade(4), { type: 'leaseGrant', id: 7n, ttlSeconds: 60 }, ...puts);
  engine.override('leased', Uint8Array.of(...encodeLeaseId(7n), ...KEY), null);
  expect(() => apply(store.machine, { type: 'leaseRevoke', id: 7n })).toThrow(corruptError);
});

it('a hidden lease is not reported as expired (I9)', () => {
  const engine = new CorruptibleEngine();
  const store = open(engine);
  checkpoint(store, encodeVersionUpgrade(4), { type: 'leaseGrant', id: 7n, ttlSeconds: 60 });
  engine.override('leases', encodeLeaseId(7n), null);
  expect(() => store.machine.query({ type: 'leaseGet', id: 7n, keys: false })).toThrow(corruptError);
});

it('overwriting an outdated entry before the index is complete does not hide the damage (I8)', () => {
  const { engine } = createDamagedStore('outdated');
  const store = open(engine);
  checkpoint(store, { type: 'compact', revision: store.machine.revision() }, put(7, 'newest'));
  const healedEngine = new MemoryEngine(() => undefined);
  healedEngine.load(new ByteReader(encodeToBytes((writer) => engine.save(writer))));
  expect(() => scrubAll(open(healedEngine))).toThrow(corruptError);
});

it('a snapshot detects an outdated entry, regardless of block boundaries and unflushed writes (I8)', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(30), fc.constantFrom(-1, 1, 40_000))), (changes) => {
      const { machine } = open(createDamagedStore('outdated').engine);
      for (const [n, size] of changes) {
        apply(machine, size < 0 ? { type: 'deleteRange', key: makeKey(n) } : put(n, 'x'.repeat(size)));
      }
      const [source, stage] = [machine.openSnapshot(), new KvStateMachine().stageSnapshot()];
      expect(() => {
        while (!stage.whole) stage.write(source.read(10_000));
      }).toThrow(corruptError);
    }),
    { numRuns: 20 },
  );
});

it('looking up an absent key reads nothing from the storage engine', () => {
  const { store, engine } = createDamagedStore('hidden');
  const { lookupCount } = engine;
  expect([store.machine.versions.get(makeKey(99)), engine.lookupCount]).toEqual([undefined, lookupCount]);
});

it('a short range read touches one index bucket, no matter how the tree has grown', () => {
  const engine = new CorruptibleEngine();
  const store = open(engine);
  checkpoint(store, encodeVersionUpgrade(4));
  for (let n = 0; n < 400; n += 4) checkpoint(store, put(n), put(n + 1), put(n + 2), put(n + 3));
  // Hide two entries far from the range, so that the read fails if it touches their index buckets.
  engine.overrides.set(
    'current',
    engine.realEntries('current').filter((_, n) => Math.abs(n - 200) !== 50),
  );
  const { lookupCount } = engine;
  expect(store.machine.query({ type: 'range', key: makeKey(200), rangeEnd: makeKey(202) })).toMatchObject({
    response: { count: 2 },
  });
  expect(engine.lookupCount).toBe(lookupCount + 1);
});

it('an intact store reports no damage across writes, snapshots, failed checkpoints and restarts (I8 I9)', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(11), fc.nat(40)), { maxLength: 150, size: 'max' }), (steps) => {
      const engine = new MemoryEngine(() => undefined);
      const storage = Object.assign(new MemoryStorage(), { engine: () => engine });
      const model = new KvStateMachine();
      let store = open(engine);
      let isCommitting = false;
      for (const machine of [store.machine, model]) apply(machine, encodeVersionUpgrade(4));
      const views = [[store.machine.versions.view(), model.versions.view()] as const];
      for (const [kind, n] of steps) {
        const request: KvRequest = kind === 0 ? { type: 'deleteRange', key: makeKey(n) } : put(n, `${kind}`);
        if (kind <= 4) expect(apply(store.machine, request)).toEqual(apply(model, request));
        else if (kind === 5) store.checksummedEngine.scrub(1 + 9 * n);
        else if (kind === 6) store.checksummedEngine.buildIndexes(1 + 9 * n);
        else if (kind === 7) views.push([store.machine.versions.view(), model.versions.view()]);
        else if (kind === 8) {
          const image = encodeToBytes((writer) => store.save(writer));
          store = OpenStore.load(new ByteReader(image), storage, { supportedRules: 4, onDamage: () => undefined });
          expect(encodeToBytes((writer) => store.save(writer))).toEqual(image);
        } else if (kind === 9 && !isCommitting) {
          checkpoint(store);
          store = open(engine);
        } else {
          if (isCommitting) store.settle(n % 4 === 0 ? 'error' : 'done', { index: 0, term: 1 });
          else store.commit(1, 1);
          isCommitting = !isCommitting;
        }
        for (const [view, expected] of views.slice(-2)) {
          expect(view.current.get(makeKey(n))?.modRevision).toBe(expected.current.get(makeKey(n))?.modRevision);
        }
      }
      store.checksummedEngine.buildIndexes(1e9);
      const prefixRead: KvRequest = { type: 'range', key: utf8('dir/'), rangeEnd: utf8('dir0') };
      expect(store.machine.query(prefixRead)).toEqual(model.query(prefixRead));
      store.machine.openSnapshot().rest();
      expect([[...store.checksummedEngine.verifyAll(1e9)], store.damage]).toEqual([[], null]);
    }),
    { numRuns: 40 },
  );
});

it('a durable state machine indexes a small store before its first read (I9)', () => {
  const { engine } = createDamagedStore('outdated');
  const machine = new DurableKvStateMachine({ storage: Object.assign(new MemoryStorage(), { engine: () => engine }) });
  machine.open(1, 'store-0-0');
  machine.settle('done');
  expect(machine.damage).toEqual(corruptError);
});

it('the checksum table behaves like a list of pairs, even when hashes collide', async () => {
  const step = fc.tuple(fc.boolean(), fc.constantFrom(1, 3), fc.integer({ min: -4, max: 4 }), fc.nat(2));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: 'max' }), (steps) => {
      const table = new ChecksumTable();
      const model = new Map<string, number[]>();
      return steps.every(([isAdd, high, low, checksum]) => {
        const hash = { high, low };
        const list = model.get(`${high} ${low}`) ?? [];
        model.set(`${high} ${low}`, list);
        const matchesModel =
          table.has(hash, checksum) === list.includes(checksum) &&
          table.findUniqueChecksum(hash) === (list.length === 1 ? list[0] : null);
        if (isAdd) list.push(checksum);
        else if (list.includes(checksum)) list.splice(list.indexOf(checksum), 1);
        table[isAdd ? 'add' : 'remove'](hash, checksum);
        return matchesModel;
      });
    }),
  );
});
