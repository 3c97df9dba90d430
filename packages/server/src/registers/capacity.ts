/** Decides whether the registers may grow. They stop short of the quota, the heap and the memory limit, so that the key-value store keeps room. */
import { getHeapStatistics } from 'node:v8';
import { HeapBudget, usableBytes } from '../base/heap-budget.ts';
import { memoryLimitBytes } from '../base/memory-limit.ts';

const QUOTA_FRACTION = 0.9;
const CLIENT_HEAP_FRACTION = 0.4;
/** Both sides of a partition may fill their share, so the limit for replicated values is higher. */
const PEER_HEAP_FRACTION = 0.6;
/**
 * Large values are outside the heap, so the registers also have a share of the memory limit. It is small because a
 * restart holds the whole log beside the values, and the log has up to three times their size.
 */
const CLIENT_MEMORY_FRACTION = 0.15;
const PEER_MEMORY_FRACTION = 0.2;

interface Usage {
  readonly liveBytes: number;
  readonly heapBytes: number;
}

/** The member's quota and disk, which both stores share. */
export interface MemberSpace {
  readonly quotaBytes: number;
  readonly usedBytes: number;
  readonly fullReason: string | null;
}

export class Capacity {
  readonly #space: MemberSpace;
  readonly #usage: () => Usage;
  readonly #memoryLimitBytes = memoryLimitBytes();
  readonly #heapLimitBytes = Math.min(usableBytes(getHeapStatistics()), this.#memoryLimitBytes);
  readonly #heapBudget = new HeapBudget();

  constructor(space: MemberSpace, usage: () => Usage) {
    this.#space = space;
    this.#usage = usage;
    this.#heapBudget.start();
  }

  /** How near the registers are to the quota or the memory at which clients may not write values, from 0 to 1. */
  get fullRatio(): number {
    const { quotaBytes, usedBytes } = this.#space;
    const { liveBytes, heapBytes } = this.#usage();
    const ratio = Math.max(
      usedBytes / (QUOTA_FRACTION * quotaBytes),
      liveBytes / (CLIENT_MEMORY_FRACTION * this.#memoryLimitBytes),
      heapBytes / (CLIENT_HEAP_FRACTION * this.#heapLimitBytes),
    );
    return Math.min(1, ratio);
  }

  /** Why clients may not write values, and what to do about it. Null if they may. */
  get fullReason(): string | null {
    const { quotaBytes, usedBytes, fullReason } = this.#space;
    if (usedBytes >= QUOTA_FRACTION * quotaBytes)
      return `The data fill ${100 * QUOTA_FRACTION} % of this member's quota of ${quotaBytes} bytes. Delete registers, or raise --quota-bytes.`;
    if (this.#usage().liveBytes >= CLIENT_MEMORY_FRACTION * this.#memoryLimitBytes)
      return `The registers have used up their share of this member's memory of ${Math.round(this.#memoryLimitBytes / 2 ** 20)} MiB. Delete registers, or give its container or machine more memory.`;
    if (this.#usage().heapBytes >= CLIENT_HEAP_FRACTION * this.#heapLimitBytes || this.#heapBudget.isExhausted)
      return `The registers have used up their share of this member's heap of ${Math.round(this.#heapLimitBytes / 2 ** 20)} MiB. Delete registers, or give the member more memory and raise Node's --max-old-space-size.`;
    return fullReason && `This member rejects writes: ${fullReason}.`;
  }

  /** Whether even the values of peers must be dropped. */
  get isOutOfMemory(): boolean {
    return (
      this.#usage().liveBytes >= PEER_MEMORY_FRACTION * this.#memoryLimitBytes ||
      this.#usage().heapBytes >= PEER_HEAP_FRACTION * this.#heapLimitBytes ||
      this.#heapBudget.isExhausted
    );
  }

  close(): void {
    this.#heapBudget.close();
  }
}
