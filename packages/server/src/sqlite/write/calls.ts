/**
 * Tracks the application's pending transaction calls on this member. Each call is retransmitted to the current leader
 * until this member applies its outcome. Members deduplicate calls, so retries are idempotent.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  abortError,
  OperationError,
  rejectionError,
  stoppedInFlightError,
  stoppingError,
  timeoutError,
} from '../../base/errors.ts';
import { type CallOptions, clampTimerMs } from '../../host/calls.ts';
import type { Outcome } from '../machine/commands.ts';
import type { ErrorFields } from '../sql/error-fields.ts';
import { deserializeError } from '../sql/errors.ts';
import { type Call, type CallId, decodeValue, encodeValue } from './call.ts';
import { assertOutsideTransaction } from './nesting.ts';

export const CALL_TIMEOUT_MS = 30_000;
const RETRY_MS = 1_000;
const INCARNATION_RETRY_MS = 100;
const MAX_ARGS_BYTES = 1024 * 1024;
const MAX_PENDING_BYTES = 64 * 1024 * 1024;

export interface PendingTransactionsOptions {
  readonly member: number;
  /** Resolves with this member's incarnation number, which increases with each restart. Called again if it rejects. */
  readonly acquireIncarnation: () => Promise<number>;
  readonly send: (call: Call) => void;
  /** Whether a call has an outcome, as far as this member knows. */
  readonly hasOutcome: (id: CallId) => boolean;
}

interface PendingCall {
  readonly definitionId: string;
  readonly args: Uint8Array;
  /** The call with its id, or null until the incarnation number is known. */
  call: Call | null;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

export class PendingTransactions {
  readonly #options: PendingTransactionsOptions;
  /** The pending calls by ascending sequence number. */
  readonly #pendingCalls = new Map<number, PendingCall>();
  /** This incarnation's number, or 0 until it is known. */
  #incarnation = 0;
  #isAcquiringIncarnation = false;
  #lastSequence = 0;
  #pendingBytes = 0;
  #retryTimer: NodeJS.Timeout | null = null;
  #isClosed = false;

  constructor(options: PendingTransactionsOptions) {
    this.#options = options;
  }

  async call(
    definitionId: string,
    values: readonly unknown[],
    { signal, timeoutMs = CALL_TIMEOUT_MS }: CallOptions,
  ): Promise<unknown> {
    assertOutsideTransaction();
    if (this.#isClosed) throw stoppingError();
    if (signal?.aborted === true) throw abortError(signal, false);
    const args = encodeArguments(values);
    if (this.#pendingBytes + args.length > MAX_PENDING_BYTES) throw rejectionError('Overloaded', null);
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const timer = setTimeout(() => reject(timeoutError()), clampTimerMs(timeoutMs));
    const onAbort = (): void => reject(abortError(signal as AbortSignal, true));
    signal?.addEventListener('abort', onAbort, { once: true });
    const [sequence, pendingCall] = [++this.#lastSequence, { definitionId, args, call: null, resolve, reject }];
    this.#pendingCalls.set(sequence, pendingCall);
    this.#pendingBytes += args.length;
    try {
      if (this.#incarnation === 0) void this.#acquireIncarnation();
      else this.#send(sequence, pendingCall);
      this.#retryTimer ??= setInterval(() => this.retransmitAll(), RETRY_MS).unref();
      return await promise;
    } finally {
      this.#pendingBytes -= args.length;
      this.#pendingCalls.delete(sequence);
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      if (this.#pendingCalls.size === 0) this.#stopRetrying();
    }
  }

  async #acquireIncarnation(): Promise<void> {
    if (this.#isAcquiringIncarnation) return;
    this.#isAcquiringIncarnation = true;
    while (this.#incarnation === 0 && this.#pendingCalls.size > 0) {
      this.#incarnation = await this.#options.acquireIncarnation().catch(() => sleep(INCARNATION_RETRY_MS, 0));
    }
    this.#isAcquiringIncarnation = false;
    this.retransmitAll();
  }

  #send(sequence: number, pendingCall: PendingCall): void {
    if (pendingCall.call === null) {
      const [oldestSequence = sequence] = this.#pendingCalls.keys();
      const id = {
        member: this.#options.member,
        boot: this.#incarnation,
        sequence,
        acknowledgedThrough: oldestSequence - 1,
      };
      pendingCall.call = { id, definitionId: pendingCall.definitionId, args: pendingCall.args };
    }
    this.#options.send(pendingCall.call);
  }

  /** Retransmits all pending calls, after a leader change or a timeout. */
  retransmitAll(): void {
    if (this.#incarnation === 0) return;
    for (const [sequence, pendingCall] of this.#pendingCalls) {
      // If a pending call already has an outcome, this member skipped that outcome by installing a snapshot.
      if (pendingCall.call === null || !this.#options.hasOutcome(pendingCall.call.id))
        this.#send(sequence, pendingCall);
      else pendingCall.reject(resultLostError('this member was too far behind'));
    }
  }

  /** Returns the call if this incarnation is still waiting for its outcome. */
  find({ member, boot, sequence }: CallId): Call | null {
    return member === this.#options.member && boot === this.#incarnation
      ? (this.#pendingCalls.get(sequence)?.call ?? null)
      : null;
  }

  /**
   * Resolves or rejects the pending call to which the outcome belongs, if any. Called for all outcomes, including those
   * of other members and earlier incarnations.
   */
  settle({ id, threw, value }: Outcome): void {
    const pendingCall = this.find(id) === null ? undefined : this.#pendingCalls.get(id.sequence);
    if (pendingCall === undefined) return;
    try {
      if (threw) pendingCall.reject(deserializeError(decodeValue(value) as ErrorFields, 'TransactionFailed'));
      else pendingCall.resolve(decodeValue(value));
    } catch {
      pendingCall.reject(resultLostError("this member cannot decode what the leader's newer Node version has encoded"));
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#stopRetrying();
    for (const { reject } of this.#pendingCalls.values()) reject(stoppedInFlightError(null));
  }

  #stopRetrying(): void {
    if (this.#retryTimer !== null) clearInterval(this.#retryTimer);
    this.#retryTimer = null;
  }
}

function encodeArguments(values: readonly unknown[]): Uint8Array {
  let args: Uint8Array;
  try {
    args = encodeValue(values);
  } catch (cause) {
    const message = `The arguments cannot be sent: ${(cause as Error).message} Nothing was changed. Pass only data.`;
    throw new OperationError('InvalidCommand', 'notApplied', message, { cause });
  }
  if (args.length <= MAX_ARGS_BYTES) return args;
  const message = `The arguments total ${args.length} bytes, and at most ${MAX_ARGS_BYTES} are allowed. Nothing was changed.`;
  throw new OperationError('CommandTooLarge', 'notApplied', message);
}

function resultLostError(reason: string): OperationError {
  return new OperationError(
    'ResultLost',
    'unknown',
    `The transaction has run, but its result is lost, because ${reason}. Read the data to see its effect.`,
  );
}
