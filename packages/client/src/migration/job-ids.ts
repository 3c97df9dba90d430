/**
 * The dedup keys of jobs are the only leased keys that move with a store, because nobody would recreate them. They are
 * written before the other keys: `discard` and `cancel` take an id that is newer than a job for that of a later job.
 */
import { ID_LIFETIME_MS } from '../queue/producer/id-expiry.ts';
import { SharedLease } from '../queue/producer/shared-lease.ts';
import { NO_LEASE, type Step } from '../store/operations.ts';
import type { BasicStore, Entry } from '../store/types.ts';
import type { CallContext } from './retry.ts';

export const QUEUES_PREFIX = 'queues/';
const JOB_ID_KEY = /^queues\/.+\/ids\/[^/]+$/s;
const LEASE_REUSE_MS = 3_600_000;

export function isJobId(key: Uint8Array): boolean {
  return JOB_ID_KEY.test(Buffer.from(key).toString('latin1'));
}

export function isMovable({ keyBytes, lease }: Entry): boolean {
  return lease === NO_LEASE || isJobId(keyBytes);
}

/** Builds the puts for one destination. A job's id gets a new lease there, and still expires by the time in its value. */
export class PutBuilder {
  readonly #signal: AbortSignal;
  readonly #idLease: SharedLease;

  constructor({ clock, signal }: CallContext, store: BasicStore) {
    this.#signal = signal;
    const context = { store, clock, closeSignal: signal, pendingWork: new Set<Promise<void>>() };
    this.#idLease = new SharedLease(context, ID_LIFETIME_MS, LEASE_REUSE_MS);
  }

  async build(key: Uint8Array, value: Uint8Array): Promise<Step> {
    const lease = isJobId(key) ? (await this.#idLease.get(this.#signal)).id : NO_LEASE;
    return { operation: true, type: 'put', key, value, lease };
  }
}
