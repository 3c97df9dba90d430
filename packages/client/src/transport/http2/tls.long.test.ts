import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { type Member, startMember } from '@polder/server';
import { type IssuedFiles, TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { failureOf } from '@polder/test-support/failure';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../connect/connect.ts';
import type { Certificates } from '../remote/connect-options.ts';

const LONG_TIMEOUT = { timeout: '60s' };

let directory: string;
let authority: TestAuthority;
let member: Member;
let address: string;

beforeAll(async () => {
  directory = temporaryDirectory();
  authority = await TestAuthority.create(directory);
  const { certFile, keyFile } = await authority.issue('server');
  const clientTls = { certFile, keyFile, trustedCaFile: authority.caFile };
  const members = await loopbackMembers(1);
  const dataDirectory = join(directory, 'data');
  member = await startMember({ name: 'm1', members, dataDirectory, clientTls, logLevel: 'silent' });
  address = new URL(member.clientUrl ?? '').host;
});
afterAll(async () => {
  await member.close();
});

const readPem = (path: string): string => readFileSync(path, 'utf8');

function toCertificates({ certFile, keyFile }: IssuedFiles): Certificates {
  return { ca: readPem(authority.caFile), cert: readPem(certFile), key: readPem(keyFile) };
}

it('authenticates with a client certificate, and calls the tls callback for each connection', async () => {
  const issuedFiles = await authority.issue('mine');
  let tlsCalls = 0;
  const tls = async (): Promise<Certificates> => {
    tlsCalls++;
    return toCertificates(issuedFiles);
  };
  await using store = await connect([address], { timeout: '3s', tls });
  await store.put('a', '1', LONG_TIMEOUT);
  expect(tlsCalls).toBe(1);
  await using lease = await store.lease({ ttl: '10s' });
  expect(tlsCalls).toBe(2);
  expect(lease.lost.aborted).toBe(false);
});

it('fails with NotTrusted if either side does not trust the other', async () => {
  const untrustedAuthority = await TestAuthority.create(directory, 'stranger');
  const untrustedFiles = await untrustedAuthority.issue('foreign');
  const trustedCertificates = toCertificates(await authority.issue('trusted'));
  const untrustedConfigs = [
    { ...trustedCertificates, ca: readPem(untrustedAuthority.caFile) },
    { ca: trustedCertificates.ca },
    toCertificates(untrustedFiles),
  ];
  for (const tls of untrustedConfigs) {
    expect(await failureOf(connect([address], { timeout: '3s', tls }))).toMatchObject({ code: 'NotTrusted' });
  }
});

it('never falls back to a connection without TLS', async () => {
  const error = await failureOf(connect([address], { timeout: 500 }));
  expect(error.code).toBe('NoAnswer');
  expect(error.message).toContain('requires TLS');
  const tls = toCertificates(await authority.issue('strict'));
  expect(await failureOf(connect([`http://${address}`], { tls }))).toMatchObject({ code: 'Misused' });
});

it('the error suggests enabling TLS if a server closes each connection without responding', async () => {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const { message } = await failureOf(connect([`127.0.0.1:${port}`], { timeout: 500 }));
  expect(message).toContain('perhaps it expects TLS');
  server.close();
});
