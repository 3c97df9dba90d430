import { afterEach, expect, test, vi } from 'vitest';
import { systemClock } from './clock.ts';

const DAY_MS = 86_400_000;

afterEach(() => void vi.useRealTimers());

test('sleeps beyond the maximum timer delay, and wakes up when aborted', async () => {
  vi.useFakeTimers();
  const controller = new AbortController();
  const wakeUps: string[] = [];
  void systemClock.sleep(60 * DAY_MS).then(() => wakeUps.push('after 60 days'));
  void systemClock.sleep(60 * DAY_MS, controller.signal).then(() => wakeUps.push('aborted'));
  await vi.advanceTimersByTimeAsync(30 * DAY_MS);
  expect(wakeUps).toEqual([]);
  controller.abort();
  await vi.advanceTimersByTimeAsync(30 * DAY_MS - 1);
  expect(wakeUps).toEqual(['aborted']);
  await vi.advanceTimersByTimeAsync(1);
  expect(wakeUps).toEqual(['aborted', 'after 60 days']);
  expect(vi.getTimerCount()).toBe(0);
});
