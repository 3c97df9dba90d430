import { expect, test } from 'vitest';
import { parseDuration } from './base/duration.ts';
import { retry } from './index.ts';

test.each([
  ['0s', 0],
  ['0.5ms', 0.5],
  ['1.5m', 90_000],
  ['1d', 86_400_000],
  ['1h30m', 5_400_000],
  ['1d1h1m1s1ms', 90_061_001],
])('%s is %d ms', (text, ms) => {
  expect(parseDuration(text)).toBe(ms);
});

test.each(['', '5', 'm', '-1s', '1e3s', ' 1s', '1s ', '1h30', '1h 30m', '5x', '1.s', `${'9'.repeat(20)}d`])(
  '"%s" is not a duration',
  (text) => {
    expect(parseDuration(text)).toBeNaN();
  },
);

test('policies accept days and compound durations', () => {
  const { rules } = retry({ deadline: '1d', maxDelay: '1h30m' }).core;
  expect([rules.deadlineMs, rules.backoff.maxMs]).toEqual([86_400_000, 5_400_000]);
});
