import { expect, test } from 'vitest';
import { compareRow, createTimeColumn, rewriteRow } from './committed-figures.ts';

const COLUMNS = {
  failed: { findLimit: (committed: number) => 1.1 * committed },
  ms: createTimeColumn(1.5, 0),
  workers: { findLimit: (committed: number) => 0.9 * committed, isMoreBetter: true },
};
const COMMITTED = { failed: 100, ms: 100, workers: 20 };

const rewrite = (changes: object, reason = '') =>
  rewriteRow(COLUMNS, { figures: COMMITTED, reason }, { ...COMMITTED, calls: 1_000, ...changes });

test.each([
  [{ failed: 110, ms: 150, workers: 18 }, []],
  [{ failed: 111, ms: 151, workers: 17 }, ['failed', 'ms', 'workers']],
  [{ ms: Number.NaN, workers: undefined }, ['ms', 'workers']],
  [{ failed: 80, ms: 900 }, ['ms']],
  [{ failed: 79, ms: 900 }, []],
])('%o is clearly worse in %j', (changes, regressions) => {
  expect(compareRow(COLUMNS, COMMITTED, { ...COMMITTED, calls: 1_000, ...changes }).regressions).toEqual(regressions);
});

test('a rewrite takes the improvements, and keeps the figures that got slightly worse', () => {
  expect(rewrite({ failed: 105, ms: 50, workers: 21 })?.figures).toEqual({ failed: 100, ms: 50, workers: 21 });
});

test('a rewrite takes the longer time that comes with clearly fewer failures', () => {
  expect(rewrite({ failed: 0, ms: 900 })?.figures).toEqual({ failed: 0, ms: 900, workers: 20 });
});

test('a clearly worse figure needs an acceptance, which holds for one rewrite', () => {
  expect(rewrite({ failed: 200 })).toBeNull();
  expect(rewrite({ failed: 200 }, 'An older reason.')).toBeNull();
  expect(rewrite({ failed: 200, ms: 110 }, 'accept: It is safer.')).toEqual({
    figures: { ...COMMITTED, failed: 200 },
    reason: 'It is safer. Before: failed 100.',
  });
  expect(rewrite({}, 'accept: Just in case.')?.reason).toBe('');
});
