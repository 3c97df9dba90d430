import { ContractContext } from '@polder/test-support/contracts/world';
import { expect, onTestFinished, test } from 'vitest';
import { createVirtualWorld } from '../../test/worlds.ts';
import { put } from '../store/operations.ts';
import type { Store } from '../store/types.ts';
import { queueMetrics } from './index.ts';

async function createStore(names: readonly string[]): Promise<Store> {
  const context = new ContractContext(await createVirtualWorld());
  onTestFinished(() => context.close());
  const store = await context.open();
  await Promise.all(names.map((name) => store.queue(name).add(1)));
  return store;
}

function parseQueueNames(metrics: string): string[] {
  return [...metrics.matchAll(/^polder_queue_waiting_jobs\{queue="(.*)"\} 1$/gm)].map(([, name = '']) => name);
}

test.each([
  ['numbered', (index: number) => `tenant/${index}`],
  ['randomly named', (index: number) => (Math.imul(index + 1, 0x9e3779b1) >>> 0).toString(16)],
])('reports thousands of %s queues, at a bounded cost per queue', async (_, makeName) => {
  const names = Array.from({ length: 2_500 }, (_, index) => makeName(index));
  const store = await createStore(names);
  // Averages per queue. The server counts all keys in a requested range, so `countedKeys` measures its work.
  let cost = { requests: 0, countedKeys: 0 };
  const txn: Store['txn'] = async (...input) => {
    const result = await store.txn(...input);
    cost.requests += 1 / names.length;
    for (const { count } of result.read) cost.countedKeys += count / names.length;
    return result;
  };
  const metrics = queueMetrics({ ...store, txn });
  // The second call uses the cached queue names.
  for (const maxCountedKeys of [600, 10]) {
    cost = { requests: 0, countedKeys: 0 };
    expect(parseQueueNames(await metrics())).toEqual(names.toSorted());
    expect(cost.requests).toBeLessThan(2);
    expect(cost.countedKeys).toBeGreaterThanOrEqual(0.99);
    expect(cost.countedKeys).toBeLessThan(maxCountedKeys);
  }
});

test('does not recount the keys of a very large queue for each queue that sorts before it', async () => {
  const names = 'abcdefghijklmnopqrstuvwxyzé'.split('').flatMap((letter) => [`${letter}-jobs`, `shop-${letter}`]);
  const store = await createStore(names);
  for (let index = 0; index < 3_000; index += 100) {
    await store.txn(
      [],
      Array.from({ length: 100 }, (_, offset) => put(`queues/shop-y/failed/${index + offset}`, '{}')),
    );
  }
  let largeRangeReads = 0;
  const txn: Store['txn'] = async (...input) => {
    const result = await store.txn(...input);
    largeRangeReads += result.read.filter(({ count }) => count >= 3_000).length;
    return result;
  };
  expect(parseQueueNames(await queueMetrics({ ...store, txn })())).toEqual(names.toSorted());
  expect(largeRangeReads).toBeLessThan(10);
});

test('fails rather than omit queues if `queues/` has too many keys to scan', async () => {
  const store = await createStore(['mail']);
  await store.put('queues/other', '');
  const rangeResult = await store.range({ prefix: 'queues/other' });
  const result = await store.txn([], []);
  const endlessTxn: Store['txn'] = async (_, reads) => ({
    ...result,
    read: reads.map(() => ({ ...rangeResult, count: 2 })),
  });
  await expect(queueMetrics({ ...store, txn: endlessTxn })()).rejects.toMatchObject({ code: 'TooLarge' });
});
