/** Reading a register requires read permission, and every kind of write requires write permission. */
import { Permission_Type as Type } from '@polder/client/internal/generated/authpb/auth';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';

const TIMEOUT_MS = 60_000;

let member: Member;
let anonymousClient: Client;
let ann: Client;

beforeAll(async () => {
  const buckets = ['read/cart', 'write/cart'].map((prefix) => ({ prefix, admits: 'siblings' as const }));
  member = await startMember({ name: 'm1', members: await loopbackMembers(1), registers: { buckets } });
  anonymousClient = await Client.connect(member);
  await enableAuth(anonymousClient);
  const root = await anonymousClient.loginAs('root');
  for (const [name, permType] of [
    ['read', Type.READ],
    ['write', Type.WRITE],
  ] as const) {
    const perm = { permType, key: utf8(`${name}/`), rangeEnd: utf8(`${name}0`) };
    await root.call('Auth/RoleGrantPermission', rpc.AuthRoleGrantPermissionRequest, { name: 'some', perm });
  }
  ann = await anonymousClient.loginAs('ann');
});

afterAll(async () => {
  await anonymousClient.close();
  await member.close();
});

async function fetchHttpStatus(route: string, body: object): Promise<number> {
  const [status] = await ann.requestHttp(`/polder/registers/${route}`, { ...body, timeoutMs: TIMEOUT_MS });
  return status;
}

test.each([
  { operation: 'a read', needs: 'read', route: 'read', key: 'key' },
  { operation: 'a read of siblings', needs: 'read', route: 'siblings', key: 'cart' },
  { operation: 'a write', needs: 'write', route: 'write', key: 'key', value: 'x' },
  { operation: 'a deletion', needs: 'write', route: 'delete', key: 'key' },
  { operation: 'a write of a sibling', needs: 'write', route: 'write', key: 'cart', value: 'x', context: '' },
  { operation: 'a deletion of siblings', needs: 'write', route: 'delete', key: 'cart', context: '' },
])('$operation requires $needs permission', async ({ needs, route, key, value, context }) => {
  const otherPermission = needs === 'read' ? 'write' : 'read';
  expect(await fetchHttpStatus(route, { key: `${needs}/${key}`, value, context })).toBe(200);
  expect(await fetchHttpStatus(route, { key: `${otherPermission}/${key}`, value, context })).toBe(403);
});

test.each([
  ['read/', 200],
  ['read/cart', 200],
  ['read', 403],
  ['write/', 403],
  ['', 403],
])('a range read with prefix "%s" requires read permission for every matching key', async (prefix, status) => {
  expect(await fetchHttpStatus('range', { prefix })).toBe(status);
});
