/** Monitors the free space for a member's data, and rejects writes before the disk is full. */

import { unreachable } from '@polder/core/internal';
import { type KvRequest, LEASE_BYTES } from '@polder/core/kv/internal';
import { computeReserveBytes, type DiskSpace, RESERVE_BYTES, readDiskSpace } from './disk/free-space.ts';

export interface SpaceMonitorOptions {
  /** The data directory, or null if everything is in memory. */
  readonly directory: string | null;
  /** Returns the size of all data: every version of every key, plus metadata. */
  readonly usedBytes: () => number;
  /** Returns the size of applied data that is not in the store's file yet and will need space. Default: 0. */
  readonly unwrittenBytes?: () => number;
  readonly quotaBytes: number;
  /** Returns whether the store's last write failed because the disk was full. */
  readonly storeIsFull: () => boolean;
  /** Returns whether a log is waiting for space. Under a disk quota, free space does not show that. Default: never. */
  readonly isLogFull?: () => boolean;
  /** Returns whether a client has stopped writes with etcd's alarm. Default: never. */
  readonly isAlarmed?: () => boolean;
  /** Returns whether the member is replacing its damaged store. Default: never. */
  readonly isRepairing?: () => boolean;
  /** Called at most once per repair, if the disk runs out of space. */
  readonly onRepairOutOfSpace?: () => void;
  /** Called with true when the disk becomes nearly full, and with false when it has space again. */
  readonly onDiskLow?: (isLow: boolean) => void;
  /**
   * Called with the reason when the member starts rejecting writes, and with null when it accepts them again. A nearly
   * full disk is reported through `onDiskLow` instead.
   */
  readonly onFull?: (reason: string | null) => void;
  /** Returns the disk's free and total space. Tests override it. */
  readonly spaceOf?: (directory: string) => Promise<DiskSpace>;
  /** Interval between checks. Default: 1,000. */
  readonly everyMs?: number;
}

/** etcd's default `--quota-backend-bytes`. */
export const DEFAULT_QUOTA_BYTES = 2 * 1024 * 1024 * 1024;
const CHECK_INTERVAL_MS = 1_000;
/**
 * The disk is also checked whenever the accepted requests add up to `reserve / CHECKS_PER_RESERVE` bytes. Checks must
 * be this frequent because a request uses several times its size: it is written to both the log and the store, and
 * other members may write their copies to the same disk.
 */
const CHECKS_PER_RESERVE = 8;
/** Accepted data is written twice: to the log and to the store. */
const WRITE_AMPLIFICATION = 2;

/**
 * Hysteresis: after the quota was reached, recovery is reported only once usage drops below this fraction of the quota.
 * Otherwise a store near the limit would cause a flood of log messages.
 */
const QUOTA_RESUME_FRACTION = 0.95;

const DISK_FULL_REASON = 'the disk is nearly full; free some space';
const STORE_FULL_REASON = 'the store’s last write found no space on the disk; free some space';
const LOG_FULL_REASON = 'the disk is full, and the log is waiting; free some space';
const ALARM_REASON = 'a client raised the alarm NOSPACE; end it with "etcdctl alarm disarm"';

/** Admits or rejects requests by the available space, and reports when space runs out or becomes available again. */
export class SpaceMonitor {
  readonly #options: SpaceMonitorOptions;
  readonly #timer: NodeJS.Timeout;
  #isDiskLow = false;
  #reserveBytes = RESERVE_BYTES;
  /** Free space at the last check, minus the bytes that were still to be written. */
  #freeBytes = Number.POSITIVE_INFINITY;
  /** Size of the requests accepted since the last check began. */
  #admittedBytes = 0;
  #pendingCheck: Promise<void> | null = null;
  /** Last value that `onFull` was called with. */
  #reportedReason: string | null = null;
  #hasReportedRepair = false;

  constructor(options: SpaceMonitorOptions) {
    this.#options = options;
    this.#timer = setInterval(() => {
      this.#reportFullReason();
      this.#reportRepairOutOfSpace();
      void this.check();
    }, options.everyMs ?? CHECK_INTERVAL_MS);
    this.#timer.unref();
  }

  get quotaBytes(): number {
    return this.#options.quotaBytes;
  }

  get usedBytes(): number {
    return this.#options.usedBytes();
  }

  /** Returns whether the request may be proposed. If so, counts its size against the free space. */
  tryAdmit(request: KvRequest): boolean {
    const bytes = requestGrowthBytes(request);
    if (bytes > 0 && (this.isFull || this.#mayFillDisk(bytes))) {
      this.#reportFullReason();
      return false;
    }
    this.#admittedBytes += bytes;
    if (this.#admittedBytes * CHECKS_PER_RESERVE > this.#reserveBytes) void this.check();
    return true;
  }

  get isFull(): boolean {
    return this.fullReason !== null;
  }

  /** Why writes are rejected and what to do about it, or null. */
  get fullReason(): string | null {
    return this.shortageReason ?? (this.#options.isAlarmed?.() === true ? ALARM_REASON : null);
  }

  /** Like `fullReason`, but ignoring an alarm that a client raised. */
  get shortageReason(): string | null {
    const { usedBytes, quotaBytes, storeIsFull } = this.#options;
    if (this.#isDiskLow) return DISK_FULL_REASON;
    if (this.#options.isLogFull?.() === true) return LOG_FULL_REASON;
    if (storeIsFull()) return STORE_FULL_REASON;
    return usedBytes() >= quotaBytes ? quotaReachedReason(quotaBytes) : null;
  }

  #reportFullReason(): void {
    const { onFull, usedBytes, quotaBytes } = this.#options;
    // A full disk is reported through `onDiskLow` instead.
    const reason = this.#isDiskLow ? this.#reportedReason : this.fullReason;
    if (reason === this.#reportedReason) return;
    const wasQuota = this.#reportedReason === quotaReachedReason(quotaBytes);
    if (reason === null && wasQuota && usedBytes() >= quotaBytes * QUOTA_RESUME_FRACTION) return;
    this.#reportedReason = reason;
    onFull?.(reason);
  }

  #reportRepairOutOfSpace(): void {
    const { isRepairing, storeIsFull, onRepairOutOfSpace } = this.#options;
    if (isRepairing?.() !== true) this.#hasReportedRepair = false;
    else if (!this.#hasReportedRepair && (this.#isDiskLow || storeIsFull())) {
      this.#hasReportedRepair = true;
      onRepairOutOfSpace?.();
    }
  }

  /**
   * Whether accepting these bytes could leave less than half of the reserve free. The estimate is based on the last
   * check, because on a busy machine the next check may come too late.
   */
  #mayFillDisk(bytes: number): boolean {
    return this.#freeBytes - WRITE_AMPLIFICATION * (this.#admittedBytes + bytes) < this.#reserveBytes / 2;
  }

  /**
   * Checks the disk, unless a check is already in progress (a network disk may hang). After a shortage, twice the
   * reserve must be free before writes are accepted again.
   */
  check(): Promise<void> {
    this.#pendingCheck ??= this.#checkDisk().finally(() => {
      this.#pendingCheck = null;
    });
    return this.#pendingCheck;
  }

  async #checkDisk(): Promise<void> {
    const { directory, spaceOf = readDiskSpace, unwrittenBytes = () => 0, onDiskLow } = this.#options;
    const admittedBefore = this.#admittedBytes;
    // Not all file systems report their free space.
    const space = directory === null ? null : await spaceOf(directory).catch(() => null);
    this.#admittedBytes -= admittedBefore;
    if (space === null) return;
    this.#reserveBytes = computeReserveBytes(space);
    this.#freeBytes = space.freeBytes - unwrittenBytes();
    const isLow = this.#freeBytes < (this.#isDiskLow ? 2 : 1) * this.#reserveBytes;
    if (isLow === this.#isDiskLow) return;
    this.#isDiskLow = isLow;
    onDiskLow?.(isLow);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

function quotaReachedReason(quotaBytes: number): string {
  return `the data has reached its quota of ${quotaBytes} bytes; compact the history, delete keys, or raise --quota-bytes`;
}

/**
 * Returns the maximum number of bytes that a request adds. Requests that add none are always accepted, because
 * otherwise space could never be freed.
 */
function requestGrowthBytes(request: KvRequest): number {
  switch (request.type) {
    case 'put':
      return request.key.length + (request.value?.length ?? 0);
    case 'txn':
      return [...request.success, ...request.failure].reduce((sum, each) => sum + requestGrowthBytes(each), 0);
    case 'leaseGrant':
      return LEASE_BYTES;
    case 'range':
    case 'deleteRange':
    case 'compact':
    case 'leaseRevoke':
    case 'leaseGet':
    case 'leaseList':
      return 0;
    case 'auth':
      // Always accepted, because a client must log in before it can free space. Users and roles have their own limit.
      return 0;
    case 'client':
      return requestGrowthBytes(request.request);
    default:
      return unreachable(request);
  }
}
