/**
 * Verifies the links of long keys. Keys that are too long for LMDB are split into a trie (see long-keys.ts): a link is
 * an entry that points to a child node, called a level.
 *
 * A link needs no checksum. Its key determines the level that it points to, and its value is the number of keys in that
 * level. If the link's key or value is corrupt, the stored count no longer matches the keys found in the level.
 */
import { corruptStoreError } from '@polder/core/kv/internal';
import { keyAfterLevel, LINK_BYTES } from './long-keys.ts';
import type { ReadView } from './read-view.ts';
import { decodeCount } from './store-state.ts';

/**
 * Levels with at least this many entries are verified only once per read view (snapshot), because a paginated read
 * visits them for every page.
 */
const LARGE_LEVEL_ENTRIES = 64;
const MAX_CACHED_LINKS = 10_000;
const verifiedLinksByView = new WeakMap<ReadView, Set<string>>();

/** Checks that a link's count matches the level that the link points to. Throws `CorruptStore`. */
export function verifyLink(view: ReadView, tableName: string, targetLevel: Uint8Array, linkValue: Uint8Array): void {
  const expected = decodeCount(linkValue);
  const cacheKey = `${tableName} ${Buffer.from(targetLevel).toString('latin1')} ${expected}`;
  const verifiedLinks = verifiedLinksByView.get(view) ?? new Set();
  if (verifiedLinks.has(cacheKey)) return;
  const table = view.file.table(tableName);
  let [entryCount, keyCount] = [0, 0];
  for (const key of table.getKeys({ start: targetLevel, end: keyAfterLevel(targetLevel), ...view.options })) {
    const childLinkValue = key.length - targetLevel.length < LINK_BYTES ? null : table.get(key, view.options);
    entryCount++;
    keyCount += childLinkValue === null ? 1 : decodeCount(childLinkValue ?? new Uint8Array(0));
  }
  if (keyCount !== expected) throw corruptStoreError(view.path, 'the link of a long key has a wrong count');
  if (entryCount >= LARGE_LEVEL_ENTRIES && verifiedLinks.size < MAX_CACHED_LINKS)
    verifiedLinksByView.set(view, verifiedLinks.add(cacheKey));
}
