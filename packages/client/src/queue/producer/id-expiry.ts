/**
 * Expires the dedup keys of job ids by the producers' clocks. Their leases are not enough: each new leader renews all
 * leases, so a lease of a day never ends in a cluster that is deployed daily.
 */
import type { RecipeContext } from '../../recipes/shared/context.ts';
import { del, get, getWithLimits, when } from '../../store/operations.ts';
import type { BasicStore, Entry, RequestOptions, Span } from '../../store/types.ts';
import type { Clock } from '../../support/clock.ts';
import { idPrefix } from '../layout/entries.ts';
import { prefixEnd, type QueueKeys } from '../layout/keys.ts';
import { isExpiredResult, resultPrefix } from '../layout/results.ts';
import { parseTimestamp } from '../layout/sort-keys.ts';
import { chunk, isUnchanged, packOperations, readInBatches } from '../layout/transactions.ts';
import { isOldSortKey } from '../old-formats/old-keys.ts';

/** A day, and an hour for sharing a lease and for the skew of clocks. */
export const ID_LIFETIME_MS = 25 * 3_600_000;
/** A sweep reads twice as many ids as were added since the last one, so it keeps up. */
const ADDS_PER_SWEEP = 500;
const SWEEP_SIZE = 2 * ADDS_PER_SWEEP;
const DELETES_PER_TXN = 100;

/** A dedup key holds its job's sort key. */
export function isExpiredId({ text }: Entry, clock: Clock): boolean {
  const timestampMs = parseTimestamp(text);
  return timestampMs > 0 && !isOldSortKey(text) && timestampMs + ID_LIFETIME_MS < clock.wallMs();
}

/** Returns the spans that keep an id taken after its dedup key has expired: those of its payloads and its results. */
export function listIdHolders({ keys, id }: { readonly keys: QueueKeys; readonly id: string }): Span[] {
  return [{ prefix: idPrefix(keys.payloads, id) }, { prefix: resultPrefix(keys, id) }];
}

/** Reads what holds the ids of these jobs. `expired` has the results that no worker has deleted yet. */
export async function readIdHolders<Job extends Parameters<typeof listIdHolders>[0]>(
  context: RecipeContext,
  signal: AbortSignal,
  jobs: readonly Job[],
): Promise<{ readonly taken: Job[]; readonly expired: Entry[] }> {
  const reads = jobs.flatMap((job) => {
    const [payloads, results] = listIdHolders(job) as [Span, Span];
    return [getWithLimits(payloads, { limit: 1, keysOnly: true }), get(results)];
  });
  const read = await readInBatches(context, signal, reads);
  const expired: Entry[] = [];
  const taken = jobs.filter(() => {
    const [payloads = [], results = []] = read.splice(0, 2).map(({ entries }) => entries);
    const expiredResults = results.filter((stored) => isExpiredResult(stored, context.clock.wallMs()));
    expired.push(...expiredResults);
    return payloads.length > 0 || results.length > expiredResults.length;
  });
  return { taken, expired };
}

export async function deleteIfUnchanged(
  store: BasicStore,
  entries: readonly Entry[],
  options: RequestOptions,
): Promise<void> {
  const deletions = entries.map((entry) => when([isUnchanged(entry.key, entry)], [del(entry.key)]));
  for (const part of chunk(deletions, DELETES_PER_TXN)) await store.txn([], packOperations(part), [], options);
}

/**
 * Deletes expired ids that nobody uses again, at a constant cost per add. It sweeps by chance instead of by a count, so
 * that short-lived producers do their share.
 */
export function sweepIdsSometimes(context: RecipeContext, keys: QueueKeys, idKey: string | null): void {
  if (idKey === null || context.clock.random() * ADDS_PER_SWEEP >= 1) return;
  sweep(context, keys.idDedup, idKey).catch(() => undefined);
}

/** Starts at the new id and wraps around, which reaches the old ones whether ids are random or ascending. */
async function sweep(
  { store, clock, closeSignal: signal }: RecipeContext,
  prefix: string,
  idKey: string,
): Promise<void> {
  for (const span of [
    { from: idKey, to: prefixEnd(prefix) },
    { from: prefix, to: idKey },
  ]) {
    const { entries, more } = await store.range(span, { limit: SWEEP_SIZE, signal });
    // Deeper keys belong to a queue named `NAME/ids`.
    const expired = entries.filter((entry) => !entry.key.includes('/', prefix.length) && isExpiredId(entry, clock));
    await deleteIfUnchanged(store, expired, { signal });
    if (more) return;
  }
}
