import { expect, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { yieldToEventLoop } from '../base/yield-to-event-loop.ts';
import { Requests } from './requests.ts';

test('reads that exceed a tick wait for the event loop, while writes go on', async () => {
  let nowMs = 0;
  const options = { clock: { ...SYSTEM_CLOCK, nowMs: () => nowMs }, timing: {} };
  const scheduleTick = vi.fn();
  const member = { options, telemetry: { requests: { createObserver() {} } } };
  const requests = new Requests(member as never, {} as never, scheduleTick);
  const started = { read: 0, write: 0 };
  for (const kind of ['read', 'write'] as const) {
    // Each call uses up the time of a tick.
    const start = () => void (started[kind]++, (nowMs += 10));
    const call = { bytes: 1, timeoutMs: Infinity, state: { hasEnded: false }, start, reject() {} };
    for (let i = 0; i < 5; i++) requests.schedulers[kind].add(requests, call);
  }
  for (let tick = 0; tick < 3; tick++) requests.onTick({} as never);
  expect(started).toEqual({ read: 2, write: 4 });

  scheduleTick.mockClear();
  await yieldToEventLoop();
  expect(scheduleTick).toHaveBeenCalledOnce();
  requests.onTick({} as never);
  expect(started).toEqual({ read: 3, write: 5 });
  requests.stop(null);
});
