/** Implements the primitives of a store on top of any transport. */
import { yieldToEventLoop } from '../support/clock.ts';
import { withUnitToMs } from '../support/duration.ts';
import { ClientError } from '../support/error.ts';
import { checkOptions } from '../support/options.ts';
import type { RequestLimits } from '../support/request-limits.ts';
import type { MemberOperation } from './embedded-member.ts';
import { toEntry, type WireEntry } from './entry.ts';
import { type KeyRange, Keyspace } from './keyspace.ts';
import {
  bytes,
  type Comparison,
  type Condition,
  checkTxnArgument,
  comparisonsOf,
  type KeySpan,
  keyBytes,
  NO_LEASE,
  type Operation,
  ownBytes,
  type Step,
  spanOf,
} from './operations.ts';
import { isPage, PAGE_VALIDATORS, spanAfterCursor, toRangeResult } from './pages.ts';
import { explainTooLarge } from './too-large.ts';
import type {
  BasicStore,
  Bytes,
  Change,
  Entry,
  GetResult,
  Lease,
  PageOptions,
  RangePage,
  RangeResult,
  RequestOptions,
  Span,
  TxnResult,
} from './types.ts';

/** The number of entries converted per event-loop iteration. One such batch takes a few milliseconds. */
const ENTRIES_PER_TICK = 5_000;

/** A comparison in the form passed to transports. The entry field named by `target` is compared with `value`. */
export type StoreComparison = KeyRange & Pick<Comparison, 'result' | 'target' | 'value'>;

export interface StoreTxn {
  readonly type: 'txn';
  readonly compare: readonly StoreComparison[];
  readonly success: readonly StoreRequest[];
  readonly failure: readonly StoreRequest[];
}

/** A request in the form passed to transports: already validated, and with the store's prefix added to its keys. */
export type StoreRequest = MemberOperation | StoreTxn;

export interface RangeResponse {
  readonly kvs: readonly WireEntry[];
  readonly more: boolean;
  /** Number of keys in the whole range, regardless of the limit. */
  readonly count: number | bigint;
}

export interface LeaseOptions {
  readonly ttlSeconds: number;
  readonly keepAlive: boolean;
}

/** The response to any request. The type of the request determines which fields are meaningful. */
export interface StoreResponse extends RangeResponse {
  readonly revision: number;
  readonly deleted: number;
  readonly succeeded: boolean;
  /** One result for each read in the transaction, including nested ones. */
  readonly readResults: readonly RangeResponse[];
}

/**
 * Carries requests to a store: over gRPC, over JSON, or to an in-process member. A transport encodes and retries
 * requests, but neither validates options nor applies the prefix. All its errors are `ClientError`s.
 */
export interface Transport {
  /** Aborted when the transport is closed. Its reason is the error that later calls throw. */
  readonly closeSignal: AbortSignal;
  /** Whether `call` reads a request's bytes only before it returns, so that a large value needs no copy. */
  readonly encodesAtOnce: boolean;
  /** Why the transport has no connection, if it has none. */
  readonly connectFailure?: Error | null;
  /** Sends a request. Failures that are known to have had no effect are retried until the timeout. */
  call(
    request: StoreRequest,
    options: RequestOptions & { readonly allowStale?: boolean | undefined },
  ): Promise<StoreResponse>;
  /** Returns the limits that the server has reported with a `TooLarge` error, if any. */
  findLimits?(error: ClientError): RequestLimits | undefined;
  /** Without `from`, yields all changes after this call, even if iteration starts later. */
  watch(
    range: KeyRange,
    options: NonNullable<Parameters<BasicStore['watch']>[1]> & { readonly prefixBytes: number },
  ): AsyncIterable<Change>;
  /**
   * Grants a lease whose TTL counts from the request, not from the response. Closing the transport marks the lease as
   * lost, but does not revoke it.
   */
  lease(options: LeaseOptions): Promise<Lease>;
  close(): void;
}

/** Whether a request is read-only, and therefore always safe to retry. */
export function isRead(request: StoreRequest): boolean {
  if (request.type !== 'txn') return request.type === 'range';
  return [...request.success, ...request.failure].every(({ type }) => type === 'range');
}

export class TransportStore implements BasicStore {
  readonly #transport: Transport;
  readonly #keyspace: Keyspace;

  /** `prefix` is prepended to the keys in requests, and stripped from the keys in results. */
  constructor(transport: Transport, prefix = '') {
    this.#transport = transport;
    this.#keyspace = new Keyspace(prefix);
  }

  /** Returns why `store` has no connection, or null. */
  static findConnectFailure(store: BasicStore): Error | null {
    return (#transport in store && store.#transport.connectFailure) || null;
  }

  async get(key: Bytes, options: Parameters<BasicStore['get']>[1] = {}): Promise<GetResult> {
    checkOptions('get', options, ['signal', 'timeout', 'revision', 'allowStale']);
    const { entries, revision } = await this.#read({ from: keyBytes(key), to: null }, options);
    return { entry: entries[0] ?? null, revision };
  }

  async range(span: Span, options: PageOptions = {}): Promise<RangeResult & RangePage> {
    checkOptions('range', options, ['signal', 'timeout', 'revision', 'limit'], PAGE_VALIDATORS);
    // The caller may reuse its options while the request is in flight.
    options = { ...options };
    return toRangeResult(await this.#read(spanAfterCursor(spanOf(span), options), options), options);
  }

  async put(key: Bytes, value: Bytes, options: Parameters<BasicStore['put']>[2] = {}): Promise<{ revision: number }> {
    checkOptions('put', options, ['signal', 'timeout', 'lease']);
    const lease = options.lease?.id ?? NO_LEASE;
    const fullKey = this.#keyspace.prefixKey(keyBytes(key));
    const valueBytes = this.#transport.encodesAtOnce ? bytes(value) : ownBytes(value);
    const request = { type: 'put', key: fullKey, value: valueBytes, lease } as const;
    const { revision } = await this.#transport.call(request, options);
    return { revision };
  }

  async delete(keyOrSpan: Bytes | Span, options: RequestOptions = {}): Promise<{ revision: number; deleted: number }> {
    checkOptions('delete', options, ['signal', 'timeout']);
    const request = { type: 'deleteRange', ...this.#keyspace.prefixRange(spanOf(keyOrSpan)) } as const;
    const { revision, deleted } = await this.#transport.call(request, options);
    return { revision, deleted };
  }

  async txn(
    when: readonly Condition[],
    then: readonly Operation[],
    otherwise: readonly Operation[] = [],
    options: RequestOptions = {},
  ): Promise<TxnResult> {
    checkTxnArgument(when, 'The first argument of txn', 'condition');
    checkTxnArgument(then, 'The second argument of txn', 'operation');
    checkTxnArgument(otherwise, 'The third argument of txn', 'operation');
    checkOptions('txn', options, ['signal', 'timeout']);
    const request = this.#toTxnRequest(when, then, otherwise);
    let response: StoreResponse;
    try {
      response = await this.#transport.call(request, options);
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'TooLarge') throw error;
      throw explainTooLarge(error, request, this.#transport.findLimits?.(error));
    }
    const { succeeded, revision, readResults } = response;
    return {
      succeeded,
      revision,
      read: readResults.map(({ kvs, more, count }) => ({
        entries: this.#toEntries(kvs),
        more,
        count: Number(count),
        revision,
      })),
    };
  }

  watch(keyOrSpan: Bytes | Span, options: Parameters<BasicStore['watch']>[1] = {}): AsyncIterable<Change> {
    checkOptions('watch', options, ['signal', 'from', 'previous', 'isBackground']);
    const { prefixBytes } = this.#keyspace;
    return this.#transport.watch(this.#keyspace.prefixRange(spanOf(keyOrSpan)), { ...options, prefixBytes });
  }

  async lease(options: Parameters<BasicStore['lease']>[0]): Promise<Lease> {
    checkOptions('lease', options, ['ttl', 'keepAlive']);
    const { keepAlive = true } = options;
    const ttlSeconds = Math.max(1, Math.ceil(withUnitToMs(options.ttl, 'The option ttl of lease') / 1_000));
    return this.#transport.lease({ ttlSeconds, keepAlive });
  }

  async close(): Promise<void> {
    this.#transport.close();
  }

  async #read(
    span: KeySpan,
    { revision, limit, ...options }: NonNullable<Parameters<BasicStore['get']>[1]> & PageOptions,
  ): Promise<RangeResult> {
    const response = await this.#transport.call(
      {
        type: 'range',
        ...this.#keyspace.prefixRange(span),
        ...(revision === undefined ? {} : { revision }),
        ...(limit === undefined ? {} : { limit }),
        ...(options.order === 'descending' ? { sortOrder: 'descend' } : {}),
        ...(isPage(options) ? { skipCount: true } : {}),
      },
      options,
    );
    const { kvs, more, count } = response;
    const entries = this.#toEntries(kvs.length <= ENTRIES_PER_TICK ? kvs : kvs.slice(0, ENTRIES_PER_TICK));
    // Converting a million entries takes half a second, so yield to other tasks between batches.
    while (entries.length < kvs.length) {
      await yieldToEventLoop();
      for (const entry of this.#toEntries(kvs.slice(entries.length, entries.length + ENTRIES_PER_TICK)))
        entries.push(entry);
    }
    return { entries, more, count: Number(count), revision: response.revision };
  }

  #toEntries(kvs: readonly WireEntry[]): Entry[] {
    return kvs.map((kv) => toEntry(kv, this.#keyspace.prefixBytes));
  }

  #toTxnRequest(when: readonly Condition[], then: readonly Operation[], otherwise: readonly Operation[]): StoreTxn {
    return {
      type: 'txn',
      compare: when.flatMap(comparisonsOf).map((comparison) => this.#toStoreComparison(comparison)),
      success: then.map((operation) => this.#toRequest(operation as Step)),
      failure: otherwise.map((operation) => this.#toRequest(operation as Step)),
    };
  }

  #toRequest(step: Step): StoreRequest {
    if (step.type === 'put') {
      const { key, value, lease } = step;
      return { type: 'put', key: this.#keyspace.prefixKey(key), value, lease };
    }
    if (step.type === 'txn') return this.#toTxnRequest(step.when, step.success, step.failure);
    if (step.type === 'delete') return { type: 'deleteRange', ...this.#keyspace.prefixRange(step.span) };
    return { type: 'range', ...this.#keyspace.prefixRange(step.span), ...step.limits };
  }

  #toStoreComparison({ span, result, target, value }: Comparison): StoreComparison {
    return { ...this.#keyspace.prefixRange(span), result, target, value };
  }
}
