import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { systemClock } from '../../support/clock.ts';
import { RequestSender } from './calls.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A member that serves one request after the other, and needs as long to reject one that has waited for two seconds. */
function createMember(costMs: number) {
  const member = { costMs, freeAtMs: 0, attempts: 0 };
  const call = async () => {
    member.attempts++;
    member.freeAtMs = Math.max(member.freeAtMs, performance.now()) + member.costMs;
    const delayMs = member.freeAtMs - performance.now();
    await systemClock.sleep(Math.min(delayMs, 5_000));
    if (delayMs > 5_000) throw new GrpcError(GrpcCode.deadlineExceeded, 'timed out');
    if (delayMs > 2_000) throw new GrpcError(GrpcCode.resourceExhausted, 'too many requests');
  };
  const clock = { ...systemClock, random: () => 0.5 };
  const sender = new RequestSender({ usableConnection: { call } } as never, clock, new AbortController().signal);
  const send = (type: 'read' | 'write' = 'write', options = {}) =>
    sender.call(type, 'method', new Uint8Array(0), options).then(
      () => 'applied',
      ({ code, outcome }) => `${code} ${outcome}`,
    );
  const offer = async (perSecond: number, seconds: number) => {
    const calls = [];
    for (; calls.length < perSecond * seconds; await vi.advanceTimersByTimeAsync(1_000 / perSecond)) calls.push(send());
    return { calls };
  };
  return { member, send, offer };
}

it('keeps the excess of its writes away from an overloaded member', async () => {
  const { offer } = createMember(20);
  await offer(100, 10);
  const { calls } = await offer(100, 10);
  await vi.runAllTimersAsync();
  const outcomes = await Promise.all(calls);
  expect(new Set(outcomes)).toEqual(new Set(['applied', 'TooManyRequests notApplied']));
  expect(outcomes.filter((outcome) => outcome === 'applied').length).toBeGreaterThan(0.8 * 500);
});

it('still sends reads at once, and lets a waiting write be aborted', async () => {
  const { member, send, offer } = createMember(20);
  await offer(100, 6);
  const { attempts } = member;
  const controller = new AbortController();
  const write = send('write', { signal: controller.signal });
  void send('read');
  controller.abort();
  expect(await write).toBe('Aborted notApplied');
  expect(member.attempts).toBe(attempts + 1);
});

it.each([
  ['to a healthy member', 0, 0],
  ['after a single timeout', 6_000, 0.01],
  ['after an overload has ended', 20, 6],
])('sends a whole burst at once %s', async (_, costMs, seconds) => {
  const { member, send, offer } = createMember(costMs);
  await offer(100, seconds);
  await vi.advanceTimersByTimeAsync(seconds > 1 ? 10_000 : 6_000);
  member.attempts = 0;
  for (let count = 0; count < 500; count++) void send();
  expect(member.attempts).toBe(500);
});
