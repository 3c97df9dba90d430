import { expect, test } from 'vitest';
import { Random } from '../../test/hunt/queue/random.ts';
import { startVirtualStore } from '../../test/virtual-store.ts';
import type { LockHandle } from '../store/types.ts';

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

test('tokens rise among callers that ask for different numbers of holders', async () => {
  const { store, clock } = startVirtualStore();
  const random = new Random(clock);
  const turns: { token: number; highestReleased: number }[] = [];
  let highestReleased = 0;
  const useLock = async (): Promise<void> => {
    await clock.sleep(random.between(0, 12_000));
    const lock = await store.lock('a', { holders: random.between(1, 3) });
    turns.push({ token: lock.token, highestReleased });
    await clock.sleep(random.between(100, 200));
    highestReleased = Math.max(highestReleased, lock.token);
    await lock.release();
  };
  await Promise.all(Array.from({ length: 100 }, useLock));
  expect(turns.filter((turn) => turn.token <= turn.highestReleased)).toEqual([]);
  expect(new Set(turns.map(({ token }) => token)).size).toBe(100);
});

test('several holders of one number have the create revisions of their keys as tokens', async () => {
  const { store, clock } = startVirtualStore();
  const [first] = await Promise.all([store.lock('a', { holders: 2 }), store.lock('a', { holders: 2 })]);
  const waiting = store.lock('a', { holders: 2 });
  await clock.sleep(100);
  const { entries } = await store.range({ prefix: 'a/' });
  await first.release();
  expect((await waiting).token).toBe(Math.max(...entries.map(({ createRevision }) => createRevision)));
});
