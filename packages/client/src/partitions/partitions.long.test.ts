import { checkPagesAgainstModel } from '@polder/test-support/contracts/range-contract';
import { failureOf } from '@polder/test-support/failure';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { del, get, key, put } from '../store/operations.ts';
import type { Change, Store, Transaction } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { partitioned, repartition } from './index.ts';
import { partitionOf } from './rendezvous-hash.ts';

let clock: VirtualClock;
let clusters: readonly [VirtualServer, VirtualServer, VirtualServer];

beforeEach(() => {
  clock = new VirtualClock();
  clusters = [new VirtualServer(clock), new VirtualServer(clock), new VirtualServer(clock)];
});
afterEach(() => clock.stop());

/** Opens new clients for the clusters with these indexes, as another process would. */
const openClients = (...indexes: readonly number[]): Store[] =>
  indexes.map((index) => {
    const server = clusters[index] as VirtualServer;
    return withRecipes(embeddedStore(server.connect(), { clock }), clock) as Store;
  });

const clusterIndex = (name: string, count = 2) => partitionOf(new TextEncoder().encode(name), count);
/**
 * Keys are partitioned by their first path segment. With two clusters, segment `A` hashes to cluster 0 and `B` to
 * cluster 1.
 */
const [A, B] = [0, 1].map(
  (cluster) => ['a', 'b', 'c', 'd', 'e', 'f'].find((name) => clusterIndex(name) === cluster) ?? '',
);

test('the mapping from keys to clusters never changes', () => {
  // Stored data depends on these values.
  expect(['', 'a', 'a/b', 'services/api/1', 'queues/x', 'müller/1'].map((name) => clusterIndex(name, 5))).toEqual([
    1, 4, 4, 1, 2, 2,
  ]);
});

test('first key segments hash evenly across clusters, and an added cluster takes over only its share', () => {
  const names = Array.from({ length: 10_000 }, (_, index) => `segment-${index}`);
  const counts = [0, 1, 2, 3].map((cluster) => names.filter((name) => clusterIndex(name, 4) === cluster).length);
  expect(Math.min(...counts)).toBeGreaterThan(2_300);
  for (const name of names) expect([clusterIndex(name, 3), 3]).toContain(clusterIndex(name, 4));
});

describe('calls', () => {
  test('are routed to the cluster that owns the key’s first segment', async () => {
    const store = await partitioned(openClients(0, 1));
    await store.put(`${A}/1`, 'x');
    await store.put(`${B}/1`, 'y');
    const valuesByCluster = openClients(0, 1).map(async (each) => {
      const { entries } = await each.range({ from: 'a', to: 'g' });
      return entries.map((entry) => entry.text).join();
    });
    expect((await Promise.all(valuesByCluster)).sort()).toEqual(['x', 'y']);
    expect((await store.range({ prefix: `${A}/` })).entries.map((entry) => entry.key)).toEqual([`${A}/1`]);
    expect(await store.delete({ prefix: `${B}/` })).toMatchObject({ deleted: 1 });
  });

  test.each([1, 2, 3])('pages across clusters match a model (seed %i)', async (seed) => {
    await checkPagesAgainstModel(await partitioned(openClients(0, 1, 2)), seed, false);
  });

  test('a cross-cluster range is sorted, can be paginated, and hides the internal metadata key', async () => {
    const store = await partitioned(openClients(0, 1, 2));
    const keys = Array.from({ length: 50 }, (_, index) => `${String.fromCharCode(97 + (index % 26))}${index}/x`).sort();
    for (const name of keys) await store.put(name, '');
    expect((await store.range({ prefix: '' })).entries.map((entry) => entry.key)).toEqual(keys);
    expect((await store.range({ prefix: '' }, { limit: 1 })).count).toBe(keys.length);
    const pagedKeys: string[] = [];
    for (let hasMore = true; hasMore;) {
      const page = await store.range({ from: `${pagedKeys.at(-1) ?? ''}\0` }, { limit: 7 });
      pagedKeys.push(...page.entries.map((entry) => entry.key));
      hasMore = page.more;
    }
    expect(pagedKeys).toEqual(keys);
  });

  test('rejects a cross-cluster call that needs a single revision, says why, and changes nothing', async () => {
    const store = await partitioned(openClients(0, 1));
    await store.put(`${A}/1`, 'x');
    const calls = [
      store.txn([key(`${A}/1`).exists()], [put(`${B}/1`, 'y')]),
      store.txn([], [del({ prefix: '' })]),
      store.range({ prefix: '' }, { revision: 2 }),
      store.delete({ prefix: '' }),
      store.transact(async (t) => {
        t.put(`${A}/1`, 'z');
        t.put(`${B}/1`, 'z');
      }),
    ];
    for (const call of calls) {
      expect(await failureOf(call)).toMatchObject({
        code: 'Misused',
        message: expect.stringContaining('own revisions'),
      });
    }
    expect(() => store.watch({ prefix: '' }, { from: 2 })).toThrow('own revisions');
    expect((await store.range({ prefix: '' })).entries.map((entry) => entry.text)).toEqual(['x']);
  });

  test('transactions work on keys that share their first segment', async () => {
    const store = await partitioned(openClients(0, 1));
    for (const segment of [A, B]) {
      await store.txn([key(`${segment}/1`).isAbsent()], [put(`${segment}/1`, '1')], [get(`${segment}/1`)]);
      await store.transact(async (t) => t.put(`${segment}/1`, `${(await t.get(`${segment}/1`))?.text}2`));
      expect((await store.get(`${segment}/1`)).entry?.text).toBe('12');
    }
    await store.transact(async (t) => t.include(key(`${B}/1`).exists(), put(`${B}/1`, '3')));
    expect((await store.get(`${B}/1`)).entry?.text).toBe('3');
    const crossCluster = store.transact(async (t) => t.include(key(`${A}/1`).exists(), put(`${B}/1`, '4')));
    expect(await failureOf(crossCluster)).toMatchObject({ code: 'Misused' });
    expect(await store.transact(async () => 7)).toBe(7);
    const nonAsyncCallback = (t: Transaction): Promise<void> => {
      t.put(`${A}/2`, 'x');
      return Promise.resolve();
    };
    await store.transact(nonAsyncCallback);
    expect((await store.get(`${A}/2`)).entry?.text).toBe('x');
    await expect(store.transact(() => Promise.reject(new Error('mine')))).rejects.toThrow('mine');
  });

  test('closing a lease deletes its keys on all clusters', async () => {
    const store = await partitioned(openClients(0, 1));
    const lease = await store.lease({ ttl: '10s' });
    await store.put(`${A}/1`, '', { lease });
    await store.txn([], [put(`${B}/1`, '', { lease })]);
    expect((await store.range({ prefix: '' })).entries).toHaveLength(2);
    await lease.close();
    expect((await store.range({ prefix: '' })).entries).toEqual([]);
    expect(await failureOf(store.put(`${A}/1`, '', { lease }))).toMatchObject({ code: 'LeaseLost' });
  });
});

describe('watch and follow', () => {
  test('a watch reports the changes of all clusters, and keeps each transaction contiguous', async () => {
    const store = await partitioned(openClients(0, 1));
    const changes = store.watch({ prefix: '' });
    const writes = Array.from({ length: 20 }, async (_, index) => {
      for (const segment of [A, B])
        await store.txn(
          [],
          [1, 2, 3].map((part) => put(`${segment}/${index}/${part}`, '')),
        );
    });
    await Promise.all(writes);
    const receivedChanges: Change[] = [];
    for await (const change of changes) if (receivedChanges.push(change) === 120) break;
    expect(new Set(receivedChanges.map((change) => change.key)).size).toBe(120);
    for (let first = 0; first < receivedChanges.length; first += 3) {
      const names = receivedChanges.slice(first, first + 3).map((change) => change.key.replace(/\d$/, ''));
      expect(new Set(names).size).toBe(1);
    }
  });

  test('follow() yields the entries of all clusters, then an update after each change', async () => {
    const store = await partitioned(openClients(0, 1));
    await store.put(`${A}/1`, 'x');
    await store.put(`${B}/1`, 'y');
    const sizes: number[] = [];
    for await (const state of store.follow({ prefix: '' })) {
      sizes.push(state.size);
      if (state.size === 2) await store.put(`${B}/2`, 'z');
      if (state.size === 3) break;
    }
    expect(sizes[0]).toBe(2);
  });
});

test('locks, elections, the registry and queues work on a partitioned store', async () => {
  const [store, other] = [await partitioned(openClients(0, 1)), await partitioned(openClients(1, 0))];
  for (const name of [`${A}/lock`, `${B}/lock`]) {
    const lock = await store.lock(name);
    await expect(other.lock(name, { timeout: 0 })).rejects.toMatchObject({ code: 'Timeout' });
    expect(await store.txn([lock.held], [put(`${name}-result`, 'x')])).toMatchObject({ succeeded: true });
    await lock.release();
  }
  await store.register('api', '1', { address: 'a' });
  for await (const services of other.follow({ prefix: 'services/api/' })) {
    expect([...services.keys()]).toEqual(['services/api/1']);
    break;
  }
  await store.queue('jobs').add(7);
  const stop = new AbortController();
  const processedValues: unknown[] = [];
  await other.queue('jobs').work((job) => (processedValues.push(job.value), stop.abort()), { signal: stop.signal });
  expect(processedValues).toEqual([7]);
});

describe('the list of clusters', () => {
  test('may be in any order, even if several clients initialize the store concurrently', async () => {
    const stores = await Promise.all([partitioned(openClients(0, 1, 2)), partitioned(openClients(2, 1, 0))]);
    for (const name of ['a', 'b', 'c', 'd', 'e']) {
      await stores[0]?.put(name, name);
      for (const store of stores) expect((await store.get(name)).entry?.text).toBe(name);
    }
  });

  test.each([
    ['lacks the second cluster', [0], 'lacks a cluster'],
    ['lacks the first cluster', [1], 'lacks a cluster'],
    ['lacks a cluster and has a new one', [0, 2], ''],
    ['has a new cluster', [0, 1, 2], 'repartition'],
    ['has a cluster twice', [0, 0], 'same cluster'],
    ['is empty', [], 'no stores'],
  ])('is rejected if it %s', async (_, indexes, reason) => {
    await partitioned(openClients(0, 1));
    expect(await failureOf(partitioned(openClients(...indexes)))).toMatchObject({
      code: 'Misused',
      message: expect.stringContaining(reason),
    });
  });
});

describe('an added cluster', () => {
  const names = Array.from({ length: 300 }, (_, index) => `segment-${index}/key`);

  test('gets its share of the keys, and a higher revision than the existing clusters', async () => {
    const oldStore = await partitioned(openClients(0, 1));
    for (const name of names) await oldStore.put(name, name);
    const lock = await oldStore.lock('x');
    expect(await repartition(openClients(0, 1, 2), {}, clock)).toBeGreaterThan(50);
    const newStore = await partitioned(openClients(2, 1, 0));
    for (const name of names) expect((await newStore.get(name)).entry?.text).toBe(name);
    expect((await newStore.range({ prefix: '' })).entries.filter((entry) => entry.lease === 0n)).toHaveLength(300);
    expect((await openClients(2)[0]?.get('x'))?.revision).toBeGreaterThan(lock.token);
    // A client that was opened before the repartition must detect it.
    await expect(oldStore.get('x')).rejects.toMatchObject({ code: 'Reset' });
    expect(await failureOf(partitioned(openClients(0, 1)))).toMatchObject({
      message: expect.stringContaining('lacks a cluster'),
    });
  });

  test('is not used while keys are being moved, and an interrupted move can be resumed', async () => {
    const oldStore = await partitioned(openClients(0, 1));
    for (const name of names) await oldStore.put(name, name);
    const [a, b, c] = openClients(0, 1, 2) as [Store, Store, Store];
    let transactions = 0;
    const failingStore: Store = {
      ...c,
      txn: (...input) => (++transactions > 2 ? Promise.reject(new Error('broken')) : c.txn(...input)),
    };
    await expect(repartition([a, b, failingStore], {}, clock)).rejects.toThrow('broken');
    expect(await failureOf(partitioned(openClients(0, 1, 2)))).toMatchObject({
      message: expect.stringContaining('being moved'),
    });
    await repartition(openClients(0, 1, 2), {}, clock);
    const newStore = await partitioned(openClients(0, 1, 2));
    for (const name of names) expect((await newStore.get(name)).entry?.text).toBe(name);
  });
});
