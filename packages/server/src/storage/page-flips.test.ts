/** Corrupts LMDB pages after the store has opened, so that the startup check cannot catch the damage. */
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { defined, encodeVersionUpgrade, utf8 } from '@polder/core/internal';
import { CHECKSUM_RULES } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { TestStore } from '../../test/storage/test-store.ts';

const CORRUPT_STORE = expect.objectContaining({ code: 'CorruptStore' });
const PAGE_BYTES = 4_096;
/** Offsets of three page fields: the flags, the node count (times two), and the array of node offsets. */
const [FLAGS_OFFSET, COUNT_OFFSET, NODES_OFFSET] = [18, 20, 24];
const [BRANCH, LEAF] = [1, 2];
const makeKey = (n: number): string => `inv/${String(n).padStart(6, '0')}`;

interface Page {
  readonly pageNumber: number;
  readonly offset: number;
  readonly flags: number;
  /** In a branch page, each node begins with its child's page number. */
  readonly nodes: readonly { readonly offset: number; readonly key: string }[];
}

/** Parses all pages, both live and free. */
function parsePages(file: Buffer): Page[] {
  return Array.from({ length: file.length / PAGE_BYTES }, (_, pageNumber) => {
    const offset = pageNumber * PAGE_BYTES;
    const flags = file.readUInt16LE(offset + FLAGS_OFFSET);
    const length = flags === BRANCH || flags === LEAF ? file.readUInt16LE(offset + COUNT_OFFSET) / 2 : 0;
    const nodes = Array.from({ length }, (_, i) => {
      const node = offset + NODES_OFFSET + file.readUInt16LE(offset + NODES_OFFSET + 2 * i);
      return { offset: node, key: file.toString('latin1', node + 8, node + 8 + file.readUInt16LE(node + 6)) };
    });
    return { pageNumber, offset, flags, nodes };
  });
}

/**
 * Fills a store, then updates one key in a second transaction. The file then has an old and a new copy of that key's
 * leaf page.
 */
async function openFilledStore() {
  const path = join(temporaryDirectory(), 'store-0-0');
  const store = await TestStore.open(path);
  store.apply(encodeVersionUpgrade(CHECKSUM_RULES));
  for (let n = 0; n < 400; n++) store.apply({ type: 'put', key: utf8(makeKey(n)), value: new Uint8Array(200) });
  await store.checkpoint();
  store.apply({ type: 'put', key: utf8(makeKey(200)), value: utf8('balance-2') });
  await store.checkpoint();
  const file = readFileSync(path);
  const pages = parsePages(file);
  const copies = pages.filter(({ flags, nodes }) => flags === LEAF && nodes.some(({ key }) => key === makeKey(200)));
  const isLive = ({ offset }: Page): boolean => file.subarray(offset, offset + PAGE_BYTES).includes('balance-2');
  const leaf = defined(copies.find(isLive), 'the file has the new leaf');
  const oldLeaf = defined(
    copies.find((page) => !isLive(page)),
    'the file has the old leaf',
  );
  const pointsToLeaf = ({ offset }: { offset: number }): boolean => file.readUInt32LE(offset) === leaf.pageNumber;
  const branch = defined(
    pages.find(({ flags, nodes }) => flags === BRANCH && nodes.some(pointsToLeaf)),
    'the leaf has a parent',
  );
  const write = (offset: number, bytes: Uint8Array): void => {
    const descriptor = openSync(path, 'r+');
    writeSync(descriptor, bytes, 0, bytes.length, offset);
    closeSync(descriptor);
  };
  return {
    store,
    leaf,
    oldLeaf,
    branch,
    /** Hides the page's last nodes by clearing the lowest set bit of its node count. At least one node remains. */
    hideNodes: ({ offset, nodes }: Page) =>
      write(offset + COUNT_OFFSET, Uint8Array.of(2 * (nodes.length & (nodes.length - 1) || 1))),
    repointBranch: (pageNumber: number) =>
      write(
        defined(branch.nodes.find(pointsToLeaf), 'the branch points to the leaf').offset,
        Uint8Array.of(pageNumber),
      ),
  };
}

type FilledStore = Awaited<ReturnType<typeof openFilledStore>>;

/** Each function damages the file and returns an affected key. */
const CORRUPTIONS: Record<string, (filledStore: FilledStore) => string> = {
  'a leaf has lost entries': ({ leaf, hideNodes }) => {
    hideNodes(leaf);
    return leaf.nodes.at(-1)?.key ?? '';
  },
  'a branch has lost children': ({ branch, hideNodes }) => {
    hideNodes(branch);
    return makeKey(399);
  },
  'a branch points to another leaf': ({ oldLeaf, repointBranch }) => {
    repointBranch(oldLeaf.pageNumber - 2);
    return makeKey(200);
  },
  'a branch points to an older copy of its leaf': ({ oldLeaf, repointBranch }) => {
    repointBranch(oldLeaf.pageNumber);
    return makeKey(200);
  },
};

test.each(Object.entries(CORRUPTIONS))('reads, writes, snapshots and the scrub fail if %s (T10)', async (_, damage) => {
  const filledStore = await openFilledStore();
  const { store } = filledStore;
  const { machine, checksummedEngine } = store.store;
  const key = utf8(damage(filledStore));
  const keyIsAbsent = { key, target: 'create', result: 'equal', createRevision: 0 } as const;
  const snapshot = machine.openSnapshot();
  expect(() => machine.query({ type: 'range', key })).toThrow(CORRUPT_STORE);
  const rangeEnd = Uint8Array.of(...key, 0xff);
  expect(() => machine.query({ type: 'range', key, rangeEnd })).toThrow(CORRUPT_STORE);
  expect(() => machine.query({ type: 'range', key, rangeEnd, countOnly: true })).toThrow(CORRUPT_STORE);
  expect(() => store.apply({ type: 'txn', compare: [{ ...keyIsAbsent, rangeEnd }], success: [], failure: [] })).toThrow(
    CORRUPT_STORE,
  );
  expect(() => snapshot.rest()).toThrow(CORRUPT_STORE);
  expect(() => store.scrub()).toThrow(CORRUPT_STORE);
  expect(() => [...checksummedEngine.verifyAll(10_000)]).toThrow(CORRUPT_STORE);
  expect(() => store.apply({ type: 'txn', compare: [keyIsAbsent], success: [], failure: [] })).toThrow(CORRUPT_STORE);
  snapshot.close();
  await store.close();
});
