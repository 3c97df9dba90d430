import { type Change, corruptStoreError } from '@polder/core/kv/internal';
import { verifyLink } from './link-counts.ts';
import { treeTableNames } from './lmdb-file.ts';
import type { TreeSize } from './lmdb-tree.ts';
import { hashChildLevel, locateKey, prefixWithLevel, TOP_LEVEL } from './long-keys.ts';
import type { ReadView } from './read-view.ts';
import { decodeCount, encodeCount } from './store-state.ts';

/** Queues one operation of a transaction. If `bytes` is null, the key is removed. */
export type WriteEntry = (table: string, key: Uint8Array, bytes: Uint8Array | null) => void;

/**
 * Adds one tree's changes to the current batch, and tracks the tree's key count. Keys that are too long for LMDB are
 * split into pieces and stored in a trie (see long-keys.ts). A *level* is a node of that trie. A *link* is a piece that
 * leads to a child level, and it stores the number of keys below it.
 */
export class TreeWriter {
  readonly #tableNames: readonly [string, string];
  readonly #view: ReadView;
  readonly #write: WriteEntry;
  readonly #linkDeltas = new Map<string, { readonly level: Uint8Array; readonly piece: Uint8Array; delta: number }>();
  #keyCount: number;
  #longKeyCount: number;

  constructor(tree: string, view: ReadView, size: TreeSize, write: WriteEntry) {
    this.#tableNames = treeTableNames(tree);
    this.#view = view;
    this.#write = write;
    this.#keyCount = size.keys;
    this.#longKeyCount = size.longKeys;
  }

  write({ key, bytes, existed }: Change): void {
    const { level, piece, links } = locateKey(key);
    this.#write(this.#tableNameFor(level), prefixWithLevel(level, piece), bytes);
    const delta = bytes === null ? (existed ? -1 : 0) : existed ? 0 : 1;
    this.#keyCount += delta;
    if (links.length === 0 || delta === 0) return;
    this.#longKeyCount += delta;
    for (const link of links) this.#adjustLinkCount(link.level, link.piece, delta);
  }

  get size(): TreeSize {
    return { keys: this.#keyCount, longKeys: this.#longKeyCount };
  }

  /** Updates the key counts of the affected links. Call it after all changes. Throws `CorruptStore`. */
  *writeLinks(): Generator<void> {
    const view = this.#view;
    for (const { level, piece, delta } of this.#linkDeltas.values()) {
      const [table, key] = [this.#tableNameFor(level), prefixWithLevel(level, piece)];
      const storedCount = view.file.table(table).get(key, view.options);
      const count = (storedCount === undefined ? 0 : decodeCount(storedCount)) + delta;
      if (!(count >= 0)) throw corruptStoreError(view.path, 'the link of a long key has a wrong count');
      // Verify the count before removing the link, because a corrupt, too-low count would orphan the keys below the
      // link.
      if (count === 0 && storedCount !== undefined)
        verifyLink(view, this.#tableNames[1], hashChildLevel(level, piece), storedCount);
      this.#write(table, key, count === 0 ? null : encodeCount(count));
      yield;
    }
  }

  #tableNameFor(level: Uint8Array): string {
    return this.#tableNames[level === TOP_LEVEL ? 0 : 1];
  }

  #adjustLinkCount(level: Uint8Array, piece: Uint8Array, delta: number): void {
    const name = Buffer.from(prefixWithLevel(level, piece)).toString('latin1');
    const link = this.#linkDeltas.get(name);
    if (link === undefined) this.#linkDeltas.set(name, { level, piece, delta });
    else link.delta += delta;
  }
}
