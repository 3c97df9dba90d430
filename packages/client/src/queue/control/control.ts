/** Operator API: inspects and changes the jobs of a queue. */

import { checkName } from '../../recipes/shared/arguments.ts';
import type { RecipeContext } from '../../recipes/shared/context.ts';
import type {
  AsJson,
  BulkOptions,
  JobDetails,
  JobReference,
  Queue,
  RequestOptions,
  WithDate,
} from '../../store/types.ts';
import { checkOptions, requireType } from '../../support/options.ts';
import { toDelayMs } from '../arguments.ts';
import { type CallScope, createCallScope } from '../call-scope.ts';
import { hasBegunSteps, type JobEntry, type Payload, waitingSinceMs } from '../layout/entries.ts';
import { parseJobReference } from '../layout/handles.ts';
import { PRIORITIES, type QueueKeys } from '../layout/keys.ts';
import { parseDueMs, type SortKeyGenerator } from '../layout/sort-keys.ts';
import { packOperations } from '../layout/transactions.ts';
import { migrateOldJobs } from '../migrations/old-jobs.ts';
import { countJobs, type QueueCounts } from './counts.ts';
import { FailedJobs, type ListedFailedJob } from './failed-jobs.ts';
import {
  JobLookup,
  type JobTransaction,
  type JobView,
  MAX_REMOVALS_PER_TXN,
  mergeRemovals,
  type Page,
} from './lookup.ts';

/** For `queue.ts`, which loads the key layout on demand. */
export { QueueKeys } from '../layout/keys.ts';
export type { QueueCounts };

const DEFAULT_LIST_LIMIT = 100;

export type ListedJob<Name extends 'waiting' | 'running' | 'failed', T = unknown> = Awaited<
  ReturnType<Queue<T>[Name]>
>[number];

export interface InspectedJob<T = unknown> extends JobDetails<T> {
  /** A failed job's error, with its stack and its causes. */
  readonly details?: string | undefined;
}

export class QueueControl<T> implements Omit<Queue<T>, 'add' | 'addAll' | 'work'> {
  readonly #scope: CallScope;
  readonly #lookup: JobLookup;
  readonly #failedJobs: FailedJobs;

  constructor(
    context: Pick<RecipeContext, 'store' | 'clock'>,
    keys: QueueKeys,
    sortKeys: SortKeyGenerator,
    limits: RequestOptions = {},
  ) {
    this.#scope = createCallScope({ context, keys, sortKeys }, limits);
    this.#lookup = new JobLookup(this.#scope);
    this.#failedJobs = new FailedJobs(this.#scope);
  }

  async status(): ReturnType<Queue<T>['status']> {
    const { counts, hasOldJobs } = await countJobs(this.#scope, this.#lookup);
    const { waiting, running, isPaused } =
      hasOldJobs && (await migrateOldJobs(this.#scope)) ? await this.counts() : counts;
    return { waiting, running, isPaused };
  }

  async counts(): Promise<QueueCounts> {
    return (await countJobs(this.#scope, this.#lookup)).counts;
  }

  async get(id: string): Promise<JobDetails<T> | null> {
    const [inspected] = await this.inspect(id, 1);
    if (inspected === undefined) return null;
    const { details: _, ...job } = inspected;
    return job;
  }

  /** Returns at most `limit` jobs with this id: the waiting ones, the running ones, and then the failed ones. */
  async inspect(id: string, limit: number): Promise<InspectedJob<T>[]> {
    checkName(id, 'A job');
    // Each pass looks among the waiting and running jobs, and then among the failed jobs. If a failed job is retried
    // between those two lookups, both miss it. The second pass then finds it.
    for (let pass = 0; pass < 2; pass++) {
      const { waiting, running } = await this.#lookup.find(id, true);
      const nowMs = this.#scope.context.clock.wallMs();
      const failed = waiting.length + running.length < limit ? await this.#failedJobs.listById(id) : [];
      const jobs = [
        ...waiting.map(({ view }): InspectedJob<T> => {
          return { ...this.#describeWaiting(view), state: parseDueMs(view.sortKey) > nowMs ? 'delayed' : 'waiting' };
        }),
        ...running.map(({ view }): InspectedJob<T> => {
          return { ...this.#describeRunning(view), priority: view.priority, error: view.error, state: 'running' };
        }),
        ...failed.map((job): InspectedJob<T> => {
          const { attempts = 0, ...described } = this.#describeFailed(job);
          return { ...described, priority: job.priority, attempt: attempts, state: 'failed' };
        }),
      ];
      if (jobs.length > 0) return jobs.slice(0, limit);
    }
    return [];
  }

  async waiting(options: Parameters<Queue<T>['waiting']>[0] = {}): ReturnType<Queue<T>['waiting']> {
    checkOptions('waiting', options, ['limit', 'signal', 'timeout']);
    const { limit = DEFAULT_LIST_LIMIT } = options;
    const { readyOrDelayed, backlog } = await this.#lookup.listWaiting(limit);
    const nowMs = this.#scope.context.clock.wallMs();
    const listingSortKey = ({ sortKey, priority }: JobEntry): string =>
      `${parseDueMs(sortKey) > nowMs ? PRIORITIES.length : PRIORITIES.indexOf(priority ?? 'normal')}${sortKey}`;
    readyOrDelayed.sort((a, b) => (listingSortKey(a) < listingSortKey(b) ? -1 : 1));
    return this.#loadWaiting([...readyOrDelayed, ...backlog].slice(0, limit));
  }

  async listWaitingPage(cursor: string, limit: number): Promise<Page<ListedJob<'waiting', T>>> {
    const { jobs, next } = await this.#lookup.listWaitingPage(cursor, limit);
    return { jobs: await this.#loadWaiting(jobs), next };
  }

  /** A cursor is a job's sort key. */
  async listRunningPage(cursor: string, limit: number): Promise<Page<ListedJob<'running', T>>> {
    const views = (await this.#lookup.listRunning())
      .filter(({ sortKey }) => sortKey >= cursor)
      .sort((a, b) => (a.sortKey < b.sortKey ? -1 : 1));
    return {
      jobs: views.slice(0, limit).map((view) => this.#describeRunning(view)),
      next: views[limit]?.sortKey ?? null,
    };
  }

  async listFailedPage(cursor: string, limit: number): Promise<Page<ListedJob<'failed', T>>> {
    const { jobs, next } = await this.#failedJobs.listPage(cursor, limit);
    return { jobs: jobs.map((job) => this.#describeFailed(job)), next };
  }

  async running(): ReturnType<Queue<T>['running']> {
    return (await this.#lookup.listRunning()).map((view) => this.#describeRunning(view));
  }

  async cancel(job: JobReference, options: Parameters<Queue<T>['cancel']>[1] = {}): Promise<boolean> {
    checkOptions('cancel', options, ['signal', 'timeout'], { running: requireType('boolean') });
    const target = parseJobReference(job);
    for (let hasRemoved = false; ;) {
      const { waiting, running } = await this.#lookup.find(target, options.running === true);
      const jobs = [...waiting, ...running].filter(
        ({ view }) => options.running === true || !hasBegunSteps(view.trace),
      );
      if (jobs.length === 0) return hasRemoved;
      const { conditions, operations } = mergeRemovals(jobs);
      const idReleases = jobs.slice(0, MAX_REMOVALS_PER_TXN).flatMap(({ idRelease }) => idRelease);
      if (!(await this.#commit({ conditions, operations: packOperations([...operations, ...idReleases]) }))) continue;
      if (jobs.length <= MAX_REMOVALS_PER_TXN) return true;
      hasRemoved = true;
    }
  }

  cancelAll(): Promise<number> {
    return this.#lookup.removeWaiting();
  }

  async reschedule(id: string, options: WithDate<Parameters<Queue<T>['reschedule']>[1]>): Promise<boolean> {
    checkOptions('reschedule', options, ['signal', 'timeout'], { after: () => undefined });
    const afterMs = toDelayMs(options.after, this.#scope.context.clock, 'The option after of reschedule');
    checkName(id, 'A job');
    for (;;) {
      const [job] = (await this.#lookup.find(id, false)).waiting;
      if (job === undefined) return false;
      if (await this.#commit(job.reschedule(afterMs))) return true;
    }
  }

  async pause(): Promise<void> {
    await this.#scope.context.store.put(this.#scope.keys.paused, '');
  }

  async resume(): Promise<void> {
    await this.#scope.context.store.delete(this.#scope.keys.paused);
  }

  async failed(options: Parameters<Queue<T>['failed']>[0] = {}): ReturnType<Queue<T>['failed']> {
    checkOptions('failed', options, ['fromId', 'limit', 'signal', 'timeout']);
    const jobs = await this.#failedJobs.list(options.fromId ?? '', options.limit);
    return jobs.map((job) => this.#describeFailed(job));
  }

  async retry(job: JobReference): Promise<boolean> {
    return this.#failedJobs.applyAction('retry', parseJobReference(job));
  }

  async discard(job: JobReference): Promise<boolean> {
    return this.#failedJobs.applyAction('discard', parseJobReference(job));
  }

  retryAll(options: BulkOptions = {}): Promise<number> {
    return this.#failedJobs.applyActionToAll('retry', options);
  }

  discardAll(options: BulkOptions = {}): Promise<number> {
    return this.#failedJobs.applyActionToAll('discard', options);
  }

  /** Resolves with false if a job has moved or was claimed since it was read. The caller must then look it up again. */
  async #commit({ conditions, operations }: JobTransaction): Promise<boolean> {
    return (await this.#scope.context.store.txn(conditions, operations)).succeeded;
  }

  async #loadWaiting(entries: readonly JobEntry[]): ReturnType<Queue<T>['waiting']> {
    return [...(await this.#lookup.loadViews(entries)).values()].map((view) => this.#describeWaiting(view));
  }

  #describeFailed({ id, handle, key, value, error, details, attempts, failedMs, trace }: ListedFailedJob) {
    return { id, handle, key, value: value as AsJson<T>, error, details, attempts, failedMs, ...describeSteps(trace) };
  }

  #describeWaiting({ id, handle, key, priority, value, sortKey, joinedMs, attempt, error, trace }: JobView) {
    return {
      id,
      handle,
      key,
      priority,
      value: value as AsJson<T>,
      dueMs: waitingSinceMs({ sortKey, joinedMs }),
      attempt,
      error,
      ...describeSteps(trace),
    };
  }

  #describeRunning({ id, handle, key, value, attempt, progress, startedMs, trace }: JobView) {
    return {
      id,
      handle,
      key,
      value: value as AsJson<T>,
      attempt: attempt + 1,
      progress,
      startedMs,
      ...describeSteps(trace),
    };
  }
}

function describeSteps(trace: Payload['trace']): Pick<JobDetails<unknown>, 'steps'> {
  return hasBegunSteps(trace) ? { steps: trace.steps } : {};
}
