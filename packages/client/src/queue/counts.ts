/** Counts the jobs of a queue, in all layouts and at one revision (Q11). */

import type { RecipeContext } from '../recipes/shared/context.ts';
import { get } from '../store/operations.ts';
import type { Queue, RangeResult } from '../store/types.ts';
import { parseOpenClaims } from './claims.ts';
import { parseEntry, waitingSinceMs } from './entries.ts';
import { folderEnd, PRIORITIES, type QueueKeys } from './keys.ts';
import { firstLayoutPrefixes } from './legacy/first-layout.ts';
import { parseLegacyClaims } from './legacy/lookup.ts';
import type { JobLookup } from './lookup.ts';
import { parseDueMs } from './sort-keys.ts';
import { getSome } from './transactions.ts';

export interface QueueCounts extends Awaited<ReturnType<Queue<unknown>['status']>> {
  readonly failed: number;
  readonly workers: number;
  /** How long the oldest claimable job has been ready, or null if there is none. */
  readonly readyForMs: number | null;
}

export async function countJobs(
  { store, clock }: Pick<RecipeContext, 'store' | 'clock'>,
  keys: QueueKeys,
  lookup: JobLookup,
): Promise<QueueCounts> {
  const { legacy } = keys;
  const lanes = [...PRIORITIES.map((priority) => keys.lane(priority)), keys.delayed, ...legacy.lanes];
  const backlogs = [keys.backlog, legacy.backlog];
  const fronts = [...lanes, ...backlogs, keys.wakeups, legacy.wakeups, keys.failed];
  const { read } = await store.txn(
    [],
    [
      ...fronts.map((prefix) => getSome({ prefix }, { limit: 1, keysOnly: !prefix.startsWith(keys.index) })),
      get({ prefix: keys.claims }),
      get({ prefix: legacy.claims }),
      getSome({ prefix: legacy.first }, { keysOnly: true }),
      getSome({ from: keys.workers, to: folderEnd(legacy.workers) }, { keysOnly: true }),
    ],
  );
  const front = (folder: string): RangeResult => read[fronts.indexOf(folder)] as RangeResult;
  const [claims = [], legacyClaims = [], first = [], registry = []] = read
    .slice(fronts.length)
    .map(({ entries }) => entries);
  const held = await lookup.load(
    parseOpenClaims(claims).map(({ entry }) => entry),
    true,
  );
  const firstKeys = new Set(first.map(({ key }) => key));
  const firstLayoutJobs = firstLayoutPrefixes(legacy.first, first);
  const firstLayoutRunning = firstLayoutJobs.filter((prefix) => firstKeys.has(`${prefix}claim`)).length;
  // An unhandled wake-up stands for the jobs that its group could admit.
  const unadmitted = [
    ...(front(keys.backlog).count > 0 ? [keys.wakeups] : []),
    ...(front(legacy.wakeups).count > 0 ? [legacy.backlog] : []),
  ];
  const nowMs = clock.wallMs();
  const heads = [...lanes, ...unadmitted].flatMap((folder) => front(folder).entries.map(parseEntry));
  const readyMs = heads.filter(({ sortKey }) => parseDueMs(sortKey) <= nowMs).map(waitingSinceMs);
  return {
    waiting: [...lanes, ...backlogs].reduce(
      (sum, folder) => sum + front(folder).count,
      firstLayoutJobs.length - firstLayoutRunning,
    ),
    running: held.size + parseLegacyClaims(legacyClaims).length + firstLayoutRunning,
    isPaused: registry.some(({ key }) => key === keys.paused),
    failed: front(keys.failed).count,
    workers: registry.filter(({ key }) => keys.isRegistration(key)).length,
    readyForMs: readyMs.length === 0 ? null : Math.max(0, nowMs - Math.min(...readyMs)),
  };
}
