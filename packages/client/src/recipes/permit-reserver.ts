/** Reserves the permits of a shared rate limit, for `rateLimit` and for the workers of a queue. */

import { isRetryable } from '../recovery/recovery.ts';
import { get, put } from '../store/operations.ts';
import type { Change, Entry, Lease } from '../store/types.ts';
import { Backoff } from '../support/backoff.ts';
import { Moment } from '../support/clock.ts';
import { ClientError } from '../support/error.ts';
import { observePermits } from './permit-reaper.ts';
import { type RecipeContext, retryUntilAnswered, trackPendingWork } from './shared/context.ts';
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
/** The number of time slices in a window. A process can record all its permits of one slice under one key. */
export const SLICES_PER_WINDOW = 20;
/** From this many keys on, new permits share the key of their slice. Smaller limits keep their exact windows. */
const MAX_UNSHARED_KEYS = 32;
/** How long a lease can outlive its TTL, which is rounded up to seconds and checked twice a second. */
const LEASE_OVERRUN_MS = 1_500;

/** Reserved permits, which count against the limit until their lease expires. */
export interface Reservation {
  readonly count: number;
  /** The permits that were used under `key` before this reservation. */
  readonly earlierCount: number;
  readonly key: string;
  readonly lease: Lease;
  readonly requestedAt: Moment;
  /** How long after `requestedAt` the permits may be used. A later use would be counted for less than a window. */
  readonly validityMs: number;
}

interface ReserverOptions {
  readonly limit: number;
  readonly perMs: number;
  readonly minValidityMs?: number;
  /** Called whenever a read finds no free permit. */
  readonly onExhausted?: () => void;
}

export class PermitReserver {
  /** Whether the last read of the current `reserve` found no free permit. */
  isExhausted = false;
  readonly #context: RecipeContext;
  /**
   * The rate limit's key prefix, without the trailing slash. Each direct child `LEASE~PER_MS+LIFETIME_MS` holds the
   * permit count of one reservation. Deeper keys belong to other rate limits: the keys of `a/b`, for example, lie below the
   * prefix of `a`.
   */
  readonly #parentKey: string;
  readonly #prefix: string;
  readonly #limit: number;
  readonly #perMs: number;
  readonly #minValidityMs: number;
  readonly #onExhausted: (() => void) | undefined;
  /** The key that further permits may join. It is null from a write until that write has succeeded. */
  #slice: Omit<Reservation, 'count'> | null = null;
  /** When the first of the permits in use ends, by the monotonic clock. */
  #firstEndMs = 0;
  /** The time from the request of the last reservation until its use. */
  #lastUseDelayMs = 0;

  constructor(context: RecipeContext, name: string, options: ReserverOptions) {
    this.#context = context;
    this.#parentKey = name;
    this.#prefix = `${name}/`;
    this.#limit = options.limit;
    this.#perMs = options.perMs;
    this.#minValidityMs = options.minValidityMs ?? MIN_VALIDITY_MS;
    this.#onExhausted = options.onExhausted;
  }

  /** The time after which one of the permits that the last read found will have ended. */
  get retryAfterMs(): number {
    return Math.ceil(Math.max(0, this.#firstEndMs - this.#context.clock.monotonicMs())) + LEASE_OVERRUN_MS;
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
        this.#onExhausted?.();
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
      const count = Math.min(freePermits, getWantedCount());
      const reservation = {
        ...(await this.#chooseKey(entries.filter(({ key }) => this.#counts(key)).length, validityMs, signal)),
        count,
      };
      if (await this.#tryReserve(reservation, signal)) return reservation;
      await backoff.wait(signal);
    }
  }

  /** Releases the permits that were not used, and lets later ones join the key. Never rejects. */
  async settle(reservation: Reservation, usedCount: number): Promise<void> {
    const earlierCount = reservation.earlierCount + usedCount;
    const isStored = usedCount === reservation.count || (await this.#lowerCount(reservation, earlierCount));
    if (isStored) this.#slice = { ...reservation, earlierCount };
  }

  /** Resolves with whether the key now holds `count`. A failed write only overcounts the permits, which is safe. */
  async #lowerCount({ key, lease }: Reservation, count: number): Promise<boolean> {
    if (count === 0) {
      revokeInBackground(this.#context, lease);
      return false;
    }
    return trackPendingWork(this.#context, this.#context.store.put(key, String(count), { lease })).then(
      () => true,
      () => false,
    );
  }

  async #chooseKey(keyCount: number, neededMs: number, signal: AbortSignal): Promise<Omit<Reservation, 'count'>> {
    const slice = this.#slice;
    this.#slice = null;
    const requestedAt = new Moment(this.#context.clock);
    const remainingMs = slice === null ? 0 : slice.validityMs - slice.requestedAt.elapsedMs();
    if (slice !== null && remainingMs > neededMs) return { ...slice, requestedAt, validityMs: remainingMs };
    // Only a caller that settles its reservations lets permits join a key.
    const isShared = slice !== null && keyCount >= MAX_UNSHARED_KEYS;
    const validityMs = neededMs + (isShared ? this.#perMs / SLICES_PER_WINDOW : 0);
    const lifetimeMs = Math.ceil(this.#perMs + validityMs);
    const lease = await grantLease(this.#context, { ttlMs: lifetimeMs, keepAlive: false, signal });
    const key = `${this.#prefix}${lease.id.toString(16)}~${this.#perMs}+${lifetimeMs}`;
    return { key, lease, requestedAt, validityMs, earlierCount: 0 };
  }

  /** Returns the number of permits in use, and has their keys deleted once their lifetime is over. */
  #observeUsage(entries: readonly Entry[]): number {
    const permits = entries.filter(({ key }) => isDirectChild(this.#parentKey, key));
    // An old key in a restored store names no lifetime.
    const parseLifetimeMs = (key: string): number =>
      Number(/\+(\d+)$/.exec(key)?.[1] ?? this.#perMs + this.#minValidityMs);
    const lifetimesMs = new Map(permits.map(({ key }) => [key, parseLifetimeMs(key)]));
    const endsMs = observePermits(this.#context, this.#prefix, lifetimesMs);
    const counted = permits.filter(({ key }) => this.#counts(key));
    this.#firstEndMs = counted.reduce((min, { key }) => Math.min(min, endsMs.get(key) as number), Infinity);
    return counted.reduce((sum, { text }) => sum + Number(text), 0);
  }

  /** Only equal windows count together. A key that names no window counts for all. */
  #counts(key: string): boolean {
    const window = /~([^~/]+)\+\d+$/.exec(key)?.[1];
    return isDirectChild(this.#parentKey, key) && (window === undefined || Number(window) === this.#perMs);
  }

  /**
   * Writes the permits optimistically, and counts all permits in the same transaction. A compare-and-swap on the range
   * is unsuitable, because it would conflict with rate limits whose names are nested under this one. Resolves with
   * false if another process won the race.
   */
  async #tryReserve(reservation: Reservation, signal: AbortSignal): Promise<boolean> {
    const { key, lease, earlierCount, count } = reservation;
    const putPermits = put(key, String(earlierCount + count), { lease });
    try {
      const { read } = await this.#context.store.txn([], [putPermits, get({ prefix: this.#prefix })], [], { signal });
      if (this.#observeUsage(read.flatMap(({ entries }) => entries)) <= this.#limit) return true;
      await this.settle(reservation, 0);
    } catch (error) {
      // The write may still take effect, and would overwrite a later count. So no permit joins this key again.
      void this.#lowerCount(reservation, earlierCount);
      // The lease may have expired before the permit was written.
      const isLeaseLost = error instanceof ClientError && error.code === 'LeaseLost';
      if (!isLeaseLost && !isRetryable(error, this.#context)) throw error;
    }
    return false;
  }
}
