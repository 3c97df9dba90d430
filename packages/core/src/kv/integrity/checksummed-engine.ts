/**
 * Adds checksums to the entries that a storage engine writes, and verifies them on reads. A backfill adds checksums to
 * older entries. Its progress is a watermark in the store's metadata record: all entries below the watermark have a
 * checksum. The entries themselves carry no such flag, because damage could clear it. The states of a store are:
 *
 *   none ── the store is empty, or a backfill begins ──► partial ── each transaction moves the watermark ──► complete
 */
import { type ByteReader, type ByteWriter, compareBytes, EMPTY_BYTES } from '../../base/bytes.ts';
import type { PolderError } from '../../base/error.ts';
import type { Change, Engine, LazyTransaction } from '../engine.ts';
import { corruptStoreError, isCorruptStore } from './damage.ts';
import { computeFingerprint, EntryFormat, storedChecksum } from './entry-format.ts';
import { EntryIndex } from './entry-index.ts';
import type { Bucket, FingerprintedEntry } from './range-digests.ts';
import { readBatch } from './read-batch.ts';
import type { IntegrityRules } from './rules.ts';
import { Scrub, type ScrubStep } from './scrub.ts';
import {
  decodeRecord,
  encodeRecord,
  hasTrailer,
  NO_CHECKSUMS,
  readWatermark,
  type Watermark,
  writeWatermark,
} from './store-record.ts';
import { Tally, updateDigest } from './tally.ts';
import { VerifiedTree } from './verified-tree.ts';

/** Maximum size of the existing entries that one transaction rewrites. */
const BACKFILL_BYTES = 8 * 1024 * 1024;
/** Size of the batches in which the backfill reads existing entries. */
const BATCH_BYTES = 32 * 1024;

/** Which entries on disk have checksums. */
export type ChecksumState = 'none' | 'partial' | 'complete';

export interface ChecksummedEngineOptions {
  /** The store's name, for errors. */
  readonly store: string;
  /** The names of the trees. Their order is part of the on-disk format. */
  readonly trees: readonly string[];
  /** The tree whose keys are looked up only through references from another tree. It needs no index. */
  readonly referencedTree: string;
  /** The trees in which a key's value can be overwritten. Their indexes hold a checksum per key. */
  readonly mutableTrees: readonly string[];
  /** Whether a record's header says that the record has a checksum. */
  readonly declaresChecksums: (record: Uint8Array) => boolean;
  readonly rules: IntegrityRules;
  readonly onDamage: (error: PolderError) => void;
}

export class ChecksummedEngine {
  readonly #engine: Engine;
  readonly #options: ChecksummedEngineOptions;
  readonly #scrub: Scrub;
  /** One index per tree, or null for the referenced tree. */
  readonly #indexes: readonly (EntryIndex | null)[];
  /** The trees' digests after the last settled transaction. */
  #digests: readonly number[];
  #record: Uint8Array | null = null;
  /** The watermark of the last settled transaction. */
  #watermark = NO_CHECKSUMS;
  /** The watermark of the next transaction. */
  #plannedWatermark: Watermark;
  #plannedBackfillBytes = 0;
  /**
   * The metadata record of the transaction in progress, or null if there is none. The record is finalized only
   * when the engine reads it, because the digests are not known until the engine has consumed the changes.
   */
  #pendingRecord: Uint8Array | null = null;
  #hasVerifiedRecord = false;
  /** Number of transactions that this object has made durable. */
  #commitCount = 0;

  /** Throws `CorruptStore`. */
  constructor(engine: Engine, options: ChecksummedEngineOptions) {
    this.#engine = engine;
    this.#options = options;
    const { trees, referencedTree, mutableTrees } = options;
    this.#scrub = new Scrub(trees, (name) => this.tree(name));
    this.#indexes = trees.map((name) =>
      name === referencedTree ? null : new EntryIndex(mutableTrees.includes(name), engine.hashSeed ?? [0, 0]),
    );
    this.#digests = trees.map(() => 0);
    const problem = this.#loadRecord(engine.record);
    if (problem !== null) throw corruptStoreError(options.store, problem);
    this.#plannedWatermark = this.#watermark;
  }

  /** The state machine's part of the metadata record, or null if there was no transaction yet. */
  get record(): Uint8Array | null {
    return this.#record;
  }

  get state(): ChecksumState {
    const { tree, key } = this.#watermark;
    if (tree >= this.#options.trees.length) return 'complete';
    return tree === 0 && key.length === 0 ? 'none' : 'partial';
  }

  /** Whether a backfill should start: the cluster's version supports checksums, but no existing entry has one yet. */
  get needsBackfill(): boolean {
    return this.#hasVerifiedRecord && this.state === 'none';
  }

  /** Size of the existing entries to which the next transaction will add checksums. */
  get plannedBytes(): number {
    return this.#plannedBackfillBytes;
  }

  tree(name: string): VerifiedTree {
    const { store, trees, referencedTree, rules, onDamage } = this.#options;
    const [treeIndex, commitCountAtOpen] = [trees.indexOf(name), this.#commitCount];
    const entryIndex = this.#indexes[treeIndex] ?? null;
    const currentIndex = (): EntryIndex | null =>
      commitCountAtOpen === this.#commitCount && entryIndex?.isComplete === true ? entryIndex : null;
    let ranges = currentIndex()?.ranges ?? null;
    return new VerifiedTree(this.#engine.tree(name), {
      store,
      name,
      format: new EntryFormat(treeIndex, this.#watermark, this.#engine, rules),
      verifiesNeighbours: rules.verifiesNeighbours,
      isMissAnError: name === referencedTree,
      isMutable: entryIndex?.hasKeyChecksums === true,
      digest: this.#digests[treeIndex] as number,
      index: entryIndex?.hasKeyChecksums === true ? currentIndex : () => null,
      ranges: () => {
        ranges ??= currentIndex()?.ranges ?? null;
        return ranges;
      },
      onDamage,
    });
  }

  /** Verifies about `maxBytes` of the data on disk, or nothing during a transaction. Throws `CorruptStore`. */
  scrub(maxBytes: number): ScrubStep {
    const { damage = null } = this.#engine;
    if (damage !== null) throw this.#reportDamage(damage);
    return this.#scrub.step(maxBytes);
  }

  /**
   * Continues building the incomplete indexes, reading about `maxBytes`. Returns whether there is more to read. Throws
   * `CorruptStore`.
   */
  buildIndexes(maxBytes: number): boolean {
    let remainingBytes = maxBytes;
    const { trees, mutableTrees } = this.#options;
    // Index the mutable trees first. The tree of past versions can be much larger, and only reads of earlier revisions
    // need its index.
    for (const name of new Set([...mutableTrees, ...trees])) {
      const treeIndex = trees.indexOf(name);
      const entryIndex = treeIndex < this.#watermark.tree ? this.#indexes[treeIndex] : null;
      if (entryIndex?.isComplete !== false) continue;
      const tree = this.tree(name);
      try {
        remainingBytes -= entryIndex.build(tree, remainingBytes);
      } finally {
        tree.close();
      }
      if (remainingBytes <= 0) return true;
    }
    return false;
  }

  /** Verifies a snapshot of all trees, yielding after roughly every `stepBytes`. Throws `CorruptStore`. */
  *verifyAll(stepBytes: number): Generator<void> {
    const trees = this.#options.trees.map((name) => this.tree(name));
    try {
      for (const tree of trees) for (const tally = new Tally(); !tree.advanceTally(tally, stepBytes).isComplete;) yield;
    } finally {
      for (const tree of trees) tree.close();
    }
  }

  /** Advances the next transaction's watermark by about `maxBytes`. Returns false if that is not currently possible. */
  planBackfill(maxBytes: number): boolean {
    const { tree: treeIndex, key } = this.#plannedWatermark;
    const name = this.#options.trees[treeIndex];
    if (name === undefined || this.#pendingRecord !== null || this.#plannedBackfillBytes >= BACKFILL_BYTES)
      return false;
    const tree = this.tree(name);
    try {
      const { sizeBytes, nextKey } = readBatch(tree, key, null, maxBytes);
      this.#plannedWatermark =
        nextKey === null ? { tree: treeIndex + 1, key: EMPTY_BYTES } : { tree: treeIndex, key: nextKey };
      // Moving the watermark past an empty tree needs a transaction too.
      this.#plannedBackfillBytes += Math.max(1, sizeBytes);
      return true;
    } finally {
      tree.close();
    }
  }

  /**
   * Starts a transaction. `keyCounts` gives the number of keys that each tree will have after the commit. If it is
   * null, the metadata record gets no checksum or watermark, so that older releases can still read the store.
   */
  commit(token: number, transaction: LazyTransaction, keyCounts: readonly number[] | null): void {
    const { trees } = this.#options;
    const keyCountsBefore = trees.map((name) => this.#countKeys(name));
    const isEmptyStore = keyCounts !== null && keyCountsBefore.every((size) => size === 0);
    const watermark = isEmptyStore ? { tree: trees.length, key: EMPTY_BYTES } : this.#plannedWatermark;
    this.#scrub.onCommitStarted();
    const digests = [...this.#digests];
    const changes = new Map<string, Iterable<Change>>();
    for (const [treeIndex, name] of trees.entries()) {
      if (keyCountsBefore[treeIndex] === 0 && treeIndex < watermark.tree) this.#indexes[treeIndex]?.onTreeEmpty();
      const treeChanges = transaction.changes.get(name);
      const isBackfilled =
        this.#plannedBackfillBytes > 0 && treeIndex >= this.#watermark.tree && treeIndex <= watermark.tree;
      const allChanges =
        isBackfilled && keyCountsBefore[treeIndex] !== 0
          ? merge(treeChanges ?? [], this.#backfill(treeIndex, watermark))
          : treeChanges;
      if (allChanges !== undefined) changes.set(name, this.#encode(treeIndex, allChanges, watermark, digests));
    }
    const state = transaction.record;
    const finalizeRecord = (): Uint8Array => {
      this.#pendingRecord = keyCounts === null ? state : encodeRecord({ state, watermark, keyCounts, digests });
      return this.#pendingRecord;
    };
    this.#pendingRecord = state;
    this.#engine.commit(token, {
      changes,
      get record() {
        return finalizeRecord();
      },
    });
  }

  /** Ends the transaction that `commit` started, once the engine has reported its outcome. */
  settle(outcome: 'done' | 'error'): void {
    for (const [treeIndex, name] of this.#options.trees.entries()) {
      this.#indexes[treeIndex]?.onSettled(outcome === 'done' ? (bucket) => this.#readBucket(name, bucket) : null);
    }
    this.#engine.settle(outcome);
    // `#pendingRecord` can be null here if the simulator restored this process in the middle of a transaction, because
    // older state machine versions do not save that field.
    const record = this.#pendingRecord ?? this.#engine.record;
    this.#pendingRecord = null;
    this.#scrub.onCommitFinished(outcome);
    if (outcome === 'error') return;
    this.#commitCount++;
    const problem = this.#loadRecord(record);
    const damage = problem === null ? (this.#engine.damage ?? null) : corruptStoreError(this.#options.store, problem);
    if (damage !== null) this.#reportDamage(damage);
    this.#plannedWatermark = this.#watermark;
    this.#plannedBackfillBytes = 0;
  }

  save(writer: ByteWriter): void {
    writeWatermark(writer, this.#plannedWatermark);
    writer.varint(this.#plannedBackfillBytes);
    writer.bool(this.#pendingRecord !== null);
    if (this.#pendingRecord !== null) writer.bytes(this.#pendingRecord);
    this.#scrub.save(writer);
    for (const entryIndex of this.#indexes) entryIndex?.save(writer);
  }

  load(reader: ByteReader): void {
    this.#plannedWatermark = readWatermark(reader);
    this.#plannedBackfillBytes = reader.varint();
    this.#pendingRecord = reader.bool() ? reader.bytes() : null;
    this.#scrub.load(reader);
    for (const entryIndex of this.#indexes) entryIndex?.load(reader);
  }

  /** Adds checksums to a tree's changes, and records each change in `digests`, the scrub and the index. */
  *#encode(treeIndex: number, changes: Iterable<Change>, watermark: Watermark, digests: number[]): Generator<Change> {
    const oldFormat = new EntryFormat(treeIndex, this.#watermark, this.#engine, this.#options.rules);
    const format = new EntryFormat(treeIndex, watermark, this.#engine, this.#options.rules);
    const entryIndex = format.hasChecksums ? (this.#indexes[treeIndex] ?? null) : null;
    for (const { key, bytes, existed } of changes) {
      const hash = entryIndex?.hasKeyChecksums === true ? entryIndex.hash(key) : null;
      let oldFingerprint: number | null = null;
      if (existed && oldFormat.hasChecksum(key)) {
        oldFingerprint =
          hash === null
            ? format.keyChecksum(key) | 0
            : (entryIndex?.findChecksum(hash) ?? this.#readChecksum(treeIndex, key));
      }
      const stored = bytes === null ? null : format.encode(key, bytes);
      const newFingerprint = stored === null ? null : computeFingerprint(format, hash !== null, key, stored);
      const change = {
        key,
        keyCountDelta: Number(bytes !== null) - Number(existed),
        before: oldFingerprint,
        after: newFingerprint,
      };
      digests[treeIndex] = updateDigest(digests[treeIndex] as number, oldFingerprint, newFingerprint);
      this.#scrub.onChange(treeIndex, change);
      entryIndex?.onChange(hash, change);
      yield { key, bytes: stored, existed };
    }
  }

  /**
   * Reads the entries of one bucket (a key range of the index). Damage is reported through `onDamage`, and the result
   * is then null. Throwing would keep the transaction from settling.
   */
  #readBucket(name: string, bucket: Bucket): readonly FingerprintedEntry[] | null {
    if (bucket.keys === 0) return [];
    const tree = this.tree(name);
    try {
      return tree.readBucket(bucket);
    } catch (error) {
      if (isCorruptStore(error)) return null;
      throw error;
    } finally {
      tree.close();
    }
  }

  /**
   * Reads the checksum stored with an entry that is about to be replaced. If the entry is stale or missing, the wrong
   * checksum carries over into the tree's digest. So overwriting the entry cannot hide the damage.
   */
  #readChecksum(treeIndex: number, key: Uint8Array): number | null {
    const tree = this.#engine.tree(this.#options.trees[treeIndex] as string);
    try {
      const stored = tree.get(key);
      return stored === undefined ? null : storedChecksum(stored);
    } finally {
      tree.close();
    }
  }

  /** Yields a tree's entries between the current watermark and `newWatermark`, as changes that rewrite them. */
  *#backfill(treeIndex: number, newWatermark: Watermark): Generator<Change> {
    const to = treeIndex === newWatermark.tree ? newWatermark.key : null;
    let from: Uint8Array | null = treeIndex === this.#watermark.tree ? this.#watermark.key : EMPTY_BYTES;
    while (from !== null) {
      const tree = this.tree(this.#options.trees[treeIndex] as string);
      try {
        const { entries, nextKey } = readBatch(tree, from, to, BATCH_BYTES);
        from = nextKey;
        for (const [key, bytes] of entries) yield { key, bytes, existed: true };
      } finally {
        tree.close();
      }
    }
  }

  /** Loads the record of the last transaction. Returns a description of the damage, or null if the record is intact. */
  #loadRecord(record: Uint8Array | null): string | null {
    const { trees, declaresChecksums } = this.#options;
    if (record === null || !(hasTrailer(record) || declaresChecksums(record))) {
      this.#record = record;
      return null;
    }
    const decoded = decodeRecord(record);
    if (decoded === null) return 'its state record fails its checksum';
    this.#record = decoded.state;
    this.#hasVerifiedRecord = true;
    this.#watermark = decoded.watermark;
    this.#digests = decoded.digests;
    const mismatchedTree = trees.find((name, index) => this.#countKeys(name) !== decoded.keyCounts[index]);
    return mismatchedTree === undefined
      ? null
      : `the tree "${mismatchedTree}" does not have the recorded number of keys`;
  }

  #countKeys(name: string): number {
    const tree = this.#engine.tree(name);
    tree.close();
    return tree.size;
  }

  #reportDamage(error: PolderError): PolderError {
    this.#options.onDamage(error);
    return error;
  }
}

/** Merges two sequences that are ordered by key. If both have a key, `changes` wins. */
function* merge(changes: Iterable<Change>, rewrites: Generator<Change>): Generator<Change> {
  let rewrite = rewrites.next();
  for (const change of changes) {
    for (; rewrite.done !== true; rewrite = rewrites.next()) {
      const order = compareBytes(rewrite.value.key, change.key);
      if (order > 0) break;
      if (order < 0) yield rewrite.value;
    }
    yield change;
  }
  for (; rewrite.done !== true; rewrite = rewrites.next()) yield rewrite.value;
}
