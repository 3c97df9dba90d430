import { join } from 'node:path';
import { type Member, startMember } from '@polder/server';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';
import { type LocalCertificates, makeCertificates } from '../up/certificates.ts';

let directory: string;
let certificates: LocalCertificates;
let member: Member;
let tlsFlags: string[];

beforeAll(async () => {
  directory = temporaryDirectory();
  certificates = await makeCertificates(directory);
  const members = [{ name: 'm1', id: 1, clientPort: 0 }];
  const { certFile = '', keyFile = '', trustedCaFile = '' } = certificates.member;
  member = await startMember({ name: 'm1', members, clientTls: { certFile, keyFile, trustedCaFile } });
  tlsFlags = Object.entries(certificates.client).flatMap(([name, path]) => [`--${name}`, path]);
});

afterAll(async () => {
  await member.close();
});

async function run(...args: string[]): Promise<{ code: number; out: string; stderr: string }> {
  const stdoutChunks: Uint8Array[] = [];
  const stderr: string[] = [];
  const terminal: Terminal = {
    data: (text) => void stdoutChunks.push(Buffer.from(`${text}\n`)),
    bytes: (bytes) => void stdoutChunks.push(bytes),
    progress: (text) => void stderr.push(text),
    style: (_, text) => text,
  };
  const code = await runProgram(args, terminal);
  return { code, out: Buffer.concat(stdoutChunks).toString(), stderr: stderr.join('\n') };
}

const httpsUrl = (): string => member.clientUrl ?? '';

test('the store, register, status and backup commands work over TLS', async () => {
  // As in etcdctl, certificates imply TLS if the endpoint has no scheme.
  const connectionFlags = ['--endpoints', httpsUrl().replace('https://', ''), ...tlsFlags];
  expect(await run('put', 'key', 'value', ...connectionFlags)).toMatchObject({ code: 0, out: 'OK\n' });
  expect(await run('get', 'key', ...connectionFlags)).toMatchObject({ code: 0, out: 'key\nvalue\n' });
  expect(await run('write', 'register', 'value', ...connectionFlags)).toMatchObject({ code: 0, out: 'OK\n' });
  expect(await run('status', ...connectionFlags)).toMatchObject({ code: 0, out: expect.stringContaining('leader') });
  expect(await run('snapshot', 'save', join(directory, 'backup'), ...connectionFlags)).toMatchObject({ code: 0 });
});

test('without TLS or a certificate, the error names the missing flag', async () => {
  const { cacert, cert } = certificates.client;
  const failures: [string[], string][] = [
    [['get', 'key', '--endpoints', httpsUrl()], 'from a CA that is not trusted here'],
    [['get', 'key', '--endpoints', httpsUrl(), '--cacert', cacert], 'it asks for a certificate'],
    [['get', 'key', '--endpoints', httpsUrl().replace('https', 'http')], 'use https://'],
    [['write', 'key', 'value', '--endpoints', httpsUrl()], 'from a CA that is not trusted here'],
    [['status', '--endpoints', httpsUrl()], 'from a CA that is not trusted here'],
    [['get', 'key', '--endpoints', httpsUrl(), '--cert', cert], 'Set both --cert and --key'],
    [['get', 'key', '--endpoints', httpsUrl(), '--cacert', join(directory, 'nowhere')], 'the file of --cacert'],
  ];
  for (const [args, text] of failures) {
    const { code, stderr } = await run(...args);
    expect(stderr, args.join(' ')).toContain(text);
    expect(code, args.join(' ')).not.toBe(0);
  }
});

test('with a revoked certificate, the error mentions revocation as a possible cause', async () => {
  const authority = await TestAuthority.create(temporaryDirectory());
  const [server, revoked] = [await authority.issue('server'), await authority.issue('revoked')];
  const crlFile = join(directory, 'revoked.crl');
  await authority.revoke(crlFile, [revoked]);
  const clientTls = { ...server, trustedCaFile: authority.caFile, crlFile };
  await using memberWithCrl = await startMember({
    name: 'a',
    members: [{ name: 'a', id: 1, clientPort: 0 }],
    clientTls,
  });
  const flags = ['--cacert', authority.caFile, '--cert', revoked.certFile, '--key', revoked.keyFile];
  for (const command of [['status'], ['get', 'key'], ['write', 'key', 'value']]) {
    const { stderr } = await run(...command, '--endpoints', memberWithCrl.clientUrl ?? '', ...flags);
    expect(stderr, command[0]).toContain('may be revoked');
  }
});
