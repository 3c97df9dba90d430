/**
 * Stores keys that are too long for LMDB as a trie. A key is split into pieces, and each piece but the last is called a
 * link. A node of the trie is called a level. It holds final pieces and links, and each link leads to a child level.
 * The top level is the table `keys`. All other levels share a second table, where each is identified by the hash of the
 * links that lead to it:
 *
 * - table `keys`: …, "short", ⟨piece 1 of long keys⟩ → number of keys that begin with it, "shorter", …
 * - table `long keys`: ⟨hash(piece 1)⟩ + "rest", ⟨hash(piece 1)⟩ + ⟨piece 2⟩ → …, ⟨hash(piece 1, piece 2)⟩ + "end", …
 *
 * A key's final piece is always shorter than a link, so the two cannot be confused, and keys stay in byte order.
 */
import { createHash } from 'node:crypto';

/** Size of a link. A link plus the level's 32-byte hash must fit within LMDB's key size limit of 1,978 bytes. */
export const LINK_BYTES = 1_900;
/** The level of keys without links. */
export const TOP_LEVEL = new Uint8Array(0);

/** Position of a key: its level, its last piece, and the links that lead there, outermost first. */
export interface KeyLocation {
  readonly level: Uint8Array;
  readonly piece: Uint8Array;
  readonly links: readonly { readonly level: Uint8Array; readonly piece: Uint8Array }[];
}

export function locateKey(key: Uint8Array): KeyLocation {
  if (key.length < LINK_BYTES) return { level: TOP_LEVEL, piece: key, links: [] };
  const links: { level: Uint8Array; piece: Uint8Array }[] = [];
  let level: Uint8Array = TOP_LEVEL;
  let rest = key;
  while (rest.length >= LINK_BYTES) {
    const piece = rest.subarray(0, LINK_BYTES);
    links.push({ level, piece });
    level = hashChildLevel(level, piece);
    rest = rest.subarray(LINK_BYTES);
  }
  return { level, piece: rest, links };
}

export function hashChildLevel(level: Uint8Array, link: Uint8Array): Uint8Array {
  return new Uint8Array(createHash('sha256').update(level).update(link).digest());
}

/** Prefixes a piece with its level, as the table of long keys stores it. */
export function prefixWithLevel(level: Uint8Array, piece: Uint8Array): Uint8Array {
  if (level.length === 0) return piece;
  const bytes = new Uint8Array(level.length + piece.length);
  bytes.set(level);
  bytes.set(piece, level.length);
  return bytes;
}

/**
 * Converts a range bound for use in the level that `link` points to. Returns the part of the bound after the link. If
 * the bound lies outside that level, returns `below` or `above`.
 */
export function boundInChildLevel(bound: Uint8Array, link: Uint8Array): Uint8Array | 'below' | 'above' {
  const length = Math.min(bound.length, LINK_BYTES);
  for (let i = 0; i < length; i++) {
    if (bound[i] !== link[i]) return (bound[i] as number) < (link[i] as number) ? 'below' : 'above';
  }
  return bound.length < LINK_BYTES ? 'below' : bound.subarray(LINK_BYTES);
}

/** Returns the exclusive upper bound of a level's keys: its hash plus one. In practice, a hash is never all 0xff. */
export function keyAfterLevel(level: Uint8Array): Uint8Array {
  const next = level.slice();
  let index = next.length - 1;
  while (next[index] === 0xff) next[index--] = 0;
  next[index] = (next[index] as number) + 1;
  return next;
}
