import { expect, it, vi } from 'vitest';
import { acceptedEntry } from '../../../test/consensus/paxos/paxos-harness.ts';
import { Slots } from './slots.ts';

const GAP = 100_000;

/** Returns how often `action` looks up or deletes a key of any map. */
function countMapAccesses(action: () => void): number {
  const spies = (['get', 'has', 'delete'] as const).map((method) => vi.spyOn(Map.prototype, method));
  action();
  const count = spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0);
  for (const spy of spies) spy.mockRestore();
  return count;
}

it('reads and compacts across a gap, as after a restore, without visiting each index', () => {
  const slots = new Slots();
  for (const index of [GAP + 2, 1, GAP]) slots.put(acceptedEntry(index, 1, 'a'), 0);
  const listIndexes = (fromIndex: number) => slots.acceptedFrom(fromIndex).map(({ entry }) => entry.index);
  expect(countMapAccesses(() => listIndexes(1))).toBeLessThan(100);
  expect([listIndexes(1), listIndexes(2), listIndexes(GAP + 1)]).toEqual([
    [1, GAP, GAP + 2],
    [GAP, GAP + 2],
    [GAP + 2],
  ]);
  expect(countMapAccesses(() => slots.compact(GAP))).toBeLessThan(100);
  expect(listIndexes(1)).toEqual([GAP + 2]);
});
