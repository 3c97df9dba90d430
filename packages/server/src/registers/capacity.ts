/** Decides whether the registers may grow. They stop short of the quota and the heap, so that the key-value store keeps room. */
import { getHeapStatistics } from 'node:v8';
import { HeapBudget, usableBytes } from '../base/heap-budget.ts';

const QUOTA_FRACTION = 0.9;
const CLIENT_HEAP_FRACTION = 0.4;
/** Both sides of a partition may fill their share, so the limit for replicated values is higher. */
const PEER_HEAP_FRACTION = 0.6;

/** The member's quota and disk, which both stores share. */
export interface MemberSpace {
  readonly quotaBytes: number;
  readonly usedBytes: number;
  readonly fullReason: string | null;
}

export class Capacity {
  readonly #space: MemberSpace;
  readonly #heapBytes: () => number;
  readonly #heapLimitBytes = usableBytes(getHeapStatistics());
  readonly #heapBudget = new HeapBudget();

  /** `heapBytes` returns how much heap the registers fill. */
  constructor(space: MemberSpace, heapBytes: () => number) {
    this.#space = space;
    this.#heapBytes = heapBytes;
    this.#heapBudget.start();
  }

  /** Why clients may not write values, and what to do about it. Null if they may. */
  get fullReason(): string | null {
    const { quotaBytes, usedBytes, fullReason } = this.#space;
    if (usedBytes >= QUOTA_FRACTION * quotaBytes)
      return `The data fill ${100 * QUOTA_FRACTION} % of this member's quota of ${quotaBytes} bytes. Delete registers, or raise --quota-bytes.`;
    if (this.#heapBytes() >= CLIENT_HEAP_FRACTION * this.#heapLimitBytes || this.#heapBudget.isExhausted)
      return `The registers have used up their share of this member's heap of ${Math.round(this.#heapLimitBytes / 2 ** 20)} MiB. Delete registers, or raise Node's --max-old-space-size.`;
    return fullReason && `This member rejects writes: ${fullReason}.`;
  }

  /** Whether even the values of peers must be dropped. */
  get isOutOfMemory(): boolean {
    return this.#heapBytes() >= PEER_HEAP_FRACTION * this.#heapLimitBytes || this.#heapBudget.isExhausted;
  }

  close(): void {
    this.#heapBudget.close();
  }
}
