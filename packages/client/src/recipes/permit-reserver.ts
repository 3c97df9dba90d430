/** Reserves the permits of a shared rate limit, for `rateLimit` and for the workers of a queue. */

import { isRetryable } from '../recovery/recovery.ts';
import { get, put } from '../store/operations.ts';
import type { Change, Entry, Lease } from '../store/types.ts';
import { Backoff } from '../support/backoff.ts';
import { Moment } from '../support/clock.ts';
import { ClientError } from '../support/error.ts';
import { observePermits } from './permit-reaper.ts';
import { type RecipeContext, retryUntilAnswered } from './shared/context.ts';
import { grantLease, revokeInBackground } from './shared/leases.ts';
import { waitForChange } from './shared/list-and-watch.ts';
import { isDirectChild } from './shared/waiter.ts';

/**
 * A reservation must be used within its validity, and counts against the limit for that time plus the window (the `per`
 * option). The validity follows the measured round trips, within these bounds.
 */
const MIN_VALIDITY_MS = 1_000;
const MAX_VALIDITY_MS = 30_000;
/** A reservation takes two round trips, and the third is headroom. */
const VALIDITY_ROUND_TRIPS = 3;

/** Reserved permits, which count against the limit until their lease expires. */
export interface Reservation {
  readonly count: number;
  readonly key: string;
  readonly lease: Lease;
  readonly requestedAt: Moment;
  /** How long after `requestedAt` the permits may be used. A later use would be counted for less than a window. */
  readonly validityMs: number;
}

export class PermitReserver {
  /** Whether the last read of the current `reserve` found no free permit. */
  isExhausted = false;
  readonly #context: RecipeContext;
  /**
   * The rate limit's key prefix, without the trailing slash. Each direct child `LEASE+LIFETIME_MS` holds the permit
   * count of one reservation. Deeper keys belong to other rate limits: the keys of `a/b`, for example, lie below the
   * prefix of `a`.
   */
  readonly #parentKey: string;
  readonly #prefix: string;
  readonly #limit: number;
  readonly #perMs: number;
  readonly #minValidityMs: number;
  /** The time from the request of the last reservation until its use. */
  #lastUseDelayMs = 0;

  constructor(context: RecipeContext, name: string, limit: number, perMs: number, minValidityMs = MIN_VALIDITY_MS) {
    this.#context = context;
    this.#parentKey = name;
    this.#prefix = `${name}/`;
    this.#limit = limit;
    this.#perMs = perMs;
    this.#minValidityMs = minValidityMs;
  }

  /** Must be called right before a use. If the reservation has expired, the next one is valid for longer. */
  mayUse({ requestedAt, validityMs }: Reservation): boolean {
    this.#lastUseDelayMs = requestedAt.elapsedMs();
    return this.#lastUseDelayMs <= validityMs;
  }

  /** Waits until at least one permit is free, and reserves up to `getWantedCount()` of them. */
  async reserve(getWantedCount: () => number, signal: AbortSignal): Promise<Reservation> {
    const { store, clock } = this.#context;
    const span = { prefix: this.#prefix };
    const backoff = new Backoff(clock);
    this.isExhausted = false;
    for (;;) {
      const { entries, revision, roundTripMs } = await retryUntilAnswered(this.#context, signal, async () => {
        const sentAtMs = clock.monotonicMs();
        return { ...(await store.range(span, { signal })), roundTripMs: clock.monotonicMs() - sentAtMs };
      });
      const freePermits = this.#limit - this.#observeUsage(entries);
      this.isExhausted = freePermits <= 0;
      if (this.isExhausted) {
        // An update can free permits too: unused permits are released by lowering their key's count.
        const mayFreePermits = (change: Change): boolean => change.type === 'delete' || change.entry.version > 1;
        await waitForChange(this.#context, span, revision, signal, mayFreePermits);
        continue;
      }
      const neededMs = Math.min(
        MAX_VALIDITY_MS,
        Math.max(VALIDITY_ROUND_TRIPS * roundTripMs, 2 * this.#lastUseDelayMs),
      );
      const validityMs = Math.max(this.#minValidityMs, neededMs);
      const reservation = await this.#tryReserve(Math.min(freePermits, getWantedCount()), validityMs, signal);
      if (reservation !== null) return reservation;
      await backoff.wait(signal);
    }
  }

  /** Returns the number of permits in use, and has their keys deleted once their lifetime is over. */
  #observeUsage(entries: readonly Entry[]): number {
    const permits = entries.filter(({ key }) => isDirectChild(this.#parentKey, key));
    // An old key in a restored store names no lifetime.
    const parseLifetimeMs = (key: string): number =>
      Number(/\+(\d+)$/.exec(key)?.[1] ?? this.#perMs + this.#minValidityMs);
    observePermits(this.#context, this.#prefix, new Map(permits.map(({ key }) => [key, parseLifetimeMs(key)])));
    return permits.reduce((sum, { text }) => sum + Number(text), 0);
  }

  /**
   * Writes the permits optimistically, and counts all permits in the same transaction. A compare-and-swap on the range
   * is unsuitable, because it would conflict with rate limits whose names are nested under this one. Resolves with
   * null if another process won the race.
   */
  async #tryReserve(count: number, validityMs: number, signal: AbortSignal): Promise<Reservation | null> {
    const requestedAt = new Moment(this.#context.clock);
    const lifetimeMs = Math.ceil(this.#perMs + validityMs);
    const lease = await grantLease(this.#context, { ttlMs: lifetimeMs, keepAlive: false, signal });
    const key = `${this.#prefix}${lease.id.toString(16)}+${lifetimeMs}`;
    const putPermits = put(key, String(count), { lease });
    let isAllowed = false;
    try {
      const { read } = await this.#context.store.txn([], [putPermits, get({ prefix: this.#prefix })], [], { signal });
      isAllowed = this.#observeUsage(read.flatMap(({ entries }) => entries)) <= this.#limit;
    } catch (error) {
      // The lease may have expired before the permit was written.
      const isLeaseLost = error instanceof ClientError && error.code === 'LeaseLost';
      if (!isLeaseLost && !isRetryable(error, this.#context)) throw error;
    } finally {
      // Revoking the lease removes the permit, even if the write's outcome is unknown.
      if (!isAllowed) revokeInBackground(this.#context, lease);
    }
    return isAllowed ? { count, key, lease, requestedAt, validityMs } : null;
  }
}
