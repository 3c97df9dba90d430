/**
 * A map from non-empty keys to values, ordered by the keys' bytes. Callers must not mutate keys or values, because a
 * store shares them with its snapshots. `ordered-store-conformance.ts` tests what every implementation must do.
 */
export interface OrderedStore<Value> {
  readonly size: number;
  get(key: Uint8Array): Value | undefined;
  put(key: Uint8Array, value: Value): void;
  /** Inserts a new key, which must not exist yet. This can be faster than `put`, because it needs no lookup. */
  add(key: Uint8Array, value: Value): void;
  /** Replaces a value with the result of `change`, using a single search. `change` must not use this store. */
  update(key: Uint8Array, change: (previous: Value | undefined) => Value): void;
  /** Deletes a key, and returns whether the store had it. */
  delete(key: Uint8Array): boolean;
  /** Deletes a key, which must exist. This can be faster than `delete`, because it needs no lookup. */
  remove(key: Uint8Array): void;
  /**
   * Visits [from, to) in ascending order until `visit` returns false. A null `to` means unbounded. `visit` must not
   * change the store.
   */
  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Value>): void;
  /** Like `scan`, but in descending order. */
  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Value>): void;
  /** Returns the number of keys in [from, to). */
  count(from: Uint8Array, to: Uint8Array | null): number;
  /** Counts the keys in [from, to), but stops after roughly `maxCount` keys to bound the running time. */
  countSome(from: Uint8Array, to: Uint8Array | null, maxCount: number): PartialCount;
  /** Returns an independent copy of the store. Both remain writable. The caller must close the copy. */
  snapshot(): OrderedStore<Value>;
  /** Like `snapshot`, but `join` can later merge the copy's changes back. This store must not change until then. */
  fork(): OrderedStore<Value>;
  /** Atomically merges the changes of a fork into this store, and closes the fork. */
  join(fork: OrderedStore<Value>): void;
  /** Releases resources other than memory. The store must not be used afterwards, but its snapshots remain usable. */
  close(): void;
}

export interface PartialCount {
  readonly count: number;
  /** Where to continue, or null if all keys are counted. */
  readonly next: Uint8Array | null;
}

/** A scan callback. It returns false to stop the scan. */
export type ScanVisitor<Value> = (key: Uint8Array, value: Value) => boolean;
