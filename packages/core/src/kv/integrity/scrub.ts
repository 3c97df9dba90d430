/**
 * A background scrub, which finds damage in cold data. It reads all of the store's B-trees in small steps and compares
 * them with the stored key counts and digests.
 *
 * The scrub holds no snapshot, because a snapshot would keep the engine from reusing pages. Instead it pauses during
 * each transaction, and adjusts its *tally* (the running key count and digest) for changes to keys that it has already
 * scanned.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { type EntryChange, Tally } from './tally.ts';
import type { VerifiedTree } from './verified-tree.ts';

export interface ScrubStep {
  readonly sizeBytes: number;
  /** Whether this step has completed a pass. If so, the next step begins a new pass. */
  readonly isPassComplete: boolean;
}

export class Scrub {
  readonly #trees: readonly string[];
  readonly #openTree: (name: string) => VerifiedTree;
  #treeIndex = 0;
  #tally = new Tally();
  /**
   * What the tally will be once the transaction in progress commits. Null if there is no transaction.
   */
  #tallyAfterCommit: Tally | null = null;

  constructor(trees: readonly string[], open: (name: string) => VerifiedTree) {
    this.#trees = trees;
    this.#openTree = open;
  }

  /** Verifies about `maxBytes`. Throws `CorruptStore`. */
  step(maxBytes: number): ScrubStep {
    let sizeBytes = 0;
    while (this.#tallyAfterCommit === null && sizeBytes < maxBytes) {
      sizeBytes += this.#read(maxBytes - sizeBytes);
      if (this.#treeIndex < this.#trees.length) continue;
      this.#treeIndex = 0;
      return { sizeBytes, isPassComplete: true };
    }
    return { sizeBytes, isPassComplete: false };
  }

  #read(maxBytes: number): number {
    const tree = this.#openTree(this.#trees[this.#treeIndex] as string);
    try {
      const { sizeBytes, isComplete } = tree.advanceTally(this.#tally, maxBytes);
      if (isComplete) {
        this.#treeIndex++;
        this.#tally = new Tally();
      }
      return sizeBytes;
    } finally {
      tree.close();
    }
  }

  onCommitStarted(): void {
    this.#tallyAfterCommit = this.#tally.clone();
  }

  onChange(treeIndex: number, change: EntryChange): void {
    if (treeIndex === this.#treeIndex && this.#tally.isBehindCursor(change.key)) this.#tallyAfterCommit?.apply(change);
  }

  onCommitFinished(outcome: 'done' | 'error'): void {
    // `#tallyAfterCommit` can be null if the process was restored without its scrub state. The transaction's changes
    // are then unknown, so the tally restarts.
    if (outcome === 'done') this.#tally = this.#tallyAfterCommit ?? new Tally();
    this.#tallyAfterCommit = null;
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#treeIndex);
    Tally.save(writer, this.#tally);
    Tally.save(writer, this.#tallyAfterCommit);
  }

  load(reader: ByteReader): void {
    this.#treeIndex = reader.varint();
    this.#tally = Tally.load(reader) ?? new Tally();
    this.#tallyAfterCommit = Tally.load(reader);
  }
}
