import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { utf8 } from '@polder/core/internal';
import { type IssuedFiles, TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { encodeHello } from './handshake.ts';
import { tlsSockets } from './peer-sockets.ts';
import { type PeerAddress, PeerTransport } from './peer-transport.ts';
import { Certificates, type PeerTlsFiles } from './tls/certificates.ts';

let directory: string;
let authority: TestAuthority;
const openTransports: PeerTransport[] = [];
let warnings: string[] = [];
let frames: string[] = [];

beforeAll(async () => {
  directory = temporaryDirectory();
  authority = await TestAuthority.create(directory);
});

afterEach(async () => {
  await Promise.all(openTransports.splice(0).map((transport) => transport.close()));
  [warnings, frames] = [[], []];
});

const logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: (_: object, message: string) => void warnings.push(message),
};

/** Starts a transport, without TLS if `files` is null. */
async function startTransport(
  member: number,
  files: (IssuedFiles & Pick<PeerTlsFiles, 'crlFile' | 'allowedCn' | 'allowedHostname'>) | null,
  host = '127.0.0.1',
): Promise<PeerTransport> {
  const tls =
    files === null
      ? {}
      : { sockets: tlsSockets(new Certificates({ ...files, trustedCaFile: authority.caFile }, logger)) };
  const transport = new PeerTransport({
    cluster: 'test',
    member,
    directory: member,
    host,
    port: 0,
    about: { name: `m${member}`, clientHost: '', clientPort: 0 },
    peers: [],
    logger,
    keepAliveMs: 5,
    onFrame: (from, _, frame) => void frames.push(`${from} ${Buffer.from(frame).toString()}`),
    ...tls,
  });
  openTransports.push(transport);
  await transport.listen();
  return transport;
}

const peerAddress = (id: number, { port }: PeerTransport, host = '127.0.0.1'): PeerAddress => ({ id, host, port });

test('members with certificates from the trusted CA connect to each other', async () => {
  const member1 = await startTransport(1, await authority.issue('m1'));
  const member2 = await startTransport(2, await authority.issue('m2', { hosts: ['localhost'] }), 'localhost');
  member1.setPeers([peerAddress(2, member2, 'localhost')]);
  member2.setPeers([peerAddress(1, member1)]);
  await expect.poll(() => [member1.reachable(), member2.reachable()]).toEqual([[2], [1]]);
  member1.send(2, utf8('from one'));
  member2.send(1, utf8('from two'));
  await expect.poll(() => frames.toSorted()).toEqual(['1 from one', '2 from two']);
  const bytesBefore = member1.counters.bytesReceived;
  await expect
    .poll(() => member1.counters.bytesReceived, { message: 'keep-alives arrive' })
    .toBeGreaterThan(bytesBefore + 200);
  expect(member1.counters.connectionsLost).toBe(0);
  expect(warnings).toEqual([]);
});

test('a process without a certificate from the CA is ignored, whatever it sends', async () => {
  const member1 = await startTransport(1, await authority.issue('m1'));
  const untrustedFiles = await (await TestAuthority.create(directory, 'stranger')).issue('alien');
  const about = { name: 'm2', peerHost: '127.0.0.1', peerPort: 1, clientHost: '', clientPort: 0 };
  const hello = encodeHello({ cluster: 'test', member: 2, directory: 2, to: 1, about, joins: false });
  const getResponse = (tls: ConnectionOptions | null): Promise<string> =>
    new Promise((resolve) => {
      const address = { host: '127.0.0.1', port: member1.port };
      const socket = tls === null ? connect(address) : connectTls({ ...address, ...tls });
      let received = '';
      socket.on('data', (chunk: Buffer) => {
        received += chunk.toString('latin1');
      });
      socket.on('error', () => undefined);
      socket.once('close', () => resolve(received));
      socket.write(hello);
    });
  const ca = readFileSync(authority.caFile);
  const untrustedCredentials = {
    ca,
    cert: readFileSync(untrustedFiles.certFile),
    key: readFileSync(untrustedFiles.keyFile),
  };
  expect(await Promise.all([null, { ca }, untrustedCredentials].map(getResponse))).toEqual(['', '', '']);
  expect(member1.counters.bytesReceived).toBe(0);
});

test('a member cannot impersonate a peer, because its certificate is for a different host', async () => {
  const member1 = await startTransport(1, await authority.issue('m1'));
  const member3 = await startTransport(3, await authority.issue('m3'));
  // The impostor claims to be member 2. Member 1 expects member 2 at localhost, but the impostor's certificate is not
  // valid for that host.
  const impostor = await startTransport(2, await authority.issue('impostor'));
  member1.setPeers([{ id: 2, host: 'localhost', port: 1 }, peerAddress(3, member3)]);
  impostor.setPeers([peerAddress(1, member1)]);
  member3.setPeers([peerAddress(1, member1)]);
  await expect.poll(() => member1.counters.WrongMember).toBeGreaterThan(0);
  expect(warnings.join('\n')).toContain('Member 2 has the address localhost, but its certificate is for another host');
  await expect.poll(() => member1.reachable()).toEqual([3]);
});

test('a member with a revoked certificate can neither connect nor be connected to', async () => {
  const crlFile = join(directory, 'members.crl');
  const revokedFiles = await authority.issue('m2');
  await authority.revoke(crlFile, [revokedFiles]);
  const member1 = await startTransport(1, { ...(await authority.issue('m1')), crlFile });
  const member2 = await startTransport(2, revokedFiles);
  member1.setPeers([peerAddress(2, member2)]);
  await expect.poll(() => warnings.join('\n')).toContain('no connection to member 2: its certificate was revoked');
  expect(member2.counters.bytesReceived).toBe(0);
  member2.setPeers([peerAddress(1, member1)]);
  await expect.poll(() => warnings.join('\n')).toContain('a connection was rejected: its certificate was revoked');
  expect([member1.counters.bytesReceived, member1.reachable(), member2.reachable()]).toEqual([0, [], []]);
});

test('a member whose certificate lacks the allowed name can neither connect nor be connected to', async () => {
  const allowedFiles = await authority.issue('m1', { hosts: ['127.0.0.1', 'db.example'] });
  const disallowedPeer = await startTransport(2, await authority.issue('m2'));
  for (const rule of [{ allowedCn: 'm1' }, { allowedHostname: 'db.example' }]) {
    warnings = [];
    const enforcingMember = await startTransport(1, { ...allowedFiles, ...rule });
    const allowedPeer = await startTransport(3, { ...allowedFiles, ...rule });
    enforcingMember.setPeers([peerAddress(2, disallowedPeer), peerAddress(3, allowedPeer)]);
    allowedPeer.setPeers([peerAddress(1, enforcingMember)]);
    const reason = 'its certificate does not have the allowed name';
    await expect.poll(() => warnings.join('\n')).toContain(`no connection to member 2: ${reason}`);
    disallowedPeer.setPeers([peerAddress(1, enforcingMember)]);
    await expect.poll(() => warnings.join('\n')).toContain(`a connection was rejected: ${reason}`);
    await expect.poll(() => enforcingMember.reachable()).toEqual([3]);
  }
});

test('warnings explain both a TLS mismatch between members and an untrusted certificate', async () => {
  const member1 = await startTransport(1, await authority.issue('m1'));
  const plainTcpPeer = await startTransport(2, null);
  member1.setPeers([peerAddress(2, plainTcpPeer)]);
  await expect.poll(() => warnings.join('\n')).toContain('it uses TLS and this member does not');
  const expiredPeer = await startTransport(3, await authority.issue('old', { expired: true }));
  member1.setPeers([peerAddress(3, expiredPeer)]);
  await expect.poll(() => warnings.join('\n')).toContain('no connection to member 3: its certificate has expired');
  const probe = member1.probe({ host: '127.0.0.1', port: expiredPeer.port }, 5_000);
  await expect(probe).rejects.toMatchObject({ code: 'NotReachable', message: expect.stringContaining('expired') });
  expect(expiredPeer.counters.bytesReceived, 'nothing is sent to an untrusted peer').toBe(0);
});

test('a half-written certificate leaves the previous one in use, with one warning', async () => {
  const files = await authority.issue('half-written');
  const certificates = new Certificates({ ...files, trustedCaFile: authority.caFile }, logger);
  const previous = certificates.current();
  writeFileSync(files.certFile, readFileSync(files.certFile).subarray(0, 100));
  expect([certificates.current(), certificates.current()]).toEqual([previous, previous]);
  expect(warnings).toEqual([expect.stringContaining('The previous certificates remain in use')]);
});
