import { PolderError } from '@polder/core/internal';
import { expect, test, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { Relay } from './relay.ts';
import type { MembershipRequest } from './request.ts';

const REMOVE: MembershipRequest = { type: 'change', changes: [{ type: 'remove', member: 3 }], waits: false };

/** Connects follower 2 with leader 1, which handles forwarded requests with `perform`. */
function connectRelays(perform: (request: MembershipRequest) => Promise<number>) {
  const frameHandlers = new Map<number, (from: number, directoryId: number, frame: Uint8Array) => void>();
  const members = new Set([1, 2]);
  const reachable = new Set([1, 2]);
  const createRelay = (id: number): Relay =>
    new Relay({
      clock: SYSTEM_CLOCK,
      openChannel: (_, onFrame) => {
        frameHandlers.set(id, onFrame);
        return { send: (to, frame) => queueMicrotask(() => frameHandlers.get(to)?.(id, 0, frame)) };
      },
      getConnectedPeers: () => [...reachable],
      isMember: (member) => members.has(member),
      perform,
    });
  createRelay(1);
  return { follower: createRelay(2), members, reachable, frameHandlers };
}

const shortTimeout = (): AbortSignal => AbortSignal.timeout(60);

test('the leader executes a follower’s request, and error codes survive forwarding', async () => {
  const requests: MembershipRequest[] = [];
  const { follower } = connectRelays(async (request) => {
    requests.push(request);
    if (requests.length === 1) return 3;
    throw new PolderError('MemberNotFound', 'there is no member with number 3');
  });
  expect(await follower.forward(1, REMOVE, AbortSignal.timeout(5_000))).toBe(3);
  expect(requests).toEqual([REMOVE]);
  await expect(follower.forward(1, REMOVE, AbortSignal.timeout(5_000))).rejects.toMatchObject({
    code: 'MemberNotFound',
  });
});

test('forwarding needs a connection, and a disconnect or timeout leaves the outcome unknown (R23)', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const { follower, reachable } = connectRelays(() => new Promise(() => undefined));
  await expect(follower.forward(1, REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'Timeout' });
  const stoppedRequest = follower.forward(1, REMOVE, AbortSignal.timeout(5_000));
  follower.stop();
  await expect(stoppedRequest).rejects.toMatchObject({ code: 'Unknown' });
  const disconnectedRequest = follower.forward(1, REMOVE, AbortSignal.timeout(60_000));
  reachable.delete(1);
  vi.advanceTimersByTime(10_000);
  await expect(disconnectedRequest).rejects.toMatchObject({ code: 'Unknown' });
  await expect(follower.forward(1, REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'NotLeader' });
  vi.useRealTimers();
});

test('invalid UTF-8 is ignored', () => {
  const { frameHandlers } = connectRelays(async () => 1);
  expect(() => frameHandlers.get(1)?.(2, 0, Uint8Array.of(0xff))).not.toThrow();
});

test('the response of a leader that has removed itself is accepted', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  let resolveResult: (member: number) => void = () => undefined;
  const result = new Promise<number>((resolve) => {
    resolveResult = resolve;
  });
  const { follower, reachable } = connectRelays(() => result);
  const response = follower.forward(1, REMOVE, AbortSignal.timeout(60_000));
  reachable.delete(1);
  vi.advanceTimersByTime(1_000);
  resolveResult(1);
  expect(await response).toBe(1);
  vi.useRealTimers();
});

test('requests from non-members are ignored', async () => {
  const { follower, members } = connectRelays(() => Promise.reject(new Error('unexpected request')));
  members.delete(2);
  await expect(follower.forward(1, REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'Timeout' });
});
