/**
 * The queue's first (oldest) storage layout. Its keys are `queues/NAME/jobs/ID/PART`:
 *
 * - `value`: the job's payload.
 * - `progress`: attempts so far, and how long the job must still wait.
 * - `claim`: attached to the lease of the worker that runs the job.
 * - `delay`: attached to a lease that expires when the job may start.
 * - `tick`: attached to a lease that expires after one step ("tick") of a long delay. A step lasts `TICK_MS`.
 */

import { listAndWatch, type RangeState } from '../../recipes/shared/list-and-watch.ts';
import { type Condition, del } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';
import { parseObject } from '../entries.ts';
import type { WorkerScope } from '../maintenance-task.ts';
import { formatTime } from '../sort-keys.ts';
import { isUnchanged } from '../transactions.ts';
import type { ConvertibleJob } from './converter.ts';
import { type LegacyJob, parseValue } from './format.ts';

const TICK_MS = 60_000;
const PARTS = ['value', 'progress', 'claim', 'delay'] as const;

interface Progress {
  readonly attempt: number;
  readonly error: string;
  /** The remainder of a long delay after the current tick. */
  readonly leftMs: number;
}

export interface FirstLayoutJob {
  readonly job: LegacyJob;
  readonly prefix: string;
  readonly valueEntry: Entry;
  readonly isClaimed: boolean;
  /** The remaining delay, or null for a short delay that is stored only as a lease TTL. */
  readonly waitMs: number | null;
  /** Conditions that hold while the job is unchanged since it was read. */
  readonly conditions: readonly Condition[];
}

/** Returns null if the job does not exist. `prefix` is `queues/NAME/jobs/ID/`. */
export function parseFirstLayoutJob(jobsPrefix: string, prefix: string, state: RangeState): FirstLayoutJob | null {
  const [valueEntry, progress, claim, delay] = PARTS.map((part) => state.get(`${prefix}${part}`));
  if (valueEntry === undefined) return null;
  const { attempt, error, leftMs } = (progress && parseObject<Progress>(progress)) ?? {};
  const tickMs = state.has(`${prefix}tick`) ? TICK_MS : 0;
  return {
    job: { id: decodeURIComponent(prefix.slice(jobsPrefix.length, -1)), attempt, error, value: parseValue(valueEntry) },
    prefix,
    valueEntry,
    isClaimed: claim !== undefined,
    waitMs: delay === undefined ? 0 : leftMs === undefined ? null : leftMs + tickMs,
    conditions: PARTS.map((part) => isUnchanged(`${prefix}${part}`, state.get(`${prefix}${part}`))),
  };
}

/** Returns the prefixes of the jobs, oldest first. */
export function firstLayoutPrefixes(jobsPrefix: string, entries: Iterable<Entry>): string[] {
  // Skip keys with extra segments: they belong to another queue whose keys also start with `jobsPrefix`.
  const isValue = ({ key }: Entry): boolean => key.slice(key.indexOf('/', jobsPrefix.length)) === '/value';
  const values = [...entries].filter(isValue).sort((a, b) => a.createRevision - b.createRevision);
  return values.map(({ key }) => key.slice(0, -'value'.length));
}

/** Caches all jobs of the first layout in memory, as the workers of that layout did. */
export class FirstLayout {
  /** Resolves when the initial read has finished or failed. */
  readonly initialLoad: Promise<void>;
  readonly #scope: WorkerScope;
  #state: RangeState = new Map();
  /** Prefixes of the jobs not yet visited since the last listing, newest first. */
  #unvisitedPrefixes: string[] = [];
  #hasChanged = false;

  constructor(scope: WorkerScope, onChange: () => void) {
    const { context, keys, signal } = scope;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#scope = scope;
    this.initialLoad = promise;
    void listAndWatch(context, { prefix: keys.legacy.firstLayoutJobs }, { signal, isBackground: true }, (state) => {
      this.#state = state;
      this.#hasChanged = true;
      resolve();
      onChange();
    }).then(resolve, () => resolve());
  }

  get hasJobs(): boolean {
    return this.#state.size > 0;
  }

  /**
   * Returns the oldest unclaimed jobs. Those without a remaining delay get sort keys that place them ahead of every job
   * with a timestamp of `queueHeadMs` or later.
   */
  take(count: number, queueHeadMs: number): ConvertibleJob[] {
    const { context, keys, sortKeys } = this.#scope;
    const batch: ConvertibleJob[] = [];
    while (batch.length < count) {
      if (this.#unvisitedPrefixes.length === 0 && this.#hasChanged && batch.length === 0) {
        this.#unvisitedPrefixes = firstLayoutPrefixes(keys.legacy.firstLayoutJobs, this.#state.values()).reverse();
        this.#hasChanged = false;
      }
      const prefix = this.#unvisitedPrefixes.pop();
      if (prefix === undefined) break;
      const parsedJob = parseFirstLayoutJob(keys.legacy.firstLayoutJobs, prefix, this.#state);
      if (parsedJob === null || parsedJob.isClaimed || parsedJob.waitMs === null) continue;
      const { job, valueEntry, waitMs, conditions } = parsedJob;
      // `+` sorts before the separators of all other sort keys.
      const readySortKey = `${formatTime(queueHeadMs)}+${formatTime(valueEntry.createRevision)}${sortKeys.nextSuffix()}`;
      const sortKey =
        waitMs > 0 ? `${formatTime(context.clock.wallMs() + waitMs)}_${sortKeys.nextSuffix()}` : readySortKey;
      batch.push({
        job,
        sortKey,
        bytes: valueEntry.bytes.length + 16 * prefix.length,
        conditions,
        removal: del({ prefix }),
      });
    }
    return batch;
  }
}
