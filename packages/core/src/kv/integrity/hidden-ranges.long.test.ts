/**
 * Runs every kind of request on a corrupt store, and compares the results with those of an in-memory store. The
 * corruption hides entries, duplicates them, or reverts them to older versions.
 */
import { describe, expect, it } from 'vitest';
import {
  apply,
  CorruptibleEngine,
  checkpoint,
  open,
  type StoredEntry,
} from '../../../test/kv/integrity/corruptible-engine.ts';
import { MemoryStorage } from '../../../test/kv/memory-storage.ts';
import { ByteReader, compareBytes, EMPTY_BYTES, encodeToBytes, utf8 } from '../../base/bytes.ts';
import { crc32c } from '../../base/crc32c.ts';
import { randomAt, scaleRandom } from '../../base/random.ts';
import { encodeVersionUpgrade } from '../../consensus/rules-version.ts';
import { successor } from '../bounds.ts';
import { OpenStore } from '../open-store.ts';
import type { KvRequest, RangeRequest, RequestOp } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import type { VersionsView } from '../versioned-store.ts';
import { VersionsHash } from '../versions-hash.ts';
import { Watches } from '../watch/watches.ts';
import { isCorruptStore } from './damage.ts';

const KEYS = 300;
const LEASES = 12;
const SEEDS = Array.from({ length: 12 }, (_, i) => i + 1);
const TREES = ['current', 'past', 'leases', 'leased'] as const;
const DAMAGE_KINDS = ['hidden', 'repeated', 'reverted'] as const;

type RandomBelow = (bound: number) => number;

function seededRandom(seed: number): RandomBelow {
  let drawCount = 0;
  return (bound) => scaleRandom(randomAt(seed, 1, 0, drawCount++), bound);
}

const makeKey = (n: number): Uint8Array => utf8(`app/${Math.floor(n / 100)}/${String(n).padStart(3, '0')}`);

function randomWrites(randomBelow: RandomBelow, count: number): KvRequest[] {
  return Array.from({ length: count }, (_, i): KvRequest => {
    const [n, kind, lease] = [randomBelow(KEYS), randomBelow(40), BigInt(1 + randomBelow(LEASES))];
    if (kind < 3) return { type: 'leaseGrant', id: lease, ttlSeconds: 60 };
    if (kind === 3) return { type: 'deleteRange', key: makeKey(n), rangeEnd: makeKey(n + 1 + randomBelow(12)) };
    return { type: 'put', key: makeKey(n), value: utf8(`${i}`), lease: kind % 3 === 0 ? lease : 0n };
  });
}

/** The target of a request: some adjacent keys, and an earlier revision. */
interface Target {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly revision: number;
}

type RequestRunner = (machine: KvStateMachine, target: Target) => unknown;

function read(machine: KvStateMachine, request: KvRequest): unknown {
  const query = machine.read(request);
  if (query.type === 'steps') {
    for (;;) {
      const result = query.next();
      if (result !== null) return result;
    }
  }
  if (query.type !== 'long') return query;
  const pairs = [];
  while (!query.isDone) pairs.push(...query.next());
  return [pairs, query.outcome];
}

function range(options: (target: Target) => Partial<RangeRequest>): RequestRunner {
  return (machine, target) =>
    read(machine, { type: 'range', key: target.key, rangeEnd: target.rangeEnd, ...options(target) });
}

function txn(success: readonly RequestOp[]): KvRequest & RequestOp {
  return { type: 'txn', compare: [], success, failure: [] };
}

function watchFrom(machine: KvStateMachine, { key, rangeEnd, revision }: Target): unknown {
  const watch = new Watches(machine).open({ keys: { from: key, to: rangeEnd }, fromRevision: revision }, () => {});
  const events = [];
  for (let update = watch.read(); update.type === 'events'; update = watch.read()) {
    events.push(...update.events);
    if (!update.more) break;
  }
  return events;
}

function computeHash(view: VersionsView): number {
  const hash = new VersionsHash(view, view.revision);
  while (hash.read(2_000));
  return hash.value;
}

const allLeaseIds = (): bigint[] => Array.from({ length: LEASES }, (_, i) => BigInt(i + 1));

const REQUEST_RUNNERS: Record<string, RequestRunner> = {
  key: range(() => ({ rangeEnd: EMPTY_BYTES })),
  prefixOfOne: range(({ key }) => ({ rangeEnd: Uint8Array.of(...key, 0xff) })),
  range: range(() => ({})),
  nestedPrefix: range(() => ({ key: utf8('app/'), rangeEnd: utf8('app0') })),
  countOnly: range(() => ({ countOnly: true })),
  keysOnly: range(() => ({ keysOnly: true })),
  limited: range(() => ({ limit: 2 })),
  sorted: range(() => ({ sortTarget: 'mod', sortOrder: 'descend', limit: 3 })),
  lastKey: range(() => ({ sortOrder: 'descend', limit: 1 })),
  oldKey: range(({ revision }) => ({ revision, rangeEnd: EMPTY_BYTES })),
  oldRange: range(({ revision }) => ({ revision })),
  oldCount: range(({ revision }) => ({ revision, countOnly: true })),
  nestedTxn: (machine, target) => apply(machine, txn([txn([{ type: 'range', ...target }])])),
  comparison: (machine, { key }) => {
    const rangeEnd = Uint8Array.of(...key, 0xff);
    const absenceCheck = { key, rangeEnd, target: 'create', result: 'equal', createRevision: 0 } as const;
    return apply(machine, {
      type: 'txn',
      compare: [absenceCheck],
      success: [{ type: 'put', key: utf8('z') }],
      failure: [],
    });
  },
  put: (machine, { key }) => apply(machine, { type: 'put', key, prevKv: true }),
  deletion: (machine, { key, rangeEnd }) => apply(machine, { type: 'deleteRange', key, rangeEnd, prevKv: true }),
  watch: watchFrom,
  leaseKeys: (machine) => allLeaseIds().map((id) => read(machine, { type: 'leaseGet', id, keys: true })),
  leaseList: (machine) => read(machine, { type: 'leaseList' }),
  revocation: (machine) => allLeaseIds().map((id) => apply(machine, { type: 'leaseRevoke', id })),
  hash: (machine) => computeHash(machine.versions.view()),
  snapshot: (machine) => crc32c(machine.openSnapshot().rest()),
  compaction: (machine, { revision }) => {
    const result = apply(machine, { type: 'compact', revision });
    while (machine.continueCompaction());
    return result;
  },
};

/** Returns the response together with the revision, key count and size. These totals reveal a wrongly applied write. */
function runRequest(runner: RequestRunner, machine: KvStateMachine, target: Target): string {
  const outcome = [runner(machine, target), machine.revision(), machine.keyCount(), machine.sizeBytes()];
  return JSON.stringify(outcome, (_, value: unknown) =>
    typeof value === 'bigint' || value instanceof Uint8Array ? String(value) : value,
  );
}

/**
 * Damages `count` entries (about one page), starting at `position`. `olderEntries` is an earlier version of the tree.
 */
function damageEntries(
  kind: (typeof DAMAGE_KINDS)[number],
  entries: StoredEntry[],
  olderEntries: StoredEntry[],
  position: number,
  count: number,
): StoredEntry[] {
  const [from, to] = [entries[position]?.[0] ?? EMPTY_BYTES, entries[position + count]?.[0] ?? Uint8Array.of(0xff)];
  const replacements = {
    hidden: [],
    repeated: entries.slice(position, position + count).map((entry) => entries[position - 1] ?? entry),
    reverted: olderEntries.filter(([key]) => compareBytes(from, key) <= 0 && compareBytes(key, to) < 0),
  };
  return entries.toSpliced(position, count, ...replacements[kind]);
}

/**
 * Fills a store over several checkpoints. For even seeds the store restarts halfway, and builds its indexes during the
 * later writes.
 */
function createFilledStore(seed: number, randomBelow: RandomBelow) {
  const engine = new CorruptibleEngine();
  const model = new KvStateMachine();
  let store = open(engine);
  let olderEntries = new Map<string, StoredEntry[]>();
  for (const machine of [store.machine, model]) apply(machine, encodeVersionUpgrade(4));
  for (let round = 0; round < 6; round++) {
    if (round === 3 && seed % 2 === 0) store = open(engine);
    if (round === 4) olderEntries = new Map(TREES.map((name) => [name, engine.realEntries(name)]));
    store.checksummedEngine.buildIndexes(5_000);
    const writes = randomWrites(randomBelow, 1 + randomBelow(300));
    for (const write of writes) apply(model, write);
    checkpoint(store, ...writes);
  }
  store.checksummedEngine.buildIndexes(1e9);
  const storage = Object.assign(new MemoryStorage(), { engine: () => engine });
  const [storeBytes, modelBytes] = [
    encodeToBytes((writer) => store.save(writer)),
    encodeToBytes((writer) => model.save(writer)),
  ];
  const copyStore = () =>
    OpenStore.load(new ByteReader(storeBytes), storage, { supportedRules: 4, onDamage: () => {} });
  const copyModel = (): KvStateMachine => {
    const copy = new KvStateMachine();
    copy.load(new ByteReader(modelBytes));
    return copy;
  };
  return { engine, olderEntries, store, model, copyStore, copyModel };
}

describe.each(SEEDS)('seed %i', (seed) => {
  it('every kind of request gives the right result, or fails with CorruptStore if entries are damaged (I9)', () => {
    const randomBelow = seededRandom(seed);
    const { engine, olderEntries, model, copyStore, copyModel } = createFilledStore(seed, randomBelow);
    const currentEntries = engine.realEntries('current');
    const position = 1 + randomBelow(currentEntries.length - 1);
    const key = currentEntries[position]?.[0] ?? EMPTY_BYTES;
    const rangeEnd = successor(currentEntries[position + randomBelow(60)]?.[0] ?? makeKey(KEYS));
    const target = { key, rangeEnd, revision: 1 + randomBelow(model.revision()) };
    const kind = DAMAGE_KINDS[seed % DAMAGE_KINDS.length] ?? 'hidden';
    const damagedTrees = TREES.map((name) => {
      const entries = engine.realEntries(name);
      const nearIndex = entries.findIndex(([each]) => String(each).includes(String(key)));
      const start = Math.max(1, nearIndex < 0 ? randomBelow(entries.length) : nearIndex);
      return [name, damageEntries(kind, entries, olderEntries.get(name) ?? [], start, 1 + randomBelow(8))] as const;
    });
    let failures = 0;
    for (const [name, runner] of Object.entries(REQUEST_RUNNERS)) {
      const expected = runRequest(runner, copyModel(), target);
      engine.overrides.clear();
      expect(runRequest(runner, copyStore().machine, target), `${name}, intact`).toBe(expected);
      for (const [tree, entries] of damagedTrees) {
        engine.overrides.clear();
        const store = copyStore();
        engine.overrides.set(tree, entries);
        try {
          expect(runRequest(runner, store.machine, target), `${name}, ${kind} in ${tree}`).toBe(expected);
        } catch (error) {
          if (!isCorruptStore(error)) throw error;
          expect(store.damage).not.toBeNull();
          failures++;
        }
      }
    }
    expect(failures).toBeGreaterThan(0);
  });

  it('a read view stays correct after later checkpoints, and still detects a hidden entry (I9)', () => {
    const randomBelow = seededRandom(seed);
    const { engine, store, model } = createFilledStore(seed, randomBelow);
    const entries = engine.realEntries('current');
    const [intactView, damagedView] = [store.machine.versions.view(), store.machine.versions.view()];
    for (let round = 0; round < 2; round++) checkpoint(store, ...randomWrites(randomBelow, 300));
    const [from, to, maxKeyCount] = [makeKey(randomBelow(50)), makeKey(KEYS - randomBelow(50)), 1 + randomBelow(20)];
    const { count, next } = intactView.current.countSome(from, to, maxKeyCount);
    expect(count).toBe(model.versions.current.count(from, next ?? to));
    expect(computeHash(intactView)).toBe(computeHash(model.versions.view()));
    const position = randomBelow(entries.length);
    const key = entries[position]?.[0] ?? EMPTY_BYTES;
    engine.overrides.set('current', entries.toSpliced(position, 1));
    const corruptStoreError = expect.objectContaining({ code: 'CorruptStore' });
    expect(() => damagedView.current.get(key)).toThrow(corruptStoreError);
    expect(() => damagedView.current.scanBackward(key, null, () => true)).toThrow(corruptStoreError);
  });
});
