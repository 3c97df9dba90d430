/**
 * The application's pending transaction calls on this member. A call may run several times, until a batch that holds
 * one of its runs is applied. Results stay in this process: the outcome in the log only says which run counts.
 */
import { AsyncResource } from 'node:async_hooks';
import { ByteReader, ByteWriter, defined } from '@polder/core/internal';
import { type Clock } from '../../base/clock.ts';
import { abortError, OperationError, rejectionError, stoppedInFlightError, stoppingError } from '../../base/errors.ts';
import { setDeadline } from '../../base/waiting.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { Outcome } from '../machine/commands.ts';
import { toErrorFields } from '../sql/error-fields.ts';
import { deserializeError } from '../sql/errors.ts';
import { type Call, encodeValue, type RunResult, type TransactionFunction } from './call.ts';
import { assertOutsideTransaction } from './nesting.ts';

export const CALL_TIMEOUT_MS = 30_000;
/** New calls are rejected while the pending ones hold this much. */
const MAX_PENDING_BYTES = 256 * 1024 * 1024;
/** Estimated memory of a call without its arguments. */
const CALL_OVERHEAD_BYTES = 1024;

export interface PendingCall extends Call {
  readonly sequence: number;
  /** The caller's async context. */
  readonly context: AsyncResource;
  /** The runs that were proposed. A proposal with an unknown outcome can still win against a later one. */
  readonly proposedRuns: RunResult[];
  readonly settle: (result: RunResult | OperationError) => void;
}

export interface Run {
  readonly call: PendingCall;
  readonly result: RunResult;
}

export class PendingTransactions {
  readonly #clock: Clock;
  /** This member's incarnation number, which increases with each restart. The executor sets it before the first run. */
  incarnation = 0;
  readonly #member: number;
  readonly #onCall: () => void;
  readonly #findRefusal: () => Error | null;
  /** The pending calls by ascending sequence number. */
  readonly #calls = new Map<number, PendingCall>();
  #lastSequence = 0;
  #pendingBytes = 0;
  #isClosed = false;

  constructor(clock: Clock, member: number, onCall: () => void, findRefusal = (): Error | null => null) {
    this.#clock = clock;
    this.#member = member;
    this.#onCall = onCall;
    this.#findRefusal = findRefusal;
  }

  get size(): number {
    return this.#calls.size;
  }

  values(): Iterable<PendingCall> {
    return this.#calls.values();
  }

  has(sequence: number): boolean {
    return this.#calls.has(sequence);
  }

  /** Calls `run` with copies of `values`, and copies its result. What it throws becomes an `OperationError`'s cause. */
  async callWithCopies(run: TransactionFunction, values: readonly unknown[], options: CallOptions): Promise<unknown> {
    const { threw, value } = await this.#add({ run, args: encodeArguments(values) }, options);
    if (threw) throw deserializeError(toErrorFields(value), 'TransactionFailed', { cause: value });
    return value;
  }

  /** Calls `run`, and passes on its very result or error. */
  async call(run: TransactionFunction, options: CallOptions): Promise<unknown> {
    const { threw, value } = await this.#add({ run, args: null }, options);
    // The runner's error knows nothing of the caller. Here, the async stack does.
    if (threw && value instanceof OperationError && value.code === 'NotSynchronous') Error.captureStackTrace(value);
    if (threw) throw value;
    return value;
  }

  #add({ run, args }: Call, { signal, timeoutMs = CALL_TIMEOUT_MS }: CallOptions): Promise<RunResult> {
    assertOutsideTransaction();
    const refusal = this.#isClosed ? stoppingError() : this.#findRefusal();
    if (refusal !== null) throw refusal;
    if (signal?.aborted === true) throw abortError(signal, false);
    if (this.#pendingBytes >= MAX_PENDING_BYTES) throw rejectionError('Overloaded', null);
    const sequence = ++this.#lastSequence;
    const bytes = CALL_OVERHEAD_BYTES + (args?.length ?? 0);
    return new Promise((resolve, reject) => {
      const settle: PendingCall['settle'] = (result) => {
        this.#calls.delete(sequence);
        this.#pendingBytes -= bytes;
        cancelDeadline();
        if (result instanceof OperationError) reject(result);
        else resolve(result);
      };
      const cancelDeadline = setDeadline(this.#clock, { signal, timeoutMs }, settle);
      const context = new AsyncResource('PolderTransaction');
      this.#calls.set(sequence, { run, args, sequence, context, proposedRuns: [], settle });
      this.#pendingBytes += bytes;
      this.#onCall();
    });
  }

  /** Keeps the results of runs that are about to be proposed, and returns their outcomes for the log. */
  recordRuns(runs: readonly Run[]): Outcome[] {
    const [oldestSequence = 1] = this.#calls.keys();
    return runs.map(({ call: { sequence, proposedRuns }, result }) => {
      const runIndex = new ByteWriter(8);
      runIndex.varint(proposedRuns.push(result) - 1);
      const id = { member: this.#member, boot: this.incarnation, sequence, acknowledgedThrough: oldestSequence - 1 };
      return { id, threw: result.threw, value: runIndex.finish() };
    });
  }

  /** Called for all applied outcomes, including those of other members and earlier incarnations. */
  onOutcome({ id, value }: Outcome): void {
    if (id.member !== this.#member || id.boot !== this.incarnation) return;
    const call = this.#calls.get(id.sequence);
    call?.settle(defined(call.proposedRuns[new ByteReader(value).varint()], 'an outcome names a proposed run'));
  }

  close(): void {
    this.#isClosed = true;
    for (const { settle } of this.#calls.values()) settle(stoppedInFlightError(null));
  }
}

/** Settles a call whose outcome this member has skipped by installing a snapshot. */
export function settleSkippedCall({ proposedRuns, settle }: PendingCall): void {
  if (proposedRuns.length === 1) return settle(proposedRuns[0] as RunResult);
  const problem = 'The transaction has run, but its result is lost, because this member was too far behind';
  settle(new OperationError('ResultLost', 'unknown', `${problem}. Read the data to see its effect.`));
}

function encodeArguments(values: readonly unknown[]): Uint8Array {
  try {
    return encodeValue(values, 'arguments');
  } catch (cause) {
    const message = `The arguments cannot be copied: ${(cause as Error).message} Nothing was changed. Pass only data.`;
    throw new OperationError('InvalidCommand', 'notApplied', message, { cause });
  }
}
