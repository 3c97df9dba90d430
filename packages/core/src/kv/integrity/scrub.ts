/**
 * Reads all trees in small steps, to find damage in data that nobody reads, and compares their keys with the stored counts. It holds no
 * snapshot, which would keep the engine from reusing pages. Instead it pauses during a transaction, and counts that transaction's changes
 * behind its cursor. On the way it builds filters of the verified keys, which also forget deleted ones that way.
 */
import { type ByteReader, type ByteWriter, compareBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import type { Change, Tree } from '../engine.ts';
import { KeyFilter } from './key-filter.ts';
import { readBatch } from './read-batch.ts';

export interface ScrubStep {
  readonly sizeBytes: number;
  /** Whether this step has completed a pass. The next step begins another one. */
  readonly isPassComplete: boolean;
}

export interface ScrubSubject {
  readonly trees: readonly string[];
  /** The trees in which absent keys are searched, and which therefore get a filter. */
  readonly searchedTrees: readonly string[];
  /** Returns a tree that verifies its entries. */
  readonly open: (name: string) => Tree;
  /** Reports damage, and returns the error to throw. */
  readonly fail: (evidence: string) => Error;
}

export class Scrub {
  readonly #subject: ScrubSubject;
  #tree = 0;
  #cursor: Uint8Array = EMPTY_BYTES;
  /** Number of the tree's keys before the cursor. */
  #keys = 0;
  /** That number after the transaction in progress; null: there is none. */
  #keysAfterCommit: number | null = null;
  /** By tree. A filter has all keys of the settled transactions, and of the one in progress. */
  #filters: (KeyFilter | null)[];
  /** The next filter of the current tree. It has the keys before the cursor. */
  #nextFilter: KeyFilter | null = null;

  constructor(subject: ScrubSubject) {
    this.#subject = subject;
    this.#filters = subject.trees.map(() => null);
  }

  /** Whether the newest state of a tree certainly lacks the key. */
  rulesOut(tree: number, key: Uint8Array): boolean {
    return this.#filters[tree]?.mayHave(key) === false;
  }

  /** Verifies about `maxBytes`. Throws `CorruptStore`. */
  step(maxBytes: number): ScrubStep {
    let sizeBytes = 0;
    while (this.#keysAfterCommit === null && sizeBytes < maxBytes) {
      sizeBytes += this.#read(maxBytes - sizeBytes);
      if (this.#tree < this.#subject.trees.length) continue;
      this.#tree = 0;
      return { sizeBytes, isPassComplete: true };
    }
    return { sizeBytes, isPassComplete: false };
  }

  #read(maxBytes: number): number {
    const { trees, open, fail } = this.#subject;
    const name = trees[this.#tree] as string;
    const tree = open(name);
    try {
      const { entries, sizeBytes, next } = readBatch(tree, this.#cursor, null, maxBytes);
      const keys = this.#keys + entries.length;
      if (next === null && keys !== tree.size)
        throw fail(`the tree "${name}" has ${keys} keys instead of ${tree.size}`);
      if (this.#cursor.length === 0) this.#nextFilter = this.#newFilter(this.#tree, tree.size);
      for (const [key] of entries) this.#nextFilter?.add(key);
      if (next === null) this.#filters[this.#tree] = this.#nextFilter;
      if (next === null) this.#nextFilter = null;
      this.#keys = next === null ? 0 : keys;
      this.#cursor = next ?? EMPTY_BYTES;
      if (next === null) this.#tree++;
      return sizeBytes;
    } finally {
      tree.close();
    }
  }

  #newFilter(tree: number, keys: number): KeyFilter | null {
    const { trees, searchedTrees } = this.#subject;
    return searchedTrees.includes(trees[tree] as string) ? new KeyFilter(keys) : null;
  }

  /** `sizes`: the number of keys in each tree before the transaction. */
  onCommit(sizes: readonly number[]): void {
    this.#keysAfterCommit = this.#keys;
    for (const [tree, size] of sizes.entries()) if (size === 0) this.#filters[tree] = this.#newFilter(tree, 0);
  }

  onChange(tree: number, { key, bytes, existed }: Change): void {
    const isNew = bytes !== null && !existed;
    if (isNew) this.#filters[tree]?.add(key);
    if (tree !== this.#tree || this.#keysAfterCommit === null || compareBytes(key, this.#cursor) >= 0) return;
    this.#keysAfterCommit += Number(bytes !== null) - Number(existed);
    if (isNew) this.#nextFilter?.add(key);
  }

  onSettled(outcome: 'done' | 'error'): void {
    // After a process image without the scrub was loaded, the transaction's changes are unknown.
    if (this.#keysAfterCommit === null) {
      this.#cursor = EMPTY_BYTES;
      this.#filters.fill(null);
    }
    if (this.#keysAfterCommit === null || outcome === 'done') this.#keys = this.#keysAfterCommit ?? 0;
    this.#keysAfterCommit = null;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#tree);
    writer.bytes(this.#cursor);
    writer.varint(this.#keys);
    writer.bool(this.#keysAfterCommit !== null);
    if (this.#keysAfterCommit !== null) writer.varint(this.#keysAfterCommit);
    for (const filter of [...this.#filters, this.#nextFilter]) KeyFilter.save(writer, filter);
  }

  load(reader: ByteReader): void {
    this.#tree = reader.varint();
    this.#cursor = reader.bytes();
    this.#keys = reader.varint();
    this.#keysAfterCommit = reader.bool() ? reader.varint() : null;
    this.#filters = this.#filters.map(() => KeyFilter.load(reader));
    this.#nextFilter = KeyFilter.load(reader);
  }
}
