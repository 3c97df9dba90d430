/** Tests that repartitioning loses no write to a key that is being moved. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import type { Store } from '../store/types.ts';
import { embeddedStore } from '../transport/in-process/in-process.ts';
import { partitioned, repartition } from './index.ts';
import { partitionOf } from './rendezvous-hash.ts';

/** A key that moves once a second cluster is added. */
const KEY = ['a', 'b', 'c', 'd', 'e', 'f'].find((name) => partitionOf(Buffer.from(name), 2) === 1) ?? '';

let clock: VirtualClock;
let source: Store;
let target: Store;

const newCluster = (): Store => withRecipes(embeddedStore(new VirtualServer(clock).connect(), { clock }), clock);

beforeEach(async () => {
  clock = new VirtualClock();
  [source, target] = [newCluster(), newCluster()];
  await partitioned([source]);
  await source.put(KEY, 'old');
});

afterEach(() => clock.stop());

async function storedValues(): Promise<(string | undefined)[]> {
  return Promise.all([source, target].map(async (store) => (await store.get(KEY)).entry?.text));
}

/**
 * Runs `repartition`. Calls `onCopied` once, after the key is copied to the target but before it is deleted from the
 * source.
 */
async function repartitionWith(onCopied: (resendCopy: () => Promise<unknown>) => unknown): Promise<void> {
  let isCopied = false;
  const instrumentedTarget: Store = {
    ...target,
    txn: async (...request) => {
      const response = await target.txn(...request);
      if (isCopied || (await target.get(KEY)).entry === null) return response;
      isCopied = true;
      await onCopied(() => target.txn(...request));
      return response;
    },
  };
  await repartition([source, instrumentedTarget], {}, clock);
}

test('a key is moved again if it changes after being copied but before being deleted', async () => {
  await repartitionWith(() => source.put(KEY, 'new'));
  expect(await storedValues()).toEqual([undefined, 'new']);
});

test('a duplicate copy request that arrives after the move does not overwrite a newer value', async () => {
  const duplicates: (() => Promise<unknown>)[] = [];
  await repartitionWith((resendCopy) => duplicates.push(resendCopy));
  await target.put(KEY, 'new');
  expect(await duplicates[0]?.()).toMatchObject({ succeeded: false });
  expect(await storedValues()).toEqual([undefined, 'new']);
});
