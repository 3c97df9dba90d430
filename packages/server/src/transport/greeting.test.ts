import { text, utf8 } from '@polder/core';
import { afterEach, expect, it } from 'vitest';
import { CHANNELS } from '../base/channels.ts';
import { PeerTransport } from './peer-transport.ts';

const open: PeerTransport[] = [];

afterEach(async () => {
  await Promise.all(open.splice(0).map((transport) => transport.close()));
});

/** A null `greeting` simulates the first release. Otherwise the member rejects peers whose greeting is "no". */
async function startTransport(member: number, greeting: string | null) {
  const received: string[] = [];
  const warnings: string[] = [];
  const admission = {
    greeting: () => utf8(greeting ?? ''),
    refusal: (_: unknown, frame: Uint8Array | null) => {
      received.push(frame === null ? 'no greeting' : text(frame));
      return received.at(-1) === 'no' ? ({ code: 'VersionMismatch', message: 'not like this' } as const) : null;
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
  open.push(transport);
  await transport.listen();
  return { transport, received, warnings };
}

async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise((resolve) => setImmediate(resolve));
}

const addressOf = (id: number, { transport }: { transport: PeerTransport }) => ({
  id,
  host: '127.0.0.1',
  port: transport.port,
});

it('a member that is rejected because of its greeting learns the reason', async () => {
  const [one, two] = [await startTransport(1, 'yes'), await startTransport(2, 'no')];
  two.transport.setPeers([addressOf(1, one)]);
  await until(() => two.transport.counters.refusedByPeer > 0);
  expect(one.received).toEqual(['no']);
  expect(one.warnings).toEqual(['peer rejected: not like this']);
  expect(two.warnings).toEqual(['rejected by member 1: not like this']);
});

it('members of the first release and later ones understand each other', async () => {
  const [older, newer] = [await startTransport(1, null), await startTransport(2, 'yes')];
  newer.transport.setPeers([addressOf(1, older)]);
  await until(() => newer.transport.reachable().length === 1);
  expect(newer.received).toEqual(['no greeting']);
  // The greeting follows the hello and is ignored there.
  expect(older.received).toEqual([]);
  newer.transport.send(1, utf8('frame'));
  await until(() => older.received.length > 0);
  expect(older.received).toEqual(['0: frame']);
});

it('a probe gets a greeting in response, except from the first release', async () => {
  const [older, newer] = [await startTransport(1, null), await startTransport(2, 'yes')];
  const found = await older.transport.ask(addressOf(2, newer), 5_000);
  expect([found.member, text(found.greeting ?? utf8(''))]).toEqual([2, 'yes']);
  expect(await newer.transport.ask(addressOf(1, older), 5_000)).not.toHaveProperty('greeting');
  expect(newer.received).not.toContain(`${CHANNELS.greetings}: yes`);
});
