/** Compacts the history automatically, by etcd's rules (etcd: server/etcdserver/api/v3compactor). */
import { PolderError } from '@polder/core/internal';
import { parseDuration } from '@polder/resilience/duration/internal';
import type { Host } from '../../host/host.ts';
import { reportFailedWrite } from '../../storage/disk/small-files.ts';
import { unwrapResponse } from '../../store/kv-errors.ts';
import type { Store } from '../../store/store.ts';
import { readProgress, writeProgress } from './compaction-progress.ts';
import { HISTORY_CHECK_INTERVAL_MS, HistoryWarning } from './history-warning.ts';
import { QuotaCompactor } from './quota-compactor.ts';

export interface AutoCompactionOptions {
  /** Whether `autoCompactionRetention` is a duration or a number of revisions. Default: `periodic`. */
  readonly autoCompactionMode?: 'periodic' | 'revision';
  /**
   * How much history to keep, as in etcd. With `periodic`: a duration such as `30m` or `1h30m`, or whole hours without
   * a unit. With `revision`: a number of revisions. `0` keeps everything. Default: the leader compacts the older
   * half of the history whenever 70 % of the quota is used, and history takes a tenth of what the registers leave of it.
   */
  readonly autoCompactionRetention?: string | number;
}

const HOUR_MS = 3_600_000;
const REVISION_CHECK_MS = 5 * 60_000;
/** The schedule is checked this many times per `min(retention period, 1 hour)`. */
const CHECKS_PER_PERIOD = 10;
const CATCH_UP_POLL_MS = 250;
const COMPACT_TIMEOUT_MS = 60_000;

/**
 * Decides when to compact, and up to which revision. Only the leader compacts, but followers run the schedule too, so
 * that a new leader already knows which revision was current one retention period ago.
 */
export interface Schedule {
  readonly checkIntervalMs: number;
  /** The store's revision at each recent check, oldest first. */
  readonly revisions: readonly number[];
  /** Continues with the `revisions` from before a restart. */
  resume?(revisions: readonly number[]): void;
  /** Returns the revision to compact, or null. Must be called once per `checkIntervalMs`. */
  nextTargetRevision(nowMs: number, revision: number): number | null;
  onCompacted(nowMs: number, revision: number): void;
}

export type CompactionHost = Pick<
  Host<never, never, never, never>,
  'options' | 'checks' | 'onClose' | 'internalEvents' | 'onStopped'
>;

/** Returns null if there is no retention to follow. Throws `InvalidOptions`. */
export function createSchedule(options: AutoCompactionOptions, nowMs: number, revision: number): Schedule | null {
  const { autoCompactionMode: mode = 'periodic', autoCompactionRetention: retention = 0 } = options;
  const text = String(retention);
  const isNumber = /^\d{1,15}$/.test(text);
  if (mode === 'revision') {
    if (!isNumber)
      throw invalidOptionsError(
        `autoCompactionRetention is "${text}": with autoCompactionMode "revision" it must be a number of revisions, such as 1000`,
      );
    return Number(text) === 0 ? null : new RevisionSchedule(Number(text));
  }
  const periodMs = isNumber ? Number(text) * HOUR_MS : Math.round(parseDuration(text));
  if (Number.isNaN(periodMs)) {
    throw invalidOptionsError(
      `autoCompactionRetention is "${text}": it must be a duration such as 30m or 1h30m, or a number of hours`,
    );
  }
  return periodMs === 0 ? null : new PeriodicSchedule(periodMs, nowMs, revision);
}

class RevisionSchedule implements Schedule {
  readonly checkIntervalMs = REVISION_CHECK_MS;
  readonly revisions = [];
  readonly #retention: number;
  #lastCompactedRevision = 0;

  constructor(retention: number) {
    this.#retention = retention;
  }

  nextTargetRevision(_nowMs: number, revision: number): number | null {
    const oldest = revision - this.#retention;
    return oldest > 0 && oldest !== this.#lastCompactedRevision ? oldest : null;
  }

  onCompacted(_nowMs: number, revision: number): void {
    this.#lastCompactedRevision = revision;
  }
}

class PeriodicSchedule implements Schedule {
  readonly checkIntervalMs: number;
  readonly #periodMs: number;
  readonly #windowSize: number;
  revisions: number[];
  #isResumed = false;
  #compactionDelayMs: number;
  #lastCompactedRevision = 0;
  #lastCompactedMs: number;

  constructor(periodMs: number, nowMs: number, revision: number) {
    this.checkIntervalMs = Math.max(1, Math.floor(Math.min(periodMs, HOUR_MS) / CHECKS_PER_PERIOD));
    this.#periodMs = periodMs;
    this.#compactionDelayMs = periodMs;
    this.#lastCompactedMs = nowMs;
    this.#windowSize = Math.ceil(periodMs / this.checkIntervalMs) + 1;
    this.revisions = [revision];
  }

  resume(revisions: readonly number[]): void {
    this.revisions = revisions.slice(-this.#windowSize);
    this.#isResumed = true;
    this.#compactionDelayMs = 0;
  }

  nextTargetRevision(nowMs: number, revision: number): number | null {
    const [oldest = 0] = this.revisions;
    this.revisions.push(revision);
    if (this.revisions.length > this.#windowSize) this.revisions.shift();
    // After a restart, only a full window proves that the oldest revision is older than the retention.
    else if (this.#isResumed) return null;
    return nowMs - this.#lastCompactedMs >= this.#compactionDelayMs && oldest !== this.#lastCompactedRevision
      ? oldest
      : null;
  }

  onCompacted(nowMs: number, revision: number): void {
    this.#compactionDelayMs = Math.min(this.#periodMs, HOUR_MS);
    this.#lastCompactedMs = nowMs;
    this.#lastCompactedRevision = revision;
  }
}

/** Validates the options. Throws `InvalidOptions`. */
export function checkAutoCompaction(options: AutoCompactionOptions): void {
  createSchedule(options, 0, 0);
}

/**
 * Starts automatic compaction, which runs until the member closes. Only the leader compacts. With a retention, a monitor
 * also warns if the history grows too large.
 */
export function startAutoCompaction(host: CompactionHost, store: Store, options: AutoCompactionOptions): void {
  if (options.autoCompactionRetention === undefined) return startQuotaCompactor(host, store);
  const schedule = createSchedule(options, host.options.clock.nowMs(), store.status().revision);
  startHistorySizeMonitor(host, store, schedule !== null);
  if (schedule !== null) runSchedule(host, store, schedule);
}

function runSchedule(host: CompactionHost, store: Store, schedule: Schedule): void {
  const { clock, dataDirectory = null } = host.options;
  const { checkIntervalMs } = schedule;
  const clusterId = String(store.status().clusterId);
  const closeController = new AbortController();
  let pendingSave: Promise<unknown> = Promise.resolve();
  let saveCount = 0;

  const save = (lastCheckWallMs: number): void => {
    if (dataDirectory === null) return;
    const saveNumber = ++saveCount;
    const progress = { clusterId, checkIntervalMs, lastCheckWallMs, revisions: schedule.revisions };
    // If saves queue up behind a slow disk, only the newest is written.
    pendingSave = pendingSave
      .then(() => (saveNumber === saveCount ? writeProgress(dataDirectory, progress) : undefined))
      .catch((error: unknown) =>
        reportFailedWrite(host, error, 'cannot store the progress of automatic compaction; will retry'),
      );
  };

  const check = (): void => {
    const { role, revision, isRepairing, catchUp } = store.status();
    // After a start or during a repair, the revision is stale and the member cannot compact, so the check would be lost.
    const isReady = catchUp === 'done' && !isRepairing;
    cancelTimer = clock.after(isReady ? checkIntervalMs : CATCH_UP_POLL_MS, check, 'background');
    if (!isReady) return;
    const targetRevision = schedule.nextTargetRevision(clock.nowMs(), revision);
    save(clock.wallMs());
    if (targetRevision !== null && role === 'leader')
      void compact(host, store, schedule, targetRevision, closeController.signal);
  };

  const progress = dataDirectory === null ? null : readProgress(dataDirectory);
  let elapsedMs = 0;
  if (progress?.clusterId === clusterId && progress.checkIntervalMs === checkIntervalMs) {
    schedule.resume?.(progress.revisions);
    // Downtime cannot be told from a jump of the clock, so it counts as one interval at most.
    elapsedMs = Math.min(Math.max(0, clock.wallMs() - progress.lastCheckWallMs), checkIntervalMs);
  }
  save(clock.wallMs() - elapsedMs);
  let cancelTimer = clock.after(checkIntervalMs - elapsedMs, check, 'background');
  host.onClose(async () => {
    cancelTimer();
    closeController.abort();
    await pendingSave;
  });
}

function startQuotaCompactor(host: CompactionHost, store: Store): void {
  const { clock, logger } = host.options;
  const closeController = new AbortController();
  const compactNow = async (revision: number): Promise<void> => {
    const signal = AbortSignal.any([closeController.signal, AbortSignal.timeout(COMPACT_TIMEOUT_MS)]);
    const { result } = await store.propose({ type: 'compact', revision, physical: true }, { signal });
    if (result.type !== 'error' || result.code !== 'compacted') unwrapResponse(result, 'compact');
    logger.info({ revision }, 'compacted the older half of the history, because the store is nearly full');
  };
  const compactor = new QuotaCompactor({ store, clock, compact: compactNow, signal: closeController.signal });
  const check = (): void =>
    void compactor
      .check()
      .catch((error: unknown) => logger.debug({ err: error }, 'cannot compact the history; will retry'));
  // A quick writer can fill a small quota between two periodic checks.
  host.internalEvents.on('applied', check);
  const stopChecking = host.checks.every(HISTORY_CHECK_INTERVAL_MS, check);
  host.onClose(async () => {
    host.internalEvents.off('applied', check);
    stopChecking();
    closeController.abort();
  });
}

function startHistorySizeMonitor(host: CompactionHost, store: Store, hasRetention: boolean): void {
  const { logger } = host.options;
  const closeController = new AbortController();
  const warn = (fields: object, message: string): void => logger.warn(fields, message);
  const monitor = new HistoryWarning(store, { hasRetention, warn, signal: closeController.signal });
  const stopChecking = host.checks.every(HISTORY_CHECK_INTERVAL_MS, () => {
    monitor.check().catch((error: unknown) => logger.debug({ err: error }, 'cannot measure the history'));
  });
  host.onClose(async () => {
    stopChecking();
    closeController.abort();
  });
}

/** Compacts once. A failed attempt is retried at the next check. */
async function compact(
  { options: { logger, clock } }: CompactionHost,
  store: Store,
  schedule: Schedule,
  revision: number,
  closeSignal: AbortSignal,
): Promise<void> {
  try {
    const signal = AbortSignal.any([closeSignal, AbortSignal.timeout(COMPACT_TIMEOUT_MS)]);
    const { result } = await store.propose({ type: 'compact', revision }, { signal });
    if (result.type === 'error' && result.code !== 'compacted') return;
    schedule.onCompacted(clock.nowMs(), revision);
    logger.info({ revision }, 'compacted the history automatically');
  } catch (error) {
    if (!closeSignal.aborted) logger.warn({ err: error, revision }, 'cannot compact the history; will retry');
  }
}

function invalidOptionsError(message: string): PolderError {
  return new PolderError('InvalidOptions', message);
}
