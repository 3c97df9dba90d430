import { afterEach, expect, test, vi } from 'vitest';
import { systemClock } from '../support/clock.ts';
import { ClientError } from '../support/error.ts';
import { FailureStreak } from './recovery.ts';

afterEach(() => vi.restoreAllMocks());

test.each([
  ['CorruptCluster', [0, 60]],
  ['BehindToken', [10, 70]],
] as const)('two loops that keep failing with %s warn at the seconds %j', (code, expected) => {
  let second = 0;
  const warnedAt: number[] = [];
  vi.spyOn(systemClock, 'monotonicMs').mockImplementation(() => second * 1_000);
  vi.spyOn(process, 'emitWarning').mockImplementation(() => void warnedAt.push(second));
  const streaks = [new FailureStreak(systemClock), new FailureStreak(systemClock)];
  for (; second < 100; second++)
    for (const streak of streaks) streak.reportOrThrow(new ClientError(code, 'notApplied', ''));
  expect(warnedAt).toEqual(expected);
});
