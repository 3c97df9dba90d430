/** The parts of SQLite's file format that Polder reads and writes (https://www.sqlite.org/fileformat2.html). */
import { endianness } from 'node:os';

export const DEFAULT_PAGE_SIZE = 4096;
const DATABASE_HEADER_BYTES = 100;
export const WAL_HEADER_BYTES = 32;
export const FRAME_HEADER_BYTES = 24;
export const SALTS_BYTES = 8;
/** Offsets in the header of the write-ahead log (WAL). */
export const WAL_PAGE_SIZE_OFFSET = 8;
export const WAL_SALTS_OFFSET = 16;
/** Offsets in the header of a frame, which starts with the page number. Only a commit frame has a page count. */
export const FRAME_PAGE_COUNT_OFFSET = 4;
export const FRAME_SALTS_OFFSET = 8;
export const WAL_VERSION = 3_007_000;
export const IS_BIG_ENDIAN = endianness() === 'BE';

const WAL_MAGIC = 0x377f0682;
const LOCK_BYTE_OFFSET = 2 ** 30;

export type WalChecksum = readonly [number, number];

/** Returns the number of the lock-byte page. SQLite never uses this page, and Windows forbids writing to it. */
export function lockPageNumber(pageSize: number): number {
  return LOCK_BYTE_OFFSET / pageSize + 1;
}

/**
 * Returns an empty database in WAL mode. Built by hand, because SQLite would write its own version into the header, and
 * all members must start with identical bytes.
 */
export function createEmptyDatabase(): Buffer {
  const page = Buffer.alloc(DEFAULT_PAGE_SIZE);
  page.write('SQLite format 3\0', 'latin1');
  page.writeUInt16BE(DEFAULT_PAGE_SIZE, 16);
  // Write and read version (WAL), reserved bytes per page, and the three fixed payload fractions.
  page.set([2, 2, 0, 64, 32, 32], 18);
  const [changeCounterOffset, pageCountOffset, versionValidForOffset] = [24, 28, 92];
  for (const offset of [changeCounterOffset, pageCountOffset, versionValidForOffset]) page.writeUInt32BE(1, offset);
  // The schema table: an empty leaf whose cell content area starts at the end of the page.
  page[DATABASE_HEADER_BYTES] = 0x0d;
  page.writeUInt16BE(DEFAULT_PAGE_SIZE, DATABASE_HEADER_BYTES + 5);
  return page;
}

/** Returns the byte offset of a frame in the WAL. Frames are numbered from 1. */
export function frameOffset(frame: number, pageSize: number): number {
  return WAL_HEADER_BYTES + (frame - 1) * (FRAME_HEADER_BYTES + pageSize);
}

/** Continues the checksum that chains the WAL's header and all its frames (section 4.2). */
export function walChecksum(bytes: Uint8Array, previous: WalChecksum, isBigEndian: boolean): WalChecksum {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const isLittleEndian = !isBigEndian;
  let first = previous[0] | 0;
  let second = previous[1] | 0;
  for (let offset = 0; offset < bytes.length; offset += 8) {
    first = (first + view.getInt32(offset, isLittleEndian) + second) | 0;
    second = (second + view.getInt32(offset + 4, isLittleEndian) + first) | 0;
  }
  return [first >>> 0, second >>> 0];
}

/** Returns the header of a WAL with checksums in this machine's byte order. */
export function encodeWalHeader(pageSize: number, salts: Uint8Array): { bytes: Buffer; checksum: WalChecksum } {
  const bytes = Buffer.alloc(WAL_HEADER_BYTES);
  bytes.writeUInt32BE(WAL_MAGIC + Number(IS_BIG_ENDIAN), 0);
  bytes.writeUInt32BE(WAL_VERSION, 4);
  bytes.writeUInt32BE(pageSize, WAL_PAGE_SIZE_OFFSET);
  bytes.set(salts, WAL_SALTS_OFFSET);
  const checksum = walChecksum(bytes.subarray(0, 24), [0, 0], IS_BIG_ENDIAN);
  bytes.writeUInt32BE(checksum[0], 24);
  bytes.writeUInt32BE(checksum[1], 28);
  return { bytes, checksum };
}

/** The end of a WAL, from which the next frame continues. */
export interface WalTail {
  readonly frameCount: number;
  readonly salts: Uint8Array;
  readonly checksum: WalChecksum;
  readonly isBigEndian: boolean;
}

export type NumberedPage = readonly [pageNumber: number, page: Uint8Array];

/** Encodes the frames that follow `tail`. The last frame is a commit frame unless `pageCount` is 0. */
export function encodeFrames(
  pages: readonly NumberedPage[],
  pageCount: number,
  tail: WalTail,
): { bytes: Buffer; tail: WalTail } {
  const frameBytes = FRAME_HEADER_BYTES + (pages[0]?.[1].length ?? 0);
  const bytes = Buffer.allocUnsafe(pages.length * frameBytes);
  let { checksum } = tail;
  for (const [index, [pageNumber, page]] of pages.entries()) {
    const offset = index * frameBytes;
    bytes.writeUInt32BE(pageNumber, offset);
    bytes.writeUInt32BE(index === pages.length - 1 ? pageCount : 0, offset + FRAME_PAGE_COUNT_OFFSET);
    bytes.set(tail.salts, offset + FRAME_SALTS_OFFSET);
    checksum = walChecksum(bytes.subarray(offset, offset + FRAME_SALTS_OFFSET), checksum, tail.isBigEndian);
    checksum = walChecksum(page, checksum, tail.isBigEndian);
    bytes.writeUInt32BE(checksum[0], offset + 16);
    bytes.writeUInt32BE(checksum[1], offset + 20);
    bytes.set(page, offset + FRAME_HEADER_BYTES);
  }
  return { bytes, tail: { ...tail, frameCount: tail.frameCount + pages.length, checksum } };
}
