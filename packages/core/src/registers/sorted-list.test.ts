import fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { VectorClock } from '../clocks/index.ts';
import { readPage } from './range.ts';
import { REGISTER_RULES } from './rules.ts';
import { compareCodeUnits, SortedList } from './sorted-list.ts';
import { Store } from './store.ts';

describe('SortedList', () => {
  const byFirstDigit = (key: string): number => key.charCodeAt(0);

  it.each([null, byFirstDigit])('lists the remaining keys in order after any additions and deletions (%#)', (rank) => {
    const step = fc.record({ isAdd: fc.boolean(), key: fc.integer({ min: 0, max: 2_000 }) });
    fc.assert(
      fc.property(
        fc.array(step, { maxLength: 5_000, size: 'max' }),
        fc.integer({ min: 0, max: 2_000 }),
        (steps, from) => {
          const keys = new SortedList(compareCodeUnits, rank);
          const model = new Set<string>();
          for (const { isAdd, key } of steps) {
            if (!isAdd) keys.delete(`${key}`);
            else if (!model.has(`${key}`)) keys.add(`${key}`);
            if (isAdd) model.add(`${key}`);
            else model.delete(`${key}`);
          }
          expect([keys.size, keys.get(`${from}`) !== undefined]).toEqual([model.size, model.has(`${from}`)]);
          expect([...keys.from(`${from}`, model.size)]).toEqual([...model].filter((key) => key >= `${from}`).sort());
        },
      ),
      { numRuns: 30 },
    );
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
