import { text, utf8 } from '@polder/core/internal';
import { afterEach, expect, it } from 'vitest';
import { CHANNELS } from '../base/channels.ts';
import { PeerTransport } from './peer-transport.ts';

const openTransports: PeerTransport[] = [];

afterEach(async () => {
  await Promise.all(openTransports.splice(0).map((transport) => transport.close()));
});

/**
 * Starts a transport that sends `greeting` in its handshake, and rejects peers whose greeting is "no". A null
 * `greeting` simulates Polder's first release, which neither sends nor checks greetings.
 */
async function startTransport(member: number, greeting: string | null) {
  const received: string[] = [];
  const warnings: string[] = [];
  const admission = {
    encodeGreeting: () => utf8(greeting ?? ''),
    checkHandshake: (_: unknown, frame: Uint8Array | null) => {
      received.push(frame === null ? 'no greeting' : text(frame));
      return received.at(-1) === 'no' ? ({ code: 'VersionMismatch', message: 'bad greeting' } as const) : null;
    },
  };
  const transport = new PeerTransport({
    cluster: 'test',
    member,
    directory: member * 100,
    host: '127.0.0.1',
    port: 0,
    about: { name: `m${member}`, clientHost: '', clientPort: 0 },
    peers: [],
    logger: { debug: () => {}, info: () => {}, warn: (_, message) => warnings.push(message) },
    onFrame: (_, __, frame, channel) => received.push(`${channel}: ${text(frame)}`),
    ...(greeting === null ? {} : { admission }),
  });
  openTransports.push(transport);
  await transport.listen();
  return { transport, received, warnings };
}

async function waitUntil(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

const peerAddress = (id: number, { transport }: { transport: PeerTransport }) => ({
  id,
  host: '127.0.0.1',
  port: transport.port,
});

it('a member that is rejected because of its greeting learns the reason', async () => {
  const [listener, dialler] = [await startTransport(1, 'yes'), await startTransport(2, 'no')];
  dialler.transport.setPeers([peerAddress(1, listener)]);
  await waitUntil(() => dialler.transport.counters.refusedByPeer > 0);
  expect(listener.received).toEqual(['no']);
  expect(listener.warnings).toEqual(['peer rejected: bad greeting']);
  expect(dialler.warnings).toEqual(['rejected by member 1: bad greeting']);
});

it('the response to a probe includes the greeting, which is empty if the peer sends none', async () => {
  const [older, newer] = [await startTransport(1, null), await startTransport(2, 'yes')];
  const probeResult = await older.transport.probe(peerAddress(2, newer), 5_000);
  expect([probeResult.member, text(probeResult.greeting ?? utf8(''))]).toEqual([2, 'yes']);
  expect((await newer.transport.probe(peerAddress(1, older), 5_000)).greeting).toHaveLength(0);
  expect(newer.received).not.toContain(`${CHANNELS.greetings}: yes`);
});
