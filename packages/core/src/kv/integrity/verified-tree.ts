/**
 * Verifies every entry that a read returns, and every gap that it relies on. A damaged key stays at its position, and a binary search
 * that it misleads ends beside it. So a key is absent only if the entries on both sides of the gap are intact and in order.
 */
import { compareBytes, EMPTY_BYTES, equalBytes } from '../../base/bytes.ts';
import type { PolderError } from '../../base/error.ts';
import type { Tree } from '../engine.ts';
import type { Visit } from '../ordered-store.ts';
import { corruptStore, isCorruptStore } from './damage.ts';
import type { EntryFormat } from './entry-format.ts';

export interface TreeContext {
  readonly store: string;
  readonly name: string;
  readonly format: EntryFormat;
  readonly verifiesNeighbours: boolean;
  /** Whether `get` is called only for keys that another tree refers to, so that a miss is damage. */
  readonly isReferenced: boolean;
  /** Whether the key is known to be absent without reading the disk. */
  readonly rulesOut: (key: Uint8Array) => boolean;
  readonly onDamage: (error: PolderError) => void;
}

/** Two adjacent keys; null: the start or the end of the tree. */
interface Gap {
  readonly before: Uint8Array | null;
  readonly after: Uint8Array | null;
}

export class VerifiedTree implements Tree {
  readonly #tree: Tree;
  readonly #context: TreeContext;
  readonly #verifiesGaps: boolean;
  /** The last verified gap. It stays empty, because the tree is immutable, and new keys often follow each other. */
  #gap: Gap | null = null;

  constructor(tree: Tree, context: TreeContext) {
    this.#tree = tree;
    this.#context = context;
    this.#verifiesGaps = context.verifiesNeighbours && context.format.hasChecksums;
  }

  get size(): number {
    return this.#tree.size;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#gap !== null && isInside(this.#gap, key)) return undefined;
    try {
      const stored = this.#tree.get(key);
      if (stored !== undefined) return this.#decode(key, stored);
      if (this.#context.isReferenced) throw this.#damage('a value is missing');
      if (!this.#verifiesGaps || this.#context.rulesOut(key)) return undefined;
      const gap = this.#gapAt(key);
      if (!isInside(gap, key)) throw this.#damage('a search misses an existing key');
      this.#gap = gap;
      return undefined;
    } catch (error) {
      throw this.#reported(error);
    }
  }

  /** In a referenced tree, a wrong answer only leaves an unused value or a dangling reference, which `get` detects. */
  has(key: Uint8Array): boolean {
    if (this.#verifiesGaps && !this.#context.isReferenced) return this.get(key) !== undefined;
    return this.#guard(() => this.#tree.has(key));
  }

  scan(from: Uint8Array, to: Uint8Array | null, visit: Visit<Uint8Array>): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    this.#guard(() => {
      if (this.#verifiesGaps) this.#keyBefore(from);
      this.#ascend(from, this.#verifiesGaps ? null : to, (key, value) => isBelow(key, to) && visit(key, value));
    });
  }

  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: Visit<Uint8Array>): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    this.#guard(() => {
      if (this.#verifiesGaps && to !== null) this.#keyFrom(to);
      const lowest = this.#verifiesGaps ? EMPTY_BYTES : from;
      this.#descend(lowest, to, (key, value) => compareBytes(key, from) >= 0 && visit(key, value));
    });
  }

  /** Does not read the entries in between: the count is right if it leads from the verified first key to the verified last one. */
  count(from: Uint8Array, to: Uint8Array | null): number {
    return this.#guard(() => {
      const count = this.#tree.count(from, to);
      if (this.#verifiesGaps && isBelow(from, to)) this.#verifyCount(from, to, count);
      return count;
    });
  }

  skip(from: Uint8Array, to: Uint8Array | null, keys: number): Uint8Array | null {
    const next = this.#guard(() => this.#tree.skip(from, to, keys));
    if (!this.#verifiesGaps) return next;
    return this.#guard(() => {
      const isRight = next === null ? this.count(from, to) <= keys : isSame(this.#keyFrom(next), next);
      if (!isRight) throw this.#damage('keys are out of order');
      if (next !== null) this.#verifyCount(from, next, keys);
      return next;
    });
  }

  snapshot(): Tree {
    return new VerifiedTree(this.#tree.snapshot(), this.#context);
  }

  close(): void {
    this.#tree.close();
  }

  #verifyCount(from: Uint8Array, to: Uint8Array | null, count: number): void {
    const first = this.#gapAt(from).after;
    const isEmpty = first === null || !isBelow(first, to);
    if (isEmpty !== (count === 0)) throw this.#damage('keys are out of order');
    if (isEmpty) return;
    const last = to === null ? this.#keyBefore(null) : this.#gapAt(to).before;
    if (!isSame(last, this.#tree.skip(from, null, count - 1))) throw this.#damage('keys are out of order');
  }

  #gapAt(key: Uint8Array): Gap {
    return { before: this.#keyBefore(key), after: this.#keyFrom(key) };
  }

  #keyBefore(bound: Uint8Array | null): Uint8Array | null {
    let found: Uint8Array | null = null;
    if (bound?.length === 0) return null;
    this.#descend(EMPTY_BYTES, bound, (key) => {
      found = key;
      return false;
    });
    return found;
  }

  #keyFrom(bound: Uint8Array): Uint8Array | null {
    let found: Uint8Array | null = null;
    this.#ascend(bound, null, (key) => {
      found = key;
      return false;
    });
    return found;
  }

  #ascend(from: Uint8Array, to: Uint8Array | null, visit: Visit<Uint8Array>): void {
    let previous: Uint8Array | null = null;
    this.#tree.scan(from, to, (key, stored) => {
      const isInOrder = previous === null ? compareBytes(from, key) <= 0 : compareBytes(previous, key) < 0;
      if (!isInOrder) throw this.#damage('keys are out of order');
      previous = key;
      return visit(key, this.#decode(key, stored));
    });
  }

  #descend(from: Uint8Array, to: Uint8Array | null, visit: Visit<Uint8Array>): void {
    let previous = to;
    this.#tree.scanBackward(from, to, (key, stored) => {
      if (!isBelow(key, previous)) throw this.#damage('keys are out of order');
      previous = key;
      return visit(key, this.#decode(key, stored));
    });
  }

  #decode(key: Uint8Array, stored: Uint8Array): Uint8Array {
    const value = this.#context.format.decode(key, stored);
    if (value === null) throw this.#damage('an entry fails its checksum');
    return value;
  }

  #damage(evidence: string): PolderError {
    return corruptStore(this.#context.store, `${evidence} in the tree "${this.#context.name}"`);
  }

  #guard<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      throw this.#reported(error);
    }
  }

  #reported(error: unknown): unknown {
    if (isCorruptStore(error)) this.#context.onDamage(error);
    return error;
  }
}

function isBelow(key: Uint8Array, bound: Uint8Array | null): boolean {
  return bound === null || compareBytes(key, bound) < 0;
}

function isInside({ before, after }: Gap, key: Uint8Array): boolean {
  return isBelow(key, after) && (before === null || compareBytes(before, key) < 0);
}

function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a !== null && b !== null && equalBytes(a, b);
}
