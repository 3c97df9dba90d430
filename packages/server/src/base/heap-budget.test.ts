import { expect, it, vi } from 'vitest';
import { HeapBudget, usableBytes } from './heap-budget.ts';

const heapStats = (used_heap_size: number, external_memory = 0) => ({
  used_heap_size,
  external_memory,
  heap_size_limit: 4_345e6,
});

const stateOf = (maxHeldBytes: number, estimate = () => maxHeldBytes) => ({
  maxHeldBytes,
  estimateSnapshotBytes: estimate,
});

it('commands are rejected while the state nearly fills the heap', () => {
  let heap = heapStats(100e6);
  const budget = new HeapBudget(undefined, () => heap);
  heap = heapStats(3_600e6);
  // Nothing is rejected until a major GC has run, because `used_heap_size` still includes garbage.
  budget.check();
  budget.onMajorGc();
  expect(() => budget.check()).toThrow(expect.objectContaining({ code: 'NoSpace', outcome: 'notApplied' }));
  heap = heapStats(3_000e6);
  budget.check();
});

it('commands are accepted if the heap was mostly filled before startup, by data other than the state', () => {
  let heap = heapStats(3_000e6);
  const budget = new HeapBudget(undefined, () => heap);
  heap = heapStats(3_600e6);
  budget.onMajorGc();
  budget.check();
});

it('commands are rejected while buffers that were allocated since startup nearly fill the memory', () => {
  let heap = heapStats(20e6, 100e6);
  const budget = new HeapBudget(stateOf(550e6), () => heap, 1_000e6);
  heap = heapStats(120e6, 650e6);
  budget.check();
  budget.onMajorGc();
  expect(() => budget.check()).toThrow(/954 MiB of memory/);
  heap = heapStats(120e6, 550e6);
  budget.check();
});

it("a program's own buffers do not count against a small state", () => {
  let heap = heapStats(20e6, 100e6);
  const budget = new HeapBudget(stateOf(1e6), () => heap, 1_000e6);
  heap = heapStats(120e6, 900e6);
  budget.onMajorGc();
  expect(budget.isExhausted).toBe(false);
});

it('buffers that small commands have allocated count, and the state is not estimated again until more are', () => {
  let heap = heapStats(20e6, 100e6);
  const estimate = vi.fn(() => 700e6);
  const budget = new HeapBudget(stateOf(1e6, estimate), () => heap, 1_000e6);
  for (const externalBytes of [300e6, 800e6, 820e6]) {
    heap = heapStats(20e6, externalBytes);
    budget.onMajorGc();
  }
  expect([budget.isExhausted, estimate.mock.calls.length]).toEqual([true, 1]);
});

it.each([
  ['the default', 4_288, [], 4_096],
  ['a small heap', 262, ['--max-heap-size=262'], 236],
  ['an explicit old-space size', 292, ['--max-old-space-size=100'], 100],
  ['a small semi-space', 4_102, ['--max_semi_space_size=2'], 4_096],
])('with %s, the usable size is the heap limit minus the young generation', (_, limitMiB, flags, usableMiB) => {
  const heap = { used_heap_size: 0, heap_size_limit: limitMiB * 2 ** 20 };
  expect(Math.round(usableBytes(heap, flags) / 2 ** 20)).toBe(usableMiB);
});
