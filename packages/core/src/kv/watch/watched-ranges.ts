/**
 * An interval tree of the watched key ranges. Finding the ranges that contain a key costs about as much as a binary
 * search.
 *
 * The tree is a treap (Seidel and Aragon, "Randomized search trees", 1996). Nodes are ordered by range start and
 * balanced by random priorities.
 */
import { compareBytes } from '../../base/bytes.ts';
import type { KeyRange } from '../bounds.ts';
import type { Search } from './search.ts';
import type { Watch } from './watch.ts';

/** The watches on one key range. All of them are notified of each change. */
export interface WatchedRange {
  readonly keys: KeyRange;
  /** Number of watches of this range. */
  readonly watches: number;
  /** The watches that have delivered all events and are waiting for a change. */
  readonly waiting: Set<Watch>;
  /** The history scans in progress, which lagging watches share in order to catch up. */
  readonly searches: Set<Search>;
}

interface Node extends Omit<WatchedRange, 'watches'> {
  readonly priority: number;
  watches: number;
  left: Node | null;
  right: Node | null;
  /** The highest range end in this subtree, or null if some range is unbounded. */
  maxEnd: Uint8Array | null;
}

export class WatchedRanges {
  #root: Node | null = null;
  #randomState = 1;

  /** Registers a watch of these keys, and returns its range. `unregister` must be called with the result. */
  register(keys: KeyRange): WatchedRange {
    const existing = this.#find(keys);
    if (existing !== null) {
      existing.watches++;
      return existing;
    }
    const range = { keys, waiting: new Set<Watch>(), searches: new Set<Search>() };
    const node: Node = {
      ...range,
      priority: this.#nextPriority(),
      watches: 1,
      left: null,
      right: null,
      maxEnd: keys.to,
    };
    this.#root = insert(this.#root, node);
    return node;
  }

  unregister({ keys }: WatchedRange): void {
    const node = this.#find(keys);
    if (node === null || --node.watches > 0) return;
    this.#root = remove(this.#root, node);
  }

  /** Returns the ranges that contain the key. */
  findContaining(key: Uint8Array): readonly WatchedRange[] {
    const matches: WatchedRange[] = [];
    collect(this.#root, key, matches);
    return matches;
  }

  #find(keys: KeyRange): Node | null {
    let node = this.#root;
    while (node !== null) {
      const order = compareRanges(keys, node.keys);
      if (order === 0) return node;
      node = order < 0 ? node.left : node.right;
    }
    return null;
  }

  /** Returns the next number of Marsaglia's xorshift. Priorities need not be unpredictable, only irregular. */
  #nextPriority(): number {
    this.#randomState ^= this.#randomState << 13;
    this.#randomState ^= this.#randomState >>> 17;
    this.#randomState ^= this.#randomState << 5;
    return this.#randomState;
  }
}

function collect(node: Node | null, key: Uint8Array, matches: WatchedRange[]): void {
  if (node === null || !endsAfter(node.maxEnd, key)) return;
  collect(node.left, key, matches);
  const { from, to } = node.keys;
  if (compareBytes(from, key) > 0) return;
  if (endsAfter(to, key)) matches.push(node);
  collect(node.right, key, matches);
}

function insert(root: Node | null, node: Node): Node {
  if (root === null) return node;
  if (node.priority > root.priority) {
    [node.left, node.right] = split(root, node.keys);
    return updateMaxEnd(node);
  }
  if (compareRanges(node.keys, root.keys) < 0) root.left = insert(root.left, node);
  else root.right = insert(root.right, node);
  return updateMaxEnd(root);
}

function remove(root: Node | null, node: Node): Node | null {
  if (root === null) return null;
  if (root === node) return merge(root.left, root.right);
  if (compareRanges(node.keys, root.keys) < 0) root.left = remove(root.left, node);
  else root.right = remove(root.right, node);
  return updateMaxEnd(root);
}

/** Splits a tree in two: the ranges that sort before `keys`, and the rest. */
function split(root: Node | null, keys: KeyRange): [Node | null, Node | null] {
  if (root === null) return [null, null];
  if (compareRanges(root.keys, keys) < 0) {
    const [left, right] = split(root.right, keys);
    root.right = left;
    return [updateMaxEnd(root), right];
  }
  const [left, right] = split(root.left, keys);
  root.left = right;
  return [left, updateMaxEnd(root)];
}

/** Joins two trees. Every range in `left` must sort before every range in `right`. */
function merge(left: Node | null, right: Node | null): Node | null {
  if (left === null || right === null) return left ?? right;
  if (left.priority > right.priority) {
    left.right = merge(left.right, right);
    return updateMaxEnd(left);
  }
  right.left = merge(left, right.left);
  return updateMaxEnd(right);
}

function updateMaxEnd(node: Node): Node {
  let highest = node.keys.to;
  for (const child of [node.left, node.right]) {
    if (highest === null) break;
    if (child !== null && endsAfter(child.maxEnd, highest)) highest = child.maxEnd;
  }
  node.maxEnd = highest;
  return node;
}

function endsAfter(end: Uint8Array | null, key: Uint8Array): boolean {
  return end === null || compareBytes(end, key) > 0;
}

function compareRanges(a: KeyRange, b: KeyRange): number {
  const order = compareBytes(a.from, b.from);
  if (order !== 0) return order;
  if (a.to === null || b.to === null) return a.to === b.to ? 0 : a.to === null ? 1 : -1;
  return compareBytes(a.to, b.to);
}
