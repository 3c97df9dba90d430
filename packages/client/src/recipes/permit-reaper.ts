/**
 * Deletes the permits of a rate limit whose leases have outlived their TTL. Each new leader of the cluster renews all
 * leases, so a long one may never end. Wall clocks cannot be trusted to end it, because one wrong clock would free the
 * permits of all processes. So a process deletes a permit only after it has seen it for its whole lifetime.
 */

import { isRetryable } from '../recovery/recovery.ts';
import { del } from '../store/operations.ts';
import type { BasicStore } from '../store/types.ts';
import { LinkedController } from '../support/linked-controller.ts';
import type { RecipeContext } from './shared/context.ts';

/** Extra wait before a check. It lets leases end by themselves, and is the shortest time between two checks. */
const CHECK_DELAY_MS = 5_000;
const MAX_DELETES = 100;

/** When each permit ends, by the monotonic clock. */
type PermitEnds = Map<string, number>;

/** Kept per store and key prefix, because a program may create a new `RateLimit` for each call. */
const endsByStore = new WeakMap<BasicStore, Map<string, PermitEnds>>();

/**
 * Must be called with the lifetimes of all permits that a read of `prefix` has returned, by key. Returns when each of
 * them ends, by the monotonic clock.
 */
export function observePermits(
  context: RecipeContext,
  prefix: string,
  lifetimesMs: ReadonlyMap<string, number>,
): ReadonlyMap<string, number> {
  const endsByPrefix = endsByStore.get(context.store) ?? new Map<string, PermitEnds>();
  endsByStore.set(context.store, endsByPrefix);
  const ends: PermitEnds = endsByPrefix.get(prefix) ?? new Map();
  const nowMs = context.clock.monotonicMs();
  for (const key of ends.keys()) if (!lifetimesMs.has(key)) ends.delete(key);
  for (const [key, lifetimeMs] of lifetimesMs) if (!ends.has(key)) ends.set(key, nowMs + lifetimeMs);
  if (!endsByPrefix.has(prefix) && ends.size > 0) {
    endsByPrefix.set(prefix, ends);
    void reapUntilEmpty(context, prefix, ends, () => endsByPrefix.delete(prefix));
  }
  return ends;
}

function findFirstEndMs(ends: PermitEnds): number {
  return [...ends.values()].reduce((min, endMs) => Math.min(min, endMs), Infinity);
}

async function reapUntilEmpty(
  context: RecipeContext,
  prefix: string,
  ends: PermitEnds,
  onDone: () => void,
): Promise<void> {
  const { clock } = context;
  const controller = new LinkedController(context.closeSignal);
  const { signal } = controller;
  while (ends.size > 0 && !signal.aborted) {
    await clock.sleep(Math.max(0, findFirstEndMs(ends) - clock.monotonicMs()) + CHECK_DELAY_MS, signal, true);
    try {
      if (!signal.aborted) await deleteEnded(context, prefix, ends, signal);
    } catch (error) {
      // After a permanent error, the permits are left to their leases until the program reads them again.
      if (!isRetryable(error, { isLongRunning: true })) break;
    }
  }
  controller.release();
  onDone();
}

async function deleteEnded(
  { store, clock }: RecipeContext,
  prefix: string,
  ends: PermitEnds,
  signal: AbortSignal,
): Promise<void> {
  const nowMs = clock.monotonicMs();
  const endedKeys = [...ends].filter(([, endMs]) => endMs <= nowMs).map(([key]) => key);
  if (endedKeys.length === 0) return;
  // Usually the leases have ended, and a read is cheaper than a write.
  const storedKeys = new Set((await store.range({ prefix }, { signal })).entries.map(({ key }) => key));
  const deletions = endedKeys.filter((key) => storedKeys.has(key)).map((key) => del(key));
  while (deletions.length > 0) await store.txn([], deletions.splice(0, MAX_DELETES), [], { signal });
  for (const key of endedKeys) ends.delete(key);
}
