import { expect, test } from 'vitest';
import { formatCount } from '../format-count.ts';
import { formatDuration, parseDurationFlag } from './duration.ts';

test('parses durations with units, including those that formatDuration prints', () => {
  for (const [text, ms] of [
    ['500ms', 500],
    ['30s', 30_000],
    ['1.5m', 90_000],
    ['10m', 600_000],
    ['2h', 7_200_000],
    ['1h30m', 5_400_000],
    ['1d', 86_400_000],
  ] as const) {
    expect(parseDurationFlag(text)).toBe(ms);
    expect(parseDurationFlag(formatDuration(ms))).toBe(ms);
  }
});

test('rejects a duration that has no unit, is not positive, or is too long', () => {
  for (const text of ['10', '', '-1s', '0s', '31d', '9000h', '1e3s', ' 1s', 'm']) {
    expect(() => parseDurationFlag(text), text).toThrow('such as 30s, 10m or 2h');
  }
});

test('groups the digits of large numbers', () => {
  expect([0, 999, 1_000, 1_234_567].map(formatCount)).toEqual(['0', '999', '1,000', '1,234,567']);
});
