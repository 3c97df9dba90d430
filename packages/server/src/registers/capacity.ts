/** Decides whether the registers may grow. They stop short of the quota and the memory limit, so that the key-value store keeps room. */
import { memoryLimitBytes } from '../base/memory-limit.ts';

const QUOTA_FRACTION = 0.9;
/** What the process needs without any registers. */
const PROCESS_BYTES = 100 * 2 ** 20;
/** Of the memory beyond that. A member that catches up may hold two versions of every key, and the new writes. */
const CLIENT_MEMORY_FRACTION = 0.35;
/** Of all memory, however small it is. */
const MIN_CLIENT_MEMORY_FRACTION = 0.15;
/** Both sides of a partition may fill their share, so the limit for replicated values is higher. */
const PEER_MEMORY_FRACTION = 0.5;

/** The member's quota and disk, which both stores share. */
export interface MemberSpace {
  readonly quotaBytes: number;
  readonly usedBytes: number;
  readonly fullReason: string | null;
}

export class Capacity {
  readonly #space: MemberSpace;
  readonly #getMemoryBytes: () => number;
  readonly #memoryLimitBytes = memoryLimitBytes();

  constructor(space: MemberSpace, getMemoryBytes: () => number) {
    this.#space = space;
    this.#getMemoryBytes = getMemoryBytes;
  }

  /** How near the registers are to the quota or the memory at which clients may not write values, from 0 to 1. */
  get fullRatio(): number {
    return Math.min(1, Math.max(this.#quotaRatio, this.#memoryRatio));
  }

  /** Why clients may not write values, and what to do about it. Null if they may. */
  get fullReason(): string | null {
    const { quotaBytes, fullReason } = this.#space;
    if (this.#quotaRatio >= 1)
      return `The data fill ${100 * QUOTA_FRACTION} % of this member's quota of ${quotaBytes} bytes. Delete registers, or raise --quota-bytes.`;
    if (this.#memoryRatio >= 1)
      return `The registers have used up their share of this member's memory of ${Math.round(this.#memoryLimitBytes / 2 ** 20)} MiB. Delete registers, or give its container or machine more memory.`;
    return fullReason && `This member rejects writes: ${fullReason}.`;
  }

  /** Whether even the values of peers must be dropped. */
  get isOutOfMemory(): boolean {
    return this.#getMemoryBytes() >= PEER_MEMORY_FRACTION * this.#memoryLimitBytes;
  }

  get #quotaRatio(): number {
    return this.#space.usedBytes / (QUOTA_FRACTION * this.#space.quotaBytes);
  }

  get #memoryRatio(): number {
    const limitBytes = this.#memoryLimitBytes;
    const shareBytes = CLIENT_MEMORY_FRACTION * (limitBytes - PROCESS_BYTES);
    return this.#getMemoryBytes() / Math.max(shareBytes, MIN_CLIENT_MEMORY_FRACTION * limitBytes);
  }
}
