/** Tunnels between transports on loopback. The simulator tests silent links and pauses (test/hunt/links.long.test.ts). */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { utf8 } from '@polder/core/internal';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, onTestFinished, test } from 'vitest';
import { encodeHello, PROTOCOL_VERSION } from '../handshake.ts';
import { PLAIN_TCP, tlsSockets } from '../peer-sockets.ts';
import { PeerTransport } from '../peer-transport.ts';
import { Certificates } from '../tls/certificates.ts';
import { encodeTunnelRequest } from './wire.ts';

const HOST = '127.0.0.1';
const PATIENT = { timeout: 60_000, interval: 20 };
const TUNNELS = { electionTimeoutMs: 250, nameOf: (id: number) => `m${id}` };

/** `withoutTunnels` lists the members that ignore route requests and tunnel requests, as older releases do. */
async function startMembers(count: number, { authority = null as TestAuthority | null, withoutTunnels = [0] } = {}) {
  const ids = Array.from({ length: count }, (_, index) => index + 1);
  const start = async (id: number) => {
    const warnings: object[] = [];
    const frames: string[] = [];
    const logger = {
      debug() {},
      info() {},
      warn: (fields: object) => void ('about' in fields && warnings.push(fields)),
    };
    const files = authority && { ...(await authority.issue(`m${id}`)), trustedCaFile: authority.caFile };
    const transport = new PeerTransport({
      ...{ cluster: 'test', member: id, directory: id, host: HOST, port: 0, peers: [], logger, keepAliveMs: 200 },
      about: { name: `m${id}`, clientHost: '', clientPort: 0 },
      sockets: files === null ? PLAIN_TCP : tlsSockets(new Certificates(files, logger)),
      tunnels: withoutTunnels.includes(id) ? undefined : TUNNELS,
      onFrame: (from, _, frame) => void frames.push(`${from} ${Buffer.from(frame).toString()}`),
    });
    onTestFinished(() => transport.close());
    await transport.listen();
    return { transport, warnings, frames };
  };
  const members = await Promise.all(ids.map(start));
  const member = (id: number) => members[id - 1] as (typeof members)[number];
  const addresses = ids.map((id) => ({ id, host: HOST, port: member(id).transport.port }));
  for (const id of ids) member(id).transport.setPeers(addresses.filter((each) => each.id !== id));
  await expect
    .poll(() => members.every(({ transport }) => transport.reachable().length === count - 1), PATIENT)
    .toBe(true);
  const setBroken = (a: number, b: number, isBroken = true) => {
    member(a).transport.setLinkBroken(b, isBroken);
    member(b).transport.setLinkBroken(a, isBroken);
  };
  const relays = (from: number, to: number) =>
    member(from)
      .transport.traffic()
      .find(({ peer }) => peer === to)?.relays;
  return { member, setBroken, relays };
}

test('frames cross a broken link through a relay, in order, and directly once it is back', async () => {
  const { member, setBroken, relays } = await startMembers(3);
  setBroken(1, 2);
  await expect.poll(() => [relays(1, 2), relays(2, 1)], PATIENT).toEqual([[3], [3]]);
  const texts = Array.from({ length: 100 }, (_, index) => `${index}`.padEnd(10_000));
  for (const text of texts) member(1).transport.send(2, utf8(text));
  await expect.poll(() => member(2).frames, PATIENT).toEqual(texts.map((text) => `1 ${text}`));
  expect(member(3).frames).toEqual([]);
  setBroken(1, 2, false);
  await expect
    .poll(() => member(1).warnings, PATIENT)
    .toEqual([
      { code: 'LinkBroken', about: 'm2', relays: ['m3'] },
      { code: 'LinkBack', about: 'm2' },
    ]);
  await expect.poll(() => [relays(1, 2), member(1).transport.reachable()], PATIENT).toEqual([[], [2, 3]]);
});

test('with TLS, the ends of a line of five members reach each other through three relays', async () => {
  const { member, setBroken, relays } = await startMembers(5, {
    authority: await TestAuthority.create(temporaryDirectory()),
  });
  for (let a = 1; a <= 5; a++) for (let b = a + 2; b <= 5; b++) setBroken(a, b);
  await expect
    .poll(() => [relays(1, 5), relays(5, 1)], PATIENT)
    .toEqual([
      [2, 3, 4],
      [4, 3, 2],
    ]);
  member(1).transport.send(5, utf8('far'));
  await expect.poll(() => member(5).frames, PATIENT).toEqual(['1 far']);
});

test('another relay takes over from one that stops', async () => {
  const { member, setBroken, relays } = await startMembers(4);
  setBroken(1, 2);
  await expect.poll(() => relays(1, 2), PATIENT).toHaveLength(1);
  const [relay = 0] = relays(1, 2) ?? [];
  await member(relay).transport.close();
  await expect.poll(() => relays(1, 2), PATIENT).toEqual([relay === 3 ? 4 : 3]);
});

test('a direct connection replaces a tunnel only after it has carried more than a jumbo frame', async () => {
  const { member, relays } = await startMembers(3);
  let bytesBeforeResponse = 0;
  const proxy = createServer((near) => {
    const far = connect(member(2).transport.port, HOST);
    for (const socket of [near, far]) socket.on('error', () => {});
    onTestFinished(() => void [near, far].map((socket) => socket.destroy()));
    far.once('data', () => (bytesBeforeResponse = near.bytesRead));
    near.pipe(far).pipe(near);
  }).listen(0, HOST);
  onTestFinished(() => void proxy.close());
  await once(proxy, 'listening');
  const { transport, warnings } = member(1);
  const { port } = proxy.address() as { port: number };
  transport.setLinkBroken(2, true);
  await expect.poll(() => relays(1, 2), PATIENT).toEqual([3]);
  transport.setPeers([
    { id: 2, host: HOST, port },
    { id: 3, host: HOST, port: member(3).transport.port },
  ]);
  transport.setLinkBroken(2, false);
  await expect.poll(() => warnings.at(-1), PATIENT).toEqual({ code: 'LinkBack', about: 'm2' });
  expect(bytesBeforeResponse).toBeGreaterThan(9_000);
});

test('a member without tunnels is neither a relay nor an end', async () => {
  const { member, setBroken, relays } = await startMembers(4, { withoutTunnels: [3] });
  setBroken(1, 3);
  setBroken(1, 2);
  await expect.poll(() => [relays(1, 2), relays(2, 1)], PATIENT).toEqual([[4], [4]]);
  expect([member(1).transport.reachable(), member(3).transport.reachable()]).toEqual([
    [2, 4],
    [2, 4],
  ]);
});

/** Sends bytes to a member. Resolves with the open socket once it responds, or with null if it closes first. */
function request({ port }: PeerTransport, bytes: Uint8Array): Promise<Socket | null> {
  const socket = connect({ host: HOST, port }).on('error', () => {});
  onTestFinished(() => void socket.destroy());
  socket.write(bytes);
  return new Promise((resolve) => socket.once('data', () => resolve(socket)).once('close', () => resolve(null)));
}

test('a tunnel does not displace a direct connection that works (T2)', async () => {
  const { member } = await startMembers(2);
  const about = { name: 'm2', peerHost: HOST, peerPort: 1, clientHost: '', clientPort: 0 };
  const hello = { cluster: 'test', member: 2, directory: 2, to: 1, about, joins: false };
  expect(await request(member(1).transport, encodeHello(hello, PROTOCOL_VERSION, true))).toBeNull();
  expect(member(2).transport.counters.connectionsLost).toBe(0);
});

describe('a relay', () => {
  const valid = { cluster: 'test', from: 1, path: [2] };

  test.each([
    ['another cluster', { cluster: 'other' }],
    ['a stranger', { from: 9 }],
    ['a stream to a stranger', { path: [9] }],
    ['a stream to itself', { path: [3] }],
    ['a stream back to the requester', { path: [2, 1] }],
    ['a loop', { path: [2, 3, 2] }],
    ['no path', { path: [] }],
  ])('refuses %s (T4)', async (_, change) => {
    const { transport } = (await startMembers(3)).member(3);
    expect(await request(transport, encodeTunnelRequest(valid))).not.toBeNull();
    expect(await request(transport, encodeTunnelRequest({ ...valid, ...change }))).toBeNull();
  });

  test("refuses a requester whose certificate is not that of the member's host (T4)", async () => {
    const authority = await TestAuthority.create(temporaryDirectory());
    const { transport } = (await startMembers(3, { authority })).member(3);
    const isServed = async (hosts: string[]) => {
      const files = { ...(await authority.issue('requester', { hosts })), trustedCaFile: authority.caFile };
      const socket = tlsSockets(new Certificates(files, console)).connect({ host: HOST, port: transport.port });
      onTestFinished(() => void socket.destroy());
      socket.write(encodeTunnelRequest(valid));
      return Promise.race([once(socket, 'data').then(() => true), once(socket, 'close').then(() => false)]).catch(
        () => false,
      );
    };
    expect([await isServed([HOST]), await isServed(['elsewhere.test'])]).toEqual([true, false]);
  });

  test('limits the streams of each member (T5)', async () => {
    const { transport } = (await startMembers(3)).member(3);
    const streams = [];
    for (let count = 0; count < 33; count++) streams.push(await request(transport, encodeTunnelRequest(valid)));
    expect(streams.filter((stream) => stream !== null)).toHaveLength(32);
    expect(await request(transport, encodeTunnelRequest({ ...valid, from: 2, path: [1] }))).not.toBeNull();
  });

  test('reads no faster than the other end (T5)', async () => {
    const { member } = await startMembers(3);
    // Stands for member 2. It passes on the relay's own connection, and reads nothing of later ones.
    let isFirst = true;
    const stalled = createServer({ pauseOnConnect: true }, (socket) => {
      onTestFinished(() => void socket.destroy());
      socket.on('error', () => {});
      if (isFirst) socket.pipe(connect(member(2).transport.port, HOST).on('error', () => {})).pipe(socket);
      isFirst = false;
    }).listen(0, HOST);
    onTestFinished(() => void stalled.close());
    await once(stalled, 'listening');
    const { transport } = member(3);
    const { connectionsMade } = transport.counters;
    const { port } = stalled.address() as { port: number };
    transport.setPeers([
      { id: 1, host: HOST, port: member(1).transport.port },
      { id: 2, host: HOST, port },
    ]);
    await expect.poll(() => transport.counters.connectionsMade, PATIENT).toBeGreaterThan(connectionsMade);
    const stream = (await request(transport, encodeTunnelRequest(valid))) as Socket;
    const chunk = Buffer.alloc(1 << 20);
    let sentCount = 0;
    const sendNext = (): void => void (sentCount++ < 256 && stream.write(chunk, (error) => error || sendNext()));
    sendNext();
    // Each turn of the event loop lets the relay read at least 64 KiB.
    for (let turn = 0; turn < 5_000; turn++) await new Promise(setImmediate);
    expect(sentCount).toBeLessThan(64);
  });
});
