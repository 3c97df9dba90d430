/** Batches the calls of one event-loop iteration into one transaction. */

import { type ResponseOp, TxnRequest } from '../../generated/etcdserverpb/rpc.ts';
import { runAfterPendingIo } from '../../grpc/client.ts';
import { decodeTxnResponse } from '../../grpc/fast-decoders.ts';
import type { StoreRequest, StoreTxn } from '../../store/basic-store.ts';
import type { RequestOptions } from '../../store/types.ts';
import { systemClock } from '../../support/clock.ts';
import { toTimeoutMs } from '../../support/duration.ts';
import { ClientError, type ErrorCode, type Outcome } from '../../support/error.ts';
import { abortError, type RequestSender, TIMEOUT_MS } from '../remote/calls.ts';
import { revisionOf, type WireRequest } from '../remote/wire.ts';
import { type KeyOrInterval, KeySet, toKeyOrInterval, WriteOrder } from './write-order.ts';

/**
 * The limits of one batch: etcd's default maximum of operations per transaction, and a size safely below its request
 * size limit.
 */
const MAX_OPERATIONS = 128;
const MAX_BYTES = 1_000_000;
/** Further calls wait here, so that those whose time runs out have a known outcome. */
const MAX_CALLS_IN_FLIGHT = 8_192;

/** Errors that one call can cause, but that fail the whole batch. */
const SINGLE_CALL_ERRORS: readonly ErrorCode[] = [
  'PermissionDenied',
  'LeaseLost',
  'TooLarge',
  'NoSpace',
  'Misused',
  'Compacted',
  'Reset',
];

export type BatchableRequest = Exclude<WireRequest, { $case: 'requestTxn' }>;

export interface BatchedResponse {
  readonly response: ResponseOp['response'];
  readonly revision: number;
}

/** A call that waits until the batcher settles it. */
interface Waiter {
  /** Whether the call has completed, timed out, or been aborted. */
  isSettled: boolean;
  isSent: boolean;
  readonly timeoutMs: number;
  readonly resolve: (txnResponse?: BatchedResponse) => void;
  readonly reject: (error: unknown) => void;
}

interface QueuedCall extends Waiter {
  readonly request: WireRequest;
  /** What the call writes, or null for a read. */
  readonly written: KeyOrInterval | null;
}

/** A `txn`, which only waits for its turn here. It is resolved when its caller may send it. */
interface QueuedTxn extends Waiter {
  readonly touched: readonly KeyOrInterval[];
  readonly ended: Promise<void>;
}

export class Batcher {
  readonly #sender: RequestSender;
  readonly #order = new WriteOrder();
  #queue: (QueuedCall | QueuedTxn)[] = [];
  /** The calls before this index have left the queue. */
  #next = 0;
  #callsInFlight = 0;

  constructor(sender: RequestSender) {
    this.#sender = sender;
  }

  add(request: BatchableRequest, options: RequestOptions): Promise<BatchedResponse> {
    const written = request.$case === 'requestRange' ? null : toKeyOrInterval(request.value);
    return this.#enqueue({ request, written }, options);
  }

  /** Calls `send` after the earlier writes to any key that `txn` touches, and holds back the later ones. */
  async sendInOrder<Result>(
    txn: StoreTxn,
    options: RequestOptions,
    send: (options: RequestOptions) => Promise<Result>,
  ): Promise<Result> {
    const timeoutMs = toCallTimeoutMs(options);
    const deadlineMs = systemClock.monotonicMs() + timeoutMs;
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    try {
      await this.#enqueue({ touched: listKeys(txn), ended }, options);
      const remainingMs = Math.ceil(deadlineMs - systemClock.monotonicMs());
      if (remainingMs <= 0) throw this.#sender.timeoutError(timeoutMs, 'notApplied');
      return await send({ ...options, timeout: remainingMs });
    } catch (error) {
      // The message must name the caller's timeout, and not what was left of it.
      const isTimeout = error instanceof ClientError && error.code === 'Timeout';
      throw isTimeout ? this.#sender.timeoutError(timeoutMs, error.outcome) : error;
    } finally {
      end();
    }
  }

  #enqueue(
    fields: Omit<QueuedCall, keyof Waiter> | Omit<QueuedTxn, keyof Waiter>,
    options: RequestOptions,
  ): Promise<BatchedResponse> {
    const { signal } = options;
    const timeoutMs = toCallTimeoutMs(options);
    return new Promise((resolve, reject) => {
      const settleCall = (settle: () => void): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
        call.isSettled = true;
        settle();
      };
      const call: QueuedCall | QueuedTxn = {
        timeoutMs,
        isSettled: false,
        isSent: false,
        resolve: (txnResponse) => settleCall(() => resolve(txnResponse as BatchedResponse)),
        reject: (error) => settleCall(() => reject(error)),
        ...fields,
      };
      const outcome = (): Outcome => (call.isSent && 'request' in call && isWrite(call) ? 'unknown' : 'notApplied');
      const onAbort = (): void => call.reject(abortError(signal, outcome()));
      const onTimeout = (): void => call.reject(this.#sender.timeoutError(timeoutMs, outcome()));
      const timer = setTimeout(() => runAfterPendingIo(onTimeout), timeoutMs);
      if (signal?.aborted === true) return onAbort();
      signal?.addEventListener('abort', onAbort, { once: true });
      if (this.#queue.length === 0) setImmediate(() => this.#sendQueued());
      this.#queue.push(call);
    });
  }

  #sendQueued(): void {
    let batch = new Batch();
    const sendBatch = (): void => {
      const { calls, writtenKeys } = batch;
      if (calls.length > 0) this.#sendInTurn(writtenKeys, false, calls.length, () => this.#send(calls));
      batch = new Batch();
    };
    for (; this.#next < this.#queue.length; this.#next++) {
      const call = this.#queue[this.#next] as QueuedCall | QueuedTxn;
      if (call.isSettled) continue;
      if ('request' in call ? !batch.canAdd(call) : call.touched.some((part) => batch.writtenKeys.overlaps(part)))
        sendBatch();
      if (this.#callsInFlight >= MAX_CALLS_IN_FLIGHT) break;
      if ('request' in call) batch.add(call);
      else this.#sendInTurn(new KeySet(call.touched), true, 1, () => startTxn(call));
    }
    sendBatch();
    if (2 * this.#next < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#next);
    this.#next = 0;
  }

  #sendInTurn(keys: KeySet, isTxn: boolean, callCount: number, send: () => Promise<void>): void {
    this.#callsInFlight += callCount;
    void this.#order.run(keys, isTxn, send).then(() => {
      const wasFull = this.#callsInFlight >= MAX_CALLS_IN_FLIGHT;
      this.#callsInFlight -= callCount;
      if (wasFull) this.#sendQueued();
    });
  }

  async #send(batchedCalls: readonly QueuedCall[]): Promise<void> {
    const calls = batchedCalls.filter(({ isSettled }) => !isSettled);
    try {
      if (calls.length > 0) await this.#execute(calls);
    } catch (error) {
      await this.#onFailure(calls, error);
    }
  }

  async #execute(calls: readonly QueuedCall[]): Promise<void> {
    // Reads come last: their revision is that of the transaction, so they must see all of its writes.
    const ordered = [...calls.filter(isWrite), ...calls.filter((call) => !isWrite(call))];
    for (const call of ordered) call.isSent = true;
    const success = ordered.map(({ request }) => ({ request }));
    const message = TxnRequest.encode({ compare: [], success, failure: [] }).finish();
    const timeout = Math.max(...calls.map(({ timeoutMs }) => timeoutMs));
    const type = ordered.some(isWrite) ? 'write' : 'read';
    const txnResponse = decodeTxnResponse(await this.#sender.call(type, '/etcdserverpb.KV/Txn', message, { timeout }));
    const revision = revisionOf(txnResponse);
    for (const [index, { resolve }] of ordered.entries())
      resolve({ response: txnResponse.responses[index]?.response, revision });
  }

  /** Retries calls individually if the error may concern only some of them. */
  async #onFailure(calls: readonly QueuedCall[], error: unknown): Promise<void> {
    const isUnknown = error instanceof ClientError && error.outcome === 'unknown';
    const isSingleCallError =
      !isUnknown && error instanceof ClientError && SINGLE_CALL_ERRORS.includes(error.code) && calls.length > 1;
    const retries = calls.map(async (call) => {
      if (isSingleCallError || (isUnknown && !isWrite(call))) await this.#execute([call]).catch(call.reject);
      else call.reject(error);
    });
    await Promise.all(retries);
  }
}

class Batch {
  readonly calls: QueuedCall[] = [];
  readonly writtenKeys = new KeySet();
  #bytes = 0;

  canAdd(call: QueuedCall): boolean {
    if (this.calls.length === 0) return true;
    if (this.calls.length >= MAX_OPERATIONS || this.#bytes + payloadBytes(call) > MAX_BYTES) return false;
    // A transaction may write each key only once.
    return call.written === null || !this.writtenKeys.overlaps(call.written);
  }

  add(call: QueuedCall): void {
    this.calls.push(call);
    this.#bytes += payloadBytes(call);
    if (call.written !== null) this.writtenKeys.add(call.written);
  }
}

function startTxn({ resolve, ended }: QueuedTxn): Promise<void> {
  resolve();
  return ended;
}

function isWrite({ written }: QueuedCall): boolean {
  return written !== null;
}

function listKeys(request: StoreRequest): KeyOrInterval[] {
  if (request.type !== 'txn') return [request.type === 'range' ? toReadKeys(request) : toKeyOrInterval(request)];
  return [...request.compare.map(toReadKeys), ...[...request.success, ...request.failure].flatMap(listKeys)];
}

function toReadKeys(range: Parameters<typeof toKeyOrInterval>[0]): KeyOrInterval {
  const part = toKeyOrInterval(range);
  return typeof part === 'string' ? part : { ...part, isScan: true };
}

function toCallTimeoutMs({ timeout = TIMEOUT_MS }: RequestOptions): number {
  return toTimeoutMs(timeout, 'The option timeout');
}

function payloadBytes({ request }: QueuedCall): number {
  return request.$case === 'requestPut' ? request.value.key.length + request.value.value.length : 0;
}
