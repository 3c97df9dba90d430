/**
 * Builds the operations that store new jobs. During an upgrade, workers of an older version (legacy workers) may still
 * run, so jobs are stored in whichever layout the queue's workers can read (see `legacy/format.ts`).
 *
 * A job's `key` names its group, and `atOnce` is that group's concurrency limit.
 */
import type { Condition, Operation } from '../store/operations.ts';
import type { BasicStore, RequestOptions, Span } from '../store/types.ts';
import { createJob, encodeName, formatJob, type JobEntry, type NewJob, putWaiting } from './entries.ts';
import { joinGroup } from './groups.ts';
import type { QueueKeys } from './keys.ts';
import { parseDueMs, type SortKeyGenerator } from './sort-keys.ts';
import { getWithLimits, isEmpty } from './transactions.ts';

export interface QueuedJob extends NewJob {
  readonly keys: QueueKeys;
}

/** The names of the layout probes (see `layoutProbes`) that found a key. */
export type ProbeHits = ReadonlySet<string>;

type Probe = readonly [name: string, keyOrSpan: string | Span];

/**
 * Returns the reads (probes) that decide a job's layout. They check whether legacy workers are registered, and whether
 * the job's group has a backlog in the legacy layout or in the current layout.
 */
export function layoutProbes({ keys, key }: QueuedJob): readonly Probe[] {
  const workers = [keys.legacy.workers, keys.legacy.registrations] as const;
  if (key === undefined) return [workers];
  const prefix = `${keys.legacy.backlog}${encodeURIComponent(key)}/`;
  const backlogMarkerKey = `${keys.backlogMarkers}${encodeName(key)}`;
  return [workers, [prefix, { prefix }], [backlogMarkerKey, backlogMarkerKey]];
}

/**
 * Whether the job must be stored in the legacy layout. If its group already has a backlog, the job uses that backlog's
 * layout, to preserve the group's order (Q5 in SPEC.md). A job without such a backlog uses the legacy layout if legacy
 * workers are running, because they cannot read the current layout.
 */
function needsLegacyLayout(job: QueuedJob, probeHits: ProbeHits): boolean {
  if (probeHits.size === 0) return false;
  const [hasLegacyWorkers = false, hasLegacyBacklog = false, hasBacklog = false] = layoutProbes(job).map(([name]) =>
    probeHits.has(name),
  );
  return hasLegacyBacklog || (hasLegacyWorkers && !hasBacklog);
}

/**
 * Returns conditions that guard the choice of layout. They fail if any job assigned to the current layout now needs the
 * legacy layout.
 */
export function layoutConditions(jobs: readonly QueuedJob[], probeHits: ProbeHits): Condition[] {
  const probes = new Map(
    jobs.filter((job) => !needsLegacyLayout(job, probeHits)).flatMap((job) => layoutProbes(job).slice(0, 2)),
  );
  return [...probes].filter(([name]) => !probeHits.has(name)).map(([, keyOrSpan]) => isEmpty(keyOrSpan));
}

export async function runLayoutProbes(
  store: BasicStore,
  jobs: readonly QueuedJob[],
  requestOptions: RequestOptions,
): Promise<ProbeHits> {
  const probes = [...new Map(jobs.flatMap(layoutProbes))];
  const reads = probes.map(([, keyOrSpan]) => getWithLimits(keyOrSpan, { limit: 1, keysOnly: true }));
  const { read } = await store.txn([], reads, [], requestOptions);
  return new Set(probes.filter((_, index) => read[index]?.count !== 0).map(([name]) => name));
}

/** Builds the operations that store the jobs. Within each group, `jobs` must be ordered by sort key. */
export function storeJobs(sortKeys: SortKeyGenerator, jobs: readonly QueuedJob[], probeHits: ProbeHits): Operation[] {
  const operations: Operation[] = [];
  const entries: { readonly keys: QueueKeys; readonly entry: JobEntry }[] = [];
  for (const job of jobs) {
    const { keys, sortKey, json, id, key, atOnce, priority, trace } = job;
    if (needsLegacyLayout(job, probeHits)) {
      operations.push(...keys.legacy.add(sortKey, job, formatJob({ id, key, atOnce, priority, trace }, json)));
      continue;
    }
    const { entry, payload } = createJob(keys, job);
    operations.push(payload);
    entries.push({ keys, entry });
  }
  for (const queueEntries of Map.groupBy(entries, ({ keys }) => keys.name).values()) {
    const { keys } = queueEntries[0] as (typeof queueEntries)[0];
    operations.push(
      ...enqueue(
        keys,
        sortKeys,
        queueEntries.map(({ entry }) => entry),
      ),
    );
  }
  return operations;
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
