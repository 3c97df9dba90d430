/**
 * Verifies the structure of an LMDB file with ordinary reads and bounds checks. LMDB trusts its pages, so a wrong offset or size
 * kills the process with a signal or a failed assertion. The layout is that of lmdb-js 3 on 64-bit little-endian machines (mdb.c).
 */

import { fstatSync, readSync } from 'node:fs';
import { endianness } from 'node:os';
import { compareBytes, PolderError } from '@polder/core/internal';
import { corruptStoreError } from '@polder/core/kv/internal';
import { classifyError, retryReadSync } from '../base/system-errors.ts';

const MAGIC = 0xbeefc0de;
const VERSION = 2;
const PAGE_SIZES = [4_096, 8_192, 16_384, 32_768, 65_536];
const META_PAGES = 2;
/** Field offsets of `MDB_page`, `MDB_meta`, `MDB_db`, `MDB_node` and `MDB_ovpage`. `bytes` is each struct's size. */
const PAGE = { number: 0, txn: 8, flags: 18, lower: 20, upper: 22, pages: 20, bytes: 24 } as const;
const META = { magic: 24, version: 28, mapSize: 40, free: 48, main: 96, lastPage: 144, txn: 152, bytes: 160 } as const;
const TABLE = { pad: 0, flags: 4, depth: 6, entries: 32, root: 40, bytes: 48 } as const;
const NODE = { flags: 4, keySize: 6, bytes: 8 } as const;
const OVERFLOW = { page: 0, txn: 8, pages: 16, bytes: 24 } as const;
const PAGE_TYPE = { branch: 1, leaf: 2, overflow: 4, meta: 8 } as const;
const NODE_TYPE = { inline: 0, overflow: 1, table: 2 } as const;
/** Mask of the table flags that affect how LMDB reads a table. The free list has only `INTEGER_KEYS` set. */
const TABLE_FLAGS_MASK = 0x7e;
const INTEGER_KEYS = 0x08;
const MAX_DEPTH = 32;
const MAX_KEY_BYTES = 4_026;
const MAX_MAP_BYTES = 2 ** 44;
/**
 * The file may be this much shorter than its last page number implies, because free pages at the end may never have
 * been written.
 */
const MAX_UNWRITTEN_BYTES = 2 ** 32;
const HAS_KNOWN_LAYOUT = endianness() === 'LE' && process.arch.includes('64');

type TableKind = 'main' | 'data' | 'free';

interface TableTraversal {
  readonly kind: TableKind;
  entryCount: number;
}

/** The key range of a page, [low, high). Null means unbounded. */
interface Bounds {
  readonly low: Buffer | null;
  readonly high: Buffer | null;
}

/**
 * Verifies the meta pages immediately, and returns an iterator over the pages of the newest transaction. Each step
 * verifies one page. If LMDB has the file open, a read transaction must pin those pages. Both this call and the
 * iterator may throw `CorruptStore`. This call may also throw `UnknownFormat`. With the scope
 * `catalog`, only the main table, which lists the other tables, is verified.
 */
export function verifyPages(path: string, fd: number, scope: 'catalog' | 'all'): Iterable<void> {
  return HAS_KNOWN_LAYOUT ? new PageVerifier(path, fd).steps(scope) : [];
}

class PageVerifier {
  readonly #path: string;
  readonly #fd: number;
  readonly #fileBytes: number;
  readonly #pageSize: number;
  readonly #meta: Buffer;
  readonly #lastPage: number;
  readonly #txnId: number;
  /** One bit for each page that a table uses. */
  readonly #usedPages: Uint8Array;
  /** One reusable page buffer per tree level. */
  readonly #buffers: Buffer[] = [];
  readonly #tableHeaders: Buffer[] = [];
  readonly #freeLists: Buffer[] = [];

  constructor(path: string, fd: number) {
    this.#path = path;
    this.#fd = fd;
    this.#fileBytes = fstatSync(fd).size;
    const firstMeta = this.#readMetaPage(0);
    this.#pageSize = firstMeta.readUInt32LE(META.free + TABLE.pad);
    this.#assertPageValid(PAGE_SIZES.includes(this.#pageSize) && this.#fileBytes >= META_PAGES * this.#pageSize, 0);
    this.#meta = this.#newestMeta(firstMeta, this.#readMetaPage(this.#pageSize));
    this.#lastPage = readU64(this.#meta, META.lastPage);
    this.#txnId = readU64(this.#meta, META.txn);
    this.#assertPageValid(
      this.#lastPage >= 1 && this.#lastPage * this.#pageSize <= this.#fileBytes + MAX_UNWRITTEN_BYTES,
      0,
    );
    this.#usedPages = new Uint8Array((this.#lastPage >>> 3) + 1);
  }

  *steps(scope: 'catalog' | 'all'): Generator<void> {
    yield* this.#verifyTable(this.#meta.subarray(META.main), 'main');
    if (scope === 'catalog') return;
    for (const table of this.#tableHeaders) yield* this.#verifyTable(table, 'data');
    yield* this.#verifyTable(this.#meta.subarray(META.free), 'free');
    for (const list of this.#freeLists) yield this.#checkFreeList(list);
  }

  #read(target: Buffer, position: number): void {
    try {
      retryReadSync(() => readSync(this.#fd, target, 0, target.length, position));
    } catch (error) {
      throw classifyError(error) === 'damage' ? corruptStoreError(this.#path, (error as Error).message, error) : error;
    }
  }

  #newestMeta(first: Buffer, second: Buffer): Buffer {
    const readVersion = (meta: Buffer): number => meta.readUInt16LE(META.version);
    if (hasMagic(first) && readVersion(first) !== VERSION && readVersion(first) === readVersion(second)) {
      throw new PolderError('UnknownFormat', `${this.#path} was written by another version of LMDB. Use that version.`);
    }
    for (const [page, meta] of [first, second].entries()) {
      const isMeta =
        hasMagic(meta) && meta.readUInt16LE(PAGE.flags) === PAGE_TYPE.meta && readVersion(meta) === VERSION;
      const hasValidSizes =
        meta.readUInt32LE(META.free) === this.#pageSize && readU64(meta, META.mapSize) <= MAX_MAP_BYTES;
      this.#assertPageValid(isMeta && hasValidSizes, page);
    }
    // Transactions alternate between the two meta pages.
    const [evenTxnId, oddTxnId] = [readU64(first, META.txn), readU64(second, META.txn)];
    this.#assertPageValid(
      evenTxnId % 2 === 0 && (Math.abs(evenTxnId - oddTxnId) === 1 || evenTxnId + oddTxnId === 0),
      0,
    );
    return oddTxnId > evenTxnId ? second : first;
  }

  *#verifyTable(table: Buffer, kind: TableKind): Generator<void> {
    const depth = table.readUInt16LE(TABLE.depth);
    const isEmpty = table.readBigInt64LE(TABLE.root) === -1n;
    // The free list's flags field also holds the flags of the whole file.
    const flags = table.readUInt16LE(TABLE.flags) & (kind === 'free' ? TABLE_FLAGS_MASK : 0xffff);
    const isValid = flags === (kind === 'free' ? INTEGER_KEYS : 0) && depth <= MAX_DEPTH && isEmpty === (depth === 0);
    if (!isValid) throw corruptStoreError(this.#path, 'the header of a table is invalid');
    const walk = { kind, entryCount: 0 };
    if (!isEmpty) yield* this.#verifyPage(readU64(table, TABLE.root), depth - 1, { low: null, high: null }, walk);
    if (walk.entryCount === readU64(table, TABLE.entries)) return;
    throw corruptStoreError(
      this.#path,
      `a table has ${walk.entryCount} entries instead of ${readU64(table, TABLE.entries)}`,
    );
  }

  *#verifyPage(pageNumber: number, height: number, bounds: Bounds, walk: TableTraversal): Generator<void> {
    this.#markPagesUsed(pageNumber, 1);
    const page = this.#buffers[height] ?? Buffer.alloc(this.#pageSize);
    this.#buffers[height] = page;
    this.#read(page, pageNumber * this.#pageSize);
    this.#checkHeader(page, pageNumber, height === 0 ? PAGE_TYPE.leaf : PAGE_TYPE.branch);
    const nodes = this.#readNodeOffsets(page, pageNumber, height === 0);
    // A branch's first key is implied by its parent.
    this.#assertPageValid(isOrdered(page, height === 0 ? nodes : nodes.slice(1), bounds, walk.kind), pageNumber);
    yield;
    for (const [i, node] of nodes.entries()) {
      if (height === 0) {
        this.#checkEntry(page, pageNumber, node, walk);
        continue;
      }
      const next = nodes[i + 1];
      const low = i === 0 ? bounds.low : readKey(page, node);
      const high = next === undefined ? bounds.high : readKey(page, next);
      yield* this.#verifyPage(page.readUIntLE(node, 6), height - 1, { low, high }, walk);
    }
  }

  /** Returns the offsets of a page's nodes, which must fill the page from `upper` to its end. */
  #readNodeOffsets(page: Buffer, pageNumber: number, isLeaf: boolean): number[] {
    const [lower, upper] = [page.readUInt16LE(PAGE.lower), page.readUInt16LE(PAGE.upper)];
    this.#assertPageValid(
      lower > 0 && lower % 2 === 0 && lower <= upper && PAGE.bytes + upper <= page.length,
      pageNumber,
    );
    const nodes: number[] = [];
    for (let offset = 0; offset < lower; offset += 2) nodes.push(PAGE.bytes + page.readUInt16LE(PAGE.bytes + offset));
    let end = PAGE.bytes + upper;
    for (const node of Uint32Array.from(nodes).sort()) {
      this.#assertPageValid(node === end && node + NODE.bytes <= page.length, pageNumber);
      const keyBytes = page.readUInt16LE(node + NODE.keySize);
      this.#assertPageValid(keyBytes <= MAX_KEY_BYTES, pageNumber);
      const isOverflow = page.readUInt16LE(node + NODE.flags) === NODE_TYPE.overflow;
      const dataBytes = isOverflow ? OVERFLOW.bytes : page.readUInt32LE(node);
      const bytes = NODE.bytes + keyBytes + (isLeaf ? dataBytes : 0);
      end += bytes + (bytes % 2);
    }
    this.#assertPageValid(end === page.length, pageNumber);
    return nodes;
  }

  #checkEntry(page: Buffer, pageNumber: number, node: number, walk: TableTraversal): void {
    walk.entryCount++;
    const type = page.readUInt16LE(node + NODE.flags);
    if (type === NODE_TYPE.inline && walk.kind !== 'free') return;
    const size = page.readUInt32LE(node);
    const dataOffset = node + NODE.bytes + page.readUInt16LE(node + NODE.keySize);
    if (type === NODE_TYPE.inline) {
      this.#freeLists.push(Buffer.from(page.subarray(dataOffset, dataOffset + size)));
    } else if (type === NODE_TYPE.table) {
      this.#assertPageValid(walk.kind === 'main' && size === TABLE.bytes, pageNumber);
      this.#tableHeaders.push(Buffer.from(page.subarray(dataOffset, dataOffset + size)));
    } else {
      this.#assertPageValid(
        type === NODE_TYPE.overflow && readU64(page, dataOffset + OVERFLOW.txn) <= this.#txnId,
        pageNumber,
      );
      this.#checkOverflow(
        readU64(page, dataOffset + OVERFLOW.page),
        readU64(page, dataOffset + OVERFLOW.pages),
        size,
        walk.kind,
      );
    }
  }

  #checkOverflow(pageNumber: number, pageCount: number, size: number, kind: TableKind): void {
    this.#assertPageValid(PAGE.bytes + size <= pageCount * this.#pageSize, pageNumber);
    this.#markPagesUsed(pageNumber, pageCount);
    const bytes = Buffer.allocUnsafe(PAGE.bytes + (kind === 'free' ? size : 0));
    this.#read(bytes, pageNumber * this.#pageSize);
    this.#checkHeader(bytes, pageNumber, PAGE_TYPE.overflow);
    this.#assertPageValid(bytes.readUInt32LE(PAGE.pages) === pageCount, pageNumber);
    if (kind === 'free') this.#freeLists.push(bytes.subarray(PAGE.bytes));
  }

  /**
   * Checks a page header, including its transaction id. If that id were in the future, LMDB would modify the page in
   * place, and crash because the memory map is read-only.
   */
  #checkHeader(page: Buffer, pageNumber: number, type: number): void {
    const isValid = readU64(page, PAGE.number) === pageNumber && page.readUInt16LE(PAGE.flags) === type;
    this.#assertPageValid(isValid && readU64(page, PAGE.txn) <= this.#txnId, pageNumber);
  }

  /**
   * A free list is its length followed by page numbers. Zeros are padding, and -n means that the next number starts a
   * run of n pages.
   */
  #checkFreeList(list: Buffer): void {
    const invalidListError = (): Error => corruptStoreError(this.#path, 'its list of free pages is invalid');
    if (list.length < 8 || 8 * (readU64(list, 0) + 1) > list.length) throw invalidListError();
    let runLength = 1;
    for (let i = 1, length = readU64(list, 0); i <= length; i++) {
      const entry = Number(list.readBigInt64LE(8 * i));
      if (entry > 0 && (entry < META_PAGES || entry + runLength - 1 > this.#lastPage)) throw invalidListError();
      for (let page = entry; entry > 0 && page < entry + runLength; page++)
        if (this.#isUsed(page)) throw invalidListError();
      runLength = entry < 0 ? -entry : 1;
    }
  }

  #markPagesUsed(firstPage: number, pageCount: number): void {
    const end = firstPage + pageCount;
    this.#assertPageValid(firstPage >= META_PAGES && end - 1 <= this.#lastPage, firstPage);
    if (end * this.#pageSize > this.#fileBytes)
      throw corruptStoreError(this.#path, `the file ends before page ${end - 1}`);
    for (let page = firstPage; page < end; page++) {
      this.#assertPageValid(!this.#isUsed(page), page);
      this.#usedPages[page >>> 3] = (this.#usedPages[page >>> 3] as number) | (1 << (page & 7));
    }
  }

  #isUsed(page: number): boolean {
    return ((this.#usedPages[page >>> 3] as number) & (1 << (page & 7))) !== 0;
  }

  /** Bytes beyond the end of the file read as zeros. */
  #readMetaPage(position: number): Buffer {
    const bytes = Buffer.alloc(META.bytes);
    this.#read(bytes, position);
    return bytes;
  }

  #assertPageValid(isValid: boolean, page: number): void {
    if (!isValid) throw corruptStoreError(this.#path, `page ${page} is invalid`);
  }
}

function hasMagic(meta: Buffer): boolean {
  return meta.readUInt32LE(META.magic) === MAGIC;
}

function readU64(bytes: Buffer, offset: number): number {
  return bytes.readUInt32LE(offset) + bytes.readUInt32LE(offset + 4) * 2 ** 32;
}

function readKey(page: Buffer, node: number): Buffer {
  return page.subarray(node + NODE.bytes, node + NODE.bytes + page.readUInt16LE(node + NODE.keySize));
}

function isOrdered(page: Buffer, nodes: readonly number[], { low, high }: Bounds, kind: TableKind): boolean {
  const compare = (a: Buffer, b: Buffer): number =>
    kind === 'free' ? readU64(a, 0) - readU64(b, 0) : compareBytes(a, b);
  let previous = low;
  for (const [i, node] of nodes.entries()) {
    const key = readKey(page, node);
    if (kind === 'free' ? key.length !== 8 : key.length === 0) return false;
    const order = previous === null ? -1 : compare(previous, key);
    if (order > 0 || (order === 0 && i > 0)) return false;
    previous = key;
  }
  return nodes.length === 0 || previous === null || high === null || compare(previous, high) < 0;
}
