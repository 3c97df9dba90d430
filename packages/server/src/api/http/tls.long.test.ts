import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { type ClientCredentials, GrpcClient } from '@polder/client/internal/grpc/client';
import { type IssuedFiles, TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { Etcd3 } from 'etcd3';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { Certificates, type TlsFiles } from '../../transport/tls/certificates.ts';
import { type ClientListener, startClientListener } from './listener.ts';

const STATUS = '/etcdserverpb.Maintenance/Status';
const EMPTY = new Uint8Array(0);

let directory: string;
let authority: TestAuthority;
let untrustedAuthority: TestAuthority;
let serverFiles: IssuedFiles;
let clientFiles: IssuedFiles;
let warnings: string[] = [];
const listeners: ClientListener[] = [];

beforeAll(async () => {
  directory = temporaryDirectory();
  authority = await TestAuthority.create(directory);
  untrustedAuthority = await TestAuthority.create(directory, 'stranger');
  serverFiles = await authority.issue('server', { hosts: ['127.0.0.1', 'localhost'] });
  clientFiles = await authority.issue('mine');
});

afterEach(async () => {
  await Promise.all(listeners.splice(0).map((listener) => listener.close()));
  warnings = [];
});

const logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: (_: object, message: string) => void warnings.push(message),
};

async function listen(files: TlsFiles | null, healthUrls: readonly string[] = []): Promise<number> {
  const listener = await startClientListener({
    host: '127.0.0.1',
    port: 0,
    store: new MemoryStore(),
    faults: null,
    healthUrls,
    certificates: files === null ? null : new Certificates(files, logger),
    onBug: (error) => {
      throw error;
    },
  });
  listeners.push(listener);
  return listener.port;
}

const readPem = (path: string): string => readFileSync(path, 'utf8');

function credentialsFor({ certFile, keyFile }: IssuedFiles): ClientCredentials {
  return { ca: readPem(authority.caFile), cert: readPem(certFile), key: readPem(keyFile) };
}

async function callStatus(port: number, tls?: ClientCredentials, host = '127.0.0.1'): Promise<number> {
  const client = await GrpcClient.connect(host, port, 60_000, tls);
  try {
    return (await client.call(STATUS, EMPTY, { timeoutMs: 60_000 })).length;
  } finally {
    await client.close();
  }
}

/** Fetches `/health` over HTTP/1.1. */
function fetchHealth(port: number, tls: ClientCredentials): Promise<string> {
  return new Promise((resolve, reject) => {
    const request = get({ ...tls, host: '127.0.0.1', port, path: '/health', agent: false }, (response) => {
      response.setEncoding('utf8').on('data', resolve);
    });
    request.on('error', reject);
  });
}

test('gRPC and HTTP share a TLS port, which third-party clients can use too', async () => {
  const port = await listen(serverFiles);
  const tls = { ca: readPem(authority.caFile) };
  expect(await callStatus(port, tls)).toBeGreaterThan(0);
  expect(await fetchHealth(port, tls)).toContain('"health":"true"');
  const etcd = new Etcd3({ hosts: `https://localhost:${port}`, credentials: { rootCertificate: Buffer.from(tls.ca) } });
  await etcd.put('key').value('value');
  expect(await etcd.get('key').string()).toBe('value');
  etcd.close();
});

test('with a trusted CA, only clients with a certificate issued by that CA are served', async () => {
  const port = await listen({ ...serverFiles, trustedCaFile: authority.caFile });
  expect(await callStatus(port, credentialsFor(clientFiles))).toBeGreaterThan(0);
  await expect(callStatus(port, { ca: readPem(authority.caFile) })).rejects.toThrow('it asks for a certificate');
  await expect(callStatus(port, credentialsFor(await untrustedAuthority.issue('alien')))).rejects.toThrow(
    'perhaps it does not trust',
  );
  expect(warnings[0]).toContain('it shows no certificate');
});

test('only certificates for the allowed host are accepted', async () => {
  const port = await listen({ ...serverFiles, trustedCaFile: authority.caFile, allowedHostname: 'app.example' });
  expect(
    await callStatus(port, credentialsFor(await authority.issue('app', { hosts: ['app.example'] }))),
  ).toBeGreaterThan(0);
  await expect(callStatus(port, credentialsFor(clientFiles))).rejects.toThrow();
  expect(warnings[0]).toContain('its certificate does not have the allowed name');
});

test('only the configured cipher suites are offered, plus those of TLS 1.3', async () => {
  const port = await listen({ ...serverFiles, cipherSuites: ['TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384'] });
  const negotiateCipher = (offer: ConnectionOptions): Promise<string> =>
    new Promise((resolve, reject) => {
      const socket = connectTls({ host: '127.0.0.1', port, ca: readPem(authority.caFile), ...offer });
      socket.once('error', reject);
      socket.once('secureConnect', () => {
        resolve(socket.getCipher().name);
        socket.destroy();
      });
    });
  const [allowed, other] = ['ECDHE-ECDSA-AES256-GCM-SHA384', 'ECDHE-ECDSA-AES128-GCM-SHA256'];
  expect(await negotiateCipher({ ciphers: `${other}:${allowed}`, maxVersion: 'TLSv1.2' })).toBe(allowed);
  await expect(negotiateCipher({ ciphers: other, maxVersion: 'TLSv1.2' })).rejects.toThrow('handshake failure');
  expect(await negotiateCipher({ minVersion: 'TLSv1.3' })).toMatch(/^TLS_/);
});

test('a revoked certificate is rejected for new connections, and the log says why', async () => {
  const crlFile = join(directory, 'clients.crl');
  await authority.revoke(crlFile, []);
  const port = await listen({ ...serverFiles, trustedCaFile: authority.caFile, crlFile });
  const existingClient = await GrpcClient.connect('127.0.0.1', port, 60_000, credentialsFor(clientFiles));
  await authority.revoke(crlFile, [clientFiles]);
  await expect(callStatus(port, credentialsFor(clientFiles))).rejects.toThrow('perhaps it does not trust');
  expect(warnings).toEqual(['a connection was rejected: its certificate was revoked: give it a new one']);
  expect(await callStatus(port, credentialsFor(await authority.issue('other')))).toBeGreaterThan(0);
  expect((await existingClient.call(STATUS, EMPTY, { timeoutMs: 60_000 })).length, 'stays open').toBeGreaterThan(0);
  await existingClient.close();
});

test('a TLS client on a plaintext port gets an explanation, and vice versa', async () => {
  const port = await listen(serverFiles);
  await expect(callStatus(port)).rejects.toMatchObject({ code: 9, message: expect.stringContaining('use https://') });
  const response = await fetch(`http://127.0.0.1:${port}/health`);
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('use https://')]);
  await expect(callStatus(await listen(null), {})).rejects.toThrow('it does not speak TLS');
});

test('a client explains certificate problems: expired, from another CA, or for another host', async () => {
  const ca = readPem(authority.caFile);
  const port = await listen(await authority.issue('old', { expired: true }));
  await expect(callStatus(port, { ca })).rejects.toThrow(`127.0.0.1:${port}: its certificate has expired`);
  expect(warnings).toEqual([expect.stringMatching(/old\.crt has expired/)]);
  await expect(callStatus(await listen(serverFiles), {})).rejects.toThrow('from a CA that is not trusted here');
  const otherHostPort = await listen(await authority.issue('elsewhere', { hosts: ['example.org'] }));
  await expect(callStatus(otherHostPort, { ca })).rejects.toThrow('is for DNS:example.org, not for 127.0.0.1');
});

test('rotated certificates are used for new connections; invalid ones are logged and ignored', async () => {
  const files = { certFile: join(directory, 'live.crt'), keyFile: join(directory, 'live.key') };
  const installCertificate = (from: IssuedFiles): void => {
    copyFileSync(from.certFile, files.certFile);
    copyFileSync(from.keyFile, files.keyFile);
  };
  installCertificate(serverFiles);
  const port = await listen(files);
  const ca = { ca: readPem(authority.caFile) };
  const existingClient = await GrpcClient.connect('127.0.0.1', port, 60_000, ca);
  installCertificate(await untrustedAuthority.issue('next'));
  expect(await callStatus(port, { ca: readPem(untrustedAuthority.caFile) })).toBeGreaterThan(0);
  await expect(callStatus(port, ca)).rejects.toThrow('not trusted');
  expect((await existingClient.call(STATUS, EMPTY, { timeoutMs: 60_000 })).length).toBeGreaterThan(0);
  await existingClient.close();
  writeFileSync(files.certFile, 'half a certif');
  for (let n = 0; n < 2; n++)
    expect(await callStatus(port, { ca: readPem(untrustedAuthority.caFile) })).toBeGreaterThan(0);
  const brokenFileWarnings = warnings.filter((warning) => warning.includes('live.crt does not hold a certificate'));
  expect(brokenFileWarnings, 'the warning is logged only once').toHaveLength(1);
});

test('a client that stops sending or reading does not prevent the port from closing', async () => {
  const port = await listen(serverFiles);
  const halfOpen = connect(port, '127.0.0.1', () => halfOpen.write(Buffer.from([0x16, 3, 1, 2, 0])));
  halfOpen.on('error', () => undefined);
  const idle = connectTls({ host: '127.0.0.1', port, ca: readPem(authority.caFile), ALPNProtocols: ['http/1.1'] });
  idle.on('error', () => undefined);
  await new Promise((resolve) => idle.once('secureConnect', resolve));
  const closed = Promise.all([halfOpen, idle].map((socket) => new Promise((resolve) => socket.once('close', resolve))));
  await Promise.all(listeners.splice(0).map((listener) => listener.close()));
  await closed;
});

test('the metrics port needs no client certificate, and serves only health, metrics and version', async () => {
  const port = await freePort();
  await listen({ ...serverFiles, trustedCaFile: authority.caFile }, [`http://127.0.0.1:${port}`]);
  const fetchStatus = async (path: string): Promise<number> => (await fetch(`http://127.0.0.1:${port}${path}`)).status;
  expect(await Promise.all(['/readyz', '/livez', '/health', '/metrics', '/version'].map(fetchStatus))).toEqual([
    200, 200, 200, 200, 200,
  ]);
  expect(await Promise.all(['/polder/snapshot', '/polder/status', '/v3/kv/range', '/'].map(fetchStatus))).toEqual([
    404, 404, 404, 404,
  ]);
});
