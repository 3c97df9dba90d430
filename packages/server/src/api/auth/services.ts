/** The services on a member's client port, and their per-client permission checks. */
import { utf8 } from '@polder/core/internal';
import { type InternalRequest, ROOT_PROBE } from '@polder/core/kv/internal';
import type { RegisterRequest } from '@polder/core/registers';
import type { RegistersClient } from '../../registers/registers-client.ts';
import type { LeaseOperations, MembershipOperations, Store } from '../../store/store.ts';
import type { Faults } from '../../transport/link-faults.ts';
import { checkPermission } from '../etcd/errors.ts';

export interface Services {
  readonly store: Store;
  /** Membership changes, or null if the membership is fixed. */
  readonly membership: MembershipOperations | null;
  /** Lease operations, or null if there are no leases. */
  readonly leases: LeaseOperations | null;
  /** The registers, or null if this member does not serve them, in which case register requests fail. */
  readonly registers: RegistersClient | null;
  /** Fault injection, or null if it is off. */
  readonly faults: Faults | null;
}

/**
 * Wraps the services with the permission checks of one client; `store` is that client's view of the store. Methods are
 * wrapped individually, so that adding a method without a permission check is a compile error. `ROOT_PROBE` is a
 * request that only root may run, so checking its permission tests for the root role.
 */
export function guardServices(
  store: Store,
  { membership, leases, registers, faults }: Omit<Services, 'store'>,
): Services {
  // Do a quorum read before checking the permission, because this member's copy of the permissions may be stale.
  const confirmPermission = async (request: InternalRequest, signal: AbortSignal): Promise<void> => {
    await store.readBarrier({ signal });
    checkPermission(store, request);
  };
  return {
    store,
    membership: membership && {
      perform: async (request, signal) => {
        await confirmPermission(ROOT_PROBE, signal);
        return membership.perform(request, signal);
      },
    },
    leases: leases && {
      buildGrantRequest: (...args) => leases.buildGrantRequest(...args),
      remainingSeconds: (...args) => leases.remainingSeconds(...args),
      // Renewing a lease keeps its keys alive, so it needs the same permission as deleting them. Root skips the check.
      keepAlive: async (id, options) => {
        if (store.findAuthError(ROOT_PROBE) !== null)
          await confirmPermission({ type: 'leaseRevoke', id }, options.signal);
        return leases.keepAlive(id, options);
      },
    },
    registers: registers && registers.withAuthorization((request) => checkPermission(store, toStoreRequest(request))),
    faults: faults && {
      apply: (rules) => {
        checkPermission(store, ROOT_PROBE);
        faults.apply(rules);
      },
      list: () => faults.list(),
    },
  };
}

const ALL_KEYS = new Uint8Array([0]);

/** Returns the equivalent store request. Permissions apply to key names, whether in the store or in the registers. */
function toStoreRequest(request: RegisterRequest): InternalRequest {
  if (request.type === 'range') return { type: 'range', ...prefixRange(request.prefix) };
  const isWrite = request.type === 'write' || request.type === 'writeSibling';
  return { type: isWrite ? 'deleteRange' : 'range', key: utf8(request.key) };
}

function prefixRange(prefix: string): { readonly key: Uint8Array; readonly rangeEnd: Uint8Array } {
  const key = utf8(prefix);
  const lastByte = key.at(-1);
  if (lastByte === undefined) return { key: ALL_KEYS, rangeEnd: ALL_KEYS };
  // The byte 255 does not occur in UTF-8, so adding 1 never overflows.
  const rangeEnd = key.slice();
  rangeEnd[key.length - 1] = lastByte + 1;
  return { key, rangeEnd };
}
