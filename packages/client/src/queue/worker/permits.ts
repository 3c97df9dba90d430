/**
 * Enforces the queue's rate limit in one worker. The worker reserves permits before it claims jobs, so that no claimed
 * job waits for a permit.
 */

import { PermitReserver, type Reservation, SLICES_PER_WINDOW } from '../../recipes/permit-reserver.ts';
import { revokeInBackground } from '../../recipes/shared/leases.ts';
import { del, put } from '../../store/operations.ts';
import type { WorkerScope } from './registry.ts';

/** How long a permit stays usable after it was requested, at least. A claim takes several round trips. */
const MIN_VALIDITY_MS = 5_000;

/** The used permits that are recorded under one key. They count against the limit for one period after the last use. */
interface Slice {
  readonly reservation: Reservation;
  usedCount: number;
  lastUseMs: number;
}

export interface QueueRate {
  readonly limit: number;
  readonly perMs: number;
}

export class JobPermits {
  readonly #scope: WorkerScope;
  readonly #periodMs: number;
  readonly #reserver: PermitReserver;
  readonly #onFailed: (error: unknown) => void;
  #reservation: Reservation | null = null;
  #slice: Slice | null = null;
  /** Serializes the writes to a slice, so that an earlier count cannot overwrite a later count. */
  #writeQueue = Promise.resolve();
  #isReserving = false;
  #wantedCount = 0;

  constructor(scope: WorkerScope, { limit, perMs }: QueueRate, onFailed: (error: unknown) => void) {
    this.#scope = scope;
    this.#periodMs = perMs;
    this.#reserver = new PermitReserver(scope.context, `${scope.keys.root}permits/${perMs}`, {
      limit,
      perMs,
      minValidityMs: MIN_VALIDITY_MS + perMs / SLICES_PER_WINDOW,
    });
    this.#onFailed = onFailed;
  }

  get isExpired(): boolean {
    return this.#reservation !== null && !this.#reserver.mayUse(this.#reservation);
  }

  /** Returns how many jobs may be claimed now. If the result is 0, `onReserved` is called once permits are reserved. */
  acquire(wantedCount: number, onReserved: () => void): number {
    this.#wantedCount = wantedCount;
    if (this.isExpired) this.recordUsage(0);
    if (this.#reservation !== null) return this.#reservation.count;
    if (wantedCount > 0 && !this.#isReserving) void this.#reserve().then(onReserved);
    return 0;
  }

  /**
   * Must be called after the claimed jobs have started. Their permits count against the limit for one period from now.
   * Unused permits are released.
   */
  recordUsage(usedCount: number): void {
    const reservation = this.#reservation;
    if (reservation === null) return;
    this.#reservation = null;
    const { context } = this.#scope;
    if (usedCount === 0) return revokeInBackground(context, reservation.lease);
    const newSlice: Slice = { reservation, usedCount, lastUseMs: context.clock.monotonicMs() };
    this.#writeQueue = this.#writeQueue.then(() => this.#persistSlice(newSlice));
  }

  /** Records used permits. Never rejects: a failed write only overcounts the permits in use, which is safe. */
  async #persistSlice(newSlice: Slice): Promise<void> {
    const { context } = this.#scope;
    const isSliceOpen =
      this.#slice !== null && this.#slice.reservation.requestedAt.elapsedMs() < this.#periodMs / SLICES_PER_WINDOW;
    const slice = isSliceOpen ? (this.#slice as Slice) : newSlice;
    this.#slice = slice;
    if (slice === newSlice) void this.#expire(newSlice);
    else Object.assign(slice, { usedCount: slice.usedCount + newSlice.usedCount, lastUseMs: newSlice.lastUseMs });
    if (slice === newSlice && newSlice.usedCount === newSlice.reservation.count) return;
    const { key, lease } = slice.reservation;
    try {
      await context.store.txn(
        [],
        [put(key, String(slice.usedCount), { lease }), ...(slice === newSlice ? [] : [del(newSlice.reservation.key)])],
      );
      if (slice !== newSlice) revokeInBackground(context, newSlice.reservation.lease);
    } catch {
      // The write may still take effect, and could then overwrite a later count. So stop using this slice.
      this.#slice = null;
      if (slice !== newSlice) void this.#expire(newSlice);
    }
  }

  /**
   * Revokes the slice's lease once its permits no longer count against the limit. If the client is closed first, the
   * lease expires on its own a little later.
   */
  async #expire(slice: Slice): Promise<void> {
    const { context } = this.#scope;
    const remainingMs = (): number => slice.lastUseMs + this.#periodMs - context.clock.monotonicMs();
    while (remainingMs() > 0 && !context.closeSignal.aborted)
      await context.clock.sleep(Math.ceil(remainingMs()), context.closeSignal, true);
    if (!context.closeSignal.aborted) revokeInBackground(context, slice.reservation.lease);
  }

  async #reserve(): Promise<void> {
    const { signal } = this.#scope;
    this.#isReserving = true;
    try {
      this.#reservation = await this.#reserver.reserve(() => Math.max(1, this.#wantedCount), signal);
      if (signal.aborted) this.recordUsage(0);
    } catch (error) {
      if (!signal.aborted) this.#onFailed(error);
    }
    this.#isReserving = false;
  }
}
