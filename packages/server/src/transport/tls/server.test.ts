/**
 * Checks that a TLS server rejects renegotiation and old TLS versions, both before and after a certificate rotation.
 */
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { type AddressInfo, connect as connectTcp } from 'node:net';
import { type ConnectionOptions, connect, type Server, type TLSSocket } from 'node:tls';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { tlsSockets } from '../peer-sockets.ts';
import { Certificates } from './certificates.ts';
import { createTlsServer } from './server.ts';

describe.each(['first', 'rotated'])('with its %s certificate, a TLS server', (generation) => {
  let authority: TestAuthority;
  let server: Server;

  beforeAll(async () => {
    authority = await TestAuthority.create(temporaryDirectory());
    const logger = { debug() {}, info() {}, warn() {} };
    const certificates = new Certificates(await authority.issue('m1'), logger);
    server = createTlsServer({ certificates, handshakeTimeoutMs: 200_000 }, (socket) => socket.resume());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    if (generation === 'rotated') await authority.issue('m1');
  });

  afterAll(() => server[Symbol.asyncDispose]());

  async function handshake(options: ConnectionOptions): Promise<TLSSocket> {
    const { port } = server.address() as AddressInfo;
    const socket = connect({ host: '127.0.0.1', port, ca: readFileSync(authority.caFile), ...options });
    onTestFinished(() => void socket.destroy());
    await once(socket, 'secureConnect');
    return socket;
  }

  test('rejects renegotiation', async () => {
    // TLS 1.3 has no renegotiation.
    const socket = await handshake({ maxVersion: 'TLSv1.2' });
    const outcome = await new Promise((resolve) => {
      socket.on('error', resolve).resume();
      socket.renegotiate({}, (error) => resolve(error ?? 'renegotiated'));
    });
    expect(outcome).toMatchObject({ message: expect.stringContaining('no renegotiation') });
  });

  test('rejects TLS 1.1', async () => {
    const legacyOptions = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' } as const;
    await expect(handshake(legacyOptions)).rejects.toThrow('alert protocol version');
  });
});

test('a connection that never begins its handshake is closed', async () => {
  const authority = await TestAuthority.create(temporaryDirectory());
  const certificates = new Certificates(await authority.issue('m1'), { debug() {}, info() {}, warn() {} });
  await using server = createTlsServer({ certificates, handshakeTimeoutMs: 1 }, () => expect.unreachable());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = connectTcp((server.address() as AddressInfo).port, '127.0.0.1').resume();
  await expect.poll(() => socket.closed).toBe(true);
});

test('an intermediate CA is trusted without its root, also after a rotation, and its sibling is not', async () => {
  const directory = temporaryDirectory();
  const root = await TestAuthority.create(directory);
  const shop = await TestAuthority.create(directory, 'shop', root);
  const office = await TestAuthority.create(directory, 'office', root);
  const crlFile = `${shop.caFile}.crl`;
  await shop.revoke(crlFile, []);
  // With a second CA in the file, the check for revocations goes on to look for the issuer of the first.
  appendFileSync(shop.caFile, `\n${readFileSync((await TestAuthority.create(directory, 'other')).caFile, 'utf8')}`);
  const createSockets = async (authority: TestAuthority, name: string) => {
    const files = { ...(await authority.issue(name)), trustedCaFile: shop.caFile, crlFile };
    appendFileSync(files.certFile, `\n${readFileSync(authority.caFile, 'utf8')}`);
    return tlsSockets(new Certificates(files, { debug() {}, info() {}, warn() {} }));
  };
  await using server = (await createSockets(shop, 'm1')).createServer((socket) => socket.end('welcome'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const connectAs = async (authority: TestAuthority) => {
    const { port } = server.address() as AddressInfo;
    const socket = (await createSockets(authority, 'm2')).connect({ host: '127.0.0.1', port });
    return socket.toArray().then(String, () => '');
  };
  expect([await connectAs(shop), await connectAs(office)]).toEqual(['welcome', '']);
  await shop.issue('m1');
  expect([await connectAs(shop), await connectAs(office)]).toEqual(['welcome', '']);
});
