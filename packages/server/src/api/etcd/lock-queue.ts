/**
 * The wait queue behind etcd's locks and elections (etcd: client/v3/concurrency): keys under a common prefix, each
 * attached to its owner's lease. The owner of the oldest key holds the lock until the key is deleted.
 */

import { concatBytes, utf8 } from '@polder/core/internal';
import {
  type Compare,
  type KeyRange,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type TxnResponse,
  upperBound,
} from '@polder/core/kv/internal';
import type { LeaseOperations, Store } from '../../store/store.ts';
import { CompactedError, WatchedEvents } from '../../store/watched-events.ts';
import { toEtcdError } from './errors.ts';
import { executeRequest } from './execute-request.ts';

export interface Waiter {
  readonly name: Uint8Array;
  readonly key: Uint8Array;
  /** Creation revision of the key, which decides the position in the queue. */
  readonly createRevision: number;
  readonly lease: LeaseId;
}

/** A waiter, with the store revision at which it last requested the lock. */
interface QueuedWaiter extends Waiter {
  readonly requestRevision: number;
}

/** TTL of the lease that is granted automatically when the client does not supply one. */
const DEFAULT_LEASE_TTL_SECONDS = 60;
/** Each attempt waits for seconds before an overloaded member gives it up. */
const MAX_LEAVE_ATTEMPTS = 12;
/** A signal for steps that must not be cancelled. */
const NEVER_ABORTED = new AbortController().signal;

export class LockQueue {
  readonly #store: Store;
  readonly #leases: LeaseOperations;

  constructor(store: Store, leases: LeaseOperations) {
    this.#store = store;
    this.#leases = leases;
  }

  /**
   * Joins the queue and waits until this client is at the front. Resolves with null if the client's lease expires while
   * it waits. If `signal` aborts, the client leaves the queue.
   */
  async acquire(name: Uint8Array, lease: LeaseId, value: Uint8Array, signal: AbortSignal): Promise<Waiter | null> {
    const waiter = await this.#join(name, lease, value);
    try {
      await this.#waitForPredecessors(waiter, signal);
      const { kvs } = await executeRequest(this.#store, { type: 'range', key: waiter.key }, 'range', signal);
      return kvs[0]?.createRevision === waiter.createRevision ? waiter : null;
    } catch (error) {
      await this.#abandon(waiter);
      throw error;
    }
  }

  /** Changes the value of a waiter's key. Returns false if the key is gone. */
  async setValue(
    { key, createRevision, lease }: Omit<Waiter, 'name'>,
    value: Uint8Array,
    signal: AbortSignal,
  ): Promise<boolean> {
    const put: RequestOp = { type: 'put', key, value, lease };
    return (await this.#executeIf(compareCreateRevision(key, createRevision), put, signal)).succeeded;
  }

  async leave({ key, createRevision }: Pick<Waiter, 'key' | 'createRevision'>, signal: AbortSignal): Promise<void> {
    await this.#executeIf(compareCreateRevision(key, createRevision), { type: 'deleteRange', key }, signal);
  }

  /** Returns the first waiter's key and the revision of the read. `kv` is null if the queue is empty. */
  async readHolder(
    name: Uint8Array,
    signal: AbortSignal,
  ): Promise<{ readonly kv: KeyValue | null; readonly revision: number }> {
    const request: RangeRequest = { ...queueRange(name), sortTarget: 'create', sortOrder: 'ascend', limit: 1 };
    const { kvs, header } = await executeRequest(this.#store, request, 'range', signal);
    return { kv: kvs[0] ?? null, revision: header.revision };
  }

  /** Resolves once the queue has changed after `revision`. */
  async waitForChange(name: Uint8Array, revision: number, signal: AbortSignal): Promise<void> {
    const { key, rangeEnd } = queueRange(name);
    await this.#waitForEvent({ from: key, to: rangeEnd }, revision, signal);
  }

  /**
   * Creates the client's key. If the key exists, it keeps its queue position. This step cannot be cancelled, because an
   * orphaned key would block the queue until its lease expires.
   */
  async #join(name: Uint8Array, requestedLease: LeaseId, value: Uint8Array): Promise<QueuedWaiter> {
    const lease = requestedLease === NO_LEASE ? await this.#grantLease() : requestedLease;
    const key = concatBytes([queueRange(name).key, utf8(BigInt.asUintN(64, lease).toString(16))]);
    const put: PutRequest = { type: 'put', key, value, lease, prevKv: true };
    const { header, prevKv } = await executeRequest(this.#store, put, 'put', NEVER_ABORTED);
    return {
      name,
      key,
      lease,
      createRevision: prevKv?.createRevision ?? header.revision,
      requestRevision: header.revision,
    };
  }

  /** Deletes the waiter's key, unless a newer request with the same lease has reused the key. */
  async #abandon({ key, requestRevision: modRevision }: QueuedWaiter): Promise<void> {
    const latestRequestGuard: Compare = { key, target: 'mod', result: 'equal', modRevision };
    for (let attempt = 0; attempt < MAX_LEAVE_ATTEMPTS; attempt++) {
      const deletion = this.#executeIf(latestRequestGuard, { type: 'deleteRange', key }, NEVER_ABORTED);
      if ((await deletion.catch(() => null)) !== null) return;
    }
  }

  async #grantLease(): Promise<LeaseId> {
    const request = this.#leases.buildGrantRequest(NO_LEASE, DEFAULT_LEASE_TTL_SECONDS);
    return (await executeRequest(this.#store, request, 'leaseGrant', NEVER_ABORTED)).lease.id;
  }

  /** Each waiter watches only its predecessor, so one deletion wakes one client (no thundering herd). */
  async #waitForPredecessors({ name, createRevision }: Waiter, signal: AbortSignal): Promise<void> {
    const predecessorQuery = {
      sortTarget: 'create',
      sortOrder: 'descend',
      limit: 1,
      maxCreateRevision: createRevision - 1,
    } as const;
    for (;;) {
      const { kvs, header } = await executeRequest(
        this.#store,
        { ...queueRange(name), ...predecessorQuery },
        'range',
        signal,
      );
      const [predecessor] = kvs;
      if (predecessor === undefined) return;
      const keys = { from: predecessor.key, to: upperBound(predecessor.key, undefined) };
      await this.#waitForEvent(keys, header.revision, signal, ['put']);
    }
  }

  async #waitForEvent(
    keys: KeyRange,
    revision: number,
    signal: AbortSignal,
    ignoredEventTypes: readonly 'put'[] = [],
  ): Promise<void> {
    let events: WatchedEvents | undefined;
    try {
      events = new WatchedEvents(
        this.#store.watches,
        { keys, fromRevision: revision + 1, without: ignoredEventTypes },
        signal,
      );
      await events.next();
    } catch (error) {
      // After a compaction, events may have been missed. Return normally, so that the caller reads the queue again.
      if (!(error instanceof CompactedError)) throw toEtcdError(error, signal);
    } finally {
      await events?.return();
    }
  }

  #executeIf(compare: Compare, operation: RequestOp, signal: AbortSignal): Promise<TxnResponse> {
    return executeRequest(
      this.#store,
      { type: 'txn', compare: [compare], success: [operation], failure: [] },
      'txn',
      signal,
    );
  }
}

function compareCreateRevision(key: Uint8Array, createRevision: number): Compare {
  return { key, target: 'create', result: 'equal', createRevision };
}

function queueRange(name: Uint8Array): { type: 'range'; key: Uint8Array; rangeEnd: Uint8Array } {
  // The range of all keys that begin with the name and a slash. In ASCII, `0` is the character after `/`.
  return { type: 'range', key: concatBytes([name, utf8('/')]), rangeEnd: concatBytes([name, utf8('0')]) };
}
