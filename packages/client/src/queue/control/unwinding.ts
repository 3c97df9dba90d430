/** Stores the cancellation of `cancel` with `unwind` (Q21 in SPEC.md). The job's next replay throws it. */
import { del, getWithLimits, put, when } from '../../store/operations.ts';
import { Backoff } from '../../support/backoff.ts';
import type { CallScope } from '../call-scope.ts';
import { hasStartedNoStep, parseEntry, putEntry } from '../layout/entries.ts';
import { toGuardedLane } from '../layout/keys.ts';
import { rewriteRecord } from '../layout/payloads.ts';
import { chunk, isUnchanged, takeBatch } from '../layout/transactions.ts';
import { putAlert } from '../waits/endings.ts';
import { CONFLICT_BACKOFF } from '../waits/messages.ts';
import { readUnfinishedJobs, type UnfinishedJob } from '../waits/records.ts';
import { JobLookup, type JobTransaction, MAX_REMOVALS_PER_TXN, type WaitingJob } from './lookup.ts';

/** Cancels those jobs with these ids that `isTarget` accepts, and resolves with whether there are any. It is safe to repeat. */
export async function requestUnwinding(
  scope: CallScope,
  ids: readonly string[],
  isTarget: (job: UnfinishedJob) => boolean = () => true,
): Promise<boolean> {
  const { clock } = scope.context;
  const lookup = new JobLookup(scope);
  let hasFound = false;
  for (const batch of chunk(ids, MAX_REMOVALS_PER_TXN)) {
    for (
      const backoff = new Backoff(clock, CONFLICT_BACKOFF);
      ;
      await clock.sleep(backoff.nextDelayMs(), scope.signal)
    ) {
      const waiting = [...(await lookup.findAll(batch, false)).values()].flatMap((found) => found.waiting);
      // These are read last, because a running job soon rewrites its payload.
      const jobs = (await readUnfinishedJobs(scope, batch)).filter(isTarget);
      hasFound ||= jobs.length > 0;
      const uncancelled = jobs.filter(({ workflow }) => workflow.cancellation === undefined);
      if (await commitAll(scope, uncancelled, waiting)) break;
    }
  }
  return hasFound;
}

/** Resolves with false if a job has changed since it was read. The others are cancelled nevertheless. */
async function commitAll(scope: CallScope, jobs: UnfinishedJob[], waiting: readonly WaitingJob[]): Promise<boolean> {
  let hasConflict = false;
  while (jobs.length > 0) {
    const branches = takeBatch(jobs, ({ stored }) => stored.bytes.length).map((job) => {
      const waitingJob = waiting.find(({ storedEntry }) => parseEntry(storedEntry).job === job.path);
      const { conditions, operations } = buildCancellation(scope, job, waitingJob);
      // Each branch that fails leaves one read result.
      return when(conditions, operations, [getWithLimits(job.stored.key, { keysOnly: true })]);
    });
    const { read } = await scope.context.store.txn([], branches);
    hasConflict ||= read.length > 0;
  }
  return !hasConflict;
}

/** `waiting` is missing for a job that is claimed or dead-lettered. */
function buildCancellation(
  { keys, sortKeys }: CallScope,
  { id, stored, path, workflow }: UnfinishedJob,
  waiting: WaitingJob | undefined,
): JobTransaction {
  const { origin } = workflow;
  const conditions = [isUnchanged(stored.key, stored)];
  const request = put(stored.key, rewriteRecord(stored, { workflow: { ...workflow, cancellation: 'requested' } }));
  if (path === null) return { conditions, operations: [request] };
  if (waiting === undefined)
    return { conditions, operations: [request, putAlert(keys, sortKeys, { id, origin, repeats: true })] };
  const { storedEntry, removal, idRelease } = waiting;
  const entry = parseEntry(storedEntry);
  if (hasStartedNoStep(entry, workflow, stored))
    return { conditions: [...conditions, ...removal.conditions], operations: [...removal.operations, ...idRelease] };
  // Until 0.12: workers of 0.10.0 would ignore the cancellation, so the job moves to a guarded lane (Q22).
  const priority = toGuardedLane(entry.priority);
  const oldFolder = storedEntry.key.slice(0, -entry.sortKey.length);
  const folder = oldFolder.startsWith(keys.readyIndex) ? keys.lane(priority) : oldFolder;
  const move = [putEntry(folder, { ...entry, priority }), ...(folder === oldFolder ? [] : [del(storedEntry.key)])];
  return {
    conditions: [...conditions, isUnchanged(storedEntry.key, storedEntry)],
    operations: [request, ...move, putAlert(keys, sortKeys, { id, origin })],
  };
}
