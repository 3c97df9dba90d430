import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { apply, CorruptibleEngine, checkpoint, open } from '../../../test/kv/integrity/corruptible-engine.ts';
import { utf8 } from '../../base/bytes.ts';
import { encodeVersionUpgrade } from '../../consensus/rules-version.ts';
import type { OpenStore } from '../open-store.ts';
import type { KvRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import { VersionsHash } from '../versions-hash.ts';
import { BucketCache } from './bucket-cache.ts';

const KEY_COUNT = 60;
const corruptError = expect.objectContaining({ code: 'CorruptStore' });
const makeKey = (n: number): Uint8Array => utf8(`dir/${String(n).padStart(3, '0')}`);
const put = (n: number): KvRequest => ({ type: 'put', key: makeKey(n), value: utf8(`${n}`) });
const FILL = [encodeVersionUpgrade(4), ...Array.from({ length: KEY_COUNT }, (_, n) => put(n))];

function createStore(): { store: OpenStore; engine: CorruptibleEngine } {
  const engine = new CorruptibleEngine();
  const store = open(engine);
  checkpoint(store, ...FILL);
  return { store, engine };
}

function listKeys({ current }: Pick<KvStateMachine['versions'], 'current'>): string {
  const lines: string[] = [];
  current.scan(makeKey(0), null, (key, { modRevision }) => lines.push(`${key.join()} ${modRevision}`) > 0);
  return lines.join('\n');
}

it('a repeated scan of several buckets reads nothing from the storage engine', () => {
  const { store, engine } = createStore();
  const keys = listKeys(store.machine.versions);
  const { lookupCount } = engine;
  expect([listKeys(store.machine.versions), engine.lookupCount]).toEqual([keys, lookupCount]);
});

it('a full cache keeps only the last of the buckets that do not fit', () => {
  const buckets = [0, 1, 2, 3].map((n) => ({ from: makeKey(n), to: makeKey(n + 1), keys: 1, digest: 0 }));
  const value = new Uint8Array(10_000);
  const reads: Uint8Array[] = [];
  const cache = new BucketCache(25_000, ({ from }) => {
    reads.push(from);
    return [{ key: from, value, fingerprint: 0, valueBytes: value.length }];
  });
  for (const bucket of [...buckets, ...buckets.toReversed()]) cache.load(bucket);
  expect(reads).toEqual([0, 1, 2, 3, 2].map(makeKey));
});

it('a damaged bucket fails every read, not only the first (I9)', () => {
  const { store, engine } = createStore();
  engine.override('current', makeKey(20), null);
  for (let read = 0; read < 2; read++) expect(() => listKeys(store.machine.versions)).toThrow(corruptError);
});

it.each<[string, (store: OpenStore) => unknown]>([
  ['the scrub', (store) => store.checksummedEngine.scrub(1e9)],
  ['a full verification', (store) => [...store.checksummedEngine.verifyAll(1e9)]],
  ['a snapshot', (store) => store.machine.openSnapshot().rest()],
  [
    'a hash',
    ({ machine }) => {
      const hash = new VersionsHash(machine.versions.view(), machine.revision());
      while (hash.read(1e9));
    },
  ],
])('%s finds damage to a bucket that is cached (I8)', (_, verify) => {
  const { store, engine } = createStore();
  const keys = listKeys(store.machine.versions);
  engine.override('current', makeKey(20), null);
  expect(listKeys(store.machine.versions)).toBe(keys);
  expect(() => verify(store)).toThrow(corruptError);
});

it('cached reads match a store in memory across writes, views, forks and failed checkpoints', async () => {
  const step = fc.tuple(fc.constantFrom('put', 'delete', 'view', 'fork', 'done', 'error'), fc.nat(KEY_COUNT));
  await fc.assert(
    fc.property(fc.array(step, { minLength: 30 }), (steps) => {
      const { store } = createStore();
      const model = new KvStateMachine();
      for (const request of FILL) apply(model, request);
      let view: Parameters<typeof listKeys>[0] = store.machine.versions.view();
      let keysInView = listKeys(model.versions);
      store.commit(1, 1);
      for (const [kind, n] of steps) {
        if (kind === 'put' || kind === 'delete') {
          const request: KvRequest = kind === 'put' ? put(n) : { type: 'deleteRange', key: makeKey(n) };
          for (const machine of [store.machine, model]) apply(machine, request);
        } else if (kind === 'view') {
          view = store.machine.versions.view();
          keysInView = listKeys(model.versions);
        } else if (kind === 'fork') {
          const fork = store.machine.versions.fork();
          for (const version of fork.range(makeKey(n), null, fork.revision, 0).versions) fork.delete(version);
          fork.close();
        } else {
          store.settle(kind, { index: 0, term: 1 });
          store.commit(1, 1);
        }
        expect([listKeys(store.machine.versions), listKeys(view)]).toEqual([listKeys(model.versions), keysInView]);
      }
    }),
    { numRuns: 8 },
  );
});

it('counts and skips are right wherever a range begins and ends, and a count reads at most two buckets', async () => {
  const { store, engine } = createStore();
  await fc.assert(
    fc.property(fc.nat(KEY_COUNT), fc.option(fc.nat(KEY_COUNT)), fc.nat(20), (start, end, skipped) => {
      const tree = store.checksummedEngine.tree('current');
      const to = end === null ? null : makeKey(end);
      const count = Math.max(0, (end ?? KEY_COUNT) - start);
      const { lookupCount } = engine;
      expect(tree.count(makeKey(start), to)).toBe(count);
      expect(engine.lookupCount - lookupCount).toBeLessThanOrEqual(2);
      expect(tree.skip(makeKey(start), to, skipped)).toEqual(skipped < count ? makeKey(start + skipped) : null);
    }),
    { numRuns: 300 },
  );
});
