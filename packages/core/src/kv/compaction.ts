/**
 * Deletes the old MVCC versions that a compaction has made obsolete, in steps of a few milliseconds. These versions are
 * already invisible to reads, so members need not remove them in lockstep. Progress is not saved, so a restarted member
 * starts over.
 */
import { compareBytes, EMPTY_BYTES } from '../base/bytes.ts';
import { successor } from './bounds.ts';
import type { OrderedStore } from './ordered-store.ts';
import { generationPrefix, revisionToGeneration } from './past-key.ts';
import { isCompacted, type Version } from './version.ts';
import { versionSize } from './version-reader.ts';

/** Bytes scanned per step. Each version counts as `VERSION_OVERHEAD_BYTES` plus the size of its key and value. */
const STEP_BYTES = 1024 * 1024;
const VERSION_OVERHEAD_BYTES = 200;

export class Compaction {
  readonly #stepBytes: number;
  /** The key at which the next step begins, or null if there is nothing to remove. */
  #nextKey: Uint8Array | null = null;

  constructor(stepBytes = STEP_BYTES) {
    this.#stepBytes = stepBytes;
  }

  get isDone(): boolean {
    return this.#nextKey === null;
  }

  /** Starts the removal for a new compaction. `previousRevision` is the revision of the compaction before it. */
  begin(previousRevision: number): void {
    // Past versions are grouped into generations by revision (past-key.ts). Skip the generations before
    // `previousRevision`, because the preceding compaction empties them.
    const start = generationPrefix(revisionToGeneration(Math.max(0, previousRevision)));
    if (this.#nextKey === null || compareBytes(start, this.#nextKey) < 0) this.#nextKey = start;
  }

  /** Restarts from the first key, because the member may have stopped in the middle of a removal. */
  restart(): void {
    this.#nextKey = EMPTY_BYTES;
  }

  /** Cancels the compaction, because a snapshot has replaced all versions. */
  reset(): void {
    this.#nextKey = null;
  }

  /** Does the next step. Returns the size of the removed keys and values. */
  step(pastVersions: OrderedStore<Version>, compactedRevision: number): number {
    if (this.#nextKey === null) return 0;
    const from = this.#nextKey;
    this.#nextKey = null;
    const keysToRemove: Uint8Array[] = [];
    let [removedBytes, remainingBytes] = [0, this.#stepBytes];
    pastVersions.scan(from, generationPrefix(revisionToGeneration(compactedRevision) + 1), (key, version) => {
      if (isCompacted(version, compactedRevision)) {
        keysToRemove.push(key);
        removedBytes += versionSize(version);
      }
      remainingBytes -= VERSION_OVERHEAD_BYTES + versionSize(version);
      if (remainingBytes <= 0) this.#nextKey = successor(key);
      return remainingBytes > 0;
    });
    for (const key of keysToRemove) pastVersions.remove(key);
    return removedBytes;
  }
}
