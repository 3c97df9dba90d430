/** A worker migrates its queue when it starts, and then what processes of 0.8.0 still write. */
import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type CallScope, createCallScope } from '../call-scope.ts';
import { isEmpty } from '../layout/transactions.ts';
import { startMaintenanceTask, type WorkerScope } from '../maintenance/maintenance-task.ts';
import { migrateOldJobs } from './old-jobs.ts';
import { mayBeNestedQueue, OldKeys } from './old-keys.ts';
import { readInPages } from './pages.ts';
import { convertSlotLists } from './slot-lists.ts';

/** Old keys appear only soon after others were there, so the pause between two checks doubles while none are found. */
const MIN_PAUSE_MS = 500;
const MAX_PAUSE_MS = 60_000;

/** Resolves with whether there were old keys. */
export function migrateQueue(
  queue: Pick<WorkerScope, 'context' | 'keys' | 'sortKeys'>,
  signal: AbortSignal,
): Promise<boolean> {
  return retryUntilAnswered(queue.context, signal, () => migrateLeftovers(createCallScope(queue, { signal })));
}

/** Starts the later checks, which only the first worker of the registry performs. */
export function startMigrator(scope: WorkerScope): void {
  let pauseMs = MIN_PAUSE_MS;
  const alarm = startMaintenanceTask(scope, async () => {
    const hadOldKeys = scope.registration.rank === 0 && (await migrateQueue(scope, scope.signal));
    pauseMs = hadOldKeys ? MIN_PAUSE_MS : Math.min(MAX_PAUSE_MS, 2 * pauseMs);
    return pauseMs;
  });
  alarm.scheduleIn(pauseMs);
}

async function migrateLeftovers(scope: CallScope): Promise<boolean> {
  const { store } = scope.context;
  const { calls, hasNoJobs } = new OldKeys(scope.keys);
  if ((await store.txn([...hasNoJobs, isEmpty({ prefix: calls })], [])).succeeded) return false;
  const groups = new Set<string>();
  const hadJobs = await migrateOldJobs(scope);
  for await (const page of readInPages(store, calls, { keysOnly: true }))
    for (const { key } of page) groups.add(key.slice(calls.length, key.lastIndexOf('/')));
  // These keys belong to a queue named `NAME/calls`.
  for (const group of groups) if (group.includes('/') || mayBeNestedQueue(group)) groups.delete(group);
  await convertSlotLists(scope, [...groups]);
  return hadJobs || groups.size > 0;
}
