/** The callers of one process that wait for permits of one rate limit. One write reserves permits for all of them. */

import { findObserver } from '../store/simulator.ts';
import type { BasicStore, RequestOptions } from '../store/types.ts';
import { unlessAborted, withDeadline } from '../support/deadline.ts';
import { toMilliseconds } from '../support/duration.ts';
import { ClientError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { TRY_ONCE_TIMEOUT_MS } from '../support/timing.ts';
import { PermitReserver, type Reservation } from './permit-reserver.ts';
import type { RecipeContext } from './shared/context.ts';

/** A line is forgotten if it is empty after a window, but not sooner than this. */
const MIN_LIFETIME_MS = 5_000;

interface Rate {
  readonly name: string;
  readonly limit: number;
  readonly perMs: number;
}

interface Waiter {
  readonly permit: PromiseWithResolvers<void>;
  /** The promise that the caller of `take` awaits. */
  readonly result: Promise<void>;
  readonly isTryOnly: boolean;
}

const linesByStore = new WeakMap<BasicStore, Map<string, PermitLine>>();

export class PermitLine {
  readonly #context: RecipeContext;
  readonly #rate: Rate;
  readonly #reserver: PermitReserver;
  readonly #waiters = new Set<Waiter>();
  #reserveController: LinkedController | null = null;

  /** Callers share a line, even if each of them names the limit anew. */
  static of(context: RecipeContext, rate: Rate): PermitLine {
    const lines = linesByStore.get(context.store) ?? new Map<string, PermitLine>();
    linesByStore.set(context.store, lines);
    const id = `${rate.limit}/${rate.perMs}/${rate.name}`;
    let line = lines.get(id);
    if (line === undefined) {
      line = new PermitLine(context, rate);
      lines.set(id, line);
      void line.#waitUntilUnused().then(() => lines.delete(id));
    }
    return line;
  }

  private constructor(context: RecipeContext, rate: Rate) {
    this.#context = context;
    this.#rate = rate;
    const onExhausted = (): void => {
      for (const { permit, isTryOnly } of this.#waiters) if (isTryOnly) permit.reject(this.#createExhaustedError());
    };
    this.#reserver = new PermitReserver(context, rate.name, { ...rate, onExhausted });
  }

  /** Resolves `caller` when it has a permit. Rejects if it gets none. */
  async serve(caller: PromiseWithResolvers<void>, options: RequestOptions): Promise<void> {
    checkOptions('take', options, ['signal', 'timeout']);
    const { signal, timeout } = options;
    const givenMs = timeout === undefined ? null : toMilliseconds(timeout, 'The option timeout of take');
    const isTryOnly = givenMs === 0;
    if (isTryOnly && this.#isWaitingForPermits) throw this.#createExhaustedError();
    const timeoutMs = isTryOnly ? TRY_ONCE_TIMEOUT_MS : givenMs;
    const createTimeoutError = (): ClientError => {
      if (this.#isWaitingForPermits) return this.#createExhaustedError();
      const message = `No permit of ${this.#rate.name}/ could be reserved within ${timeoutMs} ms. Check the connection to the cluster, or raise the option timeout.`;
      return new ClientError('Timeout', 'notApplied', message);
    };
    const waiter = { permit: Promise.withResolvers<void>(), result: caller.promise, isTryOnly };
    this.#waiters.add(waiter);
    if (this.#reserveController === null) void this.#serveWaiters();
    try {
      await withDeadline(this.#context, { signal, timeoutMs, createTimeoutError }, (signal) =>
        unlessAborted(waiter.permit.promise, signal),
      );
    } finally {
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#reserveController?.abort();
    }
    caller.resolve();
  }

  get #isWaitingForPermits(): boolean {
    return this.#reserveController?.signal.aborted === false && this.#reserver.isExhausted;
  }

  #createExhaustedError(): ClientError {
    const { retryAfterMs } = this.#reserver;
    const message = `All ${this.#rate.limit} permits of ${this.#rate.name}/ are in use. Try again in ${retryAfterMs} ms.`;
    return Object.assign(new ClientError('Timeout', 'notApplied', message, { isContended: true }), { retryAfterMs });
  }

  async #waitUntilUnused(): Promise<void> {
    const { clock, closeSignal } = this.#context;
    do await clock.sleep(Math.max(MIN_LIFETIME_MS, this.#rate.perMs), closeSignal, true);
    while (this.#waiters.size > 0 && !closeSignal.aborted);
  }

  async #serveWaiters(): Promise<void> {
    const controller = new LinkedController(this.#context.closeSignal);
    this.#reserveController = controller;
    try {
      while (this.#waiters.size > 0) {
        await this.#handOut(await this.#reserver.reserve(() => this.#waiters.size, controller.signal));
      }
    } catch (error) {
      if (!controller.signal.aborted) for (const { permit } of this.#waiters) permit.reject(error);
    } finally {
      controller.release();
      this.#reserveController = null;
      if (this.#waiters.size > 0 && controller.signal.aborted && !this.#context.closeSignal.aborted)
        void this.#serveWaiters();
    }
  }

  /** Resumes one waiter at a time, because a caller may block the event loop until the reservation has expired. */
  async #handOut(reservation: Reservation): Promise<void> {
    let usedCount = 0;
    for (const { permit, result } of this.#waiters) {
      if (usedCount === reservation.count || !this.#reserver.mayUse(reservation)) break;
      findObserver()?.report(`takes a permit of "${this.#rate.name}"`);
      permit.resolve();
      await result.then(
        () => usedCount++,
        () => undefined,
      );
    }
    await this.#reserver.settle(reservation, usedCount);
  }
}
