/**
 * Calls every RPC and HTTP route both anonymously and as an unauthorized user. Each new RPC or route needs an entry
 * here.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import * as registers from '@polder/client/internal/generated/polder/registers/v1/registers';
import * as election from '@polder/client/internal/generated/v3electionpb/v3election';
import { LockRequest, UnlockRequest } from '@polder/client/internal/generated/v3lockpb/v3lock';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { utf8 } from '@polder/core/internal';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import { type Member, startMember } from '../../embed/member/member.ts';

const PROTO_DIRECTORY = join(import.meta.dirname, '../../../proto');
const EMPTY = new Uint8Array(0);
/** A key that the user `ann` may not access. She is limited to the keys from `a` to `b`. */
const key = utf8('secret');
/** The ID of the lease attached to the key `secret`. */
const ID = 7n;
const leader = { name: key, key, rev: 2n, lease: ID };

function encode<Message>(type: Pick<rpc.MessageFns<Message>, 'encode' | 'decode'>, fields: Partial<Message>) {
  return type.encode({ ...type.decode(EMPTY), ...fields }).finish();
}

const rangeOp = { request: { $case: 'requestRange', value: { ...rpc.RangeRequest.decode(EMPTY), key } } } as const;
const permission = { permType: 2, key, rangeEnd: EMPTY } as const;

/** For each RPC, a valid request that only root may make. */
const ROOT_ONLY_RPCS: Record<string, Uint8Array> = {
  '/etcdserverpb.KV/Range': encode(rpc.RangeRequest, { key }),
  '/etcdserverpb.KV/RangeStream': encode(rpc.RangeRequest, { key }),
  '/etcdserverpb.KV/Put': encode(rpc.PutRequest, { key }),
  '/etcdserverpb.KV/DeleteRange': encode(rpc.DeleteRangeRequest, { key }),
  '/etcdserverpb.KV/Txn': encode(rpc.TxnRequest, { failure: [rangeOp] }),
  '/etcdserverpb.KV/Compact': encode(rpc.CompactionRequest, { revision: 1n }),
  '/etcdserverpb.Lease/LeaseRevoke': encode(rpc.LeaseRevokeRequest, { ID }),
  '/etcdserverpb.Lease/LeaseKeepAlive': encode(rpc.LeaseKeepAliveRequest, { ID }),
  '/etcdserverpb.Lease/LeaseTimeToLive': encode(rpc.LeaseTimeToLiveRequest, { ID, keys: true }),
  '/etcdserverpb.Lease/LeaseLeases': EMPTY,
  '/etcdserverpb.Cluster/MemberAdd': encode(rpc.MemberAddRequest, { peerURLs: ['invalid'] }),
  '/etcdserverpb.Cluster/MemberRemove': EMPTY,
  '/etcdserverpb.Cluster/MemberUpdate': EMPTY,
  '/etcdserverpb.Cluster/MemberPromote': EMPTY,
  '/etcdserverpb.Maintenance/Alarm': encode(rpc.AlarmRequest, { action: 2, alarm: 1 }),
  '/etcdserverpb.Maintenance/Defragment': EMPTY,
  '/etcdserverpb.Maintenance/Hash': EMPTY,
  '/etcdserverpb.Maintenance/HashKV': EMPTY,
  '/etcdserverpb.Maintenance/Snapshot': EMPTY,
  '/etcdserverpb.Maintenance/MoveLeader': EMPTY,
  '/etcdserverpb.Maintenance/Downgrade': EMPTY,
  '/etcdserverpb.Auth/AuthEnable': EMPTY,
  '/etcdserverpb.Auth/AuthDisable': EMPTY,
  '/etcdserverpb.Auth/UserAdd': encode(rpc.AuthUserAddRequest, { name: 'bob', password: 'bob' }),
  '/etcdserverpb.Auth/UserGet': encode(rpc.AuthUserGetRequest, { name: 'root' }),
  '/etcdserverpb.Auth/UserList': EMPTY,
  '/etcdserverpb.Auth/UserDelete': encode(rpc.AuthUserDeleteRequest, { name: 'ann' }),
  '/etcdserverpb.Auth/UserChangePassword': encode(rpc.AuthUserChangePasswordRequest, { name: 'root', password: 'x' }),
  '/etcdserverpb.Auth/UserGrantRole': encode(rpc.AuthUserGrantRoleRequest, { user: 'ann', role: 'root' }),
  '/etcdserverpb.Auth/UserRevokeRole': encode(rpc.AuthUserRevokeRoleRequest, { name: 'ann', role: 'some' }),
  '/etcdserverpb.Auth/RoleAdd': encode(rpc.AuthRoleAddRequest, { name: 'other' }),
  '/etcdserverpb.Auth/RoleGet': encode(rpc.AuthRoleGetRequest, { role: 'root' }),
  '/etcdserverpb.Auth/RoleList': EMPTY,
  '/etcdserverpb.Auth/RoleDelete': encode(rpc.AuthRoleDeleteRequest, { role: 'some' }),
  '/etcdserverpb.Auth/RoleGrantPermission': encode(rpc.AuthRoleGrantPermissionRequest, {
    name: 'some',
    perm: permission,
  }),
  '/etcdserverpb.Auth/RoleRevokePermission': encode(rpc.AuthRoleRevokePermissionRequest, { role: 'some', key }),
  '/v3lockpb.Lock/Lock': encode(LockRequest, { name: key }),
  '/v3lockpb.Lock/Unlock': encode(UnlockRequest, { key }),
  '/v3electionpb.Election/Campaign': encode(election.CampaignRequest, { name: key }),
  '/v3electionpb.Election/Proclaim': encode(election.ProclaimRequest, { leader }),
  '/v3electionpb.Election/Leader': encode(election.LeaderRequest, { name: key }),
  '/v3electionpb.Election/Observe': encode(election.LeaderRequest, { name: key }),
  '/v3electionpb.Election/Resign': encode(election.ResignRequest, { leader }),
  '/polder.registers.v1.Registers/Read': encode(registers.ReadRequest, { key: 'secret' }),
  '/polder.registers.v1.Registers/Write': encode(registers.WriteRequest, { key: 'secret' }),
  '/polder.registers.v1.Registers/Delete': encode(registers.DeleteRequest, { key: 'secret' }),
  '/polder.registers.v1.Registers/WriteWithOptions': encode(registers.WriteRequest, { key: 'secret' }),
  '/polder.registers.v1.Registers/DeleteWithOptions': encode(registers.DeleteRequest, { key: 'secret' }),
  '/polder.registers.v1.Registers/RangePage': encode(registers.RangeRequest, { prefix: 's' }),
  '/polder.registers.v1.Registers/Siblings': encode(registers.ReadRequest, { key: 'secret' }),
  '/polder.registers.v1.Registers/Range': encode(registers.RangeRequest, { prefix: 's' }),
};

/** Requests that any authenticated user may make, but anonymous clients may not. */
const USER_RPCS: Record<string, Uint8Array> = {
  '/etcdserverpb.Lease/LeaseGrant': encode(rpc.LeaseGrantRequest, { TTL: 600n }),
  '/etcdserverpb.Lease/LeaseTimeToLive': encode(rpc.LeaseTimeToLiveRequest, { ID }),
  '/etcdserverpb.Cluster/MemberList': EMPTY,
  '/etcdserverpb.Maintenance/Alarm': EMPTY,
  '/etcdserverpb.Auth/UserGet': encode(rpc.AuthUserGetRequest, { name: 'ann' }),
  '/etcdserverpb.Auth/RoleGet': encode(rpc.AuthRoleGetRequest, { role: 'some' }),
};

const PUBLIC_RPCS = [
  '/etcdserverpb.Auth/AuthStatus',
  '/etcdserverpb.Auth/Authenticate',
  '/etcdserverpb.Maintenance/Status',
  '/polder.registers.v1.Registers/Status',
];
/** The Watch RPC reports a rejection in a stream message, not in the gRPC status. */
const WATCH_RPC = '/etcdserverpb.Watch/Watch';

/** For each route, the body of a request that only root may make. */
const ROOT_ONLY_ROUTES: Record<string, object | undefined> = {
  '/polder/snapshot': undefined,
  '/polder/links': [],
  '/polder/members': { request: { type: 'transfer', to: 1 }, timeoutMs: 1_000 },
  '/polder/registers/read': { key: 'secret' },
  '/polder/registers/write': { key: 'secret', value: 'x' },
  '/polder/registers/delete': { key: 'secret' },
  '/polder/registers/range': { prefix: 's' },
  '/polder/registers/siblings': { key: 'secret' },
};
const PUBLIC_ROUTES = /^\/(health|livez|readyz|metrics|version|polder\/status|polder\/registers\/status)\b/;

let member: Member;
let connection: GrpcClient;
let anonymous: Client;
let ann: Client;
let annToken = '';

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: await loopbackMembers(1), breakable: true });
  const { hostname, port, href } = new URL(member.clientUrl ?? '');
  connection = await GrpcClient.connect(hostname, Number(port), 30_000);
  anonymous = new Client(connection, href);
  await anonymous.call('Lease/LeaseGrant', rpc.LeaseGrantRequest, { ID, TTL: 3_600n });
  await anonymous.put('secret', { lease: ID });
  await enableAuth(anonymous);
  annToken = await anonymous.login('ann', 'ann');
  ann = new Client(connection, href, annToken);
});

afterAll(async () => {
  await connection.close();
  await member.close();
});

/** Resolves with `allowed` at the first response, or with the message of the error. */
async function tryCall(path: string, request: Uint8Array, token?: string): Promise<string> {
  const options = { timeoutMs: 30_000, metadata: token === undefined ? {} : { token } };
  try {
    if (!/Observe|Snapshot|KeepAlive/.test(path)) await connection.call(path, request, options);
    else for await (const _ of connection.stream(path, request, options)) break;
    return 'allowed';
  } catch (error) {
    return (error as Error).message;
  }
}

function listDeclaredRpcs(): string[] {
  const files = readdirSync(PROTO_DIRECTORY, { recursive: true, encoding: 'utf8' });
  return files
    .filter((file) => file.endsWith('.proto') && !file.startsWith('grpc'))
    .flatMap((file) => {
      const names = { package: '', service: '' };
      const declarations = readFileSync(join(PROTO_DIRECTORY, file), 'utf8').matchAll(
        /^\s*(package|service|rpc) ([\w.]+)/gm,
      );
      return [...declarations].flatMap(([, keyword, name = '']) => {
        if (keyword === 'rpc') return [`/${names.package}.${names.service}/${name}`];
        names[keyword as keyof typeof names] = name;
        return [];
      });
    });
}

describe('gRPC', () => {
  test('every declared RPC has an entry', () => {
    const listedRpcs = new Set([...Object.keys({ ...ROOT_ONLY_RPCS, ...USER_RPCS }), ...PUBLIC_RPCS, WATCH_RPC]);
    expect([...listedRpcs].toSorted()).toEqual(listDeclaredRpcs().toSorted());
  });

  test.each(Object.entries(ROOT_ONLY_RPCS))('%s rejects a caller without the permission', async (path, request) => {
    expect(await tryCall(path, request, annToken)).toContain('permission denied');
    expect(await tryCall(path, request)).toContain('user name is empty');
    expect(await tryCall(path, request, 'unknown')).toContain('invalid auth token');
  });

  test.each(Object.entries(USER_RPCS))(
    '%s serves authenticated users, but not anonymous clients',
    async (path, request) => {
      expect(await tryCall(path, request, annToken)).toBe('allowed');
      expect(await tryCall(path, request)).toContain('user name is empty');
    },
  );

  test('AuthStatus serves anybody, even with an invalid token', async () => {
    for (const token of [undefined, 'unknown', annToken])
      expect(await tryCall('/etcdserverpb.Auth/AuthStatus', EMPTY, token)).toBe('allowed');
  });

  test('a watch is cancelled on creation if the caller lacks permission', async () => {
    for (const client of [anonymous, ann]) {
      const watch = client.watch('secret', { startRevision: 1n });
      expect((await watch.next()).value).toMatchObject({ created: true, canceled: true, events: [] });
      await watch.return(undefined);
    }
  });
});

describe('HTTP', () => {
  test('every served route has an entry', async () => {
    const [, listing] = await anonymous.requestHttp('/unknown');
    const routes = listing.trim().split('\n');
    expect(routes.filter((route) => !PUBLIC_ROUTES.test(route)).toSorted()).toEqual(
      Object.keys(ROOT_ONLY_ROUTES).toSorted(),
    );
  });

  test.each(Object.entries(ROOT_ONLY_ROUTES))('%s rejects a caller without the permission', async (path, body) => {
    expect(await ann.requestHttp(path, body)).toEqual([403, expect.stringContaining('permission denied')]);
    expect((await anonymous.requestHttp(path, body))[0]).toBe(401);
  });

  test.each([...Object.keys(ROOT_ONLY_ROUTES), '/polder/status', '/metrics', '/v3/kv/range'])(
    '%s rejects a request from a web page',
    async (path) => {
      const response = await ann.requestHttp(path, ROOT_ONLY_ROUTES[path], { origin: 'https://example.com' });
      expect(response).toEqual([403, expect.stringContaining('web pages')]);
    },
  );
});
