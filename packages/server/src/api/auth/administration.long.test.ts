import type { Permission_Type as Type } from '@polder/client/internal/generated/authpb/auth';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { GrpcCode } from '@polder/client/internal/grpc/status';
import { utf8 } from '@polder/core/internal';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Client } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';
import { resetPassword } from '../../embed/member/reset-password.ts';

let member: Member;
let client: Client;

const reset = (user: string, password: string) => resetPassword(member, user, password, AbortSignal.timeout(200_000));

beforeEach(async () => {
  member = await startMember({ name: 'm1', members: await loopbackMembers(1) });
  const url = new URL(member.clientUrl ?? '');
  client = new Client(await GrpcClient.connect(url.hostname, Number(url.port), 60_000), url.href);
});
afterEach(async () => {
  await client.close();
  await member.close();
});

test('resetPassword creates the root user; a second call changes the password and invalidates tokens', async () => {
  const isAuthEnabled = async (caller: Client) =>
    rpc.AuthStatusResponse.decode(await caller.call('Auth/AuthStatus', rpc.AuthStatusRequest)).enabled;
  await reset('root', 'old');
  expect(await isAuthEnabled(client)).toBe(false);
  await client.call('Auth/AuthEnable', rpc.AuthEnableRequest);
  const oldSession = await client.loginAs('root', 'old');
  await reset('root', 'new');
  await expect(oldSession.put('a')).rejects.toMatchObject({ code: GrpcCode.unauthenticated });
  await expect(client.login('root', 'old')).rejects.toThrow('authentication failed');
  expect(await isAuthEnabled(await client.loginAs('root', 'new'))).toBe(true);
});

test('resetPassword fails if the store rejects the user name', async () => {
  await expect(reset('', 'secret')).rejects.toThrow('user name is empty');
});

test('resetPassword rejects a passwordless user and does not grant that user the root role', async () => {
  await client.call('Auth/UserAdd', rpc.AuthUserAddRequest, { name: 'ann', options: { noPassword: true } });
  await expect(reset('ann', 'secret')).rejects.toMatchObject({ code: 'InvalidRequest', outcome: 'notApplied' });
  const user = await client.call('Auth/UserGet', rpc.AuthUserGetRequest, { name: 'ann' });
  expect(rpc.AuthUserGetResponse.decode(user).roles).toEqual([]);
});

test('an empty-range permission that reaches the log is applied, and can be revoked', async () => {
  const range = { key: utf8('z'), rangeEnd: utf8('a') };
  await client.call('Auth/RoleAdd', rpc.AuthRoleAddRequest, { name: 'reader' });
  const command = { do: 'grantPermission', role: 'reader', permission: { access: 'read', ...range } } as const;
  expect(await member.propose({ type: 'auth', command }, {})).toMatchObject({ type: 'ok' });
  await client.call('Auth/RoleRevokePermission', rpc.AuthRoleRevokePermissionRequest, { role: 'reader', ...range });
});

test.each([
  ['no permission', undefined],
  ['a range that ends before it starts', { permType: 0 as Type, key: utf8('z'), rangeEnd: utf8('a') }],
  ['a range that ends where it starts', { permType: 0 as Type, key: utf8('k'), rangeEnd: utf8('k') }],
  ['an unknown type', { permType: 7 as Type, key: utf8('a'), rangeEnd: utf8('') }],
])('a grant request with %s is rejected and leaves the role unchanged', async (_, perm) => {
  await member.propose({ type: 'auth', command: { do: 'addRole', role: 'reader' } }, { timeoutMs: 60_000 });
  const grant = client.call('Auth/RoleGrantPermission', rpc.AuthRoleGrantPermissionRequest, { name: 'reader', perm });
  await expect(grant).rejects.toMatchObject({ code: GrpcCode.invalidArgument });
  const role = await client.call('Auth/RoleGet', rpc.AuthRoleGetRequest, { role: 'reader' });
  expect(rpc.AuthRoleGetResponse.decode(role).perm).toEqual([]);
});
