/**
 * Streams the response to a large range request. gRPC needs a message's length up front, so there are two passes. The
 * first reads the whole range to measure it, and buffers encoded key-value pairs up to a limit. The second re-reads the
 * unbuffered remainder as fast as the client consumes it.
 */
import { performance } from 'node:perf_hooks';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import type { KeyValue, LongRange, PairStream } from '@polder/core/kv/internal';
import { countBytes } from '../../base/count-bytes.ts';
import { containerLimitBytes } from '../../base/memory-limit.ts';
import { runExclusively, runInSteps } from '../../store/long-reads.ts';
import type { LongResponse } from '../grpc/long-response.ts';
import { etcdError, toEtcdError } from './errors.ts';
import {
  encodedPairsSize,
  encodeKeyValues,
  encodeRangeTrailer,
  encodeResponseHeader,
  type HeaderFields,
} from './response-bytes.ts';

/**
 * Maximum total bytes of encoded key-value pairs that this process buffers, across all clients. It holds a million small
 * keys. A container gets an eighth of its memory limit, if that is less.
 */
const MAX_BUFFERED_BYTES = Math.min(256 * 1024 * 1024, containerLimitBytes() / 8);
/** gRPC has 32 bits for a message's length. */
const MAX_LENGTH = 2 ** 32 - 1;

/** Field number of `RangeResponse.kvs`. */
const KVS_FIELD = 2;
/** Time limit for the second pass. The pass holds a view of the store open, which prevents reuse of freed pages. */
const MAX_SENDING_MS = 10 * 60_000;
const NO_PAIRS: readonly KeyValue[] = [];

let totalBufferedBytes = 0;

export class LongRangeResponse implements LongResponse {
  /** The open range read, or null once it is closed. */
  #range: LongRange | null;
  readonly #signal: AbortSignal;
  readonly #maxBufferedBytes: number;
  readonly #bufferedChunks: Uint8Array[] = [];
  /** The pairs of the second pass, or null if everything is buffered. */
  #secondPass: PairStream | null = null;
  #trailingFields: Uint8Array | null = null;
  #firstPassEndMs = 0;
  #isClosed = false;
  length = 0;
  readonly isFieldAligned = true;

  private constructor(range: LongRange, signal: AbortSignal, maxBufferedBytes: number) {
    this.#range = range;
    this.#signal = signal;
    this.#maxBufferedBytes = maxBufferedBytes;
  }

  /** Runs the first pass, and resolves once the response length is known. Closes the range on failure. */
  static async create(
    range: LongRange,
    header: HeaderFields,
    signal: AbortSignal,
    maxBufferedBytes = MAX_BUFFERED_BYTES,
  ): Promise<LongRangeResponse> {
    const response = new LongRangeResponse(range, signal, maxBufferedBytes);
    const measure = () => runInSteps(() => response.#measureNextBatch(range), { signal });
    try {
      response.#bufferChunk(encodeResponseHeader(header));
      const { problem, ...outcome } = await (range.isSorted ? runExclusively(measure) : measure());
      if (problem !== null || response.length > MAX_LENGTH) throw etcdError(problem ?? 'requestTooLarge');
      response.#trailingFields = encodeRangeTrailer(outcome);
      response.length += response.#trailingFields.length;
      response.#firstPassEndMs = performance.now();
      if (response.#secondPass === null) response.#closeRange();
      return response;
    } catch (error) {
      response.close();
      throw error;
    }
  }

  /** Reads the next batch of pairs to measure its size. Returns null until the range ends. */
  #measureNextBatch(range: LongRange): LongRange['outcome'] | null {
    if (this.#secondPass === null && totalBufferedBytes >= this.#maxBufferedBytes) this.#secondPass = range.fork();
    const pairs = range.next();
    if (this.#secondPass === null) this.#bufferChunk(encodeKeyValues(KVS_FIELD, pairs));
    else this.length += encodedPairsSize(pairs);
    return range.isDone ? range.outcome : null;
  }

  #bufferChunk(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#bufferedChunks.push(bytes);
    this.length += bytes.length;
    totalBufferedBytes += bytes.length;
  }

  get bufferedBytes(): number {
    return countBytes(this.#bufferedChunks);
  }

  async next(): Promise<Uint8Array | null> {
    const chunk = this.#bufferedChunks.shift();
    if (chunk !== undefined) {
      totalBufferedBytes -= chunk.length;
      return chunk;
    }
    const pairs = await this.#readSecondPass();
    if (pairs.length > 0) return encodeKeyValues(KVS_FIELD, pairs);
    const trailingFields = this.#trailingFields;
    this.#trailingFields = null;
    return trailingFields;
  }

  /** Reads the next batch of the second pass. Resolves with an empty list at the end. */
  async #readSecondPass(): Promise<readonly KeyValue[]> {
    const secondPass = this.#secondPass;
    if (secondPass === null || secondPass.isDone) return NO_PAIRS;
    checkSendingTime(this.#firstPassEndMs);
    return runInSteps(() => {
      const pairs = this.#isClosed ? NO_PAIRS : secondPass.next();
      return pairs.length > 0 || this.#isClosed || secondPass.isDone ? pairs : null;
    }).catch((error: unknown) => {
      throw toEtcdError(error, this.#signal);
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    totalBufferedBytes -= countBytes(this.#bufferedChunks);
    this.#bufferedChunks.length = 0;
    this.#closeRange();
  }

  /** Closes the range, which lets the store reuse its pages and frees any sort buffer. */
  #closeRange(): void {
    this.#range?.close();
    this.#range = null;
  }
}

/** Throws if a slow client has kept a view of the store open for too long. */
export function checkSendingTime(startedMs: number): void {
  if (performance.now() <= startedMs + MAX_SENDING_MS) return;
  const message = `the client needed more than ${MAX_SENDING_MS / 60_000} minutes to read the response: read smaller ranges, with a limit`;
  throw new GrpcError(GrpcCode.deadlineExceeded, message);
}
