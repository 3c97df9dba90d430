import { expect, it } from 'vitest';
import { HeapBudget, usableBytes } from './heap-budget.ts';

const heapOf = (used_heap_size: number) => ({ used_heap_size, heap_size_limit: 4_345e6 });

it('commands are rejected while the state fills the memory of the process', () => {
  let heap = heapOf(100e6);
  const room = new HeapBudget(() => heap);
  heap = heapOf(3_600e6);
  // Until it is collected, garbage counts as used.
  room.check();
  room.onCollected();
  expect(() => room.check()).toThrow(expect.objectContaining({ code: 'NoSpace', outcome: 'notApplied' }));
  heap = heapOf(3_000e6);
  room.check();
});

it('commands are accepted if other data fills the memory', () => {
  let heap = heapOf(3_000e6);
  const room = new HeapBudget(() => heap);
  heap = heapOf(3_600e6);
  room.onCollected();
  room.check();
});

it.each([
  ['the default', 4_288, [], 4_096],
  ['a small heap', 262, ['--max-heap-size=262'], 236],
  ['a limit for old objects', 292, ['--max-old-space-size=100'], 100],
  ['little memory for new objects', 4_102, ['--max_semi_space_size=2'], 4_096],
])('%s: only the memory for new objects is left out', (_, limit, flags, usable) => {
  const heap = { used_heap_size: 0, heap_size_limit: limit * 2 ** 20 };
  expect(Math.round(usableBytes(heap, flags) / 2 ** 20)).toBe(usable);
});
