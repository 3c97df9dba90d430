/**
 * Counts the jobs of a queue, across all storage layouts and at one revision (Q11 in SPEC.md). `legacy` refers to the
 * layouts of earlier releases, of which `firstLayout` is the oldest.
 */

import type { RecipeContext } from '../recipes/shared/context.ts';
import { get } from '../store/operations.ts';
import type { Queue, RangeResult } from '../store/types.ts';
import { parseOpenClaims } from './claims.ts';
import { parseEntry, waitingSinceMs } from './entries.ts';
import { PRIORITIES, prefixEnd, type QueueKeys } from './keys.ts';
import { firstLayoutPrefixes } from './legacy/first-layout.ts';
import { parseLegacyClaims } from './legacy/lookup.ts';
import type { JobLookup } from './lookup.ts';
import { parseDueMs } from './sort-keys.ts';
import { getWithLimits } from './transactions.ts';

export interface QueueCounts extends Awaited<ReturnType<Queue<unknown>['status']>> {
  readonly failed: number;
  readonly workers: number;
  /** How long the oldest claimable job has been ready, or null if there is none. */
  readonly oldestReadyAgeMs: number | null;
}

export async function countJobs(
  { store, clock }: Pick<RecipeContext, 'store' | 'clock'>,
  keys: QueueKeys,
  lookup: JobLookup,
): Promise<QueueCounts> {
  const { legacy } = keys;
  const waitingPrefixes = [
    ...PRIORITIES.map((priority) => keys.lane(priority)),
    keys.delayed,
    ...legacy.waitingPrefixes,
  ];
  const backlogPrefixes = [keys.backlog, legacy.backlog];
  const countedPrefixes = [...waitingPrefixes, ...backlogPrefixes, keys.wakeups, legacy.wakeups, keys.failed];
  const { read } = await store.txn(
    [],
    [
      ...countedPrefixes.map((prefix) =>
        getWithLimits({ prefix }, { limit: 1, keysOnly: !prefix.startsWith(keys.readyIndex) }),
      ),
      get({ prefix: keys.claims }),
      get({ prefix: legacy.claims }),
      getWithLimits({ prefix: legacy.firstLayoutJobs }, { keysOnly: true }),
      getWithLimits({ from: keys.workers, to: prefixEnd(legacy.workers) }, { keysOnly: true }),
    ],
  );
  const resultFor = (prefix: string): RangeResult => read[countedPrefixes.indexOf(prefix)] as RangeResult;
  const [claims = [], legacyClaims = [], firstLayoutEntries = [], registry = []] = read
    .slice(countedPrefixes.length)
    .map(({ entries }) => entries);
  const claimedJobs = await lookup.loadViews(
    parseOpenClaims(claims).map(({ entry }) => entry),
    true,
  );
  const firstLayoutKeys = new Set(firstLayoutEntries.map(({ key }) => key));
  const firstLayoutJobs = firstLayoutPrefixes(legacy.firstLayoutJobs, firstLayoutEntries);
  const firstLayoutRunning = firstLayoutJobs.filter((prefix) => firstLayoutKeys.has(`${prefix}claim`)).length;
  // A pending wake-up (a request to admit more jobs of a group) means that backlog jobs could be admitted, so they
  // count as ready.
  const admissiblePrefixes = [
    ...(resultFor(keys.backlog).count > 0 ? [keys.wakeups] : []),
    ...(resultFor(legacy.wakeups).count > 0 ? [legacy.backlog] : []),
  ];
  const nowMs = clock.wallMs();
  const headEntries = [...waitingPrefixes, ...admissiblePrefixes].flatMap((prefix) =>
    resultFor(prefix).entries.map(parseEntry),
  );
  const readySinceTimesMs = headEntries.filter(({ sortKey }) => parseDueMs(sortKey) <= nowMs).map(waitingSinceMs);
  return {
    waiting: [...waitingPrefixes, ...backlogPrefixes].reduce(
      (sum, prefix) => sum + resultFor(prefix).count,
      firstLayoutJobs.length - firstLayoutRunning,
    ),
    running: claimedJobs.size + parseLegacyClaims(legacyClaims).length + firstLayoutRunning,
    isPaused: registry.some(({ key }) => key === keys.paused),
    failed: resultFor(keys.failed).count,
    workers: registry.filter(({ key }) => keys.isRegistration(key)).length,
    oldestReadyAgeMs: readySinceTimesMs.length === 0 ? null : Math.max(0, nowMs - Math.min(...readySinceTimesMs)),
  };
}
