/**
 * Sends a fixed sequence of user and role requests to an etcd-compatible server, and returns a transcript with one line
 * per response, for comparison with a real etcd.
 */

import { Permission_Type as Type } from '@polder/client/internal/generated/authpb/auth';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { GrpcError } from '@polder/client/internal/grpc/status';
import { utf8 } from '@polder/core/internal';

const TIMEOUT_MS = 30_000;
const EMPTY_BYTES = new Uint8Array(0);

/** Sends a request as `user` ('' for unauthenticated), and records its response. */
type Probe = <Request extends object>(
  user: string,
  path: string,
  requestCodec: rpc.MessageFns<Request>,
  fields?: object,
  formatResponse?: (response: Uint8Array) => unknown,
) => Promise<void>;

export async function recordAuthTranscript(host: string, port: number): Promise<string[]> {
  const client = await GrpcClient.connect(host, port, TIMEOUT_MS);
  const transcript: string[] = [];
  const tokens = new Map<string, string>();
  const call = async <Request extends object>(
    user: string,
    path: string,
    requestCodec: rpc.MessageFns<Request>,
    fields = {},
  ) => {
    const token = tokens.get(user);
    const message = requestCodec.encode({ ...requestCodec.decode(EMPTY_BYTES), ...fields }).finish();
    const metadata = token === undefined ? {} : { token };
    return client.call(`/etcdserverpb.${path}`, message, { timeoutMs: TIMEOUT_MS, metadata });
  };
  const probe: Probe = async (user, path, requestCodec, fields, formatResponse = () => 'done') => {
    const response = call(user, path, requestCodec, fields).then(formatResponse, (error: unknown) => {
      if (error instanceof GrpcError) return `${error.code} ${error.message}`;
      throw error;
    });
    transcript.push(`${user === '' ? 'nobody' : user}: ${path} ${String(await response)}`);
  };
  const login = (name: string, password: string): Promise<void> =>
    probe('', 'Auth/Authenticate', rpc.AuthenticateRequest, { name, password }, (response) => {
      tokens.set(name, rpc.AuthenticateResponse.decode(response).token);
      return 'token issued';
    });
  try {
    await createUsersAndRoles(probe);
    await login('root', 'root');
    await probe('', 'Auth/AuthEnable', rpc.AuthEnableRequest);
    for (const name of ['root', 'ann']) await login(name, name);
    await login('ann', 'wrong');
    await login('unknown', 'ann');
    for (const user of ['', 'ann']) await probeKeys(probe, user);
    for (const user of ['', 'ann', 'root']) await probeUsers(probe, user);
    await probe('root', 'Auth/RoleDelete', rpc.AuthRoleDeleteRequest, { role: 'some' });
    await probe('ann', 'KV/Put', rpc.PutRequest, { key: utf8('a') });
    await probe('root', 'Auth/AuthDisable', rpc.AuthDisableRequest);
    await probe('', 'KV/Put', rpc.PutRequest, { key: utf8('a') });
    return transcript;
  } finally {
    await client.close();
  }
}

async function createUsersAndRoles(probe: Probe): Promise<void> {
  await probe('', 'Auth/AuthEnable', rpc.AuthEnableRequest);
  for (const name of ['', 'root', 'root', 'ann']) {
    await probe('', 'Auth/UserAdd', rpc.AuthUserAddRequest, { name, password: name });
  }
  await probe('', 'Auth/AuthEnable', rpc.AuthEnableRequest);
  for (const name of ['', 'root', 'some', 'some']) await probe('', 'Auth/RoleAdd', rpc.AuthRoleAddRequest, { name });
  for (const [user, role] of [
    ['root', 'root'],
    ['ann', 'some'],
    ['ann', 'some'],
    ['ann', 'unknown'],
    ['unknown', 'some'],
  ]) {
    await probe('', 'Auth/UserGrantRole', rpc.AuthUserGrantRoleRequest, { user, role });
  }
  for (const [permType, key, rangeEnd] of [
    [Type.READWRITE, 'a', ''],
    [Type.READ, 'b', 'd'],
    [Type.READ, 'd', 'e'],
    [Type.WRITE, 'w', '\0'],
  ] as const) {
    const perm = { permType, key: utf8(key), rangeEnd: utf8(rangeEnd) };
    await probe('', 'Auth/RoleGrantPermission', rpc.AuthRoleGrantPermissionRequest, { name: 'some', perm });
  }
  await probe('', 'Auth/RoleRevokePermission', rpc.AuthRoleRevokePermissionRequest, { role: 'some', key: utf8('x') });
}

async function probeKeys(probe: Probe, user: string): Promise<void> {
  for (const [key, rangeEnd] of [
    ['a', ''],
    ['b', 'c'],
    ['b', 'e'],
    ['b', 'f'],
    ['a', '\0'],
    ['w', ''],
  ] as const) {
    await probe(user, 'KV/Range', rpc.RangeRequest, { key: utf8(key), rangeEnd: utf8(rangeEnd) });
  }
  for (const fields of [{ key: 'a' }, { key: 'b' }, { key: 'w' }, { key: 'w', prevKv: true }]) {
    await probe(user, 'KV/Put', rpc.PutRequest, { ...fields, key: utf8(fields.key) });
    await probe(user, 'KV/DeleteRange', rpc.DeleteRangeRequest, { ...fields, key: utf8(fields.key) });
  }
}

async function probeUsers(probe: Probe, user: string): Promise<void> {
  const formatNames = (response: Uint8Array): string => rpc.AuthUserListResponse.decode(response).users.join();
  await probe(user, 'Auth/UserList', rpc.AuthUserListRequest, {}, formatNames);
  await probe(user, 'Auth/RoleList', rpc.AuthRoleListRequest, {}, formatNames);
  for (const name of ['ann', 'root', 'unknown'])
    await probe(user, 'Auth/UserGet', rpc.AuthUserGetRequest, { name }, formatNames);
  for (const role of ['some', 'unknown']) await probe(user, 'Auth/RoleGet', rpc.AuthRoleGetRequest, { role });
  await probe(user, 'Auth/UserChangePassword', rpc.AuthUserChangePasswordRequest, { name: 'unknown', password: 'x' });
  await probe(user, 'Auth/UserDelete', rpc.AuthUserDeleteRequest, { name: 'root' });
  await probe(user, 'Auth/RoleDelete', rpc.AuthRoleDeleteRequest, { role: 'root' });
  await probe(user, 'Auth/UserRevokeRole', rpc.AuthUserRevokeRoleRequest, { name: 'root', role: 'root' });
  await probe(user, 'Auth/UserRevokeRole', rpc.AuthUserRevokeRoleRequest, { name: 'ann', role: 'unknown' });
}
