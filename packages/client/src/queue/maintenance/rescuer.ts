/**
 * Rescues stalled jobs: requeues the jobs claimed by workers whose registration is gone. A claim list is the key that
 * records the jobs which a worker claimed in one transaction.
 */

import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import { createdAt, del, getWithLimits, key, type Operation, put, unchangedSince } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';
import type { Alarm } from '../alarm.ts';
import { BatchScale } from '../batch-scale.ts';
import { markerKey, parseOpenClaims, parseWorkerName, requeue } from '../layout/claims.ts';
import type { QueueKeys } from '../layout/keys.ts';
import { chunk, packOperations, readAtomically } from '../layout/transactions.ts';
import { type MaintenanceScope, startMaintenanceTask } from './maintenance-task.ts';

const MAX_CONCURRENT_RESCUES = 16;
const MAX_JOBS_PER_RESCUE = 100;

/** Starts the rescuer. Whenever a worker leaves the registry, call `ring()` on the result to wake the rescuer. */
export function startRescuer(scope: MaintenanceScope): Alarm {
  const { context, keys, signal } = scope;
  const scale = new BatchScale();
  return startMaintenanceTask(scope, async () => {
    const reads = [keys.claims, keys.workers].map((prefix) => getWithLimits({ prefix }, { keysOnly: true }));
    const results = await readAtomically(context, signal, reads);
    const [claims = [], workers] = results.map(({ entries }) => entries.map((entry) => entry.key));
    const registrations = new Set(workers);
    const orphans = claims.filter((name) => name.endsWith('/') && !registrations.has(toRegistrationKey(keys, name)));
    for (const batch of chunk(orphans, MAX_CONCURRENT_RESCUES))
      await Promise.all(batch.map((list) => scale.attempt(rescue(scope, list, scale))));
    return orphans.length === 0 ? Number.POSITIVE_INFINITY : 'again';
  });
}

function toRegistrationKey({ workers, claims }: QueueKeys, listKey: string): string {
  return `${workers}${parseWorkerName(claims, listKey)}`;
}

async function rescue(scope: MaintenanceScope, prefix: string, scale: BatchScale): Promise<void> {
  const { context, keys, signal } = scope;
  const listRange = await retryUntilAnswered(context, signal, () => context.store.range({ prefix }, { signal }));
  const [claimList] = listRange.entries;
  if (claimList?.key !== prefix) return;
  const conditions = [
    key(toRegistrationKey(keys, prefix)).isAbsent(),
    createdAt(prefix, claimList.createRevision),
    // Another rescuer may have requeued some of the jobs, and marked them.
    unchangedSince({ prefix }, listRange.revision),
  ];
  const operations = packOperations(requeueClaims(scope, prefix, listRange.entries, scale.apply(MAX_JOBS_PER_RESCUE)));
  await retryUntilAnswered(context, signal, (limits) => context.store.txn(conditions, operations, [], limits));
}

function requeueClaims(
  { keys, sortKeys }: MaintenanceScope,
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
