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
let memberCert: IssuedFiles;

beforeAll(async () => {
  directory = temporaryDirectory();
  authority = await TestAuthority.create(directory);
  memberCert = await authority.issue('member', { hosts: ['127.0.0.1', 'localhost'] });
});

afterEach(closeMembers);

test('an etcd client can put, get, watch and use leases over mutual TLS', async () => {
  const tls = { ...memberCert, trustedCaFile: authority.caFile };
  const { followers } = await startCluster({ transport: 'tcp', timing: STABLE_TIMING, clientTls: tls, peerTls: tls });
  const credentials = {
    rootCertificate: readFileSync(authority.caFile),
    privateKey: readFileSync(memberCert.keyFile),
    certChain: readFileSync(memberCert.certFile),
  };
  const client = new Etcd3({ hosts: followers[0].clientUrl?.replace('127.0.0.1', 'localhost') ?? '', credentials });
  const watcher = await client.watch().key('key').create();
  const watchedValue = new Promise<string>((resolve) => watcher.on('put', ({ value }) => resolve(value.toString())));
  const lease = client.lease(30);
  await lease.put('key').value('value');
  expect(await client.get('key').string()).toBe('value');
  expect(await watchedValue).toBe('value');
  await lease.revoke();
  expect(await client.get('key').string()).toBeNull();
  await watcher.cancel();
  client.close();
});

test('startup with an unusable certificate fails, names the file and the remedy, and leaks no port', async () => {
  const otherCert = await authority.issue('other');
  const garbageFile = join(directory, 'garbage');
  writeFileSync(garbageFile, 'no certificate');
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const members = [{ name: 'm1', id: 1, peerPort, clientPort }];
  const invalidCases = [
    [{ ...memberCert, keyFile: join(directory, 'nowhere') }, /private key .*nowhere \(ENOENT\): specify a PEM file/],
    [{ ...memberCert, keyFile: otherCert.keyFile }, /other\.key does not belong to the certificate .*member\.crt/],
    [{ ...memberCert, certFile: garbageFile }, /garbage does not hold a certificate in PEM/],
    [{ ...memberCert, trustedCaFile: garbageFile }, /garbage does not hold a certificate in PEM/],
  ] as const;
  for (const [tls, message] of invalidCases) {
    const peerTls = { trustedCaFile: authority.caFile, ...tls };
    const expectedError = { code: 'InvalidCertificate', message: expect.stringMatching(message) };
    await expect(startMember({ name: 'm1', members, clientTls: tls })).rejects.toMatchObject(expectedError);
    await expect(startMember({ name: 'm1', members, peerTls })).rejects.toMatchObject(expectedError);
    const stateMachine = () => ({
      apply: (command: number) => command,
      snapshot: () => 0,
      restore: () => undefined,
      view: () => 0,
    });
    await expect(startReplicated({ name: 'm1', members, peerTls, stateMachine })).rejects.toMatchObject(expectedError);
  }
  // `clientCertAuth` requires a CA, because otherwise no client would be asked for a certificate.
  const clientTls = { ...memberCert, clientCertAuth: true };
  const missingCaError = { code: 'InvalidCertificate', message: expect.stringContaining('needs a trustedCaFile') };
  await expect(startMember({ name: 'm1', members, clientTls })).rejects.toMatchObject(missingCaError);
  // Both ports are free again.
  await (await startMember({ name: 'm1', members })).close();
});
