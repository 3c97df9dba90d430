import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { VectorClock } from '../clocks/index.ts';
import { readPage } from './range.ts';
import { NONE } from './rows.ts';
import { REGISTER_RULES } from './rules.ts';
import { SortedIndex } from './sorted-index.ts';
import { Store } from './store.ts';

describe('SortedIndex', () => {
  const RANKS = { none: () => 0, some: (key: number) => Math.floor(key / 700), all: (key: number) => key + 1 };

  it.each(['none', 'some', 'all'] as const)('lists its items in order after any changes (ranks: %s)', async (kind) => {
    const rank = RANKS[kind];
    const step = fc.record({ isAdd: fc.boolean(), key: fc.nat(3_000), count: fc.nat(300), stride: fc.nat(7) });
    const property = fc.property(fc.array(step, { maxLength: 80, size: 'max' }), fc.nat(3_000), (steps, from) => {
      const index = new SortedIndex<number>((item, key) => item - key);
      const model = new Set<number>();
      for (const { isAdd, key: first, count, stride } of steps) {
        for (let key = first; key <= first + count * stride; key += stride || 1) {
          if (!isAdd) index.delete(rank(key), key);
          else if (!model.has(key)) index.add(rank(key), key, key);
          if (isAdd) model.add(key);
          else model.delete(key);
        }
      }
      const sorted = [...model].sort((a, b) => a - b);
      expect([index.size, index.first, index.last]).toEqual([model.size, sorted[0] ?? NONE, sorted.at(-1) ?? NONE]);
      expect(index.find(rank(from), from)).toBe(model.has(from) ? from : NONE);
      expect([...index.from(rank(from), from, model.size)]).toEqual(sorted.filter((key) => key >= from));
    });
    await fc.assert(property, { numRuns: 60 });
  });

  it('lets a prefix scan stop at the first key outside the prefix (REG19)', () => {
    const store = new Store(REGISTER_RULES);
    for (let i = 0; i < 5_000; i++) {
      const tag = { time: { physicalMs: i, logical: 0 }, member: 1, incarnation: 1, boot: 1 };
      const key = `${i % 2 === 0 ? 'a' : 'c'}/${i}`;
      store.putWeak({ key, tag, dot: null, dependencies: VectorClock.empty, value: utf8(''), siblings: null });
    }
    const startsWithSpy = vi.spyOn(String.prototype, 'startsWith');
    const { versions: entries } = readPage(store, 'b/', null, 10);
    const keysExamined = startsWithSpy.mock.calls.length;
    startsWithSpy.mockRestore();
    expect([entries, keysExamined]).toEqual([[], 1]);
  });
});
