import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Tunnel, type TunnelOptions } from './tunnel.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Every route works, except those through `badRelays`. */
function setUp(badRelays: number[] = [], handshakeMs = 0) {
  const attempts: string[] = [];
  const openStream: TunnelOptions['openStream'] = (relays, onReady) => {
    const stream = new EventEmitter() as Socket;
    stream.destroy = () => (stream.emit('close'), stream);
    attempts.push(relays.join());
    setTimeout(() => (badRelays.includes(Number(relays[0])) ? stream.destroy() : onReady(stream)));
    return stream;
  };
  const handshake: TunnelOptions['handshake'] = (_, { onOpen }) =>
    (setTimeout(() => onOpen({} as never), handshakeMs), { flush() {}, close() {} }) as never;
  const tunnel = new Tunnel(
    { periodMs: 1_000, openStream, handshake, onRouteChange() {} },
    { onOpen() {}, onLost() {}, redial: () => false },
  );
  const keepAlive = setInterval(() => tunnel.onKeepAliveDue(), 1_000);
  vi.advanceTimersByTime(2_000);
  let requestId = 0;
  /** Delivers the copies of one route request. */
  const request = (...routes: number[][]) => {
    requestId++;
    for (const relays of routes) tunnel.onRouteRequest(requestId, relays);
    vi.advanceTimersByTime(500);
  };
  return { tunnel, attempts, request, keepAlive };
}

test('a failed route is skipped, until a request offers no other', () => {
  const { tunnel, attempts, request } = setUp([3, 4]);
  for (let count = 0; count < 4; count++) request([3], [4]);
  expect(attempts).toEqual(['3', '4', '3']);
  request([3], [5]);
  expect(tunnel.relays).toEqual([5]);
});

test('a member that has missed its own keep-alives ignores requests for a moment (T1)', () => {
  const { tunnel, attempts, request, keepAlive } = setUp();
  clearInterval(keepAlive);
  vi.advanceTimersByTime(2_000);
  request([3]);
  tunnel.onKeepAliveDue();
  request([3]);
  expect(attempts).toEqual([]);
  request([3]);
  expect(attempts).toEqual(['3']);
});

test('the shortest route of a request is dialled, even if it is not the first', () => {
  const { attempts, request } = setUp();
  request([3, 4, 5], [4, 5], [3, 5]);
  expect(attempts).toEqual(['4,5']);
});

test('a handshake that completes after its timeout opens no tunnel', () => {
  const { tunnel, attempts, request } = setUp([], 5_000);
  request([3]);
  vi.advanceTimersByTime(5_000);
  expect([attempts, tunnel.connection]).toEqual([['3'], null]);
});
