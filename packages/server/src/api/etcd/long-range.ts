/**
 * Answers a read of a long range. gRPC sends a message's length first, so the range is read to its end before the first
 * byte leaves. What was encoded meanwhile is kept up to a limit. The rest is read a second time, as the client takes it.
 */
import { performance } from 'node:perf_hooks';
import { GrpcCode, GrpcError } from '@polder/client/grpc/status';
import type { KeyValue, LongRange, PairStream } from '@polder/core/kv';
import { inOrder, inSteps } from '../../store/long-reads.ts';
import type { LongAnswer } from '../grpc/long-answer.ts';
import { etcdError, storeError } from './errors.ts';
import { type HeaderFields, headerBytes, pairsBytes, pairsSize, rangeEndBytes } from './response-bytes.ts';

/** Maximum size of the encoded pairs that this process keeps for all clients together. */
const MAX_KEPT_BYTES = 64 * 1024 * 1024;
/** gRPC has 32 bits for a message's length. */
const MAX_LENGTH = 2 ** 32 - 1;

/** Number of the field in etcd's response. */
const PAIRS = 2;
/** While a client takes an answer that is read a second time, the store cannot reuse its pages. */
const MAX_SENDING_MS = 10 * 60_000;
const NO_PAIRS: readonly KeyValue[] = [];

let keptBytes = 0;

export class LongRangeAnswer implements LongAnswer {
  /** null: it has been read. */
  #range: LongRange | null;
  readonly #signal: AbortSignal;
  readonly #maxKeptBytes: number;
  readonly #kept: Uint8Array[] = [];
  /** What is read a second time; null: everything is kept. */
  #again: PairStream | null = null;
  #end: Uint8Array | null = null;
  #measuredMs = 0;
  #isClosed = false;
  length = 0;
  readonly hasWholeFields = true;

  private constructor(range: LongRange, signal: AbortSignal, maxKeptBytes: number) {
    this.#range = range;
    this.#signal = signal;
    this.#maxKeptBytes = maxKeptBytes;
  }

  /** Resolves when the length is known. Closes the range if that fails. */
  static async of(
    range: LongRange,
    header: HeaderFields,
    signal: AbortSignal,
    maxKeptBytes = MAX_KEPT_BYTES,
  ): Promise<LongRangeAnswer> {
    const answer = new LongRangeAnswer(range, signal, maxKeptBytes);
    const measure = () => inSteps(() => answer.#measure(range), { signal });
    try {
      answer.#keep(headerBytes(header));
      const { problem, ...outcome } = await (range.isSorted ? inOrder(measure) : measure());
      if (problem !== null || answer.length > MAX_LENGTH) throw etcdError(problem ?? 'requestTooLarge');
      answer.#end = rangeEndBytes(outcome);
      answer.length += answer.#end.length;
      answer.#measuredMs = performance.now();
      if (answer.#again === null) answer.#closeRange();
      return answer;
    } catch (error) {
      answer.close();
      throw error;
    }
  }

  /** Reads some more pairs, to know their size. Returns null until the range ends. */
  #measure(range: LongRange): LongRange['outcome'] | null {
    if (this.#again === null && keptBytes >= this.#maxKeptBytes) this.#again = range.again();
    const pairs = range.next();
    if (this.#again === null) this.#keep(pairsBytes(PAIRS, pairs));
    else this.length += pairsSize(pairs);
    return range.isDone ? range.outcome : null;
  }

  #keep(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#kept.push(bytes);
    this.length += bytes.length;
    keptBytes += bytes.length;
  }

  get heldBytes(): number {
    return lengthOf(this.#kept);
  }

  async next(): Promise<Uint8Array | null> {
    const kept = this.#kept.shift();
    if (kept !== undefined) {
      keptBytes -= kept.length;
      return kept;
    }
    const pairs = await this.#pairsAgain();
    if (pairs.length > 0) return pairsBytes(PAIRS, pairs);
    const end = this.#end;
    this.#end = null;
    return end;
  }

  /** Resolves with no pairs at the end. */
  async #pairsAgain(): Promise<readonly KeyValue[]> {
    const again = this.#again;
    if (again === null || again.isDone) return NO_PAIRS;
    checkSendingTime(this.#measuredMs);
    return inSteps(() => {
      const pairs = this.#isClosed ? NO_PAIRS : again.next();
      return pairs.length > 0 || this.#isClosed || again.isDone ? pairs : null;
    }).catch((error: unknown) => {
      throw storeError(error, this.#signal);
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    keptBytes -= lengthOf(this.#kept);
    this.#kept.length = 0;
    this.#closeRange();
  }

  /** Lets the store reuse its pages, and releases the pairs that were sorted. */
  #closeRange(): void {
    this.#range?.close();
    this.#range = null;
  }
}

function lengthOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0);
}

/** Throws if a slow client has kept a view of the store open for too long. */
export function checkSendingTime(startedMs: number): void {
  if (performance.now() <= startedMs + MAX_SENDING_MS) return;
  const message = `the client needed more than ${MAX_SENDING_MS / 60_000} minutes for the answer: read smaller ranges, with a limit`;
  throw new GrpcError(GrpcCode.deadlineExceeded, message);
}
