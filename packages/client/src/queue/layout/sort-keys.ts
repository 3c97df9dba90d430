/**
 * A *sort key* orders a job among the waiting jobs. It consists of a timestamp, a separator and a unique suffix. With
 * the separator `_`, the job is delayed until that time. With `-`, the timestamp only determines the order, so that a
 * producer with a fast clock does not delay its jobs. With `_~`, the job is suspended until that time at the latest.
 */
import type { Clock } from '../../support/clock.ts';

/** Number of digits in the timestamp. Fifteen digits suffice until the year 33658. */
const TIME_DIGITS = 15;
const COUNTER_DIGITS = 5;
const PROCESS_DIGITS = 8;
/** How far the producer's clock can jump backwards without reordering its jobs. */
const MAX_CLOCK_REWIND_MS = 60_000;
const GOLDEN_RATIO_32 = 0x9e3779b9;

/** Generates the unique, ascending sort keys of one store. */
export class SortKeyGenerator {
  readonly #clock: Clock;
  /** Identifies this process. It is random, because producers do not coordinate. */
  #processId = '';
  #counter = 0;
  #lastTimestampMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the sort key of a job that is due in `delayMs`. */
  create(delayMs: number): string {
    const nowMs = this.#clock.wallMs();
    if (delayMs > 0) return `${formatTime(nowMs + delayMs)}_${this.nextSuffix()}`;
    if (nowMs > this.#lastTimestampMs || nowMs < this.#lastTimestampMs - MAX_CLOCK_REWIND_MS)
      this.#lastTimestampMs = nowMs;
    // When the counter wraps around, advance the timestamp, so that the new key still sorts after the previous one.
    if (this.#counter % 36 ** COUNTER_DIGITS === 0 && this.#counter > 0) this.#lastTimestampMs++;
    return `${formatTime(this.#lastTimestampMs)}-${this.nextSuffix()}`;
  }

  /** Returns the sort key of a job that a message or a child may wake before `dueMs`, which may be infinite. */
  createSuspension(dueMs: number): string {
    return `${formatTime(dueMs)}_~${this.nextSuffix()}`;
  }

  nextSuffix(): string {
    if (this.#processId === '') {
      const random = Math.floor(this.#clock.random() * 36 ** PROCESS_DIGITS);
      this.#processId = random.toString(36).padStart(PROCESS_DIGITS, '0').toUpperCase();
    }
    const counter = this.#counter++ % 36 ** COUNTER_DIGITS;
    return `${counter.toString(36).padStart(COUNTER_DIGITS, '0')}${this.#processId}`;
  }
}

/** Formats a timestamp. The result sorts before all sort keys with that timestamp. */
export function formatTime(ms: number): string {
  return String(Math.max(0, Math.min(Math.ceil(ms), 10 ** TIME_DIGITS - 1))).padStart(TIME_DIGITS, '0');
}

/** Returns the sort key at the end of a stored key. */
export function extractSortKey(key: string): string {
  return key.slice(key.lastIndexOf('/') + 1);
}

export function parseTimestamp(sortKey: string): number {
  return Number(sortKey.slice(0, TIME_DIGITS)) || 0;
}

/** Returns when the job may start, or 0 if it need not wait. */
export function parseDueMs(sortKey: string): number {
  return sortKey[TIME_DIGITS] === '_' ? parseTimestamp(sortKey) : 0;
}

export function isSuspension(sortKey: string): boolean {
  return sortKey[TIME_DIGITS + 1] === '~';
}

/** Whether a job is suspended without a deadline. */
export function isNeverDue(sortKey: string): boolean {
  return sortKey.startsWith(formatTime(Number.POSITIVE_INFINITY));
}

/** Fibonacci hashing spreads a producer's jobs evenly, even if its counter advances by more than one per job. */
export function hashSortKey(sortKey: string): number {
  const processIdOffset = -PROCESS_DIGITS;
  const counter = Number.parseInt(sortKey.slice(processIdOffset - COUNTER_DIGITS, processIdOffset), 36);
  return (Math.imul(counter + Number.parseInt(sortKey.slice(processIdOffset), 36), GOLDEN_RATIO_32) >>> 0) / 2 ** 32;
}

/**
 * Jobs are sharded over the workers. Returns the rank (position in the registry) of the worker whose shard contains the
 * job with this `hashSortKey`.
 */
export function ownerRank(shardHash: number, workerCount: number): number {
  return Math.floor(shardHash * workerCount);
}

/** Whether a rescheduled job is due at or before its old due time. */
export function isDueNoLater(newSortKey: string, oldSortKey: string): boolean {
  return parseTimestamp(newSortKey) <= parseDueMs(oldSortKey);
}
