import { get, put } from '../store/operations.ts';
import type { Change, Entry, Lease, RateLimit, Store, Waiting } from '../store/types.ts';
import { Backoff } from '../support/backoff.ts';
import { Moment } from '../support/clock.ts';
import { milliseconds } from '../support/duration.ts';
import { ClientError, misused } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { untilChange } from './follow.ts';
import { checkName } from './lock.ts';
import { answered, isPassing, type RecipeContext, unlessAborted, within } from './shared/context.ts';
import { granted, isPlace, leave } from './shared/waiter.ts';

/** How much longer than `per` a permit counts, because some time passes before it is used. */
const SPARE_MS = 1_000;

/**
 * Allows `limit` calls in any time of the length `per`, in all processes together. Each permit is a key on a lease of that
 * time, so the servers' clocks decide. They count whole seconds, and one more for slow answers, so a short `per` allows fewer calls.
 */
export function rateLimit(context: RecipeContext, name: string, options: Parameters<Store['rateLimit']>[1]): RateLimit {
  checkName(name, 'A rate limit');
  checkOptions('rateLimit', options, ['limit', 'per']);
  const perMs = milliseconds(options.per, 'The option per of rateLimit');
  if (options.limit === undefined) throw misused('rateLimit needs the option `limit`.');
  return new SharedRateLimit(context, `rates/${name}`, options.limit, perMs);
}

/** Permits that count until their lease ends. They must be used within the spare time after `asked`. */
export interface Reservation {
  readonly count: number;
  readonly key: string;
  readonly lease: Lease;
  readonly asked: Moment;
}

export class SharedRateLimit implements RateLimit {
  readonly #context: RecipeContext;
  /** The permits are the keys directly below this one. Deeper keys belong to limits with longer names. */
  readonly #name: string;
  readonly #prefix: string;
  readonly #limit: number;
  readonly #perMs: number;
  readonly #spareMs: number;
  /** Calls in this process. One write gets the permits for all that wait. */
  readonly #waiting = new Set<PromiseWithResolvers<void>>();
  #asking: LinkedController | null = null;

  constructor(context: RecipeContext, name: string, limit: number, perMs: number, spareMs = SPARE_MS) {
    this.#context = context;
    this.#name = name;
    this.#prefix = `${name}/`;
    this.#limit = limit;
    this.#perMs = perMs;
    this.#spareMs = spareMs;
  }

  async take(options: Waiting = {}): Promise<void> {
    checkOptions('take', options, ['signal', 'timeout']);
    const { signal, timeout } = options;
    const timeoutMs = timeout === undefined ? null : milliseconds(timeout, 'The option timeout of take');
    const late = (): ClientError =>
      new ClientError(
        'Timeout',
        'notApplied',
        `All ${this.#limit} permits of ${this.#prefix} were in use. Try again later.`,
        { isContended: true },
      );
    const permit = Promise.withResolvers<void>();
    this.#waiting.add(permit);
    if (this.#asking === null) void this.#ask();
    try {
      await within(this.#context, { signal, timeoutMs, late }, (signal) => unlessAborted(permit.promise, signal));
    } finally {
      this.#waiting.delete(permit);
      if (this.#waiting.size === 0) this.#asking?.abort();
    }
  }

  async #ask(): Promise<void> {
    const asking = new LinkedController(this.#context.closing);
    this.#asking = asking;
    try {
      while (this.#waiting.size > 0) {
        let permits = (await this.reserve(() => this.#waiting.size, asking.signal)).count;
        for (const { resolve } of this.#waiting) if (permits-- > 0) resolve();
        // Lets those that have a permit leave the set.
        await this.#context.clock.sleep(0);
      }
    } catch (error) {
      if (!asking.signal.aborted) for (const { reject } of this.#waiting) reject(error);
    } finally {
      asking.release();
      this.#asking = null;
      if (this.#waiting.size > 0 && asking.signal.aborted && !this.#context.closing.aborted) void this.#ask();
    }
  }

  /** Waits for at least one permit, and reserves at most as many as `wanted` then returns. */
  async reserve(wanted: () => number, signal: AbortSignal): Promise<Reservation> {
    const { store, clock } = this.#context;
    const span = { prefix: this.#prefix };
    const backoff = new Backoff(clock);
    for (;;) {
      const found = await answered(this.#context, signal, () => store.range(span, { signal }));
      const free = this.#limit - this.#countPermits(found.entries);
      if (free <= 0) {
        // A queue's worker returns unused permits by rewriting its key with a lower count.
        const mayFree = (change: Change): boolean => change.type === 'delete' || change.entry.version > 1;
        await untilChange(this.#context, span, found.revision, signal, mayFree);
        continue;
      }
      const reservation = await this.#take(Math.min(free, wanted()), signal);
      if (reservation !== null) return reservation;
      await backoff.wait(signal);
    }
  }

  #countPermits(entries: readonly Entry[]): number {
    return entries.reduce((sum, { key, text }) => sum + (isPlace(this.#name, key) ? Number(text) : 0), 0);
  }

  /**
   * Writes the permits, and counts all in the same transaction. A comparison of the range instead would fail whenever a limit with a
   * longer name is busy. Resolves with null if another process was faster, or the answer too slow.
   */
  async #take(permits: number, signal: AbortSignal): Promise<Reservation | null> {
    const asked = new Moment(this.#context.clock);
    const lease = await granted(this.#context, { ttlMs: this.#perMs + this.#spareMs, isRenewed: false, signal });
    const key = `${this.#prefix}${lease.id.toString(16)}`;
    const permit = put(key, String(permits), { lease });
    try {
      const { read } = await this.#context.store.txn([], [permit, get({ prefix: this.#prefix })], [], { signal });
      const isAllowed = this.#countPermits(read.flatMap(({ entries }) => entries)) <= this.#limit;
      // A permit that was used later would end less than `per` after its use.
      if (isAllowed && asked.elapsedMs() <= this.#spareMs) return { count: permits, key, lease, asked };
    } catch (error) {
      // The lease may have ended before the permit was written.
      const isLeaseLost = error instanceof ClientError && error.code === 'LeaseLost';
      if (!isLeaseLost && !isPassing(error)) throw error;
    }
    // Without its lease, the permit is gone, even if the answer was lost.
    leave(this.#context, lease);
    return null;
  }
}
