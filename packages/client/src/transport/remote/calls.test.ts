import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { systemClock } from '../../support/clock.ts';
import { asUrgent } from '../../support/urgent.ts';
import { RequestSender } from './calls.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A member that answers each request after a second. */
function createMember() {
  const call = vi.fn(() => systemClock.sleep(1_000));
  const sender = new RequestSender({ usableConnection: { call } } as never, systemClock, new AbortController().signal);
  const send = (type: 'read' | 'write', options = {}, bytes = 0) =>
    sender.call(type, 'method', new Uint8Array(bytes), options).then(
      () => 'applied',
      ({ code, outcome }) => `${code} ${outcome}`,
    );
  const burst = (length: number, bytes: number, options = {}) =>
    Promise.all(Array.from({ length }, () => send('write', options, bytes)));
  return { call, send, burst };
}

it('keeps 2,048 writes in flight, and still sends reads and urgent calls at once', async () => {
  const { call, send, burst } = createMember();
  void burst(3_000, 0);
  expect(call).toHaveBeenCalledTimes(2_048);
  const controller = new AbortController();
  const write = send('write', { signal: controller.signal });
  void send('read');
  void send('write', asUrgent({}));
  controller.abort();
  expect(await write).toBe('Aborted notApplied');
  expect(call).toHaveBeenCalledTimes(2_050);
});

it.each([
  ['5s', 24],
  ['1m', 100],
])('with a timeout of %s, sends the %i large writes that can meet it, in order', async (timeout, count) => {
  const outcomes = createMember().burst(100, 2 ** 20, { timeout });
  await vi.runAllTimersAsync();
  expect(await outcomes).toEqual(Array(100).fill('TooManyRequests notApplied').fill('applied', 0, count));
});

it('blames the burst for a write that waited in the client, even if its whole timeout has passed', async () => {
  const outcomes = createMember().burst(2_049, 0, { timeout: 10 });
  await vi.runAllTimersAsync();
  expect((await outcomes).at(-1)).toBe('TooManyRequests notApplied');
});

it('sends an overloaded member few writes at once, until the burst is over', async () => {
  const { call, burst } = createMember();
  const overloaded = new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: too many requests');
  call.mockImplementation(() => systemClock.sleep(2_000).then(() => Promise.reject(overloaded)));
  void burst(5_000, 0);
  await vi.runAllTimersAsync();
  expect(call).toHaveBeenCalledTimes(2_048 + 64);
  call.mockClear();
  void burst(5_000, 0);
  expect(call).toHaveBeenCalledTimes(2_048);
});
