/**
 * Avoids head-of-line blocking when many delayed jobs become due together (Q8 in SPEC.md). The scheduler promotes due
 * jobs to the ready state in order of due time, one small batch per transaction. Reading is much faster than promoting,
 * so this module scans ahead and picks jobs to expedite (promote first).
 */
import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import type { Entry } from '../../store/types.ts';
import { type JobEntry, parseEntry } from '../layout/entries.ts';
import { toPriorityIndex } from '../layout/keys.ts';
import { formatTime } from '../layout/sort-keys.ts';
import type { MaintenanceScope } from './maintenance-task.ts';

const PAGE_SIZE = 2_000;
const MAX_PAGES = 25;
const MAX_EXPEDITED = 512;
/** Maximum jobs to expedite per priority. Ungrouped jobs and retries of grouped jobs are counted separately. */
const MAX_PER_PRIORITY = 128;

/**
 * Returns the group that a due job must join, or undefined if there is none. A job that waited for a retry still holds
 * a concurrency slot of its group, and need not join again.
 */
export function groupToJoin({ group, isAdmitted, turn }: JobEntry): string | undefined {
  return isAdmitted || turn !== undefined ? undefined : group;
}

/**
 * Returns the oldest overdue jobs of each group and each priority, sorted by descending priority. Each group stays in
 * order (Q5).
 */
export async function findJobsToExpedite({ context, keys, signal }: MaintenanceScope, nowMs: number): Promise<Entry[]> {
  const buckets = new Map<string, { readonly rank: number; readonly max: number; readonly entries: Entry[] }>();
  const to = `${keys.delayed}${formatTime(Math.floor(nowMs) + 1)}`;
  let from = keys.delayed;
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const span = { from, to };
    const page = await retryUntilAnswered(context, signal, () =>
      context.store.range(span, { signal, limit: PAGE_SIZE }),
    );
    for (const storedEntry of page.entries) {
      const entry = parseEntry(storedEntry);
      const group = groupToJoin(entry);
      const rank = toPriorityIndex(entry.priority);
      // Jobs with no group to join are bucketed by priority. The slash avoids collisions with encoded group names.
      const bucketName = group ?? `${rank}/${entry.group === undefined ? 'ungrouped' : 'retry'}`;
      const bucket = buckets.get(bucketName) ?? {
        rank,
        max: group === undefined ? MAX_PER_PRIORITY : (entry.limit ?? 1),
        entries: [],
      };
      buckets.set(bucketName, bucket);
      if (bucket.entries.length < bucket.max) bucket.entries.push(storedEntry);
    }
    if (!page.more) break;
    from = `${page.entries.at(-1)?.key}\0`;
  }
  const byPriority = [...buckets.values()].sort((a, b) => a.rank - b.rank);
  return byPriority.flatMap(({ entries }) => entries).slice(0, MAX_EXPEDITED);
}
