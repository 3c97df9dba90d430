/** Requeues the claims of a dead worker that used the second legacy layout (see `format.ts`). */

import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Operation, put } from '../../store/operations.ts';
import type { Entry, RangeResult, Span } from '../../store/types.ts';
import { markerKey } from '../claims.ts';
import { encodeName, parseObject } from '../entries.ts';
import type { WorkerScope } from '../maintenance-task.ts';
import type { LegacyClaimList, LegacyJob } from './format.ts';
import { scanPrefix } from './scan.ts';

/**
 * Builds the operations that requeue one claim list (a batch of jobs that a worker claimed). `entries[0]` is the list.
 * The other entries include a marker for each job that the worker no longer holds. The list
 * does not record which jobs started, so each job is charged an attempt.
 */
export async function requeueLegacyClaims(
  scope: WorkerScope,
  { entries, revision }: RangeResult,
): Promise<Operation[]> {
  const { legacy } = scope.keys;
  const claimList = entries[0] as Entry;
  const markers = new Set(entries.map((entry) => entry.key));
  const operations: Operation[] = [];
  for (const [position, [sortKey, job]] of claimList.json<LegacyClaimList>().entries()) {
    const { attempt = 0, crashes = 0 } = job;
    if (!markers.has(markerKey(claimList.key, position))) {
      operations.push(
        put(legacy.waitingKey(job, sortKey), JSON.stringify({ ...job, attempt: attempt + 1, crashes: crashes + 1 })),
      );
    } else if (await hasLeakedSlot(scope, job, revision)) operations.push(...legacy.releaseSlot(job));
  }
  return operations;
}

/**
 * Whether the job's group slot (`turn`) has leaked: the handler completed the job, but the worker died before releasing
 * the slot. The job's marker is not enough to detect a leak: a job that was requeued for a retry has the
 * same marker, and must keep its slot (Q5 in ../SPEC.md). So this function checks whether the job still exists.
 */
async function hasLeakedSlot(scope: WorkerScope, job: LegacyJob, revision: number): Promise<boolean> {
  const { context, keys, signal } = scope;
  const { id, key, turn } = job;
  if (key === undefined || turn === undefined) return false;
  const slotsKey = `${keys.slots}${encodeURIComponent(key)}`;
  const { entry: slots } = await retryUntilAnswered(context, signal, () =>
    context.store.get(slotsKey, { signal, revision }),
  );
  if (slots?.text.split(',').includes(turn) !== true) return false;
  const readPage = (span: Span, limit: number): Promise<RangeResult> =>
    retryUntilAnswered(context, signal, () => context.store.range(span, { signal, revision, limit }));
  for (const prefix of [`${keys.payloads}${encodeName(id)}/`, keys.legacy.waitingKey(job, '')]) {
    for await (const stored of scanPrefix(readPage, prefix))
      if (parseObject<LegacyJob>(stored)?.turn === turn) return false;
  }
  const claims = new Map<string, Entry>();
  for await (const stored of scanPrefix(readPage, keys.legacy.claims)) claims.set(stored.key, stored);
  const holdsJob = (list: Entry): boolean =>
    list
      .json<LegacyClaimList>()
      .some(([, other], position) => other.turn === turn && !claims.has(markerKey(list.key, position)));
  return ![...claims.values()].some((stored) => stored.key.endsWith('/') && holdsJob(stored));
}
