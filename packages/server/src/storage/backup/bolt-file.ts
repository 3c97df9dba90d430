/**
 * Writes a database file for bbolt, etcd's storage engine, from items sorted by key (bbolt: page.go, db.go):
 *
 * - pages 0 and 1: meta pages with the root and a checksum
 * - page 2: the list of free pages, which is empty
 * - remaining pages: one B+ tree (leaf and branch pages) per bucket, then a root leaf that lists the buckets
 *
 * A page begins with its id (8 bytes), flags (2), number of items (2) and number of overflow pages (4). All numbers
 * are little-endian.
 */
import { assert } from '@polder/core/internal';

const PAGE_BYTES = 4096;
const PAGE_HEADER_BYTES = 16;
/** Size of each item's header. The headers precede all keys and values of a page. */
const ITEM_HEADER_BYTES = 16;
const BRANCH = 0x01;
const LEAF = 0x02;
const META = 0x04;
const FREE_LIST = 0x10;
const BUCKET_FLAG = 1;
const MAGIC = 0xed0cdaed;
const VERSION = 2;
const FIRST_DATA_PAGE = 3;

export interface BoltItem {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A branch's entry for one child page. */
interface BranchEntry {
  readonly key: Uint8Array;
  readonly page: number;
}

export class BoltFile {
  readonly #writeAt: (bytes: Uint8Array, offset: number) => void;
  readonly #buckets: BoltItem[] = [];
  #nextPage = FIRST_DATA_PAGE;

  constructor(writeAt: (bytes: Uint8Array, offset: number) => void) {
    this.#writeAt = writeAt;
  }

  /** Adds a bucket. Buckets, and the keys within a bucket, must be added in ascending order. */
  addBucket(name: string, items: Iterable<BoltItem>): void {
    const value = Buffer.alloc(ITEM_HEADER_BYTES);
    value.writeBigUInt64LE(BigInt(this.#writeTree(items, 0)));
    this.#buckets.push({ key: Buffer.from(name), value });
  }

  /** Finishes the file, and returns its size. */
  finish(): number {
    const root = this.#writeTree(this.#buckets, BUCKET_FLAG);
    this.#writePage(FREE_LIST, 2, Buffer.alloc(0), 0);
    for (const id of [0, 1]) this.#writePage(META, id, encodeMeta(root, this.#nextPage, id), 0);
    return this.#nextPage * PAGE_BYTES;
  }

  /** Writes a B+ tree, and returns its root page. */
  #writeTree(items: Iterable<BoltItem>, flags: number): number {
    let level: BranchEntry[] = [];
    for (const leaf of packIntoPages(items, ({ key, value }) => key.length + value.length)) {
      level.push({ key: leaf[0]?.key ?? Buffer.alloc(0), page: this.#writeLeaf(leaf, flags) });
    }
    while (level.length > 1) {
      const branches = rebalanceLastBranch([...packIntoPages(level, ({ key }) => key.length)]);
      level = branches.map((branch) => ({ key: branch[0]?.key ?? Buffer.alloc(0), page: this.#writeBranch(branch) }));
    }
    return level[0]?.page ?? this.#writeLeaf([], flags);
  }

  #writeLeaf(items: readonly BoltItem[], flags: number): number {
    const itemHeaders = Buffer.alloc(items.length * ITEM_HEADER_BYTES);
    let position = itemHeaders.length;
    items.forEach(({ key, value }, i) => {
      const offset = i * ITEM_HEADER_BYTES;
      for (const [fieldIndex, fieldValue] of [flags, position - offset, key.length, value.length].entries()) {
        itemHeaders.writeUInt32LE(fieldValue, offset + 4 * fieldIndex);
      }
      position += key.length + value.length;
    });
    const body = Buffer.concat([itemHeaders, ...items.flatMap(({ key, value }) => [key, value])]);
    return this.#appendPage(LEAF, body, items.length);
  }

  #writeBranch(children: readonly BranchEntry[]): number {
    const itemHeaders = Buffer.alloc(children.length * ITEM_HEADER_BYTES);
    let position = itemHeaders.length;
    children.forEach(({ key, page }, i) => {
      const offset = i * ITEM_HEADER_BYTES;
      itemHeaders.writeUInt32LE(position - offset, offset);
      itemHeaders.writeUInt32LE(key.length, offset + 4);
      itemHeaders.writeBigUInt64LE(BigInt(page), offset + 8);
      position += key.length;
    });
    return this.#appendPage(BRANCH, Buffer.concat([itemHeaders, ...children.map(({ key }) => key)]), children.length);
  }

  #appendPage(flags: number, body: Uint8Array, count: number): number {
    const id = this.#nextPage;
    this.#nextPage += this.#writePage(flags, id, body, count);
    return id;
  }

  /** Writes a page with any overflow pages, and returns the number of pages written. */
  #writePage(flags: number, id: number, body: Uint8Array, count: number): number {
    assert(count <= 0xffff, 'the item count of a page fits in two bytes');
    const pageCount = Math.ceil((PAGE_HEADER_BYTES + body.length) / PAGE_BYTES);
    const bytes = Buffer.alloc(pageCount * PAGE_BYTES);
    bytes.writeBigUInt64LE(BigInt(id));
    bytes.writeUInt16LE(flags, 8);
    bytes.writeUInt16LE(count, 10);
    bytes.writeUInt32LE(pageCount - 1, 12);
    bytes.set(body, PAGE_HEADER_BYTES);
    this.#writeAt(bytes, id * PAGE_BYTES);
    return pageCount;
  }
}

/** Puts as many items on a page as fit. An item larger than a page is stored alone, with overflow pages. */
function* packIntoPages<Item>(items: Iterable<Item>, sizeOf: (item: Item) => number): Generator<Item[], void, void> {
  let page: Item[] = [];
  let bytes = PAGE_HEADER_BYTES;
  for (const item of items) {
    const size = ITEM_HEADER_BYTES + sizeOf(item);
    if (page.length > 0 && bytes + size > PAGE_BYTES) {
      yield page;
      page = [];
      bytes = PAGE_HEADER_BYTES;
    }
    page.push(item);
    bytes += size;
  }
  if (page.length > 0) yield page;
}

/** Rebalances the last two branches so that each has at least two children, as bbolt requires. */
function rebalanceLastBranch(branches: BranchEntry[][]): BranchEntry[][] {
  const [secondLast, last] = branches.slice(-2);
  const movedChild = last?.length === 1 ? secondLast?.pop() : undefined;
  if (movedChild !== undefined) last?.unshift(movedChild);
  return branches;
}

function encodeMeta(root: number, pageCount: number, transactionId: number): Uint8Array {
  const meta = Buffer.alloc(64);
  for (const [field, value] of [MAGIC, VERSION, PAGE_BYTES, 0].entries()) meta.writeUInt32LE(value, 4 * field);
  const uint64Fields = [root, 0, 2, pageCount, transactionId];
  for (const [field, value] of uint64Fields.entries()) meta.writeBigUInt64LE(BigInt(value), 16 + 8 * field);
  meta.writeBigUInt64LE(fnv64a(meta.subarray(0, 56)), 56);
  return meta;
}

function fnv64a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
