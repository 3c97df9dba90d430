/**
 * Converts jobs from the two legacy storage layouts to the current one. The first layout is described in
 * `first-layout.ts`, and the second in `format.ts`. A worker converts only as many jobs as it is about to claim, so
 * that legacy workers still find the rest. A job keeps its sort key, and thus its order relative to newer jobs.
 */

import { retryUntilAnswered } from '../../recipes/shared/context.ts';
import { type Condition, del, get, type Operation, put } from '../../store/operations.ts';
import type { Entry } from '../../store/types.ts';
import type { Alarm } from '../alarm.ts';
import { FolderCursor, readPages } from '../cursor.ts';
import { createJob, type JobEntry, putEntry, putWaiting } from '../entries.ts';
import { prefixEnd } from '../keys.ts';
import { type WorkerScope, watchPuts } from '../maintenance-task.ts';
import type { Lanes } from '../quarantine.ts';
import type { ReadyIndex } from '../ready-index.ts';
import { extractSortKey, hashSortKey, ownerRank, parseDueMs, parseTimestamp } from '../sort-keys.ts';
import { isUnchanged, MAX_BATCH_BYTES, packOperations, readAtomically, takeBatch, when } from '../transactions.ts';
import { FirstLayout } from './first-layout.ts';
import { type LegacyJob, parseLegacyJob } from './format.ts';
import { startLegacyAdmission } from './groups.ts';

const MAX_PAGE_SIZE = 256;
/** Each read also covers jobs that become due within this time. It is also an idle worker's polling interval. */
const LOOKAHEAD_MS = 60_000;
/** The priority (0 is the highest) of each key prefix in `LegacyKeys.lanes`. */
const LANE_PRIORITIES = [0, 1, 1, 2];
const NORMAL_PRIORITY = 1;

/** A legacy job, with the operation that removes it from its layout. */
export interface ConvertibleJob {
  readonly job: LegacyJob;
  readonly sortKey: string;
  readonly bytes: number;
  readonly conditions: readonly Condition[];
  readonly removal: Operation;
}

export class LegacyConverter {
  readonly #scope: WorkerScope;
  readonly #index: ReadyIndex;
  readonly #alarm: Alarm;
  readonly #cursors: readonly FolderCursor[];
  readonly #firstLayout: FirstLayout;
  /** The earliest wall-clock time at which the second layout may have a ready job. */
  #nextReadyAtMs = 0;
  /** Timestamp of the second layout's oldest ready job of normal priority. */
  #oldestReadyMs = Number.POSITIVE_INFINITY;
  /**
   * One barrier for each legacy layout that still has ready jobs: the position of its last converted job. Jobs that
   * sort after a barrier cannot be claimed until the rest of that layout's jobs are converted.
   */
  #barriers: string[] = [];
  /** The size of the largest job of the last batch. */
  #maxJobBytes = MAX_BATCH_BYTES / 8;

  /** `alarm` wakes the worker when there may be jobs to convert. */
  constructor(scope: WorkerScope, index: ReadyIndex, alarm: Alarm) {
    const { wakeups, due, high, low, next, waitingPrefixes } = scope.keys.legacy;
    this.#scope = scope;
    this.#index = index;
    this.#alarm = alarm;
    this.#cursors = waitingPrefixes.map((lane) => new FolderCursor(lane));
    this.#firstLayout = new FirstLayout(scope, alarm.wake);
    const admission = startLegacyAdmission(scope);
    // Adjacent key prefixes share a watch.
    for (const span of [{ from: wakeups, to: prefixEnd(due) }, { prefix: high }, { from: low, to: prefixEnd(next) }]) {
      void watchPuts(scope, span, scope.registration.heldKey.token, (change) => {
        if (change === null || change.key.startsWith(wakeups)) admission.wake();
        if (change?.key.startsWith(wakeups) !== true)
          this.#expectReadyJobAt(change === null ? 0 : parseDueMs(extractSortKey(change.key)));
      });
    }
  }

  /** Adds up to `count` jobs of each layout to the index. */
  async convert(count: number): Promise<void> {
    const { clock } = this.#scope.context;
    this.#barriers = [];
    if (this.#nextReadyAtMs <= clock.wallMs()) await this.#write(await this.#readSecondLayout(count));
    await this.#firstLayout.initialLoad;
    if (this.#firstLayout.hasJobs) {
      const firstSortKey = this.#index.lanes()[NORMAL_PRIORITY]?.[0]?.entry.sortKey;
      const queueHeadMs = Math.min(
        clock.wallMs(),
        this.#oldestReadyMs,
        firstSortKey === undefined ? Number.POSITIVE_INFINITY : parseTimestamp(firstSortKey),
      );
      const batch = this.#firstLayout.take(count, queueHeadMs);
      const last = batch.findLast(({ sortKey }) => parseDueMs(sortKey) === 0);
      if (batch.length === count && last !== undefined) this.#barriers.push(toPosition(NORMAL_PRIORITY, last.sortKey));
      await this.#write(batch);
    }
    this.#alarm.scheduleIn(this.#nextReadyAtMs - clock.wallMs());
  }

  /** Filters out the candidates that would overtake a legacy job. `lanes` is ordered by descending priority. */
  excludeOvertakingJobs(lanes: Lanes): Lanes {
    if (this.#barriers.length === 0) return lanes;
    return lanes.map((lane, priority) =>
      lane.filter(({ entry }) => this.#barriers.every((barrier) => toPosition(priority, entry.sortKey) <= barrier)),
    );
  }

  #expectReadyJobAt(ms: number): void {
    this.#nextReadyAtMs = Math.min(this.#nextReadyAtMs, ms);
    this.#alarm.scheduleIn(ms - this.#scope.context.clock.wallMs());
  }

  async #readSecondLayout(count: number): Promise<ConvertibleJob[]> {
    const { context, registration, signal } = this.#scope;
    const lookaheadEndMs = context.clock.wallMs() + LOOKAHEAD_MS;
    // This is set before the read, so that a concurrent put is not missed.
    this.#nextReadyAtMs = lookaheadEndMs;
    const limit = Math.min(MAX_PAGE_SIZE, count * registration.workerCount);
    const pages = await readPages(
      context,
      signal,
      this.#cursors.map((cursor) => ({ cursor, limit, toMs: lookaheadEndMs, keysOnly: true })),
    );
    const nowMs = context.clock.wallMs();
    const candidates = pages.flatMap(({ entries }, laneIndex) =>
      entries.map(({ key }) => ({ key, sortKey: extractSortKey(key), priority: LANE_PRIORITIES[laneIndex] ?? 0 })),
    );
    this.#nextReadyAtMs = Math.min(this.#nextReadyAtMs, ...candidates.map(({ sortKey }) => parseDueMs(sortKey)));
    const readyJobs = candidates.filter(({ sortKey }) => parseDueMs(sortKey) <= nowMs);
    this.#oldestReadyMs = Math.min(
      ...readyJobs.filter(({ priority }) => priority === NORMAL_PRIORITY).map(({ sortKey }) => parseTimestamp(sortKey)),
    );
    const shardOrder = ({ sortKey }: { readonly sortKey: string }): number =>
      Number(ownerRank(hashSortKey(sortKey), registration.workerCount) !== registration.rank);
    readyJobs.sort(
      (a, b) => a.priority - b.priority || shardOrder(a) - shardOrder(b) || (a.sortKey < b.sortKey ? -1 : 1),
    );
    const selectedJobs = readyJobs.slice(0, Math.min(count, Math.ceil((8 * MAX_BATCH_BYTES) / this.#maxJobBytes)));
    if (selectedJobs.length === 0) return [];
    if (readyJobs.length > selectedJobs.length || pages.some(({ more }) => more)) {
      this.#barriers.push(
        selectedJobs
          .map(({ priority, sortKey }) => toPosition(priority, sortKey))
          .sort()
          .at(-1) as string,
      );
    }
    const reads = selectedJobs.map(({ key }) => get(key));
    const results = await readAtomically(context, signal, reads);
    const stored = results.flatMap(({ entries }) => entries);
    this.#maxJobBytes = Math.max(1, ...stored.map(({ bytes }) => bytes.length));
    return stored.map(toConvertible);
  }

  async #write(jobs: ConvertibleJob[]): Promise<void> {
    const { context, keys, signal } = this.#scope;
    while (jobs.length > 0) {
      const batch = takeBatch(jobs, ({ bytes }) => bytes).map((job) => this.#convert(job));
      const operations = packOperations(batch.map(({ operation }) => operation));
      const { revision } = await retryUntilAnswered(context, signal, (limits) =>
        context.store.txn([], operations, [], limits),
      );
      for (const { entry } of batch) {
        if (entry !== null) this.#index.insert(`${keys.lane(entry.priority)}${entry.sortKey}`, revision, entry);
      }
    }
  }

  /** The returned `entry` is null if the job is not ready after the conversion. */
  #convert({ job, sortKey, conditions, removal }: ConvertibleJob): {
    readonly operation: Operation;
    readonly entry: JobEntry | null;
  } {
    const { context, keys } = this.#scope;
    const { value, turn, attempt, crashes, error, ...fields } = job;
    if (job.key !== undefined && turn === undefined) {
      const joinOperations = keys.legacy.joinGroup(sortKey, job.key, JSON.stringify(job));
      return { operation: when(conditions, [removal, ...joinOperations]), entry: null };
    }
    const { entry: baseEntry, payload } = createJob(
      keys,
      { ...fields, turn, sortKey, json: JSON.stringify(value ?? null) },
      false,
    );
    const entry: JobEntry = {
      ...baseEntry,
      // Legacy keys contain the full group name, never a hashed one.
      group: job.key === undefined ? undefined : encodeURIComponent(job.key),
      turn,
      attempt,
      crashes,
      isSuspect: crashes === undefined ? undefined : true,
      hasError: error === undefined ? undefined : true,
    };
    const isReady = parseDueMs(sortKey) <= context.clock.wallMs();
    const operations = [
      removal,
      payload,
      isReady ? putEntry(keys.lane(entry.priority), entry) : putWaiting(keys, entry),
    ];
    if (error !== undefined) operations.push(put(`${keys.errors}${entry.job}`, String(error).toWellFormed()));
    return { operation: when(conditions, operations), entry: isReady ? entry : null };
  }
}

/** Returns a string that sorts jobs by priority, then by sort key. */
function toPosition(priority: number, sortKey: string): string {
  return `${priority}${sortKey}`;
}

function toConvertible(stored: Entry): ConvertibleJob {
  const { key, bytes } = stored;
  const job = parseLegacyJob(stored);
  return {
    job,
    sortKey: extractSortKey(key),
    bytes: bytes.length + 8 * key.length,
    conditions: [isUnchanged(key, stored)],
    removal: del(key),
  };
}
