import { expect, test, vi } from 'vitest';
import { startVirtualStore } from '../../../test/virtual-store.ts';

test.each([1, 3, 5])(
  'with %i holders, waiters read only their predecessors, and all places are used',
  async (holders) => {
    const { store, server, clock } = startVirtualStore();
    const spies = [vi.spyOn(server, 'execute'), vi.spyOn(server, 'query')];
    let holderCount = 0;
    const holderCounts = await Promise.all(
      Array.from({ length: 100 }, async (_, index) => {
        await using _lock = await store.lock('export', { holders });
        const count = ++holderCount;
        await clock.sleep(20 + ((7 * index) % 31));
        holderCount--;
        return count;
      }),
    );
    expect(Math.max(...holderCounts)).toBe(holders);
    const reads = spies.flatMap(({ mock }) => mock.results.flatMap(({ value }) => value.response?.responses ?? []));
    const keyCount = reads.reduce((sum, { kvs = [] }) => sum + kvs.length, 0);
    expect(keyCount).toBeGreaterThan(100);
    expect(keyCount).toBeLessThanOrEqual(100 * (holders + 1) * (holders + 2));
  },
);

test('a waiter sees the holder behind the keys of locks whose names are nested under its own', async () => {
  const { store } = startVirtualStore();
  const holder = await store.lock('jobs');
  for (const name of ['a', 'b', 'c']) await store.lock(`jobs/${name}`);
  await expect(store.lock('jobs', { timeout: 0 })).rejects.toMatchObject({ code: 'Timeout' });
  const next = store.lock('jobs');
  await holder.release();
  expect((await next).token).toBeGreaterThan(holder.token);
});

test('a place of a semaphore is refilled while the nearest predecessors keep theirs', async () => {
  const { store, clock } = startVirtualStore();
  const first = await store.lock('export', { holders: 3 });
  for (let count = 0; count < 2; count++) await store.lock('export', { holders: 3 });
  const controllers = Array.from({ length: 8 }, () => new AbortController());
  for (const { signal } of controllers) void store.lock('export', { holders: 3, signal }).catch(() => null);
  await clock.sleep(10);
  let isHeld = false;
  const last = store.lock('export', { holders: 3 }).then(() => (isHeld = true));
  await clock.sleep(10);
  for (const controller of controllers) controller.abort();
  await clock.sleep(100);
  expect(isHeld).toBe(false);
  await first.release();
  await last;
});
test('a semaphore with many places fills them all, and no more', async () => {
  const { store, clock } = startVirtualStore();
  let holderCount = 0;
  const hold = async (_: unknown, index: number) => {
    await using _lock = await store.lock('export', { holders: 12 });
    const count = ++holderCount;
    await clock.sleep(20 + ((7 * index) % 31));
    holderCount--;
    return count;
  };
  expect(Math.max(...(await Promise.all(Array.from({ length: 60 }, hold))))).toBe(12);
});
