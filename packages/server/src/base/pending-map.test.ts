import { expect, it } from 'vitest';
import { PendingMap } from './pending-map.ts';

it('keeps an entry, and its position, while thousands of others are added and deleted', () => {
  const map = new PendingMap<number, string>();
  map.set(-1, 'a watch');
  for (let id = 0; id < 5_000; id++) {
    map.set(id, `call ${id}`);
    map.delete(id - 2 < 0 ? 5_000 : id - 2);
  }
  expect([...map.entries()]).toEqual([
    [-1, 'a watch'],
    [4_998, 'call 4998'],
    [4_999, 'call 4999'],
  ]);
  expect([map.size, map.get(-1), map.get(7)]).toEqual([3, 'a watch', undefined]);
});

it('skips entries that are deleted during the iteration', () => {
  const map = new PendingMap<number, null>();
  for (let id = 0; id < 1_000; id++) map.set(id, null);
  const visited: number[] = [];
  for (const [id] of map.entries()) {
    visited.push(id);
    for (const deletedId of [id, id + 1]) map.delete(deletedId);
  }
  expect(visited).toEqual(Array.from({ length: 500 }, (_, i) => 2 * i));
});
