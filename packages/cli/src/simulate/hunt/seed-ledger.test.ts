import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SeedLedger, type SeedRange } from './seed-ledger.ts';

const expandRanges = (ranges: readonly SeedRange[]): number[] =>
  ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => first + i));

test('hands out each pending seed once, in order, in chunks of any size', async () => {
  const range = fc.tuple(fc.integer({ min: 1, max: 60 }), fc.integer({ min: 0, max: 9 }));
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 20 }),
      fc.integer({ min: 0, max: 50 }),
      fc.array(range, { maxLength: 4 }),
      fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1 }),
      (from, seeds, ranges, chunkSizes) => {
        const doneRanges = ranges.map(([first, extraSeeds]): SeedRange => [first, first + extraSeeds]);
        const ledger = new SeedLedger(from, seeds, doneRanges);
        const alreadyDone = new Set(expandRanges(doneRanges));
        const expected = Array.from({ length: seeds }, (_, i) => from + i).filter((seed) => !alreadyDone.has(seed));
        const claimed: number[] = [];
        for (let i = 0; ; i++) {
          expect(ledger.pendingCount).toBe(expected.length - claimed.length);
          const chunk = ledger.claim(chunkSizes[i % chunkSizes.length] ?? 1);
          if (chunk === null) break;
          claimed.push(...expandRanges([[chunk.from, chunk.from + chunk.seeds - 1]]));
          ledger.markDone(chunk.from, chunk.seeds);
        }
        expect(claimed).toEqual(expected);
        expect(expandRanges(ledger.doneRanges)).toEqual(
          [...new Set([...alreadyDone, ...expected])].sort((a, b) => a - b),
        );
      },
    ),
  );
});

test('a resumed campaign reruns seeds that were claimed but not finished', () => {
  const ledger = new SeedLedger(1, Number.POSITIVE_INFINITY);
  expect(ledger.claim(5)).toEqual({ from: 1, seeds: 5 });
  expect(ledger.claim(5)).toEqual({ from: 6, seeds: 5 });
  ledger.markDone(6, 5);
  expect(ledger.doneRanges).toEqual([[6, 10]]);
  const resumed = new SeedLedger(1, Number.POSITIVE_INFINITY, ledger.doneRanges);
  expect(resumed.claim(100)).toEqual({ from: 1, seeds: 5 });
  expect(resumed.claim(100)).toEqual({ from: 11, seeds: 100 });
});
