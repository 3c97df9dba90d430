import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Relay } from './relay.ts';

/** Member 2 of the cluster "" asks for a stream through member 3 to member 4. */
const REQUEST = Uint8Array.of(0, 2, 2, 3, 4);

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

function createSocket(): Socket {
  const stream = new PassThrough({ transform: (_, __, done) => done() });
  return Object.assign(stream, {
    setNoDelay: () => stream,
    setTimeout: (ms: number, onIdle: () => void) => setTimeout(onIdle, ms),
    destroySoon: () => stream.destroy(),
  }) as unknown as Socket;
}

test.each([
  ['never opens', false],
  ['falls silent', true],
])('a relay closes both sides of a stream that %s', async (_, opens) => {
  const inbound = createSocket();
  const onward = createSocket();
  const relay = new Relay({
    cluster: '',
    member: 1,
    sockets: { connect: () => onward, isCertifiedFor: () => true } as never,
    findConfiguredPeer: (id) => ({ id, isLinkBroken: false, hosts: ['h'], directAddress: {} }) as never,
  });
  expect(relay.serve(inbound, REQUEST)).toBe(true);
  if (opens) onward.emit('data', Uint8Array.of(1));
  expect(inbound.destroyed).toBe(false);
  await vi.runAllTimersAsync();
  expect([inbound.destroyed, onward.destroyed]).toEqual([true, true]);
});
