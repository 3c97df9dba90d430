/** Operator API: inspects and changes the jobs of a queue, in any storage layout. */

import { checkName } from '../recipes/shared/arguments.ts';
import type { RecipeContext } from '../recipes/shared/context.ts';
import type { BasicStore, BulkOptions, JobDetails, Queue, RequestOptions, WithDate } from '../store/types.ts';
import { checkOptions, requireType } from '../support/options.ts';
import { toDelayMs } from './arguments.ts';
import { countJobs, type QueueCounts } from './counts.ts';
import { type JobEntry, waitingSinceMs } from './entries.ts';
import { FailedJobs } from './failed-jobs.ts';
import { PRIORITIES, type QueueKeys } from './keys.ts';
import { LegacyLookup } from './legacy/lookup.ts';
import {
  type FoundJobs,
  JobLookup,
  type JobTransaction,
  type JobView,
  MAX_REMOVALS_PER_TXN,
  mergeRemovals,
} from './lookup.ts';
import { parseDueMs, type SortKeyGenerator } from './sort-keys.ts';
import { getWithLimits } from './transactions.ts';

/** For `queue.ts`, which loads the key layout on demand. */
export { QueueKeys } from './keys.ts';
export type { QueueCounts };

const DEFAULT_LIST_LIMIT = 100;

export class QueueControl<T> implements Omit<Queue<T>, 'add' | 'addAll' | 'work'> {
  readonly #context: Pick<RecipeContext, 'store' | 'clock'>;
  readonly #keys: QueueKeys;
  readonly #lookup: JobLookup;
  readonly #legacy: LegacyLookup;
  readonly #failedJobs: FailedJobs;

  constructor(
    { store, clock }: Pick<RecipeContext, 'store' | 'clock'>,
    keys: QueueKeys,
    sortKeys: SortKeyGenerator,
    limits: RequestOptions = {},
  ) {
    const context = { store: withLimits(store, limits), clock };
    this.#context = context;
    this.#keys = keys;
    this.#lookup = new JobLookup(context.store, keys, sortKeys);
    this.#legacy = new LegacyLookup(context.store, keys, sortKeys);
    this.#failedJobs = new FailedJobs(context, keys, sortKeys);
  }

  async status(): ReturnType<Queue<T>['status']> {
    const { waiting, running, isPaused } = await this.counts();
    return { waiting, running, isPaused };
  }

  counts(): Promise<QueueCounts> {
    return countJobs(this.#context, this.#keys, this.#lookup);
  }

  async get(id: string): Promise<JobDetails<T> | null> {
    checkName(id, 'A job');
    // Each pass looks among the waiting and running jobs, and then among the failed jobs. If a failed job is retried
    // between those two lookups, both miss it. The second pass then finds it.
    for (let pass = 0; pass < 2; pass++) {
      const {
        waiting: [waiting],
        running: [running],
      } = await this.#findNewest(id, true);
      if (waiting !== undefined) {
        const isDelayed = parseDueMs(waiting.view.sortKey) > this.#context.clock.wallMs();
        return { ...this.#describeWaiting(waiting.view), state: isDelayed ? 'delayed' : 'waiting' };
      }
      const view = running?.view ?? (await this.#listLegacyRunning()).find((job) => job.id === id);
      if (view !== undefined)
        return { ...this.#describeRunning(view), priority: view.priority, error: view.error, state: 'running' };
      const failed = await this.#failedJobs.get(id);
      if (failed === null) continue;
      const { key, priority, value, error, attempts = 0, failedMs } = failed;
      return { id, key, priority, value: value as T, attempt: attempts, error, failedMs, state: 'failed' };
    }
    return null;
  }

  async waiting(options: Parameters<Queue<T>['waiting']>[0] = {}): ReturnType<Queue<T>['waiting']> {
    checkOptions('waiting', options, ['limit', 'signal', 'timeout']);
    const { limit = DEFAULT_LIST_LIMIT } = options;
    const nowMs = this.#context.clock.wallMs();
    const [legacy, current] = await Promise.all([
      this.#legacy.listWaiting(limit, nowMs),
      this.#lookup.listWaiting(limit),
    ]);
    const listingSortKey = (job: JobEntry | JobView): string => {
      const rank = parseDueMs(job.sortKey) > nowMs ? PRIORITIES.length : PRIORITIES.indexOf(job.priority ?? 'normal');
      return `${rank}${('order' in job && job.order) || job.sortKey}`;
    };
    const readyOrDelayed = [...legacy.readyOrDelayed, ...current.readyOrDelayed].sort((a, b) =>
      listingSortKey(a) < listingSortKey(b) ? -1 : 1,
    );
    const firstJobs = [...readyOrDelayed, ...legacy.backlog, ...current.backlog].slice(0, limit);
    // Entries of the current layout (those with a `job` field) still lack their payloads. Legacy jobs are complete.
    const views = await this.#lookup.loadViews(firstJobs.filter((job) => 'job' in job));
    return firstJobs
      .flatMap((job) => ('job' in job ? (views.get(job) ?? []) : job))
      .map((view) => this.#describeWaiting(view));
  }

  async running(): ReturnType<Queue<T>['running']> {
    return (await Promise.all([this.#listLegacyRunning(), this.#lookup.listRunning()]))
      .flat()
      .map((view) => this.#describeRunning(view));
  }

  async cancel(id: string, options: Parameters<Queue<T>['cancel']>[1] = {}): Promise<boolean> {
    checkOptions('cancel', options, ['signal', 'timeout'], { running: requireType('boolean') });
    checkName(id, 'A job');
    for (let hasRemoved = false; ; ) {
      const { waiting, running } = await this.find(id, options.running === true);
      const jobs = [...waiting, ...running];
      if (jobs.length === 0) return hasRemoved;
      if (!(await this.#commit(mergeRemovals(jobs)))) continue;
      if (jobs.length <= MAX_REMOVALS_PER_TXN) return true;
      hasRemoved = true;
    }
  }

  async cancelAll(): Promise<number> {
    let count = 0;
    // Legacy jobs come first, because workers convert them meanwhile.
    for (let before = -1; count > before && (await this.#hasLegacyWaiting()); ) {
      before = count;
      const { readyOrDelayed, backlog } = await this.#legacy.listWaiting(
        DEFAULT_LIST_LIMIT,
        this.#context.clock.wallMs(),
      );
      for (const { id } of [...backlog, ...readyOrDelayed]) if (await this.cancel(id)) count++;
    }
    return count + (await this.#lookup.removeWaiting());
  }

  async reschedule(id: string, options: WithDate<Parameters<Queue<T>['reschedule']>[1]>): Promise<boolean> {
    checkOptions('reschedule', options, ['signal', 'timeout'], { after: () => undefined });
    const afterMs = toDelayMs(options.after, this.#context.clock, 'The option after of reschedule');
    checkName(id, 'A job');
    for (;;) {
      const [job] = (await this.#findNewest(id, false)).waiting;
      if (job === undefined) return false;
      if (await this.#commit(job.reschedule(afterMs))) return true;
    }
  }

  async pause(): Promise<void> {
    await this.#context.store.put(this.#keys.paused, '');
  }

  async resume(): Promise<void> {
    await this.#context.store.delete(this.#keys.paused);
  }

  async failed(options: Parameters<Queue<T>['failed']>[0] = {}): ReturnType<Queue<T>['failed']> {
    checkOptions('failed', options, ['fromId', 'limit', 'signal', 'timeout']);
    const jobs = await this.#failedJobs.list(options.fromId ?? '', options.limit);
    return jobs.map(({ id, key, value, error, details, attempts, failedMs }) => {
      return { id, key, value: value as T, error, details, attempts, failedMs };
    });
  }

  async retry(id: string): Promise<boolean> {
    checkName(id, 'A job');
    return this.#failedJobs.applyAction('retry', id);
  }

  async discard(id: string): Promise<boolean> {
    checkName(id, 'A job');
    return this.#failedJobs.applyAction('discard', id);
  }

  retryAll(options: BulkOptions = {}): Promise<number> {
    return this.#failedJobs.applyActionToAll('retry', options);
  }

  discardAll(options: BulkOptions = {}): Promise<number> {
    return this.#failedJobs.applyActionToAll('discard', options);
  }

  /**
   * Returns the jobs with this id, newest first. The result includes at most one waiting legacy job. Running legacy
   * jobs are omitted, because they cannot be changed.
   */
  async find(id: string, includeRunning: boolean): Promise<FoundJobs> {
    const hasLegacyJobs = await this.#hasLegacyWaiting();
    // Read legacy jobs first. Workers convert them to the current layout concurrently, so the opposite order could miss
    // a job.
    const legacy = hasLegacyJobs ? await this.#legacy.findWaiting(id, this.#context.clock.wallMs()) : null;
    const { waiting, running } = await this.#lookup.find(id, includeRunning);
    return { waiting: legacy === null ? waiting : [...waiting, legacy], running };
  }

  /** Like `find`, but skips the scan of legacy jobs if a job in the current layout is waiting. */
  async #findNewest(id: string, includeRunning: boolean): Promise<FoundJobs> {
    const hasLegacyJobs = await this.#hasLegacyWaiting();
    const jobs = await this.#lookup.find(id, includeRunning);
    return jobs.waiting.length > 0 || !hasLegacyJobs ? jobs : this.find(id, includeRunning);
  }

  /** Resolves with false if a job has moved or was claimed since it was read. The caller must then look it up again. */
  async #commit({ conditions, operations }: JobTransaction): Promise<boolean> {
    return (await this.#context.store.txn(conditions, operations)).succeeded;
  }

  #hasLegacyWaiting(): Promise<boolean> {
    const { waitingPrefixes, backlog, firstLayoutJobs } = this.#keys.legacy;
    return this.#hasKeysUnder([...waitingPrefixes, backlog, firstLayoutJobs]);
  }

  async #listLegacyRunning(): Promise<readonly JobView[]> {
    const { claims, firstLayoutJobs } = this.#keys.legacy;
    return (await this.#hasKeysUnder([claims, firstLayoutJobs])) ? this.#legacy.listRunning() : [];
  }

  async #hasKeysUnder(prefixes: readonly string[]): Promise<boolean> {
    const reads = prefixes.map((prefix) => getWithLimits({ prefix }, { limit: 1, keysOnly: true }));
    return (await this.#context.store.txn([], reads)).read.some(({ count }) => count > 0);
  }

  #describeWaiting({ id, key, priority, value, sortKey, joinedMs, attempt, error }: JobView) {
    return { id, key, priority, value: value as T, dueMs: waitingSinceMs({ sortKey, joinedMs }), attempt, error };
  }

  #describeRunning({ id, key, value, attempt, progress, startedMs }: JobView) {
    return { id, key, value: value as T, attempt: attempt + 1, progress, startedMs };
  }
}

function withLimits(store: BasicStore, limits: RequestOptions): BasicStore {
  return {
    get: (key, options) => store.get(key, { ...options, ...limits }),
    range: (span, options) => store.range(span, { ...options, ...limits }),
    put: (key, value, options) => store.put(key, value, { ...options, ...limits }),
    delete: (key, options) => store.delete(key, { ...options, ...limits }),
    txn: (when, then, otherwise, options) => store.txn(when, then, otherwise, { ...options, ...limits }),
    watch: (...input) => store.watch(...input),
    lease: (options) => store.lease(options),
    close: () => store.close(),
  };
}
