import { assert } from '../../../base/assert.ts';

/** Number of elements in one leaf, which is the number of bits in its mask. */
const LEAF_SIZE = 32;
/** Maximum number of nodes in one `SetInterner`, so that a pair of node ids fits into one safe integer. */
const MAX_NODES = 2 ** 26;

/** A set of numbers below `LEAF_SIZE * 2 ** height`, as a binary tree. */
export interface SharedSet {
  readonly id: number;
  readonly height: number;
  readonly mask: number;
  readonly lower: SharedSet | null;
  readonly upper: SharedSet | null;
}

/**
 * Hash-consed persistent sets. Equal sets are the same object, so comparison is O(1). Adding an element is O(log n).
 */
export class SetInterner {
  readonly empty: SharedSet;
  readonly #elementIds = new Map<string, number>();
  readonly #leaves = new Map<number, SharedSet>();
  readonly #innerNodes = new Map<number, SharedSet>();
  #nodeCount = 0;

  constructor() {
    this.empty = this.#internLeaf(0);
  }

  withElement(set: SharedSet, element: string): SharedSet {
    let elementId = this.#elementIds.get(element);
    if (elementId === undefined) {
      elementId = this.#elementIds.size;
      this.#elementIds.set(element, elementId);
    }
    let root = set;
    while (elementId >= LEAF_SIZE * 2 ** root.height) root = this.#internInnerNode(root, null, root.height + 1);
    return this.#insert(root, elementId);
  }

  fromElements(elements: Iterable<string>): SharedSet {
    let set = this.empty;
    for (const element of elements) set = this.withElement(set, element);
    return set;
  }

  #insert(set: SharedSet, elementId: number): SharedSet {
    if (set.height === 0) return this.#internLeaf(set.mask | (1 << elementId));
    const half = LEAF_SIZE * 2 ** (set.height - 1);
    if (elementId < half)
      return this.#internInnerNode(this.#insert(set.lower ?? this.#emptyHalf(set), elementId), set.upper, set.height);
    return this.#internInnerNode(
      set.lower,
      this.#insert(set.upper ?? this.#emptyHalf(set), elementId - half),
      set.height,
    );
  }

  /** Returns an empty subtree for one half of the set. */
  #emptyHalf({ height }: SharedSet): SharedSet {
    return height === 1 ? this.empty : this.#internInnerNode(null, null, height - 1);
  }

  #internLeaf(mask: number): SharedSet {
    let leaf = this.#leaves.get(mask);
    if (leaf === undefined) {
      leaf = { id: this.#nextId(), height: 0, mask, lower: null, upper: null };
      this.#leaves.set(mask, leaf);
    }
    return leaf;
  }

  #internInnerNode(lower: SharedSet | null, upper: SharedSet | null, height: number): SharedSet {
    // A node with two empty halves is not interned, because its cache key would not include the height.
    if (lower === null && upper === null) return { id: -1, height, mask: 0, lower, upper };
    const key = ((lower?.id ?? -1) + 1) * MAX_NODES + (upper?.id ?? -1) + 1;
    let node = this.#innerNodes.get(key);
    if (node === undefined) {
      node = { id: this.#nextId(), height, mask: 0, lower, upper };
      this.#innerNodes.set(key, node);
    }
    return node;
  }

  #nextId(): number {
    assert(this.#nodeCount < MAX_NODES - 1, 'a search has a bounded number of set nodes');
    return this.#nodeCount++;
  }
}
