/** The calls of every store, whatever leads to it. */
import { yieldToEventLoop } from '../support/clock.ts';
import { milliseconds } from '../support/duration.ts';
import { checkOptions } from '../support/options.ts';
import type { MemberOperation } from '../transport/in-process/embedded-member.ts';
import { toEntry, type WireEntry } from './entry.ts';
import { type KeyRange, Keyspace } from './keyspace.ts';
import {
  bytes,
  type Comparison,
  type Condition,
  checkParts,
  comparisonsOf,
  type KeySpan,
  keyBytes,
  NO_LEASE,
  type Operation,
  type Step,
  spanOf,
} from './operations.ts';
import type {
  BasicStore,
  Bytes,
  Change,
  Entry,
  GetResult,
  Lease,
  RangeResult,
  RequestOptions,
  Span,
  TxnResult,
} from './types.ts';

/** They take a few milliseconds. */
const ENTRIES_PER_TICK = 5_000;

/** `value` is what the field `target` is compared with. */
export type StoreComparison = KeyRange & Pick<Comparison, 'result' | 'target' | 'value'>;

export interface StoreTxn {
  readonly type: 'txn';
  readonly compare: readonly StoreComparison[];
  readonly success: readonly StoreRequest[];
  readonly failure: readonly StoreRequest[];
}

/** A call as transports get it: checked, and with the store's prefix in its keys. */
export type StoreRequest = MemberOperation | StoreTxn;

export interface RangeResponse {
  readonly kvs: readonly WireEntry[];
  readonly more: boolean;
  /** Of the whole range, whatever the limit. */
  readonly count: number | bigint;
}

export interface LeaseOptions {
  readonly ttlSeconds: number;
  readonly isRenewed: boolean;
}

/** Which fields have a meaning depends on the request. */
export interface StoreResponse extends RangeResponse {
  readonly revision: number;
  readonly deleted: number;
  readonly succeeded: boolean;
  /** One for each read in the transaction, nested or not. */
  readonly read: readonly RangeResponse[];
}

/**
 * What leads to a store: gRPC, JSON, or a member in the same process. It translates and repeats calls, but knows neither the program's
 * options nor the prefix. All its errors are `ClientError`s.
 */
export interface Transport {
  /** Aborted with the error for later calls when the transport is closed. */
  readonly closed: AbortSignal;
  /** Repeats a call that certainly had no effect until its time is up. `allowStale`: any member may answer a read by itself. */
  call(
    request: StoreRequest,
    options: RequestOptions & { readonly allowStale?: boolean | undefined },
  ): Promise<StoreResponse>;
  /** Without `from`, reports all changes after this call, even if its loop starts later. */
  watch(
    range: KeyRange,
    options: NonNullable<Parameters<BasicStore['watch']>[1]> & { readonly prefixBytes: number },
  ): AsyncIterable<Change>;
  /** The time since this call counts, not since its answer. When the transport is closed, the lease is lost, but not revoked. */
  lease(options: LeaseOptions): Promise<Lease>;
  close(): void;
}

/** Whether a call changes nothing, so that it may be repeated at any time. */
export function isRead(request: StoreRequest): boolean {
  if (request.type !== 'txn') return request.type === 'range';
  return [...request.success, ...request.failure].every(({ type }) => type === 'range');
}

export class TransportStore implements BasicStore {
  readonly #transport: Transport;
  readonly #keyspace: Keyspace;

  /** `prefix` is added to every key and hidden from the program. */
  constructor(transport: Transport, prefix = '') {
    this.#transport = transport;
    this.#keyspace = new Keyspace(prefix);
  }

  async get(key: Bytes, options: Parameters<BasicStore['get']>[1] = {}): Promise<GetResult> {
    const resolved = checkOptions('get', options, ['signal', 'timeout', 'revision', 'allowStale']);
    const { entries, revision } = await this.#read({ from: keyBytes(key), to: null }, resolved);
    return { entry: entries[0] ?? null, revision };
  }

  async range(span: Span, options: Parameters<BasicStore['range']>[1] = {}): Promise<RangeResult> {
    checkOptions('range', options, ['signal', 'timeout', 'revision', 'limit']);
    return this.#read(spanOf(span), options);
  }

  async put(key: Bytes, value: Bytes, options: Parameters<BasicStore['put']>[2] = {}): Promise<{ revision: number }> {
    checkOptions('put', options, ['signal', 'timeout', 'lease']);
    const lease = options.lease?.id ?? NO_LEASE;
    const request = { type: 'put', key: this.#keyspace.key(keyBytes(key)), value: bytes(value), lease } as const;
    const { revision } = await this.#transport.call(request, options);
    return { revision };
  }

  async delete(which: Bytes | Span, options: RequestOptions = {}): Promise<{ revision: number; deleted: number }> {
    checkOptions('delete', options, ['signal', 'timeout']);
    const request = { type: 'deleteRange', ...this.#keyspace.range(spanOf(which)) } as const;
    const { revision, deleted } = await this.#transport.call(request, options);
    return { revision, deleted };
  }

  async txn(
    when: readonly Condition[],
    then: readonly Operation[],
    otherwise: readonly Operation[] = [],
    options: RequestOptions = {},
  ): Promise<TxnResult> {
    checkParts(when, 'The first argument of txn', 'condition');
    checkParts(then, 'The second argument of txn', 'operation');
    checkParts(otherwise, 'The third argument of txn', 'operation');
    checkOptions('txn', options, ['signal', 'timeout']);
    const { succeeded, revision, read } = await this.#transport.call(this.#txn(when, then, otherwise), options);
    return {
      succeeded,
      revision,
      read: read.map(({ kvs, more, count }) => ({ entries: this.#entries(kvs), more, count: Number(count), revision })),
    };
  }

  watch(which: Bytes | Span, options: Parameters<BasicStore['watch']>[1] = {}): AsyncIterable<Change> {
    checkOptions('watch', options, ['signal', 'from', 'previous', 'isBackground']);
    const { prefixBytes } = this.#keyspace;
    return this.#transport.watch(this.#keyspace.range(spanOf(which)), { ...options, prefixBytes });
  }

  async lease(options: Parameters<BasicStore['lease']>[0]): Promise<Lease> {
    checkOptions('lease', options, ['ttl', 'isRenewed']);
    const ttlSeconds = Math.max(1, Math.ceil(milliseconds(options.ttl, 'The option ttl of lease') / 1_000));
    return this.#transport.lease({ ttlSeconds, isRenewed: options.isRenewed ?? true });
  }

  async close(): Promise<void> {
    this.#transport.close();
  }

  async #read(
    span: KeySpan,
    {
      revision,
      limit,
      ...options
    }: NonNullable<Parameters<BasicStore['get']>[1]> & { readonly limit?: number | undefined },
  ): Promise<RangeResult> {
    const answer = await this.#transport.call(
      {
        type: 'range',
        ...this.#keyspace.range(span),
        ...(revision === undefined ? {} : { revision }),
        ...(limit === undefined ? {} : { limit }),
      },
      options,
    );
    const { kvs, more, count } = answer;
    const entries = this.#entries(kvs.length <= ENTRIES_PER_TICK ? kvs : kvs.slice(0, ENTRIES_PER_TICK));
    // Lets the program do other work meanwhile: a million entries take half a second.
    while (entries.length < kvs.length) {
      await yieldToEventLoop();
      for (const entry of this.#entries(kvs.slice(entries.length, entries.length + ENTRIES_PER_TICK)))
        entries.push(entry);
    }
    return { entries, more, count: Number(count), revision: answer.revision };
  }

  #entries(kvs: readonly WireEntry[]): Entry[] {
    return kvs.map((kv) => toEntry(kv, this.#keyspace.prefixBytes));
  }

  #txn(when: readonly Condition[], then: readonly Operation[], otherwise: readonly Operation[]): StoreTxn {
    return {
      type: 'txn',
      compare: when.flatMap(comparisonsOf).map((comparison) => this.#comparison(comparison)),
      success: then.map((operation) => this.#operation(operation as Step)),
      failure: otherwise.map((operation) => this.#operation(operation as Step)),
    };
  }

  #operation(step: Step): StoreRequest {
    if (step.type === 'put') {
      const { key, value, lease } = step;
      return { type: 'put', key: this.#keyspace.key(key), value, lease };
    }
    if (step.type === 'txn') return this.#txn(step.when, step.success, step.failure);
    if (step.type === 'delete') return { type: 'deleteRange', ...this.#keyspace.range(step.span) };
    return { type: 'range', ...this.#keyspace.range(step.span), ...step.limits };
  }

  #comparison({ span, result, target, value }: Comparison): StoreComparison {
    return { ...this.#keyspace.range(span), result, target, value };
  }
}
