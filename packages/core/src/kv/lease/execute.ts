/** Executes lease requests. Like all requests, they depend only on the state and the log entry, never on a clock. */
import { defined } from '../../base/assert.ts';
import type { Entry } from '../../consensus/replica.ts';
import type { KvResult, LeaseGrantRequest, LeaseRequest, LeaseRevokeRequest } from '../request.ts';
import type { VersionedStore } from '../versioned-store.ts';
import { type Lease, NO_LEASE } from './lease.ts';
import type { LeaseTable } from './lease-table.ts';

interface State {
  readonly store: VersionedStore;
  readonly leases: LeaseTable;
}

type LogPosition = Pick<Entry, 'index' | 'term'>;

const NOT_FOUND: KvResult = { type: 'error', code: 'leaseNotFound' };

export function executeLease(state: State, request: LeaseRequest, position: LogPosition): KvResult {
  const { leases, store } = state;
  switch (request.type) {
    case 'leaseGrant':
      return grant(state, request, position);
    case 'leaseRevoke':
      return revoke(state, request, position);
    case 'leaseGet': {
      const lease = leases.get(request.id);
      if (lease === undefined) return NOT_FOUND;
      const header = { revision: store.revision };
      const keys = request.keys === true ? leases.keysOf(lease.id) : [];
      return { type: 'ok', response: { type: 'leaseGet', header, lease, keys } };
    }
    case 'leaseList': {
      const header = { revision: store.revision };
      return { type: 'ok', response: { type: 'leaseList', header, leases: leases.all() } };
    }
  }
}

function grant({ store, leases }: State, { id, ttlSeconds }: LeaseGrantRequest, position: LogPosition): KvResult {
  if (leases.get(id) !== undefined) return { type: 'error', code: 'leaseExists' };
  const lease = { id, ttlSeconds, grantedAt: position.index };
  leases.add(lease);
  return { type: 'ok', response: { type: 'leaseGrant', header: { revision: store.revision }, lease } };
}

function revoke(state: State, request: LeaseRevokeRequest, position: LogPosition): KvResult {
  const { store, leases } = state;
  if (leaseToRevoke(state, request, position) === undefined) return NOT_FOUND;
  for (const key of leases.keysOf(request.id)) {
    store.delete(store.existing(key));
    leases.moveKey(key, request.id, NO_LEASE);
  }
  return finishRevocation(state, request);
}

/**
 * Returns the lease that the request revokes. Returns undefined if the lease does not exist, or if the request is a
 * leader's outdated decision to expire it (see `isExpiryValid`).
 */
export function leaseToRevoke(
  { leases }: State,
  { id, expired }: LeaseRevokeRequest,
  position: LogPosition,
): Lease | undefined {
  const lease = leases.get(id);
  return lease === undefined || (expired !== undefined && !isExpiryValid(expired, lease, position)) ? undefined : lease;
}

/** Removes a lease whose keys have already been deleted. */
export function finishRevocation({ store, leases }: State, { id, expired }: LeaseRevokeRequest): KvResult {
  const lease = defined(leases.get(id), 'the lease exists');
  leases.remove(id);
  store.commit();
  const header = { revision: store.revision };
  return { type: 'ok', response: { type: 'leaseRevoke', header, lease, expired: expired !== undefined } };
}

/**
 * Whether a leader's decision to expire a lease is still valid. The decision must refer to the current grant and be
 * logged in that leader's term, because a later leader resets the TTL and may have told a client that the lease is
 * alive.
 */
function isExpiryValid(
  { grantedAt, term }: NonNullable<LeaseRevokeRequest['expired']>,
  lease: Lease,
  position: LogPosition,
): boolean {
  return grantedAt === lease.grantedAt && term === position.term;
}
