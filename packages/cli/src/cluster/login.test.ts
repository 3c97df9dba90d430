import { join } from 'node:path';
import { type Member, resetPassword, startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';
import { makeCertificates } from '../up/certificates.ts';

let directory: string;
let member: Member;
/** With a certificate that names no user, and with one whose user has no password. */
let there: string[];
let asAdministrator: string[];

beforeAll(async () => {
  directory = temporaryDirectory();
  const { member: files, client } = await makeCertificates(directory);
  const { certFile = '', keyFile = '', trustedCaFile = '' } = files;
  const clientTls = { certFile, keyFile, trustedCaFile, clientCertAuth: true };
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const members = [{ name: 'm1', id: 1, peerPort, clientPort }];
  member = await startMember({ name: 'm1', members, clientTls, breakable: true });
  const shown = ['--endpoints', member.clientUrl ?? '', '--cacert', trustedCaFile];
  there = [...shown, '--cert', certFile, '--key', keyFile];
  asAdministrator = [...shown, '--cert', client.cert, '--key', client.key];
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

/** Copies all keys of the member to an empty one. */
async function copied(user: string): Promise<{ code: number; said: string }> {
  const target = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  const [, from = '', ...files] = there;
  const flags = ['--from', from, '--from-user', user, '--to', target.clientUrl ?? '', '--once', ...files];
  try {
    return await run('copy', ...flags);
  } finally {
    await target.close();
  }
}

async function run(...args: string[]): Promise<{ code: number; said: string }> {
  let said = '';
  const terminal: Terminal = {
    data: () => undefined,
    bytes: () => undefined,
    progress: (text) => void (said += text),
    style: (_, text) => text,
  };
  return { code: await runProgram(args, terminal), said };
}

test('a certificate is enough for every command, if its user has no password', async () => {
  for (const args of [
    ['put', 'key', 'value'],
    ['snapshot', 'save', join(directory, 'backup')],
    ['write', 'register', 'value'],
    ['read', 'register'],
    ['transfer', 'm1'],
    ['heal'],
    ['member', 'add', 'm2', '--peer-url', 'http://127.0.0.1:1', '--learner', '--timeout-ms', '60000'],
  ]) {
    const [allowed, refused] = [await run(...args, ...asAdministrator), await run(...args, ...there)];
    expect([allowed.code, refused.code], `${args[0]}: ${allowed.said} ${refused.said}`).toEqual([0, 1]);
  }
});

test('--endpoint names a single member, and leaves the other flags in force', async () => {
  const [, url = '', ...flags] = asAdministrator;
  expect(await run('write', 'register', 'value', '--endpoint', url, ...flags)).toMatchObject({ code: 0 });
});

test('--user is a name with its password, or a name with a colon whose password is in POLDER_PASSWORD', async () => {
  for (const [user, password] of [
    ['team:ann', undefined],
    ['team:ann', 'secret'],
    ['team:ann', 'of another user'],
    ['team', 'ann'],
  ] as const) {
    vi.stubEnv('POLDER_PASSWORD', password);
    for (const args of [
      ['put', 'key', 'value'],
      ['write', 'register', 'value'],
    ]) {
      const { code, said } = await run(...args, '--user', user, ...there);
      expect(code, `${args[0]} as ${user} with ${password}: ${said}`).toBe(0);
    }
    expect(await copied(user), `copy as ${user} with ${password}`).toMatchObject({ code: 0 });
  }
});
