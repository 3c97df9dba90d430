import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type IssuedFiles, TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, STABLE_TIMING, startCluster } from '@polder/test-support/in-process-cluster';
import { freePort } from '@polder/test-support/ports';
import { Etcd3 } from 'etcd3';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { startMember } from '../embed/member/member.ts';
import { startReplicated } from '../embed/state-machine/replicated.ts';

let directory: string;
let authority: TestAuthority;
let files: IssuedFiles;

beforeAll(async () => {
  directory = temporaryDirectory();
  authority = await TestAuthority.create(directory);
  files = await authority.issue('member', { hosts: ['127.0.0.1', 'localhost'] });
});

afterEach(closeMembers);

test('an etcd client can put, get, watch and use leases over mutual TLS', async () => {
  const tls = { ...files, trustedCaFile: authority.caFile };
  const { followers } = await startCluster({ transport: 'tcp', timing: STABLE_TIMING, clientTls: tls, peerTls: tls });
  const credentials = {
    rootCertificate: readFileSync(authority.caFile),
    privateKey: readFileSync(files.keyFile),
    certChain: readFileSync(files.certFile),
  };
  const client = new Etcd3({ hosts: followers[0].clientUrl?.replace('127.0.0.1', 'localhost') ?? '', credentials });
  const watcher = await client.watch().key('key').create();
  const received = new Promise<string>((resolve) => watcher.on('put', ({ value }) => resolve(value.toString())));
  const lease = client.lease(30);
  await lease.put('key').value('value');
  expect(await client.get('key').string()).toBe('value');
  expect(await received).toBe('value');
  await lease.revoke();
  expect(await client.get('key').string()).toBeNull();
  await watcher.cancel();
  client.close();
});

test('an unusable certificate fails startup, naming the file and the remedy, and leaks no port', async () => {
  const other = await authority.issue('other');
  const garbage = join(directory, 'garbage');
  writeFileSync(garbage, 'no certificate');
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const members = [{ name: 'm1', id: 1, peerPort, clientPort }];
  const invalidCases = [
    [{ ...files, keyFile: join(directory, 'nowhere') }, /private key .*nowhere \(ENOENT\): specify a PEM file/],
    [{ ...files, keyFile: other.keyFile }, /other\.key does not belong to the certificate .*member\.crt/],
    [{ ...files, certFile: garbage }, /garbage does not hold a certificate in PEM/],
    [{ ...files, trustedCaFile: garbage }, /garbage does not hold a certificate in PEM/],
  ] as const;
  for (const [tls, message] of invalidCases) {
    const peerTls = { trustedCaFile: authority.caFile, ...tls };
    const expectedError = { code: 'InvalidCertificate', message: expect.stringMatching(message) };
    await expect(startMember({ name: 'm1', members, clientTls: tls })).rejects.toMatchObject(expectedError);
    await expect(startMember({ name: 'm1', members, peerTls })).rejects.toMatchObject(expectedError);
    const stateMachine = () => ({
      apply: (by: number) => by,
      snapshot: () => 0,
      restore: () => undefined,
      view: () => 0,
    });
    await expect(startReplicated({ name: 'm1', members, peerTls, stateMachine })).rejects.toMatchObject(expectedError);
  }
  // `clientCertAuth` requires a CA, because otherwise no client would be asked for a certificate.
  const clientTls = { ...files, clientCertAuth: true };
  const missingCa = { code: 'InvalidCertificate', message: expect.stringContaining('needs a trustedCaFile') };
  await expect(startMember({ name: 'm1', members, clientTls })).rejects.toMatchObject(missingCa);
  // Both ports are free again.
  await (await startMember({ name: 'm1', members })).close();
});
