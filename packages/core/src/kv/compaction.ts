/**
 * Removes compacted versions from `past`, in steps of a few milliseconds. They are no longer visible, so members may
 * differ in their progress. Progress is not saved, so a restarted member begins again.
 */
import { compareBytes, EMPTY_BYTES } from '../base/bytes.ts';
import { successor } from './bounds.ts';
import type { OrderedStore } from './ordered-store.ts';
import { beforeGeneration, generationOf } from './past-key.ts';
import { sizeOf } from './reading.ts';
import { isCompacted, type Version } from './version.ts';

/** Bytes that one step reads. Each version counts as `VERSION_BYTES` plus its key and value. */
const STEP_BYTES = 1024 * 1024;
const VERSION_BYTES = 200;

export class Compaction {
  readonly #stepBytes: number;
  /** The key at which the next step begins, or null if there is nothing to remove. */
  #next: Uint8Array | null = null;

  constructor(stepBytes = STEP_BYTES) {
    this.#stepBytes = stepBytes;
  }

  get isDone(): boolean {
    return this.#next === null;
  }

  /** Starts the removal after a compaction. `previous` is the revision of the compaction before it. */
  begin(previous: number): void {
    // An earlier compaction empties all generations before its own.
    const start = beforeGeneration(generationOf(Math.max(0, previous)));
    if (this.#next === null || compareBytes(start, this.#next) < 0) this.#next = start;
  }

  /** Restarts from the beginning, because an earlier process may have stopped anywhere. */
  restart(): void {
    this.#next = EMPTY_BYTES;
  }

  /** Cancels the removal, because the versions were replaced by those of a snapshot. */
  reset(): void {
    this.#next = null;
  }

  /** Does the next step. Returns the size of the removed keys and values. */
  step(past: OrderedStore<Version>, compacted: number): number {
    if (this.#next === null) return 0;
    const from = this.#next;
    this.#next = null;
    const removed: Uint8Array[] = [];
    let [sizeBytes, left] = [0, this.#stepBytes];
    past.scan(from, beforeGeneration(generationOf(compacted) + 1), (key, version) => {
      if (isCompacted(version, compacted)) {
        removed.push(key);
        sizeBytes += sizeOf(version);
      }
      left -= VERSION_BYTES + sizeOf(version);
      if (left <= 0) this.#next = successor(key);
      return left > 0;
    });
    for (const key of removed) past.remove(key);
    return sizeBytes;
  }
}
