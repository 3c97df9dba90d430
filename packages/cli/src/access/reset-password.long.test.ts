import { GrpcClient } from '@polder/client/internal/grpc/client';
import { type Member, rpc, startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { resetLostPassword } from './reset-password.ts';

const terminal = { data() {}, bytes() {}, progress() {}, style: (_: string, text: string) => text };

async function logIn({ clientUrl }: Member, name: string, password: string): Promise<string> {
  const client = await GrpcClient.connect('127.0.0.1', Number(new URL(clientUrl ?? '').port), 60_000);
  const message = rpc.AuthenticateRequest.encode({ name, password }).finish();
  try {
    const response = await client.call('/etcdserverpb.Auth/Authenticate', message, { timeoutMs: 60_000 });
    return rpc.AuthenticateResponse.decode(response).token;
  } finally {
    await client.close();
  }
}

test('updates a user whose name contains a colon, instead of creating a user from its prefix', async () => {
  const directory = temporaryDirectory();
  const config = { name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }], dataDirectory: directory };
  // The argument "team:ann" can mean either name:password, or a name that contains a colon.
  const interpretations = [
    { name: 'team', password: 'ann' },
    { name: 'team:ann', password: 'new' },
  ] as const;
  await resetLostPassword(config, { name: 'root', password: 'root' }, terminal);
  await resetLostPassword(config, { name: 'team:ann', password: 'lost' }, terminal);
  await resetLostPassword(config, interpretations[0], terminal, interpretations[1]);
  const member = await startMember(config);
  await member.propose({ type: 'auth', command: { do: 'enable' } }, {});
  expect((await logIn(member, 'team:ann', 'new')).length).toBeGreaterThan(0);
  await expect(logIn(member, 'team', 'ann')).rejects.toThrow('authentication failed');
  await member.close();
});

test('resets a lost root password, and can create another user with the root role', async () => {
  const directory = temporaryDirectory();
  const config = { name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }], dataDirectory: directory };
  await resetLostPassword(config, { name: 'root', password: 'lost' }, terminal);
  const memberBeforeReset = await startMember(config);
  await memberBeforeReset.propose({ type: 'auth', command: { do: 'enable' } }, {});
  await logIn(memberBeforeReset, 'root', 'lost');
  await memberBeforeReset.close();
  await resetLostPassword(config, { name: 'root', password: 'new' }, terminal);
  await resetLostPassword(config, { name: 'ops', password: 'too' }, terminal);
  const memberAfterReset = await startMember(config);
  await expect(logIn(memberAfterReset, 'root', 'lost')).rejects.toThrow('authentication failed');
  expect((await logIn(memberAfterReset, 'root', 'new')).length).toBeGreaterThan(0);
  expect((await logIn(memberAfterReset, 'ops', 'too')).length).toBeGreaterThan(0);
  await memberAfterReset.close();
});

test.each(['new\n', 'new\r', 'first\nsecond'])(
  'refuses the new password %j, which nobody could type',
  async (password) => {
    const config = { name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }], dataDirectory: temporaryDirectory() };
    await expect(resetLostPassword(config, { name: 'root', password }, terminal)).rejects.toThrow('line break');
  },
);
