import { compareBytes, concatBytes } from '@polder/core/internal';
import { corruptStoreError, type ScanVisitor, type Tree } from '@polder/core/kv/internal';
import { verifyLink } from './link-counts.ts';
import { translateReadError } from './lmdb-errors.ts';
import { type Table, treeTableNames } from './lmdb-file.ts';
import {
  boundInChildLevel,
  hashChildLevel,
  keyAfterLevel,
  LINK_BYTES,
  locateKey,
  prefixWithLevel,
  TOP_LEVEL,
} from './long-keys.ts';
import type { ReadView } from './read-view.ts';

export interface TreeSize {
  readonly keys: number;
  /** How many of the keys are stored as long keys (see long-keys.ts). */
  readonly longKeys: number;
}

/** Passed to `doesExist` so that it ignores the value. The cast is needed because LMDB's types forbid `undefined`. */
const ANY_VALUE = undefined as unknown as Uint8Array;

/**
 * Explicitly leaves a descending range unbounded. Without this, the LMDB library omits the key that consists of a
 * single zero byte.
 */
const NO_END = { end: undefined } as unknown as { end: Uint8Array };

type Direction = 'ascending' | 'descending';

const EMPTY_KEY = new Uint8Array(0);
/** The lowest possible key, because LMDB rejects empty keys. */
const FIRST_KEY = new Uint8Array(1);
/** A key piece that sorts after all others. */
const LAST_PIECE = new Uint8Array(LINK_BYTES + 1).fill(0xff);

/**
 * A sorted key-value tree as one LMDB read transaction sees it. Keys that are too long for LMDB are split into pieces
 * and stored as a trie (see long-keys.ts). A node of the trie is a "level". Each piece of a key except the last is a
 * "link", which leads to a child level.
 */
export class LmdbTree implements Tree {
  readonly #name: string;
  readonly #tableNames: readonly [string, string];
  readonly #view: ReadView;
  readonly #size: TreeSize;

  constructor(name: string, view: ReadView, size: TreeSize) {
    this.#name = name;
    this.#tableNames = treeTableNames(name);
    this.#view = view.retain();
    this.#size = size;
  }

  get size(): number {
    return this.#size.keys;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const { level, piece } = locateKey(key);
    try {
      return this.#table(level).get(prefixWithLevel(level, piece), this.#view.options);
    } catch (error) {
      throw translateReadError(this.#view.path, error);
    }
  }

  has(key: Uint8Array): boolean {
    const { level, piece } = locateKey(key);
    return this.#translateErrors(() =>
      this.#table(level).doesExist(prefixWithLevel(level, piece), ANY_VALUE, this.#view.options),
    );
  }

  scan(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    this.#translateErrors(() => this.#walk(TOP_LEVEL, [], { from, to, direction: 'ascending' }, visit));
  }

  scanBackward(from: Uint8Array, to: Uint8Array | null, visit: ScanVisitor<Uint8Array>): void {
    if (to !== null && compareBytes(from, to) >= 0) return;
    this.#translateErrors(() => this.#walk(TOP_LEVEL, [], { from, to, direction: 'descending' }, visit));
  }

  /**
   * Counts by visiting every key in the range, because LMDB stores no range counts. This takes about 0.1 µs per key, or
   * ten times as long if the tree has long keys.
   */
  count(from: Uint8Array, to: Uint8Array | null): number {
    if (to !== null && compareBytes(from, to) >= 0) return 0;
    if (this.#size.longKeys === 0) {
      return this.#translateErrors(() =>
        this.#table(TOP_LEVEL).getKeysCount({ ...toShortKeyRange(from, to), ...this.#view.options }),
      );
    }
    let count = 0;
    this.scan(from, to, () => {
      count++;
      return true;
    });
    return count;
  }

  /**
   * Returns the key that is `count` positions after `from`, or null. This takes about 0.03 µs per skipped key, or
   * longer if the tree has long keys.
   */
  skip(from: Uint8Array, to: Uint8Array | null, count: number): Uint8Array | null {
    let next: Uint8Array | null = null;
    if (this.#size.longKeys === 0) {
      const range = { ...toShortKeyRange(from, to), ...this.#view.options };
      return this.#translateErrors(
        () => [...this.#table(TOP_LEVEL).getKeys({ ...range, offset: count, limit: 1 })][0] ?? null,
      );
    }
    let remaining = count;
    this.scan(from, to, (key) => {
      if (remaining === 0) next = key;
      return remaining-- > 0;
    });
    return next;
  }

  snapshot(): Tree {
    return new LmdbTree(this.#name, this.#view, this.#size);
  }

  close(): void {
    this.#view.release();
  }

  #table(level: Uint8Array): Table {
    return this.#view.file.table(this.#tableNames[level === TOP_LEVEL ? 0 : 1]);
  }

  #translateErrors<Result>(read: () => Result): Result {
    try {
      return read();
    } catch (error) {
      throw translateReadError(this.#view.path, error);
    }
  }

  /**
   * Visits the keys of a level in order. Returns false if `visit` stopped the walk. `parentLinks` holds the links that lead
   * to this level; they are concatenated only when a whole key is needed.
   */
  #walk(
    level: Uint8Array,
    parentLinks: Uint8Array[],
    range: { readonly from: Uint8Array; readonly to: Uint8Array | null; readonly direction: Direction },
    visit: ScanVisitor<Uint8Array>,
  ): boolean {
    const { from, to, direction } = range;
    const lmdbRange = levelRange(level, range);
    let seekKey = lmdbRange.start;
    for (const { key, value } of this.#table(level).getRange({
      ...lmdbRange,
      transaction: this.#view.options.transaction,
    })) {
      // A damaged key in a branch page can send a lookup to the wrong leaf.
      if (seekKey !== undefined && compareBytes(key, seekKey) * (direction === 'ascending' ? 1 : -1) < 0) {
        throw corruptStoreError(this.#view.path, `keys are out of order in the tree "${this.#name}"`);
      }
      seekKey = undefined;
      const piece = level === TOP_LEVEL ? key : key.subarray(level.length);
      if (piece.length < LINK_BYTES) {
        const isPastEnd = direction === 'ascending' ? isAtOrAfter(piece, to) : compareBytes(piece, from) < 0;
        if (isPastEnd) return true;
        if (direction === 'descending' && isAtOrAfter(piece, to)) continue;
        if (!visit(parentLinks.length === 0 ? piece : concatBytes([...parentLinks, piece]), value)) return false;
        continue;
      }
      const childLevel = hashChildLevel(level, piece);
      verifyLink(this.#view, this.#tableNames[1], childLevel, value);
      const upperBound = to === null ? 'above' : boundInChildLevel(to, piece);
      const lowerBound = boundInChildLevel(from, piece);
      if (upperBound === 'below' || lowerBound === 'above') {
        if (direction === (upperBound === 'below' ? 'ascending' : 'descending')) return true;
        continue;
      }
      const childRange = {
        from: lowerBound === 'below' ? EMPTY_KEY : lowerBound,
        to: upperBound === 'above' ? null : upperBound,
        direction,
      };
      parentLinks.push(piece);
      if (!this.#walk(childLevel, parentLinks, childRange, visit)) return false;
      parentLinks.pop();
    }
    return true;
  }
}

/**
 * Converts a range for a tree without long keys. Every key in such a tree is shorter than `LINK_BYTES`, so longer
 * bounds can be truncated.
 */
function toShortKeyRange(from: Uint8Array, to: Uint8Array | null): { start: Uint8Array; end?: Uint8Array } {
  const start = from.length === 0 ? FIRST_KEY : from.subarray(0, LINK_BYTES);
  return to === null ? { start } : { start, end: to.subarray(0, LINK_BYTES) };
}

function isAtOrAfter(piece: Uint8Array, to: Uint8Array | null): boolean {
  return to !== null && compareBytes(piece, to) >= 0;
}

/** Returns where a walk over a range of one level begins, and where the level ends. */
function levelRange(
  level: Uint8Array,
  { from, to, direction }: { readonly from: Uint8Array; readonly to: Uint8Array | null; readonly direction: Direction },
): { start?: Uint8Array; end?: Uint8Array; reverse?: boolean } {
  if (direction === 'ascending') {
    const start = prefixWithLevel(level, from.subarray(0, LINK_BYTES));
    return {
      start: start.length === 0 ? FIRST_KEY : start,
      ...(level === TOP_LEVEL ? {} : { end: keyAfterLevel(level) }),
    };
  }
  const start =
    to === null
      ? level === TOP_LEVEL
        ? null
        : keyAfterLevel(level)
      : prefixWithLevel(level, to.subarray(0, LINK_BYTES));
  const end = level === TOP_LEVEL ? NO_END : { end: keyBeforeLevel(level) };
  return { reverse: true, ...(start === null ? {} : { start }), ...end };
}

/** Returns a position before the level's first key and after all earlier levels. */
function keyBeforeLevel(level: Uint8Array): Uint8Array {
  const previous = level.slice();
  let index = previous.length - 1;
  while (previous[index] === 0) previous[index--] = 0xff;
  previous[index] = (previous[index] as number) - 1;
  return prefixWithLevel(previous, LAST_PIECE);
}
