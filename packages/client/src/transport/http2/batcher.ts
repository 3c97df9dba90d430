/** Batches the calls of one event-loop iteration into one transaction. */

import { type RequestOp, type ResponseOp, TxnRequest } from '../../generated/etcdserverpb/rpc.ts';
import { runAfterPendingIo } from '../../grpc/client.ts';
import { decodeTxnResponse } from '../../grpc/fast-decoders.ts';
import type { KeyRange } from '../../store/keyspace.ts';
import type { RequestOptions } from '../../store/types.ts';
import { toTimeoutMs } from '../../support/duration.ts';
import { ClientError, type ErrorCode, type Outcome } from '../../support/error.ts';
import { abortError, type RequestSender, TIMEOUT_MS } from '../remote/calls.ts';
import { revisionOf } from '../remote/wire.ts';

/**
 * The limits of one batch: etcd's default maximum of operations per transaction, and a size safely below its request
 * size limit.
 */
const MAX_OPERATIONS = 128;
const MAX_BYTES = 1_000_000;
/** Further calls wait here, so that those whose time runs out have a known outcome. */
const MAX_CALLS_IN_FLIGHT = 8_192;
const EMPTY_BYTES = new Uint8Array(0);

/** Errors that one call can cause, but that fail the whole batch. */
const SINGLE_CALL_ERRORS: readonly ErrorCode[] = [
  'PermissionDenied',
  'LeaseLost',
  'TooLarge',
  'Misused',
  'Compacted',
  'Reset',
];

export interface BatchedResponse {
  readonly response: ResponseOp['response'];
  readonly revision: number;
}

interface QueuedCall {
  readonly request: NonNullable<RequestOp['request']>;
  readonly timeoutMs: number;
  /** Whether the call has completed, timed out, or been aborted. */
  isSettled: boolean;
  isSent: boolean;
  readonly resolve: (txnResponse: BatchedResponse) => void;
  readonly reject: (error: unknown) => void;
}

export class Batcher {
  readonly #sender: RequestSender;
  #queue: QueuedCall[] = [];
  /** The calls before this index have left the queue. */
  #next = 0;
  #callsInFlight = 0;
  readonly #batchesInFlight = new Set<Batch>();

  constructor(sender: RequestSender) {
    this.#sender = sender;
  }

  add(request: QueuedCall['request'], { timeout = TIMEOUT_MS, signal }: RequestOptions): Promise<BatchedResponse> {
    const timeoutMs = toTimeoutMs(timeout, 'The option timeout');
    return new Promise((resolve, reject) => {
      const settleCall = (settle: () => void): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
        call.isSettled = true;
        settle();
      };
      const call: QueuedCall = {
        request,
        timeoutMs,
        isSettled: false,
        isSent: false,
        resolve: (txnResponse) => settleCall(() => resolve(txnResponse)),
        reject: (error) => settleCall(() => reject(error)),
      };
      const outcome = (): Outcome => (call.isSent && isWrite(call) ? 'unknown' : 'notApplied');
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
    while (this.#next < this.#queue.length && this.#callsInFlight < MAX_CALLS_IN_FLIGHT) {
      const batch = new Batch();
      for (; this.#next < this.#queue.length; this.#next++) {
        const call = this.#queue[this.#next] as QueuedCall;
        if (call.isSettled) continue;
        if (!batch.canAdd(call)) break;
        batch.add(call);
      }
      void this.#send(batch);
    }
    if (2 * this.#next < this.#queue.length) return;
    this.#queue = this.#queue.slice(this.#next);
    this.#next = 0;
  }

  async #send(batch: Batch): Promise<void> {
    // Wait for earlier batches that write the same keys, so that those writes keep their order.
    const earlierBatches = [...this.#batchesInFlight].filter((earlier) => earlier.overlaps(batch));
    this.#batchesInFlight.add(batch);
    this.#callsInFlight += batch.calls.length;
    await Promise.all(earlierBatches.map(({ done }) => done));
    const calls = batch.calls.filter(({ isSettled }) => !isSettled);
    try {
      if (calls.length > 0) await this.#execute(calls);
    } catch (error) {
      await this.#onFailure(calls, error);
    }
    this.#batchesInFlight.delete(batch);
    batch.markDone();
    const wasFull = this.#callsInFlight >= MAX_CALLS_IN_FLIGHT;
    this.#callsInFlight -= batch.calls.length;
    if (wasFull) this.#sendQueued();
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
  readonly done: Promise<void>;
  markDone: () => void = () => undefined;
  readonly #writtenKeys = new Set<string>();
  readonly #deletedRanges: KeyRange[] = [];
  #bytes = 0;

  constructor() {
    this.done = new Promise((resolve) => {
      this.markDone = resolve;
    });
  }

  canAdd(call: QueuedCall): boolean {
    if (this.calls.length === 0) return true;
    if (this.calls.length >= MAX_OPERATIONS || this.#bytes + payloadBytes(call) > MAX_BYTES) return false;
    // A transaction may write each key only once.
    return !isWrite(call) || !this.#hasWriteIn(keyRange(call));
  }

  add(call: QueuedCall): void {
    this.calls.push(call);
    this.#bytes += payloadBytes(call);
    if (!isWrite(call)) return;
    const range = keyRange(call);
    if (range.rangeEnd.length === 0) this.#writtenKeys.add(toLatin1(range.key));
    else this.#deletedRanges.push(range);
  }

  overlaps(other: Batch): boolean {
    if (this.#deletedRanges.length + other.#deletedRanges.length === 0)
      return [...other.#writtenKeys].some((key) => this.#writtenKeys.has(key));
    return other.calls.some((call) => isWrite(call) && this.#hasWriteIn(keyRange(call)));
  }

  /** Whether a call of this batch writes in `range`. */
  #hasWriteIn(range: KeyRange): boolean {
    if (
      this.#deletedRanges.some(
        (batchRange) => rangeContains(batchRange, range.key) || rangeContains(range, batchRange.key),
      )
    )
      return true;
    if (range.rangeEnd.length === 0) return this.#writtenKeys.has(toLatin1(range.key));
    return [...this.#writtenKeys].some((key) => rangeContains(range, Buffer.from(key, 'latin1')));
  }
}

function isWrite({ request }: QueuedCall): boolean {
  return request.$case !== 'requestRange';
}

function keyRange({ request }: QueuedCall): KeyRange {
  if (request.$case === 'requestDeleteRange' || request.$case === 'requestRange') return request.value;
  if (request.$case === 'requestPut') return { key: request.value.key, rangeEnd: EMPTY_BYTES };
  throw new Error('transactions are not part of a batch');
}

function payloadBytes({ request }: QueuedCall): number {
  return request.$case === 'requestPut' ? request.value.key.length + request.value.value.length : 0;
}

function rangeContains({ key: from, rangeEnd }: KeyRange, key: Uint8Array): boolean {
  if (rangeEnd.length === 0) return Buffer.compare(from, key) === 0;
  const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return Buffer.compare(from, key) <= 0 && (isUnbounded || Buffer.compare(key, rangeEnd) < 0);
}

function toLatin1(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1');
}
