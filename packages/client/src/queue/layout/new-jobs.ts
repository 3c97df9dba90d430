/** Builds the operations that store new jobs. */
import type { Operation } from '../../store/operations.ts';
import type { Transaction } from '../../store/types.ts';
import { createJob, type JobEntry, type NewJob, putWaiting } from './entries.ts';
import { joinGroup } from './groups.ts';
import type { QueueKeys } from './keys.ts';
import { parseDueMs, type SortKeyGenerator } from './sort-keys.ts';

export interface QueuedJob extends NewJob {
  readonly keys: QueueKeys;
}

/** The jobs that were added to each attempt of `transact`. Its commit stores them as they are then. */
export const jobsByTransaction = new WeakMap<Transaction, QueuedJob[]>();

/** Within each group, `jobs` must be ordered by sort key. */
export function storeJobs(sortKeys: SortKeyGenerator, jobs: readonly QueuedJob[]): Operation[] {
  return [...Map.groupBy(jobs, ({ keys }) => keys.name).values()].flatMap((queueJobs) => {
    const { keys } = queueJobs[0] as QueuedJob;
    const created = queueJobs.map((job) => createJob(keys, job));
    const entries = created.map(({ entry }) => entry);
    return [...created.map(({ payload }) => payload), ...enqueue(keys, sortKeys, entries)];
  });
}

/** Stores the entries of jobs that hold no concurrency slot. A delayed job joins its group only once it is due. */
export function enqueue(keys: QueueKeys, sortKeys: SortKeyGenerator, entries: readonly JobEntry[]): Operation[] {
  const groups = Map.groupBy(entries, ({ group, sortKey }) => (parseDueMs(sortKey) > 0 ? undefined : group));
  return [...groups].flatMap(([group, groupEntries]) =>
    group === undefined
      ? groupEntries.map((entry) => putWaiting(keys, entry))
      : joinGroup(keys, sortKeys, groupEntries),
  );
}
