import { join } from 'node:path';
import { type Member, startMember } from '@polder/server';
import { resetPassword } from '@polder/server/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';
import { makeCertificates } from '../up/certificates.ts';

let directory: string;
let member: Member;
/** CLI flags for a client certificate that maps to no user. */
let anonymousFlags: string[];
/** CLI flags for the client certificate of an administrator who has no password. */
let adminFlags: string[];

beforeAll(async () => {
  directory = temporaryDirectory();
  const { member: files, client } = await makeCertificates(directory);
  const { certFile = '', keyFile = '', trustedCaFile = '' } = files;
  const clientTls = { certFile, keyFile, trustedCaFile, clientCertAuth: true };
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const members = [{ name: 'm1', id: 1, peerPort, clientPort }];
  member = await startMember({ name: 'm1', members, clientTls, breakable: true });
  const serverFlags = ['--endpoints', member.clientUrl ?? '', '--cacert', trustedCaFile];
  anonymousFlags = [...serverFlags, '--cert', certFile, '--key', keyFile];
  adminFlags = [...serverFlags, '--cert', client.cert, '--key', client.key];
  const signal = AbortSignal.timeout(60_000);
  await resetPassword(member, 'root', 'root', signal);
  await resetPassword(member, 'team', 'ann', signal);
  await resetPassword(member, 'team:ann', 'secret', signal);
  for (const command of [
    { do: 'addUser', user: 'client', password: null },
    { do: 'grantRole', user: 'client', role: 'root' },
    { do: 'enable' },
  ] as const) {
    await member.propose({ type: 'auth', command }, {});
  }
});

afterAll(async () => {
  vi.unstubAllEnvs();
  await member.close();
});

/** Runs `polder copy` as `user`, from `member` to a new, empty member. */
async function copyAs(user: string): Promise<{ code: number; stderr: string }> {
  const target = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  const [, from = '', ...tlsFlags] = anonymousFlags;
  const flags = ['--from', from, '--from-user', user, '--to', target.clientUrl ?? '', '--once', ...tlsFlags];
  try {
    return await run('copy', ...flags);
  } finally {
    await target.close();
  }
}

async function run(...args: string[]): Promise<{ code: number; stderr: string }> {
  let stderr = '';
  const terminal: Terminal = {
    data: () => undefined,
    bytes: () => undefined,
    progress: (text) => void (stderr += text),
    style: (_, text) => text,
  };
  return { code: await runProgram(args, terminal), stderr };
}

test('a certificate alone authenticates every command for a user without a password', async () => {
  for (const args of [
    ['put', 'key', 'value'],
    ['snapshot', 'save', join(directory, 'backup')],
    ['write', 'register', 'value'],
    ['read', 'register'],
    ['transfer', 'm1'],
    ['heal'],
    ['member', 'add', 'm2', '--peer-url', 'http://127.0.0.1:1', '--learner', '--timeout-ms', '60000'],
  ]) {
    const [allowed, rejected] = [await run(...args, ...adminFlags), await run(...args, ...anonymousFlags)];
    expect([allowed.code, rejected.code], `${args[0]}: ${allowed.stderr} ${rejected.stderr}`).toEqual([0, 1]);
  }
});

test('--endpoint names a single member, and the other flags still apply', async () => {
  const [, url = '', ...flags] = adminFlags;
  expect(await run('write', 'register', 'value', '--endpoint', url, ...flags)).toMatchObject({ code: 0 });
});

test('--user takes NAME:PASSWORD, or a name containing a colon if POLDER_PASSWORD is set', async () => {
  for (const [user, password] of [
    ['team:ann', undefined],
    ['team:ann', 'secret'],
    ['team:ann', 'unrelated password'],
    ['team', 'ann'],
  ] as const) {
    vi.stubEnv('POLDER_PASSWORD', password);
    for (const args of [
      ['put', 'key', 'value'],
      ['write', 'register', 'value'],
    ]) {
      const { code, stderr } = await run(...args, '--user', user, ...anonymousFlags);
      expect(code, `${args[0]} as ${user} with ${password}: ${stderr}`).toBe(0);
    }
    expect(await copyAs(user), `copy as ${user} with ${password}`).toMatchObject({ code: 0 });
  }
});
