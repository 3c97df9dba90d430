import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { utf8 } from '@polder/core/internal';
import { beforeEach, expect, it } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import type { LeaseOperations } from '../../store/store.ts';
import { LockQueue, type Waiter } from './lock-queue.ts';

const [LEASE_A, LEASE_B, LEASE_C] = [1n, 2n, 3n];
const NAME = utf8('lock');
const NEVER_ABORTED = new AbortController().signal;
const leases: LeaseOperations = {
  buildGrantRequest: (id, ttlSeconds) => ({ type: 'leaseGrant', id, ttlSeconds }),
  keepAlive: async () => 0,
  remainingSeconds: async () => 0,
};

let store: MemoryStore;
let queue: LockQueue;

beforeEach(async () => {
  store = new MemoryStore();
  queue = new LockQueue(store, leases);
  for (const id of [LEASE_A, LEASE_B, LEASE_C]) await store.propose({ type: 'leaseGrant', id, ttlSeconds: 60 });
});

const acquire = (lease: bigint, signal = NEVER_ABORTED): Promise<Waiter | null> =>
  queue.acquire(NAME, lease, utf8(''), signal);

/** The store has no timers or I/O, so a few event-loop ticks finish all pending work. */
async function settle(): Promise<void> {
  for (let tick = 0; tick < 20; tick++) await yieldToEventLoop();
}

it('a waiter whose lease was revoked does not acquire the lock', async () => {
  await acquire(LEASE_A);
  const waiter = acquire(LEASE_B);
  await settle();
  for (const id of [LEASE_B, LEASE_A]) await store.propose({ type: 'leaseRevoke', id });
  expect(await waiter).toBeNull();
});

it('a waiter does not acquire a held lock when the waiter ahead of it leaves', async () => {
  await acquire(LEASE_A);
  const cancellation = new AbortController();
  const predecessor = acquire(LEASE_B, cancellation.signal);
  await settle();
  const waiter = acquire(LEASE_C);
  await settle();
  cancellation.abort();
  await expect(predecessor).rejects.toThrow();
  expect(await Promise.race([waiter, settle().then(() => 'waiting')])).toBe('waiting');
  await store.propose({ type: 'leaseRevoke', id: LEASE_A });
  expect(await waiter).toMatchObject({ lease: LEASE_C });
});

it('a delayed resignation does not remove a leader that was re-elected with the same lease', async () => {
  const firstLeadership = (await acquire(LEASE_A)) as Waiter;
  await queue.leave(firstLeadership, NEVER_ABORTED);
  const secondLeadership = await acquire(LEASE_A);
  await queue.leave(firstLeadership, NEVER_ABORTED);
  expect((await queue.readHolder(NAME, NEVER_ABORTED)).kv?.createRevision).toBe(secondLeadership?.createRevision);
});
