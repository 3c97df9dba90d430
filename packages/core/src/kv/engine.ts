/**
 * Durable storage for the state machine: named key-value trees, and one metadata record. Only whole transactions change
 * them. The server uses LMDB. The simulator uses a file that loses whatever was not synced.
 *
 *   commit(token, transaction) ──► later the disk reports the outcome under `token` ──► settle(): reads see the changes
 *
 * After a crash the engine has every durable transaction. A transaction that was still being committed is either
 * applied in full or not at all.
 */
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { PolderError } from '../base/error.ts';
import type { ScanVisitor } from './ordered-store.ts';

/**
 * An immutable tree. After a transaction has settled, the engine returns a new tree that includes its changes. Any read
 * may throw `CorruptStore`.
 */
export interface Tree {
  readonly size: number;
  get(key: Uint8Array): Uint8Array | undefined;
  has(key: Uint8Array): boolean;
  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void;
  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void;
  /** Counts the keys in [from, to). May take time proportional to the count. */
  count(from: Uint8Array, to: Uint8Array | null): number;
  /**
   * Skips the first `keyCount` keys of [from, to) and returns the next key, or null if there is none. Skipping is
   * cheap.
   */
  skip(from: Uint8Array, to: Uint8Array | null, keyCount: number): Uint8Array | null;
  /** Returns another handle to the same tree, which must be closed separately. Later transactions do not change it. */
  snapshot(): Tree;
  close(): void;
}

export interface Change {
  readonly key: Uint8Array;
  /** Null if the key is deleted. */
  readonly bytes: Uint8Array | null;
  /** Whether the tree had the key before this change. */
  readonly existed: boolean;
}

export interface Transaction {
  /** The changes, grouped by tree name. Each list is sorted by key and has no duplicate keys. */
  readonly changes: ReadonlyMap<string, readonly Change[]>;
  /**
   * Replaces the engine's metadata record. The record describes the data, so both must change atomically
   * (zoo rule R29; see zoo/README.md).
   */
  readonly record: Uint8Array;
}

/** A transaction that is encoded lazily. Its changes can be iterated only once, and only before it settles. */
export interface LazyTransaction {
  readonly changes: ReadonlyMap<string, Iterable<Change>>;
  /** The metadata record. Read it only after iterating all changes, because it contains their digests. */
  readonly record: Uint8Array;
}

export interface Engine {
  /** Returns the named tree as of the last settled transaction. */
  tree(name: string): Tree;
  /** The metadata record of the last settled transaction, or null if there was none. */
  readonly record: Uint8Array | null;
  /** Whether the engine's file was missing or empty when it was opened. Absent if the engine cannot tell. */
  readonly isNew?: boolean;
  /** Size on disk. */
  readonly sizeBytes: number;
  /**
   * A reusable buffer for encoding a transaction's changes. Absent if the engine keeps references to the changes, in
   * which case each change needs its own buffer.
   */
  readonly memory?: ByteWriter;
  /** A native CRC-32 for large values, equivalent to zlib's `crc32`. */
  readonly crc32?: (bytes: Uint8Array, previous: number) => number;
  /**
   * A secret seed for in-memory key hashes, so that clients cannot choose keys that collide. If absent, a constant is
   * used.
   */
  readonly hashSeed?: readonly [number, number];
  /** Damage that the engine has found outside of reads, with the code `CorruptStore`. */
  readonly damage?: PolderError | null;
  /**
   * Starts a transaction. Only one may be in progress. Its outcome arrives as a disk event with `token`; `done` means
   * that it is durable.
   */
  commit(token: number, transaction: LazyTransaction): void;
  /** Must be called with the outcome of `commit`. `done` makes the changes visible. An `error` changes nothing. */
  settle(outcome: 'done' | 'error'): void;
}

export function writeTransaction(writer: ByteWriter, { changes, record }: Transaction): void {
  writer.bytes(record);
  writer.varint(changes.size);
  for (const [name, list] of changes) {
    writer.string(name);
    writer.varint(list.length);
    for (const { key, bytes, existed } of list) {
      writer.bytes(key);
      writer.bool(existed);
      writer.bool(bytes !== null);
      if (bytes !== null) writer.bytes(bytes);
    }
  }
}

/** Throws `MalformedBytes` if the transaction cannot be decoded. */
export function readTransaction(reader: ByteReader): Transaction {
  const record = reader.bytes();
  const changes = new Map<string, readonly Change[]>();
  for (let remainingTrees = reader.varint(); remainingTrees > 0; remainingTrees--) {
    const name = reader.string();
    const list: Change[] = [];
    for (let remaining = reader.varint(); remaining > 0; remaining--) {
      const key = reader.bytes();
      const existed = reader.bool();
      list.push({ key, bytes: reader.bool() ? reader.bytes() : null, existed });
    }
    changes.set(name, list);
  }
  return { changes, record };
}
