import { afterEach, beforeEach, expect, test } from 'vitest';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { Store } from '../../store/types.ts';
import { VirtualClock } from '../../testing/virtual-clock.ts';
import { VirtualServer } from '../../testing/virtual-server.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';
import { QueueKeys } from '../keys.ts';
import { SortKeyGenerator } from '../sort-keys.ts';

const keys = new QueueKeys('mail');

let clock: VirtualClock;
let store: Store;
let sortKeys: SortKeyGenerator;

beforeEach(() => {
  clock = new VirtualClock();
  const connection = new VirtualServer(clock).connect();
  connection.maxLatencyMs = 10;
  store = withRecipes(embeddedStore(connection, { clock }), clock);
  sortKeys = new SortKeyGenerator(clock);
});
afterEach(() => clock.stop());

/** Adds a job to the group `ann` as an older release would, using version 2 of the queue's key layout. */
async function addLegacyJob(value: number, groupConcurrency = 1): Promise<void> {
  const sortKey = sortKeys.create(0);
  const job = { id: sortKey, key: 'ann', atOnce: groupConcurrency, value };
  await store.txn([], keys.legacy.add(sortKey, job, JSON.stringify(job)));
}

test('a legacy job keeps its group’s concurrency slot while it waits for a retry (Q5, Q8)', async () => {
  await addLegacyJob(1);
  await addLegacyJob(2);
  const started: number[] = [];
  void store.queue<number>('mail').work(({ value }) => {
    if (started.push(value) === 1) throw new Error('The first attempt fails.');
  });
  await clock.sleep(10_000);
  expect(started).toEqual([1, 1, 2]);
});
