import { join } from 'node:path';
import { compareBytes, type DiskResult } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { LmdbEngine } from './lmdb-engine.ts';
import { hashChildLevel, LINK_BYTES, TOP_LEVEL } from './long-keys.ts';

const EMPTY = new Uint8Array(0);
const SHORT_KEYS = [[0], [1], [1, 0], [1, 1], [2], [255], [255, 255]].map((bytes) => Uint8Array.from(bytes));

/**
 * Finds a long-key prefix (called a link in long-keys.ts) whose hash ends with `byte`. If `byte` is 0 or 0xff,
 * decrementing or incrementing the hash borrows from or carries into the preceding byte.
 */
function findLinkWithHashEndingIn(byte: number): Uint8Array {
  const link = new Uint8Array(LINK_BYTES).fill(1);
  for (let nonce = 0; hashChildLevel(TOP_LEVEL, link).at(-1) !== byte; nonce++) link.set([nonce >> 8, nonce], 2);
  return link;
}

const LONG_KEYS = [0, 0xff]
  .map(findLinkWithHashEndingIn)
  .flatMap((link) => [[], [0], [255], [...link, 1]].map((rest) => Uint8Array.from([...link, ...rest])));

async function createTree(keys: readonly Uint8Array[]) {
  const { promise, resolve } = Promise.withResolvers<DiskResult>();
  const path = join(temporaryDirectory(), 'store-0-0');
  const engine = await LmdbEngine.open({
    path,
    owner: 'me',
    trees: ['tree'],
    onResult: (_, result) => resolve(result),
  });
  const changes = keys.map((key) => ({ key, bytes: Uint8Array.of(1), existed: false }));
  engine.commit(1, { changes: new Map([['tree', changes]]), record: EMPTY });
  expect(await promise).toEqual({ type: 'done' });
  engine.settle('done');
  const tree = engine.tree('tree');
  onTestFinished(() => {
    tree.close();
    return engine.close();
  });
  return tree;
}

test.each([
  ['short keys', SHORT_KEYS],
  ['short and long keys', [...SHORT_KEYS, ...LONG_KEYS].sort(compareBytes)],
])('with %s, skip(), count() and scanBackward() agree with a sorted array', async (_, keys) => {
  const tree = await createTree(keys);
  const bounds = [...SHORT_KEYS, ...LONG_KEYS];
  const indexOfKey = (key: Uint8Array | null) => key && keys.findIndex((each) => compareBytes(each, key) === 0);
  for (const [fromIndex, from] of [EMPTY, ...bounds].entries()) {
    for (const [toIndex, to] of [...bounds, null].entries()) {
      const keysInRange = keys.filter(
        (key) => compareBytes(from, key) <= 0 && (to === null || compareBytes(key, to) < 0),
      );
      const keysScannedBackward: Uint8Array[] = [];
      tree.scanBackward(from, to, (key) => keysScannedBackward.push(Uint8Array.from(key)) > 0);
      const indexesAfterSkip = [0, 1, 3].map((count) => indexOfKey(tree.skip(from, to, count)));
      expect(
        [tree.count(from, to), keysScannedBackward.map(indexOfKey), indexesAfterSkip],
        `bounds ${fromIndex} and ${toIndex}`,
      ).toEqual([
        keysInRange.length,
        keysInRange.toReversed().map(indexOfKey),
        [0, 1, 3].map((count) => indexOfKey(keysInRange[count] ?? null)),
      ]);
    }
  }
});
