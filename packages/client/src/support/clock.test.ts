import { execFileSync } from 'node:child_process';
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

test('drains all promise callbacks under fake timers that were installed before the import', () => {
  // Jest gives each test file a copy of `process`, and fakes the `nextTick` of that copy.
  const script = `
    globalThis.process = Object.create(process, { nextTick: { value() {} } });
    globalThis.setTimeout = globalThis.setImmediate = globalThis.queueMicrotask = () => {};
    const { systemClock } = await import(${JSON.stringify(new URL('clock.ts', import.meta.url))});
    let count = 0;
    const drained = systemClock.drainMicrotasks();
    void (async () => { while (count < 1000) await count++; })();
    await drained;
    console.log(String(count));`;
  expect(execFileSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' })).toBe('1000\n');
});
