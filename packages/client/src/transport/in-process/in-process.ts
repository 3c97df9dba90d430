/** A store that calls a member in the same process directly, without a server or a port. */

import {
  isRead,
  type LeaseOptions,
  type StoreComparison,
  type StoreRequest,
  type StoreResponse,
  type Transport,
  TransportStore,
} from '../../store/basic-store.ts';
import type {
  EmbeddedMember,
  MemberComparison,
  MemberEvent,
  MemberOperation,
  MemberRequest,
  MemberResponse,
  MemberResult,
  MemberTxn,
} from '../../store/embedded-member.ts';
import { toChange } from '../../store/entry.ts';
import type { KeyRange } from '../../store/keyspace.ts';
import { requestLease } from '../../store/lease.ts';
import type { BasicStore, Change, Lease, RequestOptions } from '../../store/types.ts';
import { Backoff, type BackoffPolicy } from '../../support/backoff.ts';
import { type Clock, Moment, systemClock } from '../../support/clock.ts';
import { toMilliseconds } from '../../support/duration.ts';
import { ClientError, type ErrorCode, type Outcome, storeClosedError } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import type { RequestLimits } from '../../support/request-limits.ts';

const TIMEOUT_MS = 5_000;
const BACKOFF: BackoffPolicy = { initialMs: 25, maxMs: 100 };

export interface EmbeddedStoreOptions {
  /** A namespace: it is prepended to every key that is sent, and stripped from every key that is returned. */
  readonly prefix?: string | undefined;
  readonly clock?: Clock | undefined;
}

/** Like `inProcess`, but without the recipes (locks, elections, queues and so on). Tests can inject a clock. */
export function embeddedStore(
  member: EmbeddedMember,
  { prefix, clock = systemClock }: EmbeddedStoreOptions = {},
): BasicStore {
  return new TransportStore(new MemberTransport(member, clock), prefix);
}

interface CallLimits {
  readonly signal?: AbortSignal;
  readonly timeoutMs: number;
}

/** A transport that calls the member's methods directly. */
export class MemberTransport implements Transport {
  /** The member encodes the request again for each attempt. */
  readonly encodesAtOnce = false;
  readonly #member: EmbeddedMember;
  readonly #clock: Clock;
  readonly #closeController = new AbortController();

  constructor(member: EmbeddedMember, clock: Clock) {
    this.#member = member;
    this.#clock = clock;
  }

  get closeSignal(): AbortSignal {
    return this.#closeController.signal;
  }

  call(
    request: StoreRequest,
    { signal, timeout, allowStale = false }: RequestOptions & { readonly allowStale?: boolean | undefined },
  ): Promise<StoreResponse> {
    const memberRequest = toMemberRequest(request);
    if (!isRead(request))
      return this.#callWithRetries('write', { signal, timeout }, this.#createProposer(memberRequest), toStoreResponse);
    const read = (limits: CallLimits): Promise<MemberResult> =>
      this.#member.read(memberRequest as MemberOperation, allowStale ? { ...limits, local: true } : limits);
    return this.#callWithRetries('read', { signal, timeout }, read, toStoreResponse);
  }

  findLimits({ cause }: ClientError): RequestLimits | undefined {
    return (cause as { readonly limits?: RequestLimits } | undefined)?.limits;
  }

  watch(
    { key, rangeEnd }: KeyRange,
    { from, previous, signal, prefixBytes }: Parameters<Transport['watch']>[1],
  ): AsyncIterable<Change> {
    const watchController = new LinkedController(this.#closeController.signal, signal);
    if (watchController.signal.aborted) return this.#toChanges([], prefixBytes, watchController, signal);
    try {
      // The watch opens now, not when iteration starts, so that no change after this call is missed.
      const events = this.#member.watch(toWatchTarget(key, rangeEnd), {
        signal: watchController.signal,
        ...(from === undefined ? {} : { fromRevision: from }),
        ...(previous === undefined ? {} : { previous }),
      });
      return this.#toChanges(events, prefixBytes, watchController, signal);
    } catch (error) {
      watchController.release();
      throw toClientError(error, 'read');
    }
  }

  lease({ ttlSeconds, keepAlive }: LeaseOptions): Promise<Lease> {
    const member = this.#member;
    const clock = this.#clock;
    return requestLease({ clock, keepAlive, signal: this.closeSignal }, async () => {
      const id =
        BigInt(Math.floor(clock.random() * 2 ** 31)) * 2n ** 32n + BigInt(Math.floor(clock.random() * 2 ** 32));
      const propose = this.#createProposer({ type: 'leaseGrant', id, ttlSeconds });
      const { lease } = await this.#callWithRetries('write', {}, propose, (response) => response);
      return {
        id,
        ttlMs: (lease?.ttlSeconds ?? ttlSeconds) * 1_000,
        renew: async (signal) => (await member.keepAlive(id, { signal })) * 1_000,
        revoke: async (signal) => {
          const result = await member.propose({ type: 'leaseRevoke', id }, { signal });
          if (result.type === 'error' && result.code !== 'leaseNotFound') throw rejectionError(result.code);
        },
      };
    });
  }

  close(): void {
    this.#closeController.abort(storeClosedError());
  }

  #createProposer(request: MemberRequest): (limits: CallLimits) => Promise<MemberResult> {
    return (limits) => this.#member.propose(request, limits);
  }

  /** Retries requests that certainly had no effect, until the timeout expires. */
  async #callWithRetries<Result>(
    type: 'read' | 'write',
    { signal, timeout = TIMEOUT_MS }: RequestOptions,
    attempt: (limits: CallLimits) => Promise<MemberResult>,
    convert: (response: MemberResponse) => Result,
  ): Promise<Result> {
    const timeoutMs = toMilliseconds(timeout, 'The option timeout');
    const startedAt = new Moment(this.#clock);
    const backoff = new Backoff(this.#clock, BACKOFF);
    for (;;) {
      if (this.#closeController.signal.aborted) throw storeClosedError();
      const remainingMs = Math.max(0, timeoutMs - startedAt.elapsedMs());
      try {
        const result = await attempt({ timeoutMs: remainingMs, ...(signal === undefined ? {} : { signal }) });
        if (result.type === 'ok') return convert(result.response);
        throw rejectionError(result.code);
      } catch (cause) {
        const error = toClientError(cause, type);
        const isRetryable =
          error.outcome === 'notApplied' && (error.code === 'NoLeader' || error.code === 'TooManyRequests');
        const leftMs = timeoutMs - startedAt.elapsedMs();
        const waitMs =
          error.code === 'TooManyRequests'
            ? backoff.nextOverloadDelayMs(remainingMs - leftMs, leftMs)
            : backoff.nextDelayMs();
        if (!isRetryable || waitMs >= leftMs) throw error;
        await this.#clock.sleep(waitMs, signal);
        if (signal?.aborted === true)
          throw new ClientError('Aborted', 'notApplied', 'The call was aborted.', { cause: signal.reason });
      }
    }
  }

  async *#toChanges(
    events: AsyncIterable<MemberEvent> | readonly [],
    prefixBytes: number,
    watchController: LinkedController,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Change, void, void> {
    try {
      for await (const event of events) {
        yield toChange(event, prefixBytes);
        if (watchController.signal.aborted) break;
      }
    } catch (error) {
      if (!watchController.signal.aborted) throw toClientError(error, 'read');
    } finally {
      watchController.release();
    }
    // If the caller aborted, the iteration ends normally. If the store was closed, the iteration throws, so that
    // changes are not missed silently.
    if (signal?.aborted !== true && this.#closeController.signal.aborted) throw storeClosedError();
  }
}

// ── conversions ───────────────────────────────────────────────────────────────────────────────────────────────

function toMemberRequest(request: StoreRequest): MemberOperation | MemberTxn {
  if (request.type !== 'txn') return request;
  const { type, compare, success, failure } = request;
  return {
    type,
    compare: compare.map(toMemberComparison),
    success: success.map(toMemberRequest),
    failure: failure.map(toMemberRequest),
  };
}

const FIELD_BY_TARGET = {
  version: 'version',
  create: 'createRevision',
  mod: 'modRevision',
  lease: 'lease',
  value: 'value',
} as const;

function toMemberComparison({ value, ...comparison }: StoreComparison): MemberComparison {
  return { ...comparison, [FIELD_BY_TARGET[comparison.target]]: value } as unknown as MemberComparison;
}

const EMPTY_LIST: readonly never[] = [];

function toStoreResponse(response: MemberResponse): StoreResponse {
  const {
    header,
    kvs = EMPTY_LIST,
    more = false,
    count = 0,
    deleted = 0,
    succeeded = false,
    responses = EMPTY_LIST,
  } = response;
  const readResults = responses.length === 0 ? EMPTY_LIST : responses.flatMap(collectRanges).map(toStoreResponse);
  return { revision: header.revision, kvs, more, count, deleted, succeeded, readResults };
}

function collectRanges(response: MemberResponse & { readonly type: string }): readonly MemberResponse[] {
  return response.type === 'range' ? [response] : (response.responses ?? EMPTY_LIST).flatMap(collectRanges);
}

/** Converts an etcd key range to the argument of `EmbeddedMember.watch`. */
function toWatchTarget(from: Uint8Array, to: Uint8Array): Parameters<EmbeddedMember['watch']>[0] {
  if (to.length === 0) return from;
  return to.length === 1 && to[0] === 0 ? { from } : { from, to };
}

// ── errors ────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Maps the member's error codes to the client's. The member capitalizes a code when it throws it (`NoSpace`), but not
 * when it returns it in a result (`noSpace`). The keys here use the second form.
 */
const CLIENT_ERROR_CODES: Readonly<Record<string, ErrorCode>> = {
  timeout: 'Timeout',
  aborted: 'Aborted',
  noLeader: 'NoLeader',
  notApplied: 'NoLeader',
  notLeader: 'NoLeader',
  tooManyRequests: 'TooManyRequests',
  tooManyWatches: 'TooManyRequests',
  noSpace: 'NoSpace',
  corruptCluster: 'CorruptCluster',
  // The member is about to repair its store, and reports `NoLeader` from then on.
  corruptStore: 'NoLeader',
  stopped: 'Closed',
  unknown: 'Unknown',
  compacted: 'Compacted',
  leaseNotFound: 'LeaseLost',
  permissionDenied: 'PermissionDenied',
  tooManyOps: 'TooLarge',
  requestTooLarge: 'TooLarge',
};

function toErrorCode(code: string): ErrorCode {
  return CLIENT_ERROR_CODES[`${code.charAt(0).toLowerCase()}${code.slice(1)}`] ?? 'Misused';
}

function rejectionError(code: string): ClientError {
  return new ClientError(
    toErrorCode(code),
    'notApplied',
    `The store rejected the request: ${code}. Nothing was changed.`,
  );
}

function toClientError(error: unknown, type: 'read' | 'write'): ClientError {
  if (error instanceof ClientError) return error;
  const { code, outcome, message, fromRevision } = error as {
    readonly code?: string;
    readonly outcome?: Outcome;
    readonly message: string;
    readonly fromRevision?: number;
  };
  // An error without a code is a bug, which must not look like a failed request.
  if (code === undefined) throw error;
  // A read has no side effects, so its outcome is always `notApplied`.
  return new ClientError(toErrorCode(code), type === 'read' ? 'notApplied' : (outcome ?? 'unknown'), message, {
    cause: error,
    from: fromRevision,
  });
}
