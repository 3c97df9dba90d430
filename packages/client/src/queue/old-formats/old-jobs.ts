/**
 * Moves the jobs of the earlier layouts into today's. Each job moves atomically, and only if it is still where it was
 * read. So a crash loses nothing, and other migrations may run meanwhile.
 */

import { get, getWithLimits, key, type Operation, put, when } from '../../store/operations.ts';
import type { RangeResult } from '../../store/types.ts';
import { ClientError, type ErrorCode } from '../../support/error.ts';
import { Semaphore } from '../../support/semaphore.ts';
import { BatchScale } from '../batch-scale.ts';
import type { CallScope } from '../call-scope.ts';
import { createJob, encodeName, type JobEntry, parseEntry, putEntry, putWaiting } from '../layout/entries.ts';
import { putWakeUp } from '../layout/groups.ts';
import { decodeRecord } from '../layout/payloads.ts';
import { parseDueMs, type SortKeyGenerator } from '../layout/sort-keys.ts';
import { MAX_BATCH_BYTES, packOperations, takeBatch } from '../layout/transactions.ts';
import { OldKeys } from './old-keys.ts';
import {
  belongsToNestedQueue,
  type FoundJob,
  isFirstLayoutValue,
  listAmbiguousKeys,
  parseClaims,
  readOldJobs,
} from './old-layouts.ts';

/** Each job counts as at least this many bytes, which limits a transaction to 250 jobs. */
const MIN_JOB_BYTES = 4_000;

/** The migrations of one store take turns, because concurrent ones would only repeat each other's work. */
class Turns extends Semaphore {
  /** When jobs were last moved, by the monotonic clock. */
  progressMs = Number.NEGATIVE_INFINITY;
}

/** Each store has one generator of sort keys. */
const turnsByStore = new WeakMap<SortKeyGenerator, Turns>();

/** Returns when the store last migrated jobs. An add that waits for a migration does not time out while it advances. */
export function getMigrationProgressMs(sortKeys: SortKeyGenerator): number {
  return turnsByStore.get(sortKeys)?.progressMs ?? Number.NEGATIVE_INFINITY;
}

/** Performs `reads` once the queue's jobs are in today's layout. Usually that takes no further request. */
export async function readMigrated(scope: CallScope, reads: readonly Operation[]): Promise<readonly RangeResult[]> {
  const { store } = scope.context;
  const { succeeded, read } = await store.txn(new OldKeys(scope.keys).hasNoJobs, reads);
  if (succeeded) return read;
  await migrateOldJobs(scope);
  return (await store.txn([], reads)).read;
}

/** Resolves with whether there were old jobs. */
export async function migrateOldJobs(scope: CallScope): Promise<boolean> {
  const { context, keys, sortKeys, signal = new AbortController().signal } = scope;
  const { store, clock } = context;
  const hasOldKeys = async (): Promise<boolean> => !(await store.txn(new OldKeys(keys).hasNoJobs, [])).succeeded;
  if (scope.skipsOldJobs === true || !(await hasOldKeys())) return false;
  const turns = turnsByStore.get(sortKeys) ?? new Turns(1);
  turnsByStore.set(sortKeys, turns);
  return turns.run(signal, async () => {
    const scale = new BatchScale();
    let count = 0;
    // Another migration may have done the work while this one waited for its turn.
    if (await hasOldKeys()) {
      for await (const jobs of readOldJobs(scope)) {
        count += jobs.length;
        while (jobs.length > 0) {
          const batch = takeBatch(jobs, ({ bytes }) => Math.max(bytes, MIN_JOB_BYTES), scale.apply(MAX_BATCH_BYTES));
          const commit = store.txn([], packOperations(buildMoves(scope, batch)));
          const attempt = batch.length > 1 ? scale.attempt(commit) : commit;
          const result = await attempt.catch((error: unknown) => Promise.reject(explain(error, batch[0] as FoundJob)));
          if (result === null) jobs.unshift(...batch);
          turns.progressMs = clock.monotonicMs();
        }
      }
    }
    return count > 0;
  });
}

/** Says that it was the conversion which failed, because the caller may only have read the queue. */
function explain(error: unknown, { job, prefix }: FoundJob): unknown {
  if (!(error instanceof ClientError)) return error;
  const remedies: Partial<Record<ErrorCode, string>> = {
    TooLarge: `Raise the members' limit for requests, or delete the keys under ${prefix}.`,
    NoSpace: 'That writes each job once more. Compact the store, or raise its quota.',
    PermissionDenied: 'Let a user who may write the queue call it once.',
  };
  const remedy = remedies[error.code];
  if (remedy === undefined) return error;
  const message = `The job ${job.id} must be converted from an earlier release's layout. ${remedy} ${error.message}`;
  return new ClientError(error.code, error.outcome, message, { cause: error });
}

function buildMoves({ keys, sortKeys }: CallScope, batch: readonly FoundJob[]): Operation[] {
  const backloggedGroups = new Set<string>();
  const moves = batch.map(({ job, sortKey, isInBacklog = false, conditions, removal }) => {
    const { value, attempt, crashes, error, turn } = job;
    const created = createJob(
      keys,
      { ...job, ...decodeRecord(job), sortKey, json: JSON.stringify(value ?? null) },
      false,
    );
    const entry: JobEntry = {
      ...created.entry,
      // The list that names the slot is stored under the group's whole name, even if that is long.
      group: turn === undefined ? created.entry.group : encodeURIComponent(job.key as string),
      turn,
      attempt,
      crashes,
      isSuspect: crashes === undefined ? undefined : true,
      hasError: error === undefined ? undefined : true,
    };
    const operations = [...removal, created.payload];
    if (error !== undefined) operations.push(put(`${keys.errors}${entry.job}`, String(error).toWellFormed()));
    const needsSlot = job.key !== undefined && turn === undefined && (isInBacklog || parseDueMs(sortKey) === 0);
    if (!needsSlot) return when(conditions, [...operations, putWaiting(keys, entry)]);
    backloggedGroups.add(entry.group as string);
    return when(conditions, [...operations, putEntry(`${keys.backlog}${entry.group}/`, entry)]);
  });
  // Today's layout hashes a long name, so the group's old slots would not count. A list makes the admission find them.
  const hashedGroups = new Set(batch.map(({ job }) => encodeName(job.key ?? '')).filter((name) => name.includes('#')));
  const wakeUps = [...new Set([...backloggedGroups, ...hashedGroups])].flatMap((group) => [
    put(`${keys.backlogMarkers}${group}`, ''),
    putWakeUp(keys, sortKeys.create(0), { group, released: 0 }),
  ]);
  const lists = [...hashedGroups].map((group) => {
    const slotsKey = `${keys.slots}${group}`;
    return when([key(slotsKey).isAbsent()], [put(slotsKey, '0')]);
  });
  return [...moves, ...wakeUps, ...lists];
}

export interface OldCounts {
  readonly waiting: number;
  readonly running: number;
  /** The first job of each lane. */
  readonly heads: readonly JobEntry[];
}

/** Performs `reads` and counts the old jobs, if there are any, at one revision. Writes nothing. */
export async function readAndCountOldJobs(
  { context, keys }: CallScope,
  reads: readonly Operation[],
): Promise<{ readonly read: readonly RangeResult[]; readonly oldCounts: OldCounts | null }> {
  const old = new OldKeys(keys);
  const { succeeded, read } = await context.store.txn(old.hasNoJobs, reads, [
    ...reads,
    get({ prefix: old.claims }),
    getWithLimits({ prefix: old.firstLayout }, { keysOnly: true }),
    ...listAmbiguousKeys(old.firstLayout).map((name) => get(name)),
    ...[{ prefix: old.backlog }, ...old.laneSpans].map((span) => getWithLimits(span, { limit: 1, keysOnly: true })),
  ]);
  if (succeeded) return { read, oldCounts: null };
  const [claims, firstLayout, ...folders] = read.slice(reads.length) as [RangeResult, RangeResult, ...RangeResult[]];
  const ambiguous = folders.splice(0, 2).flatMap(({ entries }) => entries);
  const nestedCount = ambiguous.filter((stored) => belongsToNestedQueue(old.firstLayout, stored)).length;
  const firstLayoutJobs = firstLayout.entries.filter((stored) => isFirstLayoutValue(old.firstLayout, stored));
  const oldCounts = {
    waiting: folders.reduce((sum, { count }) => sum + count, firstLayoutJobs.length - nestedCount),
    running: parseClaims(claims.entries).length,
    heads: folders.slice(1).flatMap(({ entries }) => entries.map(parseEntry)),
  };
  return { read: read.slice(0, reads.length), oldCounts };
}
