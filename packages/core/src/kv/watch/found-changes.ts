/**
 * A reference to a version in the store. The version's value may be large, so it is read only when the event is sent.
 */
export interface FoundChange {
  /** The key is `bytes.subarray(start, end)`. A separate array for each key would take several times the memory. */
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
  readonly revision: number;
  /** The change's position within its revision. */
  readonly sub: number;
  /**
   * Where to look the version up. The store files each past version under the generation (a range of revisions, see
   * past-key.ts) in which it was superseded. If the version was still current when the search found it, its generation
   * is not known yet, and this number is a lower bound.
   */
  readonly generation: number;
}

/** Number of revisions per block. */
const BLOCK_REVISIONS = 16;
/** Sizes of the buffers that hold the keys. The first is smaller, because most searches find few changes. */
const KEY_BUFFER_BYTES = { first: 256, next: 16 * 1024 };

interface Block {
  changes: FoundChange[];
  isSorted: boolean;
}

/**
 * The past changes that a search of the store has found. Changes are added in any order, possibly twice, but watches
 * must read them in revision order. To avoid one long sort, the changes are grouped into blocks of revisions, and each
 * block is sorted when it is first read.
 */
export class FoundChanges {
  /** Blocks by their first revision. */
  readonly #blocks = new Map<number, Block>();
  /** The first revision of each block, in ascending order. Null if the array must be recomputed. */
  #sortedStarts: Float64Array | null = null;
  #size = 0;
  /** The buffer for new keys, which is filled up to `#writeOffset`. */
  #keyBuffer = new Uint8Array(0);
  #writeOffset = 0;

  /** Number of changes. Those that were found twice may count twice. */
  get size(): number {
    return this.#size;
  }

  add(key: Uint8Array, revision: number, sub: number, generation: number): void {
    if (this.#writeOffset + key.length > this.#keyBuffer.length) {
      const defaultBytes = this.#keyBuffer.length === 0 ? KEY_BUFFER_BYTES.first : KEY_BUFFER_BYTES.next;
      this.#keyBuffer = new Uint8Array(Math.max(defaultBytes, key.length));
      this.#writeOffset = 0;
    }
    const [bytes, start, end] = [this.#keyBuffer, this.#writeOffset, this.#writeOffset + key.length];
    bytes.set(key, start);
    this.#writeOffset = end;
    const block = this.#getOrCreateBlock(revision);
    block.changes.push({ bytes, start, end, revision, sub, generation });
    block.isSorted = false;
    this.#size++;
  }

  /** Yields each change once, in order, starting at `revision`. */
  *since(revision: number): Generator<FoundChange> {
    const blockStarts = this.#getBlockStarts();
    for (let index = lowerBound(blockStarts, startOfBlock(revision)); index < blockStarts.length; index++) {
      const block = this.#blocks.get(blockStarts[index] as number) as Block;
      if (!block.isSorted) this.#sort(block);
      for (const change of block.changes) if (change.revision >= revision) yield change;
    }
  }

  /** Drops later blocks until about `count` changes are left. Returns the last revision whose changes are all kept. */
  keepFirst(count: number): number {
    let keptCount = 0;
    let end = Number.POSITIVE_INFINITY;
    for (const start of this.#getBlockStarts()) {
      const { length } = (this.#blocks.get(start) as Block).changes;
      // Always keep the first block, so that the watches make progress.
      if (keptCount > 0 && keptCount + length > count) end = Math.min(end, start);
      if (start < end) keptCount += length;
      else this.#blocks.delete(start);
    }
    this.#size = keptCount;
    this.#sortedStarts = null;
    return end - 1;
  }

  #getOrCreateBlock(revision: number): Block {
    const start = startOfBlock(revision);
    let block = this.#blocks.get(start);
    if (block === undefined) {
      block = { changes: [], isSorted: true };
      this.#blocks.set(start, block);
      this.#sortedStarts = null;
    }
    return block;
  }

  #sort(block: Block): void {
    const sorted = block.changes.sort(compareChanges);
    block.changes = sorted.filter(
      (change, index) => index === 0 || compareChanges(sorted[index - 1] as FoundChange, change) !== 0,
    );
    block.isSorted = true;
    this.#size -= sorted.length - block.changes.length;
  }

  #getBlockStarts(): Float64Array {
    this.#sortedStarts ??= Float64Array.from(this.#blocks.keys()).sort();
    return this.#sortedStarts;
  }
}

function startOfBlock(revision: number): number {
  return revision - (revision % BLOCK_REVISIONS);
}

function lowerBound(numbers: Float64Array, bound: number): number {
  let low = 0;
  let high = numbers.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((numbers[middle] as number) < bound) low = middle + 1;
    else high = middle;
  }
  return low;
}

function compareChanges(a: FoundChange, b: FoundChange): number {
  return a.revision - b.revision || a.sub - b.sub;
}
