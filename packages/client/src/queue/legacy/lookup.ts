/**
 * Finds and lists the jobs that are still in a legacy storage layout: the first (`first-layout.ts`) or the second
 * (`format.ts`).
 */
import { del, put } from '../../store/operations.ts';
import type { BasicStore, Entry } from '../../store/types.ts';
import { markerKey, progressKey } from '../claims.ts';
import type { QueueKeys } from '../keys.ts';
import type { JobTransaction, JobView, WaitingJob } from '../lookup.ts';
import { extractSortKey, formatTime, isDueNoLater, type SortKeyGenerator } from '../sort-keys.ts';
import { isUnchanged } from '../transactions.ts';
import { type FirstLayoutJob, firstLayoutPrefixes, parseFirstLayoutJob } from './first-layout.ts';
import { type LegacyClaimList, type LegacyJob, parseLegacyJob } from './format.ts';
import { scanPrefix } from './scan.ts';

export class LegacyLookup {
  readonly #store: BasicStore;
  readonly #keys: QueueKeys;
  readonly #sortKeys: SortKeyGenerator;

  constructor(store: BasicStore, keys: QueueKeys, sortKeys: SortKeyGenerator) {
    this.#store = store;
    this.#keys = keys;
    this.#sortKeys = sortKeys;
  }

  /** Finds a waiting job by id. This may scan all waiting jobs of the second layout, which has no index by id. */
  async findWaiting(id: string, nowMs: number): Promise<WaitingJob | null> {
    const { idDedup, legacy } = this.#keys;
    const [firstLayoutJob] = await this.#readFirstLayout(`${legacy.firstLayoutJobs}${encodeURIComponent(id)}/`);
    if (firstLayoutJob !== undefined && !firstLayoutJob.isClaimed) {
      return this.#toWaitingJob(toFirstLayoutView(firstLayoutJob, nowMs), firstLayoutJob.job, {
        conditions: firstLayoutJob.conditions,
        operations: [del({ prefix: firstLayoutJob.prefix })],
      });
    }
    // Fast path: most jobs are still under the key at which they were added.
    const dedupRead = await this.#store.get(`${idDedup}${encodeURIComponent(id)}`);
    const directReads = await Promise.all(
      legacy.waitingPrefixes.map((lane) => this.#store.get(`${lane}${dedupRead.entry?.text ?? id}`)),
    );
    // Prefixes are scanned in the order in which jobs pass through them, so that a job that moves meanwhile is still
    // found.
    const prefixes = [legacy.due, legacy.backlog, legacy.next, legacy.high, legacy.low];
    for (const entries of [
      directReads.flatMap(({ entry }) => entry ?? []),
      ...prefixes.map((prefix) => this.#scan(prefix)),
    ]) {
      for await (const stored of entries) {
        const job = parseLegacyJob(stored);
        if (job.id !== id) continue;
        const removal = {
          conditions: [isUnchanged(stored.key, stored)],
          operations: [del(stored.key), ...legacy.releaseSlot(job)],
        };
        return this.#toWaitingJob(toJobView(job, extractSortKey(stored.key)), job, removal);
      }
    }
    return null;
  }

  /** Returns the first waiting jobs. The jobs in `backlog` are waiting for a slot of their group. */
  async listWaiting(
    limit: number,
    nowMs: number,
  ): Promise<{ readonly readyOrDelayed: JobView[]; readonly backlog: JobView[] }> {
    const { waitingPrefixes, backlog: backlogPrefix, firstLayoutJobs: firstLayoutRoot } = this.#keys.legacy;
    const listJobsUnder = async (prefix: string): Promise<JobView[]> => {
      const views: JobView[] = [];
      for await (const stored of this.#scan(prefix, limit)) {
        if (views.push(toJobView(parseLegacyJob(stored), extractSortKey(stored.key))) === limit) break;
      }
      return views;
    };
    const [firstLayoutJobs, backlog, ...laneJobs] = await Promise.all([
      this.#readFirstLayout(firstLayoutRoot),
      listJobsUnder(backlogPrefix),
      ...waitingPrefixes.map(listJobsUnder),
    ]);
    const unclaimed = firstLayoutJobs.filter(({ isClaimed }) => !isClaimed).map((job) => toFirstLayoutView(job, nowMs));
    return { readyOrDelayed: [...unclaimed, ...laneJobs.flat()], backlog };
  }

  async listRunning(): Promise<JobView[]> {
    const { claims, firstLayoutJobs: firstLayoutRoot } = this.#keys.legacy;
    const [{ entries }, firstLayoutJobs] = await Promise.all([
      this.#store.range({ prefix: claims }),
      this.#readFirstLayout(firstLayoutRoot),
    ]);
    // The first layout's attempt count already includes the running attempt, so subtract it.
    const claimed = firstLayoutJobs
      .filter(({ isClaimed }) => isClaimed)
      .map(({ job }) => toJobView({ ...job, attempt: (job.attempt ?? 1) - 1 }, ''));
    return [...claimed, ...parseLegacyClaims(entries)];
  }

  #toWaitingJob(view: JobView, job: LegacyJob, removal: JobTransaction): WaitingJob {
    const { legacy } = this.#keys;
    const reschedule = (afterMs: number): JobTransaction => {
      const sortKey = this.#sortKeys.create(afterMs);
      // As in the current layout, a job keeps its group slot (`turn`) if it is rescheduled to an earlier time, for
      // example to skip a backoff.
      const operations =
        job.turn !== undefined && isDueNoLater(sortKey, view.sortKey)
          ? [del(legacy.waitingKey(job, view.sortKey)), put(legacy.waitingKey(job, sortKey), JSON.stringify(job))]
          : [...removal.operations, ...legacy.add(sortKey, job, JSON.stringify({ ...job, turn: undefined }))];
      return { conditions: removal.conditions, operations };
    };
    return { view, removal, reschedule };
  }

  async #readFirstLayout(prefix: string): Promise<FirstLayoutJob[]> {
    const rootPrefix = this.#keys.legacy.firstLayoutJobs;
    const entriesByKey = new Map<string, Entry>();
    for await (const stored of this.#scan(prefix)) entriesByKey.set(stored.key, stored);
    return firstLayoutPrefixes(rootPrefix, entriesByKey.values()).flatMap(
      (jobPrefix) => parseFirstLayoutJob(rootPrefix, jobPrefix, entriesByKey) ?? [],
    );
  }

  #scan(prefix: string, maxNeeded?: number): AsyncGenerator<Entry, void, void> {
    return scanPrefix((span, limit) => this.#store.range(span, { limit }), prefix, maxNeeded);
  }
}

/** Returns the unfinished jobs in the second layout's claim lists. `entries` must contain all keys of those lists. */
export function parseLegacyClaims(entries: readonly Entry[]): JobView[] {
  const byKey = new Map(entries.map((entry) => [entry.key, entry]));
  return entries
    .filter(({ key }) => key.endsWith('/'))
    .flatMap((list) =>
      list.json<LegacyClaimList>().flatMap(([sortKey, job], position) => {
        if (byKey.has(markerKey(list.key, position))) return [];
        return [{ ...toJobView(job, sortKey), progress: byKey.get(progressKey(list.key, position))?.json() }];
      }),
    );
}

function toJobView({ id, key, priority, value, attempt = 0, error }: LegacyJob, sortKey: string): JobView {
  return { id, key, priority, value, attempt, error, sortKey };
}

/** The first layout stores no timestamps, so its ready jobs are listed as due now, and before all others. */
function toFirstLayoutView({ job, valueEntry, waitMs }: FirstLayoutJob, nowMs: number): JobView {
  const sortKey = waitMs === 0 ? `${formatTime(nowMs)}+` : `${formatTime(nowMs + (waitMs ?? 1))}_`;
  return { ...toJobView(job, sortKey), order: waitMs === 0 ? `+${formatTime(valueEntry.createRevision)}` : undefined };
}
