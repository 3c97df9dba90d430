/**
 * Refuses commands before the state machine fills the memory of its process. Otherwise all members would end for want
 * of memory, and again soon after each restart.
 */
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { OperationError } from '../../base/errors.ts';

const MIB = 2 ** 20;
/** V8's limit includes memory for new objects only: at most this much, and in small heaps this part of the limit. */
const YOUNG_BYTES_MAX = 192 * MIB;
const YOUNG_SHARE = 0.1;
/** Flags that set the memory for other objects, or a third of that for new ones. */
const OLD_FLAG = /^--max[-_]old[-_]space[-_]size=(\d+)$/;
const YOUNG_FLAG = /^--max[-_]semi[-_]space[-_]size=(\d+)$/;
/** V8 ends the process if it is busy collecting garbage while more than this is in use. */
const USABLE = 0.8;
/** If less than this was added since the member started, the memory is full of other data. */
const OWN = 0.5;

export type Heap = Pick<ReturnType<typeof getHeapStatistics>, 'used_heap_size' | 'heap_size_limit'>;

/** Returns how much memory objects may use that live longer. `flags` are those with which Node was started. */
export function usableBytes({ heap_size_limit: limit }: Heap, flags: readonly string[] = FLAGS): number {
  const valueOf = (flag: RegExp): number | undefined =>
    flags
      .flatMap((each) => flag.exec(each)?.[1] ?? [])
      .map((megabytes) => Number(megabytes) * MIB)
      .at(-1);
  const old = valueOf(OLD_FLAG);
  if (old !== undefined && old > 0) return Math.min(old, limit);
  const young = 3 * (valueOf(YOUNG_FLAG) ?? Math.min(YOUNG_BYTES_MAX, limit * YOUNG_SHARE) / 3);
  return limit - Math.min(young, limit / 2);
}

const FLAGS = [...(process.env['NODE_OPTIONS'] ?? '').split(/\s+/), ...process.execArgv];

/** Whether more than this share of the memory that V8 may use is in use, including garbage. */
export function isHeapAbove(share: number, heap: Heap = getHeapStatistics()): boolean {
  return heap.used_heap_size > share * usableBytes(heap);
}

export class StateRoom {
  readonly #heap: () => Heap;
  readonly #usedBefore: number;
  readonly #observer = new PerformanceObserver((list) => {
    const kinds = list.getEntries().map((entry) => (entry as { detail?: { kind?: number } }).detail?.kind);
    if (kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR)) this.onCollected();
  });
  /** Whether the memory was nearly full after the last garbage collection. */
  #isFull = false;

  /** Must be created before the state machine has its state. */
  constructor(heap: () => Heap = getHeapStatistics) {
    this.#heap = heap;
    this.#usedBefore = heap().used_heap_size;
  }

  start(): void {
    this.#observer.observe({ entryTypes: ['gc'] });
  }

  close(): void {
    this.#observer.disconnect();
  }

  onCollected(): void {
    this.#isFull = this.#isFullNow();
  }

  /** Throws `NoSpace`. */
  check(): void {
    // Memory may have become free since.
    if (!this.#isFull || !this.#isFullNow()) return;
    const limit = Math.round(usableBytes(this.#heap()) / MIB);
    const what = `More than ${USABLE * 100} % of the ${limit} MiB of memory that this process may use are in use`;
    const then = 'Nothing was changed. Start all members with more memory: node --max-old-space-size=MEGABYTES';
    throw new OperationError('NoSpace', 'notApplied', `${what}. ${then}`);
  }

  #isFullNow(): boolean {
    const heap = this.#heap();
    const added = { ...heap, used_heap_size: heap.used_heap_size - this.#usedBefore };
    return isHeapAbove(USABLE, heap) && isHeapAbove(OWN, added);
  }
}
