/**
 * The dedup keys of jobs are the only leased keys that move with a store, because nobody would recreate them. They are
 * written before the other keys: `discard` and `cancel` take an id that is newer than a job for that of a later job.
 */
import { ID_LIFETIME_MS } from '../queue/producer/id-expiry.ts';
import { SharedLease } from '../queue/producer/shared-lease.ts';
import { NO_LEASE, type Step } from '../store/operations.ts';
import type { BasicStore, Entry } from '../store/types.ts';
import type { CallContext } from './retry.ts';

/** Not anchored at the start, because a program may connect with any `prefix`. */
const JOB_ID_KEY = /queues\/.+\/ids\/[^/]+$/s;
const SORT_KEY = /^\d{15}[-_][\da-z]{13}$/i;
const LEASE_REUSE_MS = 3_600_000;

/** The name alone decides nothing: a payload, a backlog, a lock or a program's own key can have such a name too. */
export function mayBeJobId(key: Uint8Array): boolean {
  return JOB_ID_KEY.test(toLatin1(key));
}

/** A dedup key has a lease, and holds its job's sort key. */
export function isJobId(entry: Entry): boolean {
  return entry.lease !== NO_LEASE && mayBeJobId(entry.keyBytes) && SORT_KEY.test(toLatin1(entry.bytes));
}

export function isMovable(entry: Entry): boolean {
  return entry.lease === NO_LEASE || isJobId(entry);
}

function toLatin1(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1');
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

  async build(key: Uint8Array, value: Uint8Array, isId: boolean): Promise<Step> {
    const lease = isId ? (await this.#idLease.get(this.#signal)).id : NO_LEASE;
    return { operation: true, type: 'put', key, value, lease };
  }
}
