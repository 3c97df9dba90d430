/**
 * Rescues stalled jobs: requeues the jobs claimed by workers whose registration is gone. A claim list is the key that
 * records the jobs which a worker claimed in one transaction.
 */

import { retryUntilAnswered } from '../recipes/shared/context.ts';
import { createdAt, del, key, type Operation, put, unchangedSince } from '../store/operations.ts';
import type { Entry, RangeResult } from '../store/types.ts';
import type { Alarm } from './alarm.ts';
import { BatchScale } from './batch-scale.ts';
import { markerKey, parseOpenClaims, parseWorkerName, requeue } from './claims.ts';
import { requeueLegacyClaims } from './legacy/rescue.ts';
import { startMaintenanceTask, type WorkerScope } from './maintenance-task.ts';
import { chunk, getWithLimits, packOperations, readAtomically } from './transactions.ts';

const MAX_CONCURRENT_RESCUES = 16;
const MAX_JOBS_PER_RESCUE = 100;

/**
 * The parts of a rescue that differ between the current storage layout and the legacy layout (see `legacy/format.ts`).
 */
interface ClaimLayout {
  readonly claimsPrefix: string;
  readonly workersPrefix: string;
  /**
   * Builds the operations that requeue a claim list's jobs, and delete it once it has none left.
   * `listRange` holds the list's key and its subkeys.
   */
  readonly requeueAll: (prefix: string, listRange: RangeResult) => Promise<readonly Operation[]>;
}

/** Starts the rescuer. Whenever a worker leaves the registry, call `ring()` on the result to wake the rescuer. */
export function startRescuer(scope: WorkerScope): Alarm {
  const { claims, workers, legacy } = scope.keys;
  const scale = new BatchScale();
  const layouts: readonly ClaimLayout[] = [
    {
      claimsPrefix: claims,
      workersPrefix: workers,
      requeueAll: async (prefix, { entries }) =>
        requeueClaims(scope, prefix, entries, scale.apply(MAX_JOBS_PER_RESCUE)),
    },
    {
      claimsPrefix: legacy.claims,
      workersPrefix: legacy.workers,
      requeueAll: async (prefix, listRange) => [del({ prefix }), ...(await requeueLegacyClaims(scope, listRange))],
    },
  ];
  return startMaintenanceTask(scope, async () => {
    const { context, signal } = scope;
    const reads = layouts.flatMap((layout) =>
      [layout.claimsPrefix, layout.workersPrefix].map((prefix) => getWithLimits({ prefix }, { keysOnly: true })),
    );
    const results = await readAtomically(context, signal, reads);
    const storedKeys = results.flatMap(({ entries }) => entries.map((entry) => entry.key));
    const existingKeys = new Set(storedKeys);
    const orphans = layouts.flatMap((layout) =>
      storedKeys
        .filter((name) => name.startsWith(layout.claimsPrefix) && name.endsWith('/'))
        .filter((list) => !existingKeys.has(`${layout.workersPrefix}${parseWorkerName(layout.claimsPrefix, list)}`))
        .map((list) => ({ layout, list })),
    );
    for (const batch of chunk(orphans, MAX_CONCURRENT_RESCUES)) {
      await Promise.all(batch.map(({ layout, list }) => scale.attempt(rescue(scope, layout, list))));
    }
    return orphans.length === 0 ? Number.POSITIVE_INFINITY : 'again';
  });
}

async function rescue({ context, signal }: WorkerScope, layout: ClaimLayout, prefix: string): Promise<void> {
  const listRange = await retryUntilAnswered(context, signal, () => context.store.range({ prefix }, { signal }));
  const [claimList] = listRange.entries;
  if (claimList?.key !== prefix) return;
  const conditions = [
    key(`${layout.workersPrefix}${parseWorkerName(layout.claimsPrefix, prefix)}`).isAbsent(),
    createdAt(prefix, claimList.createRevision),
    // Even without a registration, a legacy worker can mark a job as finished. That job must not be requeued.
    unchangedSince({ prefix }, listRange.revision),
  ];
  const operations = packOperations(await layout.requeueAll(prefix, listRange));
  await retryUntilAnswered(context, signal, (limits) => context.store.txn(conditions, operations, [], limits));
}

function requeueClaims(
  { keys, sortKeys }: WorkerScope,
  prefix: string,
  listEntries: readonly Entry[],
  maxJobs: number,
): Operation[] {
  const claims = parseOpenClaims(listEntries);
  const batch = claims.slice(0, maxJobs);
  const requeues = batch.map(({ list, position, entry, hasStarted }) => {
    const { attempt = 0, crashes = 0 } = entry;
    const counters = hasStarted ? { attempt: attempt + 1, crashes: crashes + 1 } : {};
    return requeue(keys, sortKeys, { claimList: list, position, entry }, { ...entry, ...counters, isSuspect: true });
  });
  if (batch.length === claims.length) return [del({ prefix }), ...requeues];
  return [...batch.map(({ position }) => put(markerKey(prefix, position), '')), ...requeues];
}
