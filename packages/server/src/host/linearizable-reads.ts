/** Executes linearizable reads once a quorum has confirmed that the state machine is up to date. */
import { isCorruptStore } from '@polder/core/kv/internal';
import { type Clock } from '../base/clock.ts';
import { asReadError, OperationError } from '../base/errors.ts';
import type { CallObserver } from '../metrics/requests.ts';
import { type CallOptions, PendingCalls, type WithPosition } from './calls.ts';
import { repairingError } from './not-serving.ts';

/**
 * Time budget for reads per tick (one iteration of the member's main loop). One confirmation can unblock thousands of
 * reads. Their responses are sent after the tick, so the budget also limits how many responses are held in memory.
 */
const TICK_BUDGET_MS = 2;

type Read = () => unknown;

export interface ReadOptions extends CallOptions {
  /** Whether the read is cheap, and must not wait behind others, like that of a lease's renewal. */
  readonly isUrgent?: boolean;
}

interface PendingRead {
  readonly id: number;
  readonly read: Read;
  /** Where the read waits once it is confirmed. */
  readonly queue: PendingRead[];
}

interface Position {
  readonly term: number;
  readonly appliedIndex: number;
  readonly isRepairing?: boolean;
}

export class LinearizableReads {
  readonly #clock: Clock;
  readonly #calls: PendingCalls<WithPosition<unknown>>;
  /** Reads that are awaiting quorum confirmation, by id. */
  readonly #unconfirmedReads = new Map<number, PendingRead>();
  readonly #confirmedReads: PendingRead[] = [];
  readonly #urgentReads: PendingRead[] = [];

  constructor(clock: Clock, observer: CallObserver<WithPosition<unknown>>) {
    this.#clock = clock;
    this.#calls = new PendingCalls(clock, observer, { convertError: asReadError });
  }

  /** Resolves with the result of `read`, which is executed after `confirm(id)` has been called. */
  wait<Value>(id: number, read: () => Value, options: ReadOptions): Promise<WithPosition<Value>> {
    this.#unconfirmedReads.set(id, {
      id,
      read,
      queue: options.isUrgent === true ? this.#urgentReads : this.#confirmedReads,
    });
    return this.#calls.wait(id, options) as Promise<WithPosition<Value>>;
  }

  confirm(id: number): void {
    const read = this.#unconfirmedReads.get(id);
    this.#unconfirmedReads.delete(id);
    read?.queue.push(read);
  }

  fail(id: number, error: OperationError): void {
    this.#unconfirmedReads.delete(id);
    this.#calls.fail(id, error);
  }

  failAll(createError: () => OperationError): void {
    this.#unconfirmedReads.clear();
    this.#confirmedReads.length = 0;
    this.#urgentReads.length = 0;
    this.#calls.failAll(createError);
  }

  /** Executes confirmed reads until the tick's time budget is spent. Returns whether all of them have run. */
  runConfirmed(position: Position): boolean {
    return this.#runSome(this.#confirmedReads, position);
  }

  runUrgent(position: Position): boolean {
    return this.#runSome(this.#urgentReads, position);
  }

  get hasBacklog(): boolean {
    return this.#confirmedReads.length > 0;
  }

  #runSome(reads: PendingRead[], position: Position): boolean {
    if (reads.length === 0) return true;
    const deadlineMs = this.#clock.nowMs() + TICK_BUDGET_MS;
    let processedCount = 0;
    for (const { id, read } of reads) {
      processedCount++;
      // Skip reads that were aborted or have timed out.
      if (this.#calls.has(id)) this.#execute(id, read, position);
      if (this.#clock.nowMs() >= deadlineMs) break;
    }
    reads.splice(0, processedCount);
    return reads.length === 0;
  }

  #execute(id: number, read: Read, { term, appliedIndex: index, isRepairing = false }: Position): void {
    if (isRepairing) return this.#calls.fail(id, repairingError());
    try {
      this.#calls.complete(id, { term, index, value: read() });
    } catch (error) {
      if (!isCorruptStore(error)) throw error;
      this.#calls.fail(id, new OperationError(error.code, 'notApplied', error.message, { cause: error }));
    }
  }
}
