/**
 * Tests one side of a peer connection. A fake socket lets the test control the chunking and timing of incoming data.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { wrapFrame } from '@polder/core/internal';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CHANNELS } from '../base/channels.ts';
import { Connection, HANDSHAKE_TIMEOUT_MS } from './connection.ts';
import type { TransportCounters } from './counters.ts';
import { encodeHello, encodeRejection, type RejectionCode } from './handshake.ts';

const MEMBER_ADDRESSES = { name: 'm', peerHost: 'h', peerPort: 1, clientHost: 'h', clientPort: 2 };
const IDENTITY = { cluster: 'test', directory: 9, about: MEMBER_ADDRESSES, joins: false };
const HELLO = encodeHello({ ...IDENTITY, member: 2, to: 1 });

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

/** Creates member 1's side of a connection. */
function createConnection(side: 'dialled' | 'accepted', connecting = false) {
  const socket = Object.assign(new Duplex({ read() {}, write: (_, __, done) => done() }), {
    connecting,
    setNoDelay() {},
  });
  const counters = { bytesReceived: 0, garbage: 0, handshakeTimeouts: 0, WrongCluster: 0 };
  const frames: number[][] = [];
  const connection = new Connection({
    socket: socket as unknown as Socket,
    isOutbound: side === 'dialled',
    to: side === 'dialled' ? 2 : 0,
    localHello: { ...IDENTITY, member: 1 },
    expectation: { cluster: 'test', member: 1, checkPeer: () => null },
    counters: counters as TransportCounters,
    logger: { debug() {}, info() {}, warn() {} },
    onOpen() {},
    onFrame: (_, channel, payload) => void frames.push([channel, ...payload]),
    onClose() {},
  });
  const receive = (...chunks: readonly Uint8Array[]): void => {
    for (const chunk of chunks) socket.emit('data', chunk);
  };
  return { connection, socket, counters, frames, receive };
}

test('a handshake and a frame may arrive byte by byte', () => {
  const { connection, frames, receive } = createConnection('accepted');
  receive(...[...HELLO, ...wrapFrame(3, Uint8Array.of(7, 8))].map((byte) => Uint8Array.of(byte)));
  expect([connection.isOpen, frames]).toEqual([true, [[3, 7, 8]]]);
});

test('the handshake timeout closes a connection stalled mid-hello, but not an established connection', () => {
  const [stalled, established] = [createConnection('accepted'), createConnection('accepted')];
  stalled.receive(HELLO.subarray(0, -1));
  established.receive(HELLO);
  vi.advanceTimersByTime(HANDSHAKE_TIMEOUT_MS);
  expect([stalled.socket.destroyed, stalled.counters.handshakeTimeouts]).toEqual([true, 1]);
  expect(established.connection.isOpen).toBe(true);
});

test('the handshake timeout starts after the name lookup', () => {
  const { socket } = createConnection('dialled', true);
  vi.advanceTimersByTime(2 * HANDSHAKE_TIMEOUT_MS);
  socket.emit('connectionAttempt');
  vi.advanceTimersByTime(HANDSHAKE_TIMEOUT_MS - 1);
  expect(socket.destroyed).toBe(false);
  vi.advanceTimersByTime(1);
  expect(socket.destroyed).toBe(true);
});

test.each([
  ['a second hello', 'accepted', CHANNELS.hello],
  ['a frame sent in the wrong direction', 'dialled', 3],
] as const)('%s closes the connection, and nothing more is delivered', (_, side, channel) => {
  const { socket, counters, frames, receive } = createConnection(side);
  receive(HELLO, wrapFrame(channel, Uint8Array.of(1)), wrapFrame(3, Uint8Array.of(2)));
  expect([socket.destroyed, counters.garbage, frames]).toEqual([true, 1, []]);
});

test('the dialling side closes the connection if the peer belongs to another cluster', () => {
  const { connection, socket, counters, receive } = createConnection('dialled');
  receive(encodeHello({ ...IDENTITY, cluster: 'other', member: 2, to: 1 }));
  expect([connection.isOpen, socket.destroyed, counters.WrongCluster]).toEqual([false, true, 1]);
});

test('a rejection with an unknown code closes the connection without throwing', () => {
  const { socket, counters, receive } = createConnection('dialled');
  receive(encodeRejection({ code: 'FutureCode' as RejectionCode, message: '' }));
  expect([socket.destroyed, counters.garbage]).toEqual([true, 1]);
});

test('zeros in place of a frame close the connection', () => {
  const { socket, counters, frames, receive } = createConnection('accepted');
  receive(HELLO, new Uint8Array(16));
  expect([socket.destroyed, counters.garbage, frames]).toEqual([true, 1, []]);
});
