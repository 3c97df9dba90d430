import { performance } from 'node:perf_hooks';
import { expect, it, onTestFinished, vi } from 'vitest';
import { scheduleStartupGc } from './tune-v8.ts';

it.each([
  ['an idle member collects its startup garbage', 0.1, true],
  ['a busy member is not paused by a forced collection', 0.9, false],
])('%s', async (_, utilization, isCollected) => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  const spy = vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue({ utilization, idle: 0, active: 0 });
  onTestFinished(() => {
    vi.useRealTimers();
    spy.mockRestore();
  });
  const owner: { garbage?: object } = { garbage: {} };
  const reference = new WeakRef(owner.garbage as object);
  scheduleStartupGc();
  // A new WeakRef keeps its target until the end of the tick.
  await new Promise(setImmediate);
  delete owner.garbage;
  vi.runAllTimers();
  expect(reference.deref() === undefined).toBe(isCollected);
});
