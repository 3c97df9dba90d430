/**
 * The queue behind etcd's locks and elections (etcd: client/v3/concurrency): keys below a common name, each attached to
 * its holder's lease. The holder of the oldest key has its turn until the key is deleted.
 */
import { utf8 } from '@polder/core';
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
} from '@polder/core/kv';
import type { LeaseOperations, Store } from '../../store/store.ts';
import { CompactedError, WatchedEvents } from '../../store/watched-events.ts';
import { answered } from './answered.ts';
import { storeError } from './errors.ts';

export interface Place {
  readonly name: Uint8Array;
  readonly key: Uint8Array;
  /** Creation revision of the key, which decides the position in the queue. */
  readonly createRevision: number;
  readonly lease: LeaseId;
}

/** A place, and the revision of the latest request for it. */
interface Asked extends Place {
  readonly askedAt: number;
}

/** TTL of the lease for clients that bring none. */
const TTL_SECONDS = 60;
const LEAVE_TIMEOUT_MS = 5_000;
/** Never aborted. */
const NEVER_ABORTED = new AbortController().signal;

export class Queue {
  readonly #store: Store;
  readonly #leases: LeaseOperations;

  constructor(store: Store, leases: LeaseOperations) {
    this.#store = store;
    this.#leases = leases;
  }

  /**
   * Joins the queue and waits for this client's turn. Resolves with null if its lease ends first. A client that gives
   * up leaves the queue.
   */
  async turn(name: Uint8Array, lease: LeaseId, value: Uint8Array, signal: AbortSignal): Promise<Place | null> {
    const place = await this.#join(name, lease, value);
    try {
      await this.#wait(place, signal);
      const { kvs } = await answered(this.#store, { type: 'range', key: place.key }, 'range', signal);
      return kvs[0]?.createRevision === place.createRevision ? place : null;
    } catch (error) {
      await this.#giveUp(place).catch(() => undefined);
      throw error;
    }
  }

  /** Changes the value of a place. Returns false if the place is gone. */
  async setValue(
    { key, createRevision, lease }: Omit<Place, 'name'>,
    value: Uint8Array,
    signal: AbortSignal,
  ): Promise<boolean> {
    const put: RequestOp = { type: 'put', key, value, lease };
    return (await this.#if(createdAt(key, createRevision), put, signal)).succeeded;
  }

  async leave({ key, createRevision }: Pick<Place, 'key' | 'createRevision'>, signal: AbortSignal): Promise<void> {
    await this.#if(createdAt(key, createRevision), { type: 'deleteRange', key }, signal);
  }

  /** Returns the first place, or null if the queue is empty, and the revision at which this was read. */
  async first(
    name: Uint8Array,
    signal: AbortSignal,
  ): Promise<{ readonly kv: KeyValue | null; readonly revision: number }> {
    const request: RangeRequest = { ...rangeOf(name), sortTarget: 'create', sortOrder: 'ascend', limit: 1 };
    const { kvs, header } = await answered(this.#store, request, 'range', signal);
    return { kv: kvs[0] ?? null, revision: header.revision };
  }

  /** Resolves once the queue has changed after that revision. */
  async changed(name: Uint8Array, revision: number, signal: AbortSignal): Promise<void> {
    const { key, rangeEnd } = rangeOf(name);
    await this.#changed({ from: key, to: rangeEnd }, revision, signal);
  }

  /**
   * Creates the client's key, or keeps its place if it has one. This step ignores the client's signal: an abandoned
   * place that nobody knows would block the queue until its lease ends.
   */
  async #join(name: Uint8Array, given: LeaseId, value: Uint8Array): Promise<Asked> {
    const lease = given === NO_LEASE ? await this.#grant() : given;
    const key = joined(rangeOf(name).key, utf8(BigInt.asUintN(64, lease).toString(16)));
    const put: PutRequest = { type: 'put', key, value, lease, prevKv: true };
    const { header, prevKv } = await answered(this.#store, put, 'put', NEVER_ABORTED);
    return { name, key, lease, createRevision: prevKv?.createRevision ?? header.revision, askedAt: header.revision };
  }

  /** Deletes the place, unless the same lease has asked for it again since. */
  async #giveUp({ key, askedAt }: Asked): Promise<void> {
    const isLast: Compare = { key, target: 'mod', result: 'equal', modRevision: askedAt };
    await this.#if(isLast, { type: 'deleteRange', key }, AbortSignal.timeout(LEAVE_TIMEOUT_MS));
  }

  async #grant(): Promise<LeaseId> {
    const request = this.#leases.grantRequest(NO_LEASE, TTL_SECONDS);
    return (await answered(this.#store, request, 'leaseGrant', NEVER_ABORTED)).lease.id;
  }

  /** Each client waits only for the one before it, so one deletion wakes one client. */
  async #wait({ name, createRevision }: Place, signal: AbortSignal): Promise<void> {
    const before = {
      sortTarget: 'create',
      sortOrder: 'descend',
      limit: 1,
      maxCreateRevision: createRevision - 1,
    } as const;
    for (;;) {
      const { kvs, header } = await answered(this.#store, { ...rangeOf(name), ...before }, 'range', signal);
      const [last] = kvs;
      if (last === undefined) return;
      const keys = { from: last.key, to: upperBound(last.key, undefined) };
      await this.#changed(keys, header.revision, signal, ['put']);
    }
  }

  async #changed(keys: KeyRange, revision: number, signal: AbortSignal, without: readonly 'put'[] = []): Promise<void> {
    let events: WatchedEvents | undefined;
    try {
      events = new WatchedEvents(this.#store.watches, { keys, fromRevision: revision + 1, without }, signal);
      await events.next();
    } catch (error) {
      // The queue may have changed, so the caller looks again.
      if (!(error instanceof CompactedError)) throw storeError(error, signal);
    } finally {
      await events?.return();
    }
  }

  #if(compare: Compare, then: RequestOp, signal: AbortSignal): Promise<TxnResponse> {
    return answered(this.#store, { type: 'txn', compare: [compare], success: [then], failure: [] }, 'txn', signal);
  }
}

function createdAt(key: Uint8Array, createRevision: number): Compare {
  return { key, target: 'create', result: 'equal', createRevision };
}

function rangeOf(name: Uint8Array): { type: 'range'; key: Uint8Array; rangeEnd: Uint8Array } {
  // The range of all keys that begin with the name and a slash.
  return { type: 'range', key: joined(name, utf8('/')), rangeEnd: joined(name, utf8('0')) };
}

function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(a.length + b.length);
  bytes.set(a);
  bytes.set(b, a.length);
  return bytes;
}
