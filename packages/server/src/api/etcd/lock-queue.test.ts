import { utf8 } from '@polder/core/internal';
import type { KvRequest } from '@polder/core/kv/internal';
import { expect, it } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import type { ProposeOptions } from '../../host/calls.ts';
import type { LeaseOperations, StoreResponse } from '../../store/store.ts';
import { LockQueue } from './lock-queue.ts';

const LEASE = 7n;
const leases: LeaseOperations = {
  buildGrantRequest: (id, ttlSeconds) => ({ type: 'leaseGrant', id, ttlSeconds }),
  keepAlive: async () => 0,
  remainingSeconds: async () => 0,
};
const cancellation = new AbortController();

/** A store that cancels the client's request during a proposal. Like a real member, it still applies the proposal. */
class CancellingStore extends MemoryStore {
  override async propose(request: KvRequest, { signal }: ProposeOptions = {}): Promise<StoreResponse> {
    const response = await super.propose(request);
    if (request.type !== 'leaseGrant') cancellation.abort();
    signal?.throwIfAborted();
    return response;
  }
}

it('a client that cancels while joining the queue leaves no key behind', async () => {
  const store = new CancellingStore();
  await store.propose({ type: 'leaseGrant', id: LEASE, ttlSeconds: 60 });
  const acquisition = new LockQueue(store, leases).acquire(utf8('door'), LEASE, utf8(''), cancellation.signal);
  await expect(acquisition).rejects.toThrow();
  const { result } = await store.read({ type: 'range', key: utf8('door/7') }, { serializable: true });
  expect(result).toMatchObject({ response: { count: 0 } });
});
