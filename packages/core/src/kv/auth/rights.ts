/** Checks a client's permissions at the time its request is executed (etcd: server/etcdserver/apply/apply_auth.go). */
import { unreachable } from '../../base/assert.ts';
import { upperBound } from '../bounds.ts';
import type { KvErrorCode } from '../errors.ts';
import { KeyIntervals } from '../key-intervals.ts';
import { NO_LEASE } from '../lease/lease.ts';
import type { LeaseTable } from '../lease/lease-table.ts';
import type { InternalRequest, PutRequest, TxnRequest } from '../request.ts';
import { type Caller, type Permission, ROOT, type User } from './auth.ts';
import type { AuthTable } from './auth-table.ts';
import type { AuthCommand } from './command.ts';

/** A no-op request that tests whether the caller is logged in. Every authenticated user may run it. */
export const AUTHENTICATED_PROBE: InternalRequest = { type: 'txn', compare: [], success: [], failure: [] };
/** A read-only request that tests whether the caller has the root role. No other user may run it. */
export const ROOT_PROBE: InternalRequest = { type: 'auth', command: { do: 'status' } };

interface State {
  readonly auth: AuthTable;
  readonly leases: LeaseTable;
  /** The state-machine version that the cluster has agreed on; see ../rules.ts. */
  readonly rulesVersion: number;
}

/** The combined permissions of a user's roles. */
export class Rights {
  readonly user: User;
  readonly readable = new KeyIntervals();
  readonly writable = new KeyIntervals();

  constructor(user: User, permissions: readonly Permission[]) {
    this.user = user;
    for (const { access, key, rangeEnd } of permissions) {
      const to = upperBound(key, rangeEnd);
      if (access !== 'write') this.readable.add(key, to);
      if (access !== 'read') this.writable.add(key, to);
    }
  }

  get isRoot(): boolean {
    return this.user.roles.includes(ROOT);
  }

  mayRead(key: Uint8Array, rangeEnd?: Uint8Array): boolean {
    return this.readable.covers(key, upperBound(key, rangeEnd));
  }

  mayWrite(key: Uint8Array, rangeEnd?: Uint8Array): boolean {
    return this.writable.covers(key, upperBound(key, rangeEnd));
  }
}

/** Returns why the request is rejected, or null if it is allowed. */
export function checkPermission(state: State, caller: Caller, request: InternalRequest): KvErrorCode | null {
  const { auth, rulesVersion } = state;
  if (!auth.enabled) return null;
  if (caller.user === '') return 'userEmpty';
  const rights = auth.rightsOf(caller, rulesVersion);
  if (rights === null) return 'invalidAuthToken';
  return rights.isRoot || permits(rights, state, request) ? null : 'permissionDenied';
}

function permits(rights: Rights, state: State, request: InternalRequest): boolean {
  switch (request.type) {
    case 'range':
      return rights.mayRead(request.key, request.rangeEnd);
    case 'put':
      return permitsPut(rights, state, request);
    case 'deleteRange': {
      const { key, rangeEnd, prevKv } = request;
      return rights.mayWrite(key, rangeEnd) && (prevKv !== true || rights.mayRead(key, rangeEnd));
    }
    case 'txn':
      return permitsTxn(rights, state, request);
    case 'compact':
      // Only root may compact, because compaction removes past versions for all users.
      return false;
    case 'leaseGrant':
      return true;
    case 'leaseRevoke':
      return state.leases.hasKeysOnlyIn(rights.writable, request.id);
    case 'leaseGet':
      return request.keys !== true || state.leases.hasKeysOnlyIn(rights.readable, request.id);
    case 'leaseList':
      return state.leases.all().every(({ id }) => state.leases.hasKeysOnlyIn(rights.readable, id));
    case 'auth':
      return permitsCommand(rights.user, request.command);
    default:
      return unreachable(request);
  }
}

/** A put with a lease also needs permission for the lease's other keys, because they all expire together. */
function permitsPut(rights: Rights, { leases }: State, { key, prevKv, lease = NO_LEASE }: PutRequest): boolean {
  if (!rights.mayWrite(key) || (prevKv === true && !rights.mayRead(key))) return false;
  return lease === NO_LEASE || leases.hasKeysOnlyIn(rights.writable, lease);
}

/** Requires permission for both branches. Otherwise a permission error would leak the result of the comparison. */
function permitsTxn(rights: Rights, state: State, { compare, success, failure }: TxnRequest): boolean {
  return (
    compare.every(({ key, rangeEnd }) => rights.mayRead(key, rangeEnd)) &&
    [...success, ...failure].every((operation) => permits(rights, state, operation))
  );
}

/** Users may read their own role list, and the permissions of those roles. */
function permitsCommand({ name, roles }: User, command: AuthCommand): boolean {
  if (command.do === 'getUser') return command.user === name;
  return command.do === 'getRole' && roles.includes(command.role);
}
