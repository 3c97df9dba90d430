/**
 * Divides one version of a tree into buckets of adjacent keys, and has the number and the digest of each bucket's entries in memory. A read
 * of a range reads whole buckets and compares them, so it notices entries that a damaged page hides, repeats or reverts.
 */
import { type ByteReader, type ByteWriter, compareBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import { isWithin, type KeyRange, successor } from '../bounds.ts';
import { MemoryStore } from '../memory-store.ts';
import { type EntryChange, updateDigest } from './tally.ts';

/** A new bucket is full at this size, even with few keys. */
const NEW_BYTES = 32 * 1024;
/** A bucket that grows beyond this many times the keys of a new one is split, for which its earlier entries are read once. */
const MAX_GROWTH = 3;
/** A bucket that shrinks below this is merged into the one before it, if that has room. */
const MIN_KEYS = 4;

export interface Bucket extends KeyRange {
  readonly keys: number;
  readonly digest: number;
}

export interface Fingerprinted {
  readonly key: Uint8Array;
  readonly fingerprint: number | null;
  /** 0: unknown. */
  readonly valueBytes: number;
}

/** Returns a bucket's verified entries before a transaction; null: they cannot be read, so the bucket is not split. */
export type BucketSource = (bucket: Bucket) => readonly Fingerprinted[] | null;

const WHOLE_EMPTY: Bucket = { from: EMPTY_BYTES, to: null, keys: 0, digest: 0 };

export class RangeDigests {
  readonly #newKeys: number;
  /** Keyed by `from`. The buckets cover all possible keys without overlap. */
  #buckets = new MemoryStore<Bucket>();

  /** `newKeys`: the number of keys in a new bucket. Smaller buckets need more memory, and larger ones slow down short reads. */
  constructor(newKeys: number) {
    this.#newKeys = newKeys;
    this.#put(WHOLE_EMPTY);
  }

  /** Returns the bucket that covers `key`. */
  at(key: Uint8Array): Bucket {
    return this.#before(successor(key));
  }

  /** Visits the buckets that overlap [from, to), until `visit` returns false. */
  ascend(from: Uint8Array, to: Uint8Array | null, visit: (bucket: Bucket) => boolean): void {
    this.#buckets.scan(this.at(from).from, to, (_, bucket) => visit(bucket));
  }

  descend(from: Uint8Array, to: Uint8Array | null, visit: (bucket: Bucket) => boolean): void {
    this.#buckets.scanBackward(this.at(from).from, to, (_, bucket) => visit(bucket));
  }

  /** Adds entries in place. They must be in order, and above all that were added before. */
  append(entries: readonly Fingerprinted[]): void {
    const first = entries[0];
    if (first === undefined) return;
    const last = this.#before(null);
    const from = last.keys > 0 ? new Uint8Array(first.key) : last.from;
    if (last.keys > 0) this.#put({ ...last, to: from });
    this.#divide({ from, to: null }, entries);
  }

  /** Returns the version after a transaction, and leaves this one to the readers of the old tree. `changes` are ordered by key. */
  after(changes: readonly EntryChange[], source: BucketSource): RangeDigests {
    if (changes.length === 0) return this;
    const next = new RangeDigests(this.#newKeys);
    next.#buckets = this.#buckets.snapshot();
    for (let start = 0, end = 0; start < changes.length; start = end) {
      const old = this.at((changes[start] as EntryChange).key);
      let { keys, digest } = old;
      for (let change = changes[end]; change !== undefined && isWithin(old, change.key); change = changes[++end]) {
        keys += change.addedKeys;
        digest = updateDigest(digest, change.before, change.after);
      }
      const entries = keys > MAX_GROWTH * this.#newKeys ? source(old) : null;
      if (entries === null) next.#replace({ from: old.from, to: old.to, keys, digest });
      else next.#divide(old, merge(entries, changes.slice(start, end)));
    }
    return next;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#buckets.size);
    this.descend(EMPTY_BYTES, null, ({ from, keys, digest }) => {
      writer.bytes(from);
      writer.u32(keys >>> 0);
      writer.u32(digest >>> 0);
      return true;
    });
  }

  /** The digests must be new. */
  load(reader: ByteReader): void {
    let to: Uint8Array | null = null;
    for (let left = reader.varint(); left > 0; left--) {
      const from = reader.bytes();
      this.#put({ from, to, keys: reader.u32() | 0, digest: reader.u32() | 0 });
      to = from;
    }
  }

  #before(bound: Uint8Array | null): Bucket {
    let found = WHOLE_EMPTY;
    this.#buckets.scanBackward(EMPTY_BYTES, bound, (_, bucket) => {
      found = bucket;
      return false;
    });
    return found;
  }

  #put(bucket: Bucket): void {
    this.#buckets.put(bucket.from, bucket);
  }

  #replace(bucket: Bucket): void {
    const previous = bucket.keys < MIN_KEYS && bucket.from.length > 0 ? this.#before(bucket.from) : null;
    if (previous === null || (bucket.keys > 0 && previous.keys >= this.#newKeys)) return this.#put(bucket);
    this.#buckets.delete(bucket.from);
    const digest = (previous.digest + bucket.digest) | 0;
    this.#put({ from: previous.from, to: bucket.to, keys: previous.keys + bucket.keys, digest });
  }

  /** Covers a range, which has exactly these entries, with new buckets. */
  #divide(range: KeyRange, entries: readonly Fingerprinted[]): void {
    let { from } = range;
    let [keys, digest, bytes] = [0, 0, 0];
    for (const { key, fingerprint, valueBytes } of entries) {
      if (keys >= this.#newKeys || bytes >= NEW_BYTES) {
        // A copy, because the key may share the memory of a whole log entry.
        const to = new Uint8Array(key);
        this.#put({ from, to, keys, digest });
        [from, keys, digest, bytes] = [to, 0, 0, 0];
      }
      keys++;
      digest = updateDigest(digest, null, fingerprint);
      bytes += key.length + valueBytes;
    }
    this.#put({ from, to: range.to, keys, digest });
  }
}

function merge(entries: readonly Fingerprinted[], changes: readonly EntryChange[]): Fingerprinted[] {
  const merged: Fingerprinted[] = [];
  let at = 0;
  for (const { key, after } of changes) {
    for (let entry = entries[at]; entry !== undefined; entry = entries[++at]) {
      const order = compareBytes(entry.key, key);
      if (order > 0) break;
      if (order < 0) merged.push(entry);
    }
    if (after !== null) merged.push({ key, fingerprint: after, valueBytes: 0 });
  }
  return merged.concat(entries.slice(at));
}
