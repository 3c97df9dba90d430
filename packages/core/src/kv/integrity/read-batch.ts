import { successor } from '../bounds.ts';
import type { Tree } from '../engine.ts';

/** Overhead counted for each entry besides its key and value, so that a batch cannot hold too many small entries. */
export const ENTRY_OVERHEAD_BYTES = 64;

export interface Batch {
  readonly entries: readonly (readonly [key: Uint8Array, value: Uint8Array])[];
  readonly sizeBytes: number;
  /** Where to continue, or null if the range has no more entries. */
  readonly nextKey: Uint8Array | null;
}

/** Reads about `maxBytes` from the start of [from, to). */
export function readBatch(tree: Tree, from: Uint8Array, to: Uint8Array | null, maxBytes: number): Batch {
  const entries: [Uint8Array, Uint8Array][] = [];
  let sizeBytes = 0;
  let nextKey: Uint8Array | null = null;
  tree.scan(from, to, (key, value) => {
    entries.push([key, value]);
    sizeBytes += ENTRY_OVERHEAD_BYTES + key.length + value.length;
    if (sizeBytes >= maxBytes) nextKey = successor(key);
    return nextKey === null;
  });
  return { entries, sizeBytes, nextKey };
}
