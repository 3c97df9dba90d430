/** Counts the jobs of a queue at one revision (Q11 in SPEC.md). It writes nothing, so it also serves monitoring. */

import { get, getWithLimits } from '../../store/operations.ts';
import type { Queue, RangeResult } from '../../store/types.ts';
import type { CallScope } from '../call-scope.ts';
import { parseOpenClaims } from '../layout/claims.ts';
import { parseEntry, waitingSinceMs } from '../layout/entries.ts';
import { LANES } from '../layout/keys.ts';
import { parseDueMs } from '../layout/sort-keys.ts';
import { readAndCountOldJobs } from '../old-formats/old-jobs.ts';
import type { JobLookup } from './lookup.ts';
import { parseFailedChildren } from './workflows.ts';

const WAIT_TYPES = ['sleep', 'receive', 'fanOut'] as const;
const MAX_FAILED_CHILDREN = 100;

export interface QueueCounts extends Awaited<ReturnType<Queue<unknown>['status']>> {
  readonly failed: number;
  /** The jobs whose last attempt has failed, and that wait for their retry or run it. */
  readonly retrying: number;
  readonly workers: number;
  /** The messages, ends of children and cancellations that no worker's scheduler has looked at yet. */
  readonly pendingChecks: number;
  /** How long the oldest claimable job has been ready, or null if there is none. */
  readonly oldestReadyAgeMs: number | null;
}

/** `hasOldJobs` says whether some of the jobs are still in an old layout. */
export async function countJobs(
  scope: CallScope,
  lookup: JobLookup,
): Promise<{ readonly counts: QueueCounts; readonly hasOldJobs: boolean }> {
  const { context, keys } = scope;
  const waitingPrefixes = [...LANES.map((lane) => keys.lane(lane)), keys.delayed];
  // A stored queue named `NAME/failed` has its dead letters and ids among this queue's dead letters.
  const nestedPrefixes = [`${keys.failed}failed/`, `${keys.failed}ids/`];
  const waitPrefixes = WAIT_TYPES.map((type) => `${keys.suspended}${type}/`);
  const countedPrefixes = [
    ...waitingPrefixes,
    keys.backlog,
    keys.wakeups,
    keys.checks,
    keys.alerts,
    keys.errors,
    keys.failed,
    ...nestedPrefixes,
    ...waitPrefixes,
  ];
  const { read, oldCounts } = await readAndCountOldJobs(scope, [
    ...countedPrefixes.map((prefix) =>
      getWithLimits({ prefix }, { limit: 1, keysOnly: !prefix.startsWith(keys.readyIndex) }),
    ),
    get({ prefix: keys.claims }),
    getWithLimits(keys.registry, { keysOnly: true }),
    getWithLimits({ prefix: keys.failedChildren }, { limit: MAX_FAILED_CHILDREN }),
  ]);
  const resultFor = (prefix: string): RangeResult => read[countedPrefixes.indexOf(prefix)] as RangeResult;
  const [claims = [], registry = [], failedChildren = []] = read
    .slice(countedPrefixes.length)
    .map(({ entries }) => entries);
  const claimedJobs = await lookup.loadViews(
    parseOpenClaims(claims).map(({ entry }) => entry),
    true,
  );
  // A pending wake-up (a request to admit more jobs of a group) means that backlog jobs could be admitted, so they
  // count as ready.
  const readyPrefixes = resultFor(keys.backlog).count > 0 ? [...waitingPrefixes, keys.wakeups] : waitingPrefixes;
  const nowMs = context.clock.wallMs();
  const readySinceTimesMs = readyPrefixes
    .flatMap((prefix) => resultFor(prefix).entries.map(parseEntry))
    .concat(oldCounts?.heads ?? [])
    .filter(({ sortKey }) => parseDueMs(sortKey) <= nowMs)
    .map(waitingSinceMs);
  const [sleep = 0, receive = 0, fanOut = 0] = waitPrefixes.map((prefix) => resultFor(prefix).count);
  const counts = {
    waiting: [...waitingPrefixes, keys.backlog].reduce(
      (sum, prefix) => sum + resultFor(prefix).count,
      oldCounts?.waiting ?? 0,
    ),
    running: claimedJobs.size + (oldCounts?.running ?? 0),
    isPaused: registry.some(({ key }) => key === keys.paused),
    failed: nestedPrefixes.reduce((rest, prefix) => rest - resultFor(prefix).count, resultFor(keys.failed).count),
    retrying: resultFor(keys.errors).count,
    workers: registry.filter(({ key }) => keys.isRegistration(key)).length,
    pendingChecks: resultFor(keys.checks).count + resultFor(keys.alerts).count,
    oldestReadyAgeMs: readySinceTimesMs.length === 0 ? null : Math.max(0, nowMs - Math.min(...readySinceTimesMs)),
    ...(sleep + receive + fanOut > 0 && { waits: { sleep, receive, fanOut } }),
    ...(failedChildren.length > 0 && { failedChildren: parseFailedChildren(failedChildren) }),
  };
  return { counts, hasOldJobs: oldCounts !== null };
}
