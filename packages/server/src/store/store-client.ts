import { Moment } from '@polder/client/internal/lease';
import {
  type DeleteRangeRequest,
  decodeKvRequest,
  encodeKvRequest,
  type KeyValue,
  type KvRequest,
  type KvResult,
  type LeaseId,
  NO_LEASE,
  type PutRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  upperBound,
} from '@polder/core/kv/internal';
import { COUNT, checkArgument, OBJECT } from '../base/arguments.ts';
import { type Clock } from '../base/clock.ts';
import { deepClone, isUint8Array } from '../base/deep-clone.ts';
import { withTimeoutMs } from '../base/duration.ts';
import type { CallOptions, ProposeOptions } from '../host/calls.ts';
import type { CatchUp } from '../host/catch-up.ts';
import { HostedMember } from '../host/hosted-member.ts';
import { checkRequest, unwrapResponse } from './kv-errors.ts';
import {
  type Bytes,
  type LeaseReference,
  type RangeInput,
  type Span,
  type TxnInput,
  toBytes,
  toKeyRange,
  toLeaseId,
  toRangeRequest,
  toTxnRequest,
} from './kv-requests.ts';
import { LeaderlessNotifier } from './leaderless-notifier.ts';
import { HeldLease } from './lease/held-lease.ts';
import type { LeaseKeeper } from './lease/lease-keeper.ts';
import { readWholeRange } from './long-reads.ts';
import type { KvHost, MemberStore } from './member-store.ts';
import type { StoreResponse } from './store.ts';
import {
  BYTES,
  GET_OPTIONS,
  GRANT_OPTIONS,
  KEEP_ALIVE_OPTIONS,
  KEY_OR_SPAN,
  PUT_OPTIONS,
  RANGE_OPTIONS,
  READ_OPTIONS,
  SPAN,
  TRANSACTION,
  WATCH_OPTIONS,
  WRITE_OPTIONS,
} from './validators.ts';
import { WatchedEvents } from './watched-events.ts';

export interface ReadOptions extends CallOptions {
  /** Read this member's own state, which may be stale. Default: a linearizable read. */
  readonly local?: boolean;
}

export interface WriteOptions extends ProposeOptions {
  /** Also return the previous value. */
  readonly previous?: boolean;
}

export interface PutOptions extends WriteOptions {
  /**
   * Attach the key to this lease, so that the key is deleted when the lease ends. By default the key is detached from
   * any lease.
   */
  readonly lease?: LeaseId | LeaseReference;
}

export interface GrantOptions {
  /** TTL in whole seconds: how long the lease lives after its last renewal. */
  readonly ttlSeconds: number;
}

export interface WatchInput {
  /**
   * Revision of the first event: a future revision, or a past revision that has not been compacted. Default: the next
   * revision.
   */
  readonly fromRevision?: number;
  /** Add the previous value to each event. */
  readonly previous?: boolean;
  /** Ends the watch with `Aborted`. */
  readonly signal?: AbortSignal;
  /**
   * Called with true when the watch stalls because its member has had no leader for a few seconds, and with false once
   * a leader is known again. If the callback throws, the watch throws that error.
   */
  readonly onWaiting?: (isWaiting: boolean) => void;
}

export interface PutResult {
  /** The store revision that this put created. */
  readonly revision: number;
  /** The previous key-value pair, or null if the key was new or the `previous` option was not set. */
  readonly previous: KeyValue | null;
}

export interface DeleteResult {
  readonly revision: number;
  /** Number of deleted keys. */
  readonly deleted: number;
  /** The deleted key-value pairs. Empty unless the `previous` option was set. */
  readonly previous: readonly KeyValue[];
}

export interface RangeResult extends Omit<RangeResponse, 'type' | 'header'> {
  readonly revision: number;
}

export interface TxnResult {
  readonly revision: number;
  /** Whether the transaction's `success` branch was executed, rather than its `failure` branch. */
  readonly succeeded: boolean;
  /** Responses of the executed operations, in order. */
  readonly responses: readonly ResponseOp[];
}

/** The replicated store for code in the same process: etcd's data model without a socket. */
export class StoreClient extends HostedMember {
  readonly #store: MemberStore;
  readonly #leases: LeaseKeeper;
  readonly #clock: Clock;
  readonly #catchUp: CatchUp;

  constructor(host: KvHost, store: MemberStore, leases: LeaseKeeper) {
    super(host);
    this.#clock = host.options.clock;
    this.#catchUp = host.catchUp;
    this.#store = store;
    this.#leases = leases;
  }

  async put(key: Bytes, value: Bytes, options: PutOptions = {}): Promise<PutResult> {
    const { result } = await this.#proposeOnceCaughtUp(toPutRequest(key, value, options), options);
    const { header, prevKv } = unwrapResponse(result, 'put');
    return { revision: header.revision, previous: prevKv === null ? null : deepClone(prevKv) };
  }

  /** Resolves with null if the key does not exist. Use `range` to also get the store's revision. */
  async get(key: Bytes, options: ReadOptions & Pick<RangeInput, 'revision'> = {}): Promise<KeyValue | null> {
    checkArgument(BYTES, key, 'key');
    checkArgument(GET_OPTIONS, options, 'options');
    const request = toRangeRequest({ key: toBytes(key) }, options);
    return unwrapResponse(await this.#read(request, options), 'range').kvs[0] ?? null;
  }

  async range(span: Span, options: ReadOptions & RangeInput = {}): Promise<RangeResult> {
    checkArgument(SPAN, span, 'span');
    checkArgument(RANGE_OPTIONS, options, 'options');
    const response = unwrapResponse(await this.#read(toRangeRequest(toKeyRange(span), options), options), 'range');
    const { kvs, more, count, header } = response;
    return { kvs, more, count, revision: header.revision };
  }

  async delete(keyOrSpan: Bytes | Span, options: WriteOptions = {}): Promise<DeleteResult> {
    const result = await this.#propose(toDeleteRequest(keyOrSpan, options), options);
    const { header, deleted, prevKvs } = unwrapResponse(result, 'deleteRange');
    return { revision: header.revision, deleted, previous: prevKvs };
  }

  async txn(input: TxnInput, options: ProposeOptions = {}): Promise<TxnResult> {
    checkArgument(TRANSACTION, input, 'transaction');
    const { header, succeeded, responses } = unwrapResponse(await this.propose(toTxnRequest(input), options), 'txn');
    return { revision: header.revision, succeeded, responses };
  }

  /** Removes the history before this revision. Older revisions can then no longer be read. */
  async compact(revision: number, options: ProposeOptions = {}): Promise<void> {
    checkArgument(COUNT, revision, 'revision');
    unwrapResponse(await this.propose({ type: 'compact', revision }, options), 'compact');
  }

  /**
   * Grants a lease and renews it until it is closed: `await using lease = await member.grantLease({ ttlSeconds: 10 })`.
   * Attach keys with `put(key, value, { lease })`.
   */
  async grantLease(grant: GrantOptions, options: ProposeOptions = {}): Promise<HeldLease> {
    checkArgument(GRANT_OPTIONS, grant, 'grant');
    const requestedAt = new Moment();
    const request = this.#leases.buildGrantRequest(NO_LEASE, Math.ceil(grant.ttlSeconds));
    const { lease } = unwrapResponse(await this.propose(request, options), 'leaseGrant');
    const revoke = () => this.propose({ type: 'leaseRevoke', id: lease.id }, {});
    return new HeldLease(lease, requestedAt, this.#leases, revoke);
  }

  /**
   * Renews a lease that was granted through `propose`. Resolves with its TTL in seconds, or 0 if there is no such
   * lease. Leases from `grantLease` are renewed automatically.
   */
  async keepAlive(lease: LeaseId | LeaseReference, options: CallOptions = {}): Promise<number> {
    checkArgument(OBJECT, options, 'options', 'member.keepAlive(lease, { timeoutMs: 1000 })');
    checkArgument(KEEP_ALIVE_OPTIONS, { lease, ...options }, 'options');
    return this.#leases.keepAlive(toLeaseId(lease), withTimeoutMs(options));
  }

  /**
   * Yields every change to one or more keys, in the order in which this member applies the changes. Iterate over the
   * result with `for await`. The watch starts with this call, and ends when the loop exits. Throws `Compacted` (with
   * the revision from which to resume), `Aborted` and `Stopped`.
   */
  watch(keyOrSpan: Bytes | Span, options: WatchInput = {}): WatchedEvents {
    checkArgument(KEY_OR_SPAN, keyOrSpan, 'keyOrSpan');
    checkArgument(WATCH_OPTIONS, options, 'options');
    const { fromRevision = 0, previous = false, signal, onWaiting } = options;
    const range = toRange(keyOrSpan);
    checkRequest({ type: 'range', ...range });
    const keys = deepClone({ from: range.key, to: upperBound(range.key, range.rangeEnd) });
    const hasLeader = (): boolean => this.#store.status().leader !== 0;
    const notifier = onWaiting === undefined ? undefined : new LeaderlessNotifier(this.#clock, hasLeader, onWaiting);
    const watchOptions = { keys, fromRevision, withPrevious: previous };
    return new WatchedEvents(this.#store.watches, watchOptions, signal, notifier, this.#catchUp);
  }

  /** Executes a raw etcd-style request. */
  async propose(request: KvRequest, options: ProposeOptions): Promise<KvResult> {
    checkArgument(WRITE_OPTIONS, options, 'options');
    return this.#propose(request, options);
  }

  async read(request: RequestOp, options: ReadOptions): Promise<KvResult> {
    checkArgument(READ_OPTIONS, options, 'options');
    return this.#read(request, options);
  }

  async #propose(request: KvRequest, options: ProposeOptions): Promise<KvResult> {
    return deepClone((await this.#proposeOnceCaughtUp(request, options)).result);
  }

  /**
   * Proposes a request once the member has caught up. A new watch does not begin reading until then, so writes must
   * wait too. Otherwise a watch could miss a write issued after the `watch` call.
   */
  async #proposeOnceCaughtUp(request: KvRequest, options: ProposeOptions): Promise<StoreResponse> {
    options = withTimeoutMs(options);
    if (!this.#catchUp.isBehind) return this.#store.propose(request, options);
    const deadlineMs = this.#clock.nowMs() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
    // Copy the request, because the caller may reuse its buffers during the wait.
    const copy = decodeKvRequest(encodeKvRequest(request));
    await this.#store.readBarrier(options);
    const remainingTimeout = options.timeoutMs === undefined ? {} : { timeoutMs: deadlineMs - this.#clock.nowMs() };
    return this.#store.propose(copy, { ...options, ...remainingTimeout });
  }

  async #read(request: RequestOp, options: ReadOptions): Promise<KvResult> {
    const { local = false, ...callOptions } = withTimeoutMs(options);
    // The encode/decode round trip copies the request, whose bytes the caller may reuse. It also rejects fields of the
    // wrong type before they can crash the member.
    let copy = decodeKvRequest(encodeKvRequest(request));
    // The encoding omits `skipCount`.
    if (request.type === 'range' && request.skipCount === true) copy = { ...(copy as typeof request), skipCount: true };
    if (local && !this.#catchUp.isDone) await this.#catchUp.wait(callOptions);
    const { result } = await this.#store.startRead(copy, { ...callOptions, serializable: local });
    return result.type === 'long' ? readWholeRange(result, callOptions, deepClone) : deepClone(result);
  }
}

export function toPutRequest(key: Bytes, value: Bytes, options: PutOptions = {}): PutRequest {
  checkArgument(BYTES, key, 'key');
  checkArgument(BYTES, value, 'value');
  checkArgument(PUT_OPTIONS, options, 'options');
  const { previous = false, lease } = options;
  const put = { type: 'put', key: toBytes(key), value: toBytes(value), prevKv: previous } as const;
  return lease === undefined ? put : { ...put, lease: toLeaseId(lease) };
}

export function toDeleteRequest(keyOrSpan: Bytes | Span, options: WriteOptions = {}): DeleteRangeRequest {
  checkArgument(KEY_OR_SPAN, keyOrSpan, 'keyOrSpan');
  checkArgument(WRITE_OPTIONS, options, 'options');
  return { type: 'deleteRange', ...toRange(keyOrSpan), prevKv: options.previous ?? false };
}

function toRange(keyOrSpan: Bytes | Span): { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array } {
  return typeof keyOrSpan === 'string' || isUint8Array(keyOrSpan) ? { key: toBytes(keyOrSpan) } : toKeyRange(keyOrSpan);
}
