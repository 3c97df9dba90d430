import { expect, test } from 'vitest';
import { startVirtualStore } from '../../test/virtual-store.ts';
import { put } from '../store/operations.ts';

/** Changes one key every millisecond, 100 times, and returns the maps that a follower gets. */
async function followChanges(keyCount: number) {
  const { store, clock } = startVirtualStore();
  for (let at = 0; at < keyCount; at += 100)
    await store.txn(
      [],
      Array.from({ length: 100 }, (_, index) => put(`flags/${at + index}`, '')),
    );
  const change = async () => {
    for (let count = 1; count <= 100; count++) await Promise.all([store.put('flags/0', String(count)), clock.sleep(1)]);
  };
  const maps = [];
  for await (const map of store.follow({ prefix: 'flags/' })) {
    if (maps.push(map) === 1) void change();
    if (map.get('flags/0')?.text === '100') break;
  }
  return maps.map((map) => Number(map.get('flags/0')?.text));
}

test('an idle consumer of a small prefix gets each change, and no map changes later', async () => {
  expect(await followChanges(100)).toEqual(Array.from({ length: 101 }, (_, count) => count));
});

test('changes to a large prefix are merged, and the last one arrives', async () => {
  const counts = await followChanges(5_000);
  expect(counts.length).toBeLessThan(10);
  expect(counts).toEqual([...new Set(counts)].toSorted((a, b) => a - b));
});
