import { findObserver } from '../store/simulator.ts';
import type { RateLimit, RequestOptions, Store } from '../store/types.ts';
import { unlessAborted, withDeadline } from '../support/deadline.ts';
import { toMilliseconds } from '../support/duration.ts';
import { ClientError, misuseError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import type { PermitReserver, Reservation } from './permit-reserver.ts';
import { checkName } from './shared/arguments.ts';
import { type RecipeContext } from './shared/context.ts';
import { revokeInBackground } from './shared/leases.ts';

/**
 * A sliding-window rate limit across processes. Permits in use are stored in keys whose leases last for the window, so
 * no wall clock matters. A lease's TTL is rounded to whole seconds and includes the reservation's validity. With a short
 * `per`, the actual rate is therefore noticeably lower than the configured one.
 */
export function rateLimit(context: RecipeContext, name: string, options: Parameters<Store['rateLimit']>[1]): RateLimit {
  checkName(name, 'A rate limit');
  checkOptions('rateLimit', options, ['limit', 'per']);
  const perMs = toMilliseconds(options.per, 'The option per of rateLimit');
  if (options.limit === undefined) throw misuseError('rateLimit needs the option `limit`.');
  return new SharedRateLimit(context, `rates/${name}`, options.limit, perMs);
}

interface Waiter {
  readonly permit: PromiseWithResolvers<void>;
  /** The promise that the caller of `take` awaits. */
  readonly result: Promise<void>;
}

class SharedRateLimit implements RateLimit {
  readonly #context: RecipeContext;
  readonly #name: string;
  readonly #limit: number;
  readonly #perMs: number;
  /** The callers that wait in this process. One write reserves permits for all of them. */
  readonly #waiters = new Set<Waiter>();
  /** Loaded on demand. */
  #reserver: PermitReserver | null = null;
  #reserveController: LinkedController | null = null;

  constructor(context: RecipeContext, name: string, limit: number, perMs: number) {
    this.#context = context;
    this.#name = name;
    this.#limit = limit;
    this.#perMs = perMs;
  }

  take(options: RequestOptions = {}): Promise<void> {
    const permit = Promise.withResolvers<void>();
    const result = this.#waitForPermit(permit.promise, options).finally(() => {
      this.#waiters.delete(waiter);
      if (this.#waiters.size === 0) this.#reserveController?.abort();
    });
    const waiter = { permit, result };
    this.#waiters.add(waiter);
    if (this.#reserveController === null) void this.#serveWaiters();
    return result;
  }

  async #waitForPermit(permit: Promise<void>, options: RequestOptions): Promise<void> {
    checkOptions('take', options, ['signal', 'timeout']);
    const { signal, timeout } = options;
    const timeoutMs = timeout === undefined ? null : toMilliseconds(timeout, 'The option timeout of take');
    const createTimeoutError = (): ClientError => {
      if (this.#reserver?.isExhausted === true) {
        const message = `All ${this.#limit} permits of ${this.#name}/ were in use for ${timeoutMs} ms. Try again later.`;
        return new ClientError('Timeout', 'notApplied', message, { isContended: true });
      }
      const message = `No permit of ${this.#name}/ could be reserved within ${timeoutMs} ms. Check the connection to the cluster, or raise the option timeout.`;
      return new ClientError('Timeout', 'notApplied', message);
    };
    await withDeadline(this.#context, { signal, timeoutMs, createTimeoutError }, (signal) =>
      unlessAborted(permit, signal),
    );
  }

  async #serveWaiters(): Promise<void> {
    const controller = new LinkedController(this.#context.closeSignal);
    this.#reserveController = controller;
    try {
      const { PermitReserver } = await import('./permit-reserver.ts');
      this.#reserver ??= new PermitReserver(this.#context, this.#name, this.#limit, this.#perMs);
      while (this.#waiters.size > 0) {
        const reservation = await this.#reserver.reserve(() => this.#waiters.size, controller.signal);
        await this.#handOut(this.#reserver, reservation);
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
  async #handOut(reserver: PermitReserver, reservation: Reservation): Promise<void> {
    const { count, key, lease } = reservation;
    let usedCount = 0;
    for (const { permit, result } of this.#waiters) {
      if (usedCount === count || !reserver.mayUse(reservation)) break;
      findObserver()?.report(`takes a permit of "${this.#name}"`);
      permit.resolve();
      await result.then(
        () => usedCount++,
        () => undefined,
      );
    }
    if (usedCount === 0) return revokeInBackground(this.#context, lease);
    // A failed write only overcounts the permits in use, which is safe.
    if (usedCount < count) await this.#context.store.put(key, String(usedCount), { lease }).catch(() => undefined);
  }
}
