/** An in-memory storage engine. For durability, its owner must persist the transactions. */
import { assert } from '../base/assert.ts';
import { type ByteReader, type ByteWriter, EMPTY_BYTES } from '../base/bytes.ts';
import {
  type Change,
  type Engine,
  type LazyTransaction,
  readTransaction,
  type Transaction,
  type Tree,
  writeTransaction,
} from './engine.ts';
import { MemoryStore } from './memory-store.ts';
import type { ScanVisitor } from './ordered-store.ts';

export class MemoryEngine implements Engine {
  readonly #trees = new Map<string, MemoryStore<Uint8Array>>();
  readonly #onCommit: (token: number, transaction: Transaction) => void;
  /** The metadata record of the last applied transaction. */
  #record: Uint8Array | null = null;
  #pendingTransaction: Transaction | null = null;

  /** `onCommit` is called for each commit, and must arrange for `settle` to be called later with the outcome. */
  constructor(onCommit: (token: number, transaction: Transaction) => void) {
    this.#onCommit = onCommit;
  }

  get record(): Uint8Array | null {
    return this.#record;
  }

  get sizeBytes(): number {
    let sizeBytes = 0;
    for (const store of this.#trees.values()) {
      store.scan(EMPTY_BYTES, null, (key, bytes) => {
        sizeBytes += key.length + bytes.length;
        return true;
      });
    }
    return sizeBytes;
  }

  tree(name: string): Tree {
    return new MemoryTree(this.#trees.get(name) ?? new MemoryStore());
  }

  commit(token: number, transaction: LazyTransaction): void {
    assert(this.#pendingTransaction === null, 'one transaction at a time');
    const changes = new Map([...transaction.changes].map(([name, list]) => [name, [...list]]));
    this.#pendingTransaction = { changes, record: transaction.record };
    this.#onCommit(token, this.#pendingTransaction);
  }

  settle(outcome: 'done' | 'error'): void {
    const transaction = this.#pendingTransaction;
    assert(transaction !== null, 'a transaction is pending');
    this.#pendingTransaction = null;
    if (outcome === 'done') this.restore(transaction);
  }

  /** Applies a transaction that is already durable. Also used to replay stored transactions into a new engine. */
  restore(transaction: Transaction): void {
    for (const [name, changes] of transaction.changes) {
      const store = this.#trees.get(name)?.snapshot() ?? new MemoryStore<Uint8Array>();
      for (const change of changes) applyChange(store, change);
      this.#trees.set(name, store);
    }
    this.#record = transaction.record;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#trees.size);
    for (const [name, store] of this.#trees) {
      writer.string(name);
      writer.varint(store.size);
      store.scan(EMPTY_BYTES, null, (key, bytes) => {
        writer.bytes(key);
        writer.bytes(bytes);
        return true;
      });
    }
    writer.bool(this.#record !== null);
    if (this.#record !== null) writer.bytes(this.#record);
    writer.bool(this.#pendingTransaction !== null);
    if (this.#pendingTransaction !== null) writeTransaction(writer, this.#pendingTransaction);
  }

  load(reader: ByteReader): void {
    for (let trees = reader.varint(); trees > 0; trees--) {
      const store = new MemoryStore<Uint8Array>();
      this.#trees.set(reader.string(), store);
      for (let remaining = reader.varint(); remaining > 0; remaining--) store.put(reader.bytes(), reader.bytes());
    }
    this.#record = reader.bool() ? reader.bytes() : null;
    this.#pendingTransaction = reader.bool() ? readTransaction(reader) : null;
  }
}

function applyChange(store: MemoryStore<Uint8Array>, { key, bytes, existed }: Change): void {
  const { size } = store;
  if (bytes === null) store.delete(key);
  else store.put(key, bytes);
  const wasPresent = bytes === null ? store.size < size : store.size === size;
  assert(wasPresent === existed, '`existed` matches the tree');
}

class MemoryTree implements Tree {
  readonly #store: MemoryStore<Uint8Array>;

  constructor(store: MemoryStore<Uint8Array>) {
    this.#store = store;
  }

  get size(): number {
    return this.#store.size;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#store.get(key);
  }

  has(key: Uint8Array): boolean {
    return this.#store.get(key) !== undefined;
  }

  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    this.#store.scan(from, to, visit);
  }

  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    this.#store.scanBackward(from, to, visit);
  }

  count(from: Uint8Array, to: Uint8Array | null): number {
    return this.#store.count(from, to);
  }

  skip(from: Uint8Array, to: Uint8Array | null, keyCount: number): Uint8Array | null {
    let remaining = keyCount;
    let next: Uint8Array | null = null;
    this.#store.scan(from, to, (key) => {
      if (remaining === 0) next = key;
      return remaining-- > 0;
    });
    return next;
  }

  snapshot(): Tree {
    return this;
  }

  close(): void {
    // There is nothing to release.
  }
}

export const EMPTY_TREE: Tree = new MemoryTree(new MemoryStore());
