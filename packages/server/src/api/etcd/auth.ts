/** Serves etcd's Auth service. Changes to users and roles are forwarded to the store, which validates them. */

import {
  Permission_Type as PermissionType,
  type Permission as WirePermission,
} from '@polder/client/internal/generated/authpb/auth';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { compareBytes } from '@polder/core/internal';
import { type AuthCommand, type AuthResult, type Permission, upperBound } from '@polder/core/kv/internal';
import type { Store } from '../../store/store.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { checkPermission, etcdError } from './errors.ts';
import { executeRequest } from './execute-request.ts';
import { responseHeader, unary } from './method.ts';

/** Handles passwords. `AccessControl` implements it and documents the errors. */
export interface LoginService {
  hashPassword(password: string, signal: AbortSignal): Promise<Uint8Array>;
  /** Resolves with a token. */
  logIn(name: string, password: string, signal: AbortSignal): Promise<string>;
}

interface HasHeader {
  header: rpc.ResponseHeader | undefined;
}

export function authMethods(store: Store, loginService: LoginService): [string, GrpcMethod][] {
  return [
    commandMethod(store, 'AuthEnable', rpc.AuthEnableRequest, rpc.AuthEnableResponse, () => ({ do: 'enable' })),
    commandMethod(store, 'AuthDisable', rpc.AuthDisableRequest, rpc.AuthDisableResponse, () => ({ do: 'disable' })),
    unary(rpcPath('AuthStatus'), rpc.AuthStatusRequest, rpc.AuthStatusResponse, async (_, signal) => {
      // Anybody may ask, as since etcd 3.7. A client that signs its own tokens needs the revision for them.
      await store.readBarrier({ signal });
      const { revision, isAuthEnabled, authRevision } = store.status();
      return { header: responseHeader(store, revision), enabled: isAuthEnabled, authRevision: BigInt(authRevision) };
    }),
    unary(rpcPath('Authenticate'), rpc.AuthenticateRequest, rpc.AuthenticateResponse, async (request, signal) => {
      const token = await loginService.logIn(request.name, request.password, signal);
      return { header: responseHeader(store, store.status().revision), token };
    }),
    ...userMethods(store, loginService),
    ...roleMethods(store),
  ];
}

function userMethods(store: Store, loginService: LoginService): [string, GrpcMethod][] {
  return [
    commandMethod(store, 'UserAdd', rpc.AuthUserAddRequest, rpc.AuthUserAddResponse, (request, signal) => {
      const command = { do: 'addUser', user: request.name, password: null } as const;
      return request.options?.noPassword === true
        ? command
        : withHashedPassword(store, loginService, command, request.password, signal);
    }),
    commandMethod(
      store,
      'UserChangePassword',
      rpc.AuthUserChangePasswordRequest,
      rpc.AuthUserChangePasswordResponse,
      ({ name: user, password }, signal) =>
        withHashedPassword(store, loginService, { do: 'changePassword', user, password: null }, password, signal),
    ),
    commandMethod(store, 'UserDelete', rpc.AuthUserDeleteRequest, rpc.AuthUserDeleteResponse, ({ name: user }) => ({
      do: 'deleteUser',
      user,
    })),
    commandMethod(
      store,
      'UserGrantRole',
      rpc.AuthUserGrantRoleRequest,
      rpc.AuthUserGrantRoleResponse,
      ({ user, role }) => ({
        do: 'grantRole',
        user,
        role,
      }),
    ),
    commandMethod(
      store,
      'UserRevokeRole',
      rpc.AuthUserRevokeRoleRequest,
      rpc.AuthUserRevokeRoleResponse,
      ({ name: user, role }) => ({ do: 'revokeRole', user, role }),
    ),
    unary(rpcPath('UserGet'), rpc.AuthUserGetRequest, rpc.AuthUserGetResponse, async ({ name: user }, signal) => {
      const { header, names } = await executeAuthCommand(store, { do: 'getUser', user }, 'names', signal);
      return { header, roles: [...names] };
    }),
    unary(rpcPath('UserList'), rpc.AuthUserListRequest, rpc.AuthUserListResponse, async (_, signal) => {
      const { header, names } = await executeAuthCommand(store, { do: 'listUsers' }, 'names', signal);
      return { header, users: [...names] };
    }),
  ];
}

function roleMethods(store: Store): [string, GrpcMethod][] {
  return [
    commandMethod(store, 'RoleAdd', rpc.AuthRoleAddRequest, rpc.AuthRoleAddResponse, ({ name: role }) => ({
      do: 'addRole',
      role,
    })),
    commandMethod(store, 'RoleDelete', rpc.AuthRoleDeleteRequest, rpc.AuthRoleDeleteResponse, ({ role }) => ({
      do: 'deleteRole',
      role,
    })),
    commandMethod(
      store,
      'RoleGrantPermission',
      rpc.AuthRoleGrantPermissionRequest,
      rpc.AuthRoleGrantPermissionResponse,
      ({ name: role, perm }, signal) => buildGrantCommand(store, role, permissionFromWire(perm), signal),
    ),
    commandMethod(
      store,
      'RoleRevokePermission',
      rpc.AuthRoleRevokePermissionRequest,
      rpc.AuthRoleRevokePermissionResponse,
      ({ role, key, rangeEnd }) => ({ do: 'revokePermission', role, key, rangeEnd }),
    ),
    unary(rpcPath('RoleGet'), rpc.AuthRoleGetRequest, rpc.AuthRoleGetResponse, async ({ role }, signal) => {
      const { header, permissions } = await executeAuthCommand(store, { do: 'getRole', role }, 'permissions', signal);
      return { header, perm: permissions.map(permissionToWire) };
    }),
    unary(rpcPath('RoleList'), rpc.AuthRoleListRequest, rpc.AuthRoleListResponse, async (_, signal) => {
      const { header, names } = await executeAuthCommand(store, { do: 'listRoles' }, 'names', signal);
      return { header, roles: [...names] };
    }),
  ];
}

function rpcPath(name: string): string {
  return `/etcdserverpb.Auth/${name}`;
}

/** Creates a method whose response is only a header. */
function commandMethod<Request>(
  store: Store,
  name: string,
  requestCodec: rpc.MessageFns<Request>,
  responseCodec: rpc.MessageFns<HasHeader>,
  toCommand: (request: Request, signal: AbortSignal) => AuthCommand | Promise<AuthCommand>,
): [string, GrpcMethod] {
  return unary(rpcPath(name), requestCodec, responseCodec, async (request, signal) => {
    const { header } = await executeAuthCommand(store, await toCommand(request, signal), 'done', signal);
    return { header };
  });
}

async function executeAuthCommand<Type extends AuthResult['type']>(
  store: Store,
  command: AuthCommand,
  type: Type,
  signal: AbortSignal,
): Promise<Extract<AuthResult, { type: Type }> & HasHeader> {
  const { header, answer } = await executeRequest(store, { type: 'auth', command }, 'auth', signal);
  if (answer.type !== type) throw new TypeError(`expected an auth result of type ${type}, but got ${answer.type}`);
  return { ...(answer as Extract<AuthResult, { type: Type }>), header: responseHeader(store, header.revision) };
}

/** Hashes the password only after checking that the caller may set it, because hashing is expensive. */
async function withHashedPassword(
  store: Store,
  loginService: LoginService,
  command: Extract<AuthCommand, { password: Uint8Array | null }>,
  password: string,
  signal: AbortSignal,
): Promise<AuthCommand> {
  // A read barrier, so that the permission check sees the latest users and roles.
  await store.readBarrier({ signal });
  checkPermission(store, { type: 'auth', command });
  return { ...command, password: await loginService.hashPassword(password, signal) };
}

/**
 * Builds the grant command, and rejects an empty key range as etcd does. The state machine still accepts empty ranges,
 * because old logs must replay unchanged and permissions already granted on empty ranges must stay revocable.
 */
async function buildGrantCommand(
  store: Store,
  role: string,
  permission: Permission,
  signal: AbortSignal,
): Promise<AuthCommand> {
  const command = { do: 'grantPermission', role, permission } as const;
  const end = upperBound(permission.key, permission.rangeEnd);
  if (end === null || compareBytes(permission.key, end) < 0) return command;
  // A read barrier, so that the permission check sees the latest users and roles.
  await store.readBarrier({ signal });
  checkPermission(store, { type: 'auth', command });
  throw etcdError('invalidAuthManagement');
}

const ACCESS_BY_PERMISSION_TYPE = {
  [PermissionType.READ]: 'read',
  [PermissionType.WRITE]: 'write',
  [PermissionType.READWRITE]: 'readWrite',
} as const;

function permissionFromWire(wire: WirePermission | undefined): Permission {
  if (wire === undefined) throw new GrpcError(GrpcCode.invalidArgument, 'etcdserver: permission not given');
  const access = (ACCESS_BY_PERMISSION_TYPE as Readonly<Record<number, Permission['access']>>)[wire.permType];
  if (access === undefined) throw new GrpcError(GrpcCode.invalidArgument, 'etcdserver: unknown permission type');
  return { access, key: wire.key, rangeEnd: wire.rangeEnd };
}

function permissionToWire({ access, key, rangeEnd }: Permission): WirePermission {
  const permType =
    access === 'read' ? PermissionType.READ : access === 'write' ? PermissionType.WRITE : PermissionType.READWRITE;
  return { permType, key, rangeEnd };
}
