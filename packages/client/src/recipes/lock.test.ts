import { expect, test } from 'vitest';
import type { LockHandle } from '../store/types.ts';
import { startVirtualStore } from '../testing/virtual-store.ts';

test.each([
  { asked: [1, 2], admitted: [[0], [1]] },
  { asked: [2, 1, 3], admitted: [[0], [1], [2]] },
  { asked: [3, 1, 3, 3], admitted: [[0], [1], [2, 3]] },
  {
    asked: [2, 20, 20, 20],
    admitted: [
      [0, 1],
      [1, 2, 3],
    ],
  },
  {
    asked: [20, 2, 20],
    admitted: [
      [0, 1],
      [1, 2],
    ],
  },
])('a lock admits nobody beyond the smallest of the numbers $asked', async ({ asked, admitted }) => {
  const { store, clock } = startVirtualStore();
  const held = new Map<number, LockHandle>();
  for (const [index, holders] of asked.entries()) {
    void store.lock('a', { holders }).then((lock) => held.set(index, lock));
    await clock.sleep(100);
  }
  for (const [oldest, expected] of admitted.entries()) {
    expect([...held.keys()].sort((a, b) => a - b)).toEqual(expected);
    await held.get(oldest)?.release();
    held.delete(oldest);
    await clock.sleep(100);
  }
});

test('a holder whose key names no number does not lower the limit', async () => {
  const { store } = startVirtualStore();
  await store.put('a/1', '', { lease: await store.lease({ ttl: '1m' }) });
  await store.lock('a', { holders: 2, timeout: 0 });
  await expect(store.lock('a', { holders: 3, timeout: 0 })).rejects.toMatchObject({ isContended: true });
});
