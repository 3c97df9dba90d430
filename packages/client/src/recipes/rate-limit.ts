import { del, get, put } from '../store/operations.ts';
import type { Change, Entry, Lease, RangeResult, RateLimit, RequestOptions, Store } from '../store/types.ts';
import { Backoff } from '../support/backoff.ts';
import { Moment } from '../support/clock.ts';
import { toMilliseconds } from '../support/duration.ts';
import { ClientError, misuseError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { checkName } from './shared/arguments.ts';
import { isRetryable, type RecipeContext, retryUntilAnswered, unlessAborted, withDeadline } from './shared/context.ts';
import { grantLease, revokeInBackground } from './shared/leases.ts';
import { waitForChange } from './shared/list-and-watch.ts';
import { isDirectChild } from './shared/waiter.ts';

/**
 * A permit counts against the limit for the window (the `per` option) plus this margin, which covers the time between
 * reserving the permit and using it.
 */
const MARGIN_MS = 1_000;
/**
 * Each new leader renews all leases, so a long one may never end. From this window on, a permit's key therefore also
 * names a time after which any process deletes it. That time allows for this much clock skew.
 */
const LONG_WINDOW_MS = 600_000;
const MAX_DELETES = 100;

/**
 * A sliding-window rate limit across processes. Permits in use are stored in keys whose leases last for the window, so
 * only the servers' clocks matter. A lease's TTL is rounded to whole seconds and includes a margin of one second. With
 * a short `per`, the actual rate is therefore noticeably lower than the configured one.
 */
export function rateLimit(context: RecipeContext, name: string, options: Parameters<Store['rateLimit']>[1]): RateLimit {
  checkName(name, 'A rate limit');
  checkOptions('rateLimit', options, ['limit', 'per']);
  const perMs = toMilliseconds(options.per, 'The option per of rateLimit');
  if (options.limit === undefined) throw misuseError('rateLimit needs the option `limit`.');
  return new SharedRateLimit(context, `rates/${name}`, options.limit, perMs);
}

/**
 * Reserved permits, which count against the limit until their lease expires. They must be used within the margin
 * (`MARGIN_MS`) after `requestedAt`.
 */
export interface Reservation {
  readonly count: number;
  readonly key: string;
  readonly lease: Lease;
  readonly requestedAt: Moment;
}

export class SharedRateLimit implements RateLimit {
  readonly #context: RecipeContext;
  /**
   * The rate limit's key prefix, without the trailing slash. Each direct child holds the permit count of one
   * reservation. Deeper keys belong to other rate limits: the keys of `a/b`, for example, lie below the prefix of `a`.
   */
  readonly #parentKey: string;
  readonly #prefix: string;
  readonly #limit: number;
  readonly #perMs: number;
  readonly #marginMs: number;
  /** The callers that wait in this process. One write reserves permits for all of them. */
  readonly #waiters = new Set<PromiseWithResolvers<void>>();
  #reserveController: LinkedController | null = null;

  constructor(context: RecipeContext, name: string, limit: number, perMs: number, marginMs = MARGIN_MS) {
    this.#context = context;
    this.#parentKey = name;
    this.#prefix = `${name}/`;
    this.#limit = limit;
    this.#perMs = perMs;
    this.#marginMs = marginMs;
  }

  async take(options: RequestOptions = {}): Promise<void> {
    checkOptions('take', options, ['signal', 'timeout']);
    const { signal, timeout } = options;
    const timeoutMs = timeout === undefined ? null : toMilliseconds(timeout, 'The option timeout of take');
    const createTimeoutError = (): ClientError =>
      new ClientError(
        'Timeout',
        'notApplied',
        `All ${this.#limit} permits of ${this.#prefix} were in use. Try again later.`,
        { isContended: true },
      );
    const permit = Promise.withResolvers<void>();
    this.#waiters.add(permit);
    if (this.#reserveController === null) void this.#serveWaiters();
    try {
      await withDeadline(this.#context, { signal, timeoutMs, createTimeoutError }, (signal) =>
        unlessAborted(permit.promise, signal),
      );
    } finally {
      this.#waiters.delete(permit);
      if (this.#waiters.size === 0) this.#reserveController?.abort();
    }
  }

  async #serveWaiters(): Promise<void> {
    const controller = new LinkedController(this.#context.closeSignal);
    this.#reserveController = controller;
    try {
      while (this.#waiters.size > 0) {
        let permits = (await this.reserve(() => this.#waiters.size, controller.signal)).count;
        for (const { resolve } of this.#waiters) if (permits-- > 0) resolve();
        // Lets the callers that got a permit remove themselves from the set.
        await this.#context.clock.sleep(0);
      }
    } catch (error) {
      if (!controller.signal.aborted) for (const { reject } of this.#waiters) reject(error);
    } finally {
      controller.release();
      this.#reserveController = null;
      if (this.#waiters.size > 0 && controller.signal.aborted && !this.#context.closeSignal.aborted)
        void this.#serveWaiters();
    }
  }

  /** Waits until at least one permit is free, and reserves up to `getWantedCount()` of them. */
  async reserve(getWantedCount: () => number, signal: AbortSignal): Promise<Reservation> {
    const { store, clock } = this.#context;
    const span = { prefix: this.#prefix };
    const backoff = new Backoff(clock);
    for (;;) {
      const range = await retryUntilAnswered(this.#context, signal, () => store.range(span, { signal }));
      const expired = range.entries.filter((entry) => parseExpiryMs(entry) <= clock.wallMs()).slice(0, MAX_DELETES);
      if (expired.length > 0) {
        await retryUntilAnswered(this.#context, signal, (limits) =>
          store.txn(
            [],
            expired.map(({ key }) => del(key)),
            [],
            limits,
          ),
        );
        continue;
      }
      const freePermits = this.#limit - this.#countPermits(range.entries);
      if (freePermits <= 0) {
        await this.#waitForFreePermits(range, signal);
        continue;
      }
      const reservation = await this.#tryReserve(Math.min(freePermits, getWantedCount()), signal);
      if (reservation !== null) return reservation;
      await backoff.wait(signal);
    }
  }

  async #waitForFreePermits({ entries, revision }: RangeResult, signal: AbortSignal): Promise<void> {
    const { clock } = this.#context;
    const expiryMs = entries.reduce((min, entry) => Math.min(min, parseExpiryMs(entry)), Number.POSITIVE_INFINITY);
    const controller = new LinkedController(signal);
    // An update can free permits too: job queue workers release unused permits by lowering their key's count.
    const mayFreePermits = (change: Change): boolean => change.type === 'delete' || change.entry.version > 1;
    const waits = [waitForChange(this.#context, { prefix: this.#prefix }, revision, controller.signal, mayFreePermits)];
    if (Number.isFinite(expiryMs)) waits.push(clock.sleep(expiryMs - clock.wallMs(), controller.signal));
    await Promise.race(waits).finally(() => {
      controller.release();
      controller.abort();
    });
  }

  #countPermits(entries: readonly Entry[]): number {
    return entries.reduce((sum, { key, text }) => sum + (isDirectChild(this.#parentKey, key) ? Number(text) : 0), 0);
  }

  /**
   * Writes the permits optimistically, and counts all permits in the same transaction. A compare-and-swap on the range
   * is unsuitable, because it would conflict with rate limits whose names are nested under this one. Resolves with
   * null if another process won the race, or if the response came too late.
   */
  async #tryReserve(permits: number, signal: AbortSignal): Promise<Reservation | null> {
    const requestedAt = new Moment(this.#context.clock);
    const lease = await grantLease(this.#context, { ttlMs: this.#perMs + this.#marginMs, keepAlive: false, signal });
    const expiryMs = Math.ceil(this.#context.clock.wallMs() + this.#perMs + this.#marginMs + LONG_WINDOW_MS);
    const key = `${this.#prefix}${lease.id.toString(16)}${this.#perMs < LONG_WINDOW_MS ? '' : `@${expiryMs}`}`;
    const putPermits = put(key, String(permits), { lease });
    try {
      const { read } = await this.#context.store.txn([], [putPermits, get({ prefix: this.#prefix })], [], { signal });
      const isAllowed = this.#countPermits(read.flatMap(({ entries }) => entries)) <= this.#limit;
      // If the margin has passed, the permit would expire less than a full window after its use.
      if (isAllowed && requestedAt.elapsedMs() <= this.#marginMs) return { count: permits, key, lease, requestedAt };
    } catch (error) {
      // The lease may have expired before the permit was written.
      const isLeaseLost = error instanceof ClientError && error.code === 'LeaseLost';
      if (!isLeaseLost && !isRetryable(error)) throw error;
    }
    // Revoking the lease removes the permit, even if the write's outcome is unknown.
    revokeInBackground(this.#context, lease);
    return null;
  }
}

function parseExpiryMs({ key }: Entry): number {
  return Number(/@(\d+)$/.exec(key)?.[1] ?? Number.POSITIVE_INFINITY);
}
