/**
 * A claim list is a record of the jobs that a worker tried to claim in one transaction. Only a job's lane can change in it.
 * Other changes go in subkeys, where POSITION is a job's index in the list:
 *
 * - `POSITION`: a marker that the worker does not hold the job. Either the claim lost a race, or the worker has since
 *   given up its claim.
 * - `started/POSITION`: the job has started. Written only if the claim itself did not record the start.
 * - `progress/POSITION`: the job's last progress report.
 * - `replaced/POSITION`: a newer job has this job's id, so it is never requeued.
 *
 * A job whose payload has been deleted is finished. Such a job needs a marker only if it belongs to a group (jobs that
 * share a `key` and a concurrency limit; see groups.ts).
 */
import { del, key, type Operation, put, when } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';
import {
  deleteJob,
  fromStoredFields,
  type JobEntry,
  jobExists,
  putEntry,
  putNewSortKey,
  putSuspensionMarks,
  putWaiting,
  toStoredFields,
} from './entries.ts';
import { releaseSlot } from './groups.ts';
import { type QueueKeys, toGuardedLane } from './keys.ts';
import { parseObject } from './payloads.ts';
import type { SortKeyGenerator } from './sort-keys.ts';

export interface ListedJob {
  readonly entry: JobEntry;
  /**
   * Whether the claim also records the job as started. If so, a worker crash uses up one of the job's attempts (Q3 in
   * SPEC.md).
   */
  readonly isStartRecorded: boolean;
}

interface StoredList {
  /** The time of the claim. */
  readonly ms: number;
  readonly jobs: readonly (readonly [sortKey: string, fields: Partial<JobEntry>, isStartRecorded: 0 | 1])[];
}

/**
 * A listed job that has no `POSITION` marker. The worker still holds the job, unless the job's payload has been
 * deleted.
 */
export interface OpenClaim {
  readonly list: Entry;
  readonly position: number;
  readonly entry: JobEntry;
  readonly hasStarted: boolean;
  readonly isReplaced: boolean;
  readonly claimedMs: number | undefined;
  readonly progress: Entry | undefined;
}

export function markerKey(listKey: string, position: number): string {
  return `${listKey}${position}`;
}

export function startedKey(listKey: string, position: number): string {
  return `${listKey}started/${position}`;
}

export function progressKey(listKey: string, position: number): string {
  return `${listKey}progress/${position}`;
}

/** The key that tells the list's worker that a job was cancelled. */
export function cancellationKey(keys: QueueKeys, listKey: string, position: number): string {
  return `${keys.workers}${listKey.slice(keys.claims.length)}${position}`;
}

export function replacedKey(listKey: string, position: number): string {
  return `${listKey}replaced/${position}`;
}

/** The key that tells the list's worker not to start a job that was replaced. */
export function replacementNoticeKey(keys: QueueKeys, listKey: string, position: number): string {
  return `${cancellationKey(keys, listKey, position)}/replaced`;
}

interface ClaimedEntry {
  readonly claimList: { readonly key: string };
  readonly position: number;
  readonly entry: JobEntry;
}

/** Extracts the worker's name from a key under `prefix`, the key prefix of the claim lists. */
export function parseWorkerName(prefix: string, name: string): string {
  return name.slice(prefix.length, name.indexOf('/', prefix.length));
}

export function formatClaimList(jobs: readonly ListedJob[], claimedMs: number): string {
  const list: StoredList = {
    ms: claimedMs,
    jobs: jobs.map(({ entry, isStartRecorded }) => [entry.sortKey, toStoredFields(entry), isStartRecorded ? 1 : 0]),
  };
  return JSON.stringify(list);
}

/** Returns the text of a list from which a rescuer returns the jobs at `positions` to a guarded lane. */
export function guardListedJobs(list: Entry, positions: readonly number[]): string {
  const { ms, jobs } = list.json<StoredList>();
  const guardedJobs = jobs.map((job, position) =>
    positions.includes(position) ? [job[0], { ...job[1], priority: toGuardedLane(job[1].priority) }, job[2]] : job,
  );
  return JSON.stringify({ ms, jobs: guardedJobs });
}

/**
 * Returns the open claims. `stored` must contain complete claim lists, including their subkeys. With `sortKeys`, it
 * parses only the lists that name one of them.
 */
export function parseOpenClaims(stored: readonly Entry[], sortKeys?: readonly string[]): OpenClaim[] {
  const byKey = new Map(stored.map((entry) => [entry.key, entry]));
  return stored
    .filter((entry) => entry.key.endsWith('/') && (sortKeys?.some((sortKey) => entry.text.includes(sortKey)) ?? true))
    .flatMap((list) => {
      const { ms, jobs = [] } = parseObject<StoredList>(list) ?? {};
      return jobs.flatMap(([sortKey, fields, isStartRecorded], position) => {
        if (byKey.has(markerKey(list.key, position))) return [];
        const hasStarted = isStartRecorded === 1 || byKey.has(startedKey(list.key, position));
        const progress = byKey.get(progressKey(list.key, position));
        const isReplaced = byKey.has(replacedKey(list.key, position));
        return [
          { list, position, isReplaced, entry: fromStoredFields(sortKey, fields), hasStarted, claimedMs: ms, progress },
        ];
      });
    });
}

/**
 * Requeues a claimed job as `newEntry`. The job keeps its concurrency slot in its group. The job may already be
 * finished, because the application cancelled or replaced it, or committed `job.done`. In that case, its remaining keys
 * are deleted instead (Q2 in SPEC.md).
 */
export function requeue(
  keys: QueueKeys,
  sortKeys: SortKeyGenerator,
  claim: ClaimedEntry,
  newEntry: JobEntry,
  error?: string,
): Operation {
  const claimedEntry = claim.entry;
  const entry: JobEntry = error === undefined ? newEntry : { ...newEntry, hasError: true };
  // A job that keeps its sort key has been due already. It must not wait again for a worker whose clock is behind.
  const operations =
    entry.sortKey === claimedEntry.sortKey
      ? [putEntry(keys.lane(entry.priority), entry)]
      : [putWaiting(keys, entry), putNewSortKey(keys, entry), ...putSuspensionMarks(keys, entry)];
  if (error !== undefined) operations.push(put(`${keys.errors}${claimedEntry.job}`, error));
  else if (claimedEntry.hasError && !entry.hasError) operations.push(del(`${keys.errors}${claimedEntry.job}`));
  const isNotReplaced = key(replacedKey(claim.claimList.key, claim.position)).isAbsent();
  return when([jobExists(keys, claimedEntry), isNotReplaced], operations, [
    ...deleteJob(keys, claimedEntry),
    ...releaseSlot(keys, sortKeys, claimedEntry),
  ]);
}
