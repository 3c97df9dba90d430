/**
 * Rejects commands before the state machine exhausts the heap. Otherwise all members would run out of memory, and would
 * do so again soon after each restart.
 */
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics } from 'node:v8';
import { OperationError } from './errors.ts';
import { memoryLimitBytes } from './memory-limit.ts';

const MIB = 2 ** 20;
/**
 * V8's heap limit includes the young generation. Its size is estimated as `YOUNG_FRACTION` of the limit, capped at this
 * many bytes.
 */
const MAX_YOUNG_BYTES = 192 * MIB;
const YOUNG_FRACTION = 0.1;
/** Flags that set the size of the old generation, and of a semi-space (a third of the young generation). */
const OLD_SPACE_FLAG = /^--max[-_]old[-_]space[-_]size=(\d+)$/;
const SEMI_SPACE_FLAG = /^--max[-_]semi[-_]space[-_]size=(\d+)$/;
/** V8 aborts the process if repeated garbage collections leave more than this fraction of the heap in use. */
const MAX_HEAP_FRACTION = 0.8;
/**
 * Commands are rejected only if heap usage has grown by at least this fraction of the heap size since startup. If it
 * has grown less, something other than the state machine is filling the heap.
 */
const MIN_GROWTH_FRACTION = 0.5;

/**
 * How much of the memory limit the heap and the buffers together may gain after startup. The rest is for the program,
 * garbage and snapshots.
 */
const MAX_MEMORY_GROWTH_FRACTION = 0.6;

/** A member holds what its state does, and the log's copy of it. */
const COPIES_OF_STATE = 2;
/** The state is estimated again once the buffers have grown by this fraction of the memory limit. */
const ESTIMATE_STEP_FRACTION = 0.05;

export type HeapStats = Pick<ReturnType<typeof getHeapStatistics>, 'used_heap_size' | 'heap_size_limit'>;

/** Returns the size limit of the old generation. `flags` are Node's command-line flags. */
export function usableBytes({ heap_size_limit: limit }: HeapStats, flags: readonly string[] = NODE_FLAGS): number {
  const flagBytes = (pattern: RegExp): number | undefined =>
    flags
      .flatMap((argument) => pattern.exec(argument)?.[1] ?? [])
      .map((megabytes) => Number(megabytes) * MIB)
      .at(-1);
  const oldGenerationBytes = flagBytes(OLD_SPACE_FLAG);
  if (oldGenerationBytes !== undefined && oldGenerationBytes > 0) return Math.min(oldGenerationBytes, limit);
  const youngGenerationBytes =
    3 * (flagBytes(SEMI_SPACE_FLAG) ?? Math.min(MAX_YOUNG_BYTES, limit * YOUNG_FRACTION) / 3);
  return limit - Math.min(youngGenerationBytes, limit / 2);
}

const NODE_FLAGS = [...(process.env['NODE_OPTIONS'] ?? '').split(/\s+/), ...process.execArgv];

/** Whether more than this fraction of the usable heap is in use, including garbage. */
export function isHeapAbove(fraction: number, heap: HeapStats = getHeapStatistics()): boolean {
  return heap.used_heap_size > fraction * usableBytes(heap);
}

/** `external_memory` counts buffers, which are outside the heap and its limit. */
type MemoryStats = HeapStats & { readonly external_memory: number };

/** Tells a state's buffers from those of the rest of the program. */
export interface MeasuredState {
  /** The size of the last snapshot, and of the commands since. */
  readonly maxHeldBytes: number;
  /** This may be slow, but it also finds the buffers that small commands have allocated. */
  estimateSnapshotBytes(maxBytes: number): number;
}

const NO_BUFFERS: MeasuredState = { maxHeldBytes: 0, estimateSnapshotBytes: () => 0 };

export class HeapBudget {
  readonly #readHeapStats: () => MemoryStats;
  readonly #state: MeasuredState;
  /** The state's estimated size, and the size of all buffers at that time. */
  #estimate = { stateBytes: 0, externalBytes: 0 };
  readonly #baseline: MemoryStats;
  readonly #memoryLimitBytes: number;
  readonly #observer = new PerformanceObserver((list) => {
    const kinds = list.getEntries().map((entry) => (entry as { detail?: { kind?: number } }).detail?.kind);
    if (kinds.includes(constants.NODE_PERFORMANCE_GC_MAJOR)) this.onMajorGc();
  });
  /** Whether the heap was nearly full after the last major garbage collection. */
  #wasFullAfterGc = false;

  /** Records the current heap usage as the baseline, so create the budget before loading the state. */
  constructor(
    state = NO_BUFFERS,
    readHeapStats: () => MemoryStats = getHeapStatistics,
    limitBytes = memoryLimitBytes(),
  ) {
    this.#state = state;
    this.#readHeapStats = readHeapStats;
    this.#baseline = readHeapStats();
    this.#memoryLimitBytes = limitBytes;
  }

  start(): void {
    this.#observer.observe({ entryTypes: ['gc'] });
  }

  close(): void {
    this.#observer.disconnect();
  }

  onMajorGc(): void {
    const stats = this.#readHeapStats();
    const growthBytes = Math.abs(stats.external_memory - this.#estimate.externalBytes);
    if (growthBytes > ESTIMATE_STEP_FRACTION * this.#memoryLimitBytes && this.#isMemoryFull(stats, Infinity)) {
      const stateBytes = this.#state.estimateSnapshotBytes(this.#memoryLimitBytes);
      this.#estimate = { stateBytes, externalBytes: stats.external_memory };
    }
    this.#wasFullAfterGc = this.#isFullNow();
  }

  get isExhausted(): boolean {
    // Measure again, because memory may have been freed since the last collection.
    return this.#wasFullAfterGc && this.#isFullNow();
  }

  /** Throws `NoSpace` if the state has nearly filled the heap or the memory. */
  check(): void {
    if (!this.isExhausted) return;
    if (this.#isMemoryFull(this.#readHeapStats())) {
      const problem = `More than ${MAX_MEMORY_GROWTH_FRACTION * 100} % of the ${Math.round(this.#memoryLimitBytes / MIB)} MiB of memory is in use`;
      const remedy = 'Nothing was changed. Give the containers or machines of all members more memory';
      throw new OperationError('NoSpace', 'notApplied', `${problem}. ${remedy}`);
    }
    const limit = Math.round(usableBytes(this.#readHeapStats()) / MIB);
    const problem = `More than ${MAX_HEAP_FRACTION * 100} % of the ${limit} MiB heap is in use`;
    const remedy = 'Nothing was changed. Start all members with more memory: node --max-old-space-size=MEGABYTES';
    throw new OperationError('NoSpace', 'notApplied', `${problem}. ${remedy}`);
  }

  get #maxOwnBufferBytes(): number {
    return COPIES_OF_STATE * Math.max(this.#state.maxHeldBytes, this.#estimate.stateBytes);
  }

  #isMemoryFull(stats: MemoryStats, maxBufferBytes = this.#maxOwnBufferBytes): boolean {
    const heapGrowth = stats.used_heap_size - this.#baseline.used_heap_size;
    const bufferGrowth = Math.min(stats.external_memory - this.#baseline.external_memory, maxBufferBytes);
    // A state that is mostly in the heap is bounded by the heap limit, which the operator may have set close to the memory limit.
    return (
      bufferGrowth > heapGrowth / 2 && heapGrowth + bufferGrowth > MAX_MEMORY_GROWTH_FRACTION * this.#memoryLimitBytes
    );
  }

  #isFullNow(): boolean {
    const heap = this.#readHeapStats();
    if (this.#isMemoryFull(heap)) return true;
    const growth = { ...heap, used_heap_size: heap.used_heap_size - this.#baseline.used_heap_size };
    return isHeapAbove(MAX_HEAP_FRACTION, heap) && isHeapAbove(MIN_GROWTH_FRACTION, growth);
  }
}
