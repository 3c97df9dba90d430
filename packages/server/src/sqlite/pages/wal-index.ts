/**
 * Reads and extends the WAL index, the `-shm` file through which SQLite's connections find frames
 * (https://www.sqlite.org/walformat.html, section 2). The file uses native byte order. The caller must hold the write
 * lock.
 */
import { readAt, writeAt } from '../../storage/disk/file-io.ts';
import { IS_BIG_ENDIAN, SALTS_BYTES, WAL_VERSION, type WalTail, walChecksum } from './format.ts';

const HEADER_BYTES = 48;
/** The preamble holds two copies of the header, then the checkpoint and reader state. Only SQLite writes that state. */
const PREAMBLE_BYTES = 136;
const BLOCK_BYTES = 32_768;
const ENTRIES_PER_BLOCK = 4096;
/** The preamble takes the place of the first block's first entries. */
const PREAMBLE_ENTRIES = PREAMBLE_BYTES / 4;
const HASH_SLOTS = 8192;
const HASH_MULTIPLIER = 383;
/** The positions of the header's fields, in 32-bit words. */
const WORD_INDEX = {
  version: 0,
  commitCount: 2,
  frameCount: 4,
  pageCount: 5,
  frameChecksum: 6,
  salts: 8,
  checksum: 10,
};
const [IS_INITIALIZED_OFFSET, IS_BIG_ENDIAN_OFFSET, PAGE_SIZE_OFFSET] = [12, 13, 14];

export interface IndexHeader extends WalTail {
  /** Increases with each commit, so that readers invalidate their caches. */
  readonly commitCount: number;
  /** The database size in pages. Meaningless while the WAL has no frames. */
  readonly pageCount: number;
}

export class WalIndex {
  readonly #fd: number;
  /**
   * The current index block, to which the next frame is added. It holds an array with each frame's page number, and
   * then a hash table over those numbers.
   */
  readonly #block = new ArrayBuffer(BLOCK_BYTES);
  readonly #entries = new Uint32Array(this.#block, 0, ENTRIES_PER_BLOCK);
  readonly #slots = new Uint16Array(this.#block, ENTRIES_PER_BLOCK * 4, HASH_SLOTS);
  #blockNumber = 0;
  #nextEntry = PREAMBLE_ENTRIES;

  constructor(fd: number) {
    this.#fd = fd;
  }

  /** Returns the header and the page number of each committed frame. `append` continues after these frames. */
  load(): { header: IndexHeader; pageNumbers: number[] } {
    const header = this.#readHeader();
    const pageNumbers: number[] = [];
    for (let block = 0; pageNumbers.length < header.frameCount; block++) {
      const stored = new Uint32Array(ENTRIES_PER_BLOCK);
      // Skip the preamble. It contains SQLite's lock bytes, which Windows forbids reading while they are locked.
      const first = block === 0 ? PREAMBLE_ENTRIES : 0;
      readAt(this.#fd, Buffer.from(stored.buffer, first * 4), block * BLOCK_BYTES + first * 4);
      pageNumbers.push(...stored.subarray(first, first + header.frameCount - pageNumbers.length));
    }
    // Rebuilding the last block drops the entries that a crashed writer may have left after the last commit.
    this.#beginBlock(0);
    for (const pageNumber of pageNumbers) this.#insert(pageNumber);
    return { header, pageNumbers };
  }

  #readHeader(): IndexHeader {
    const words = new Uint32Array(HEADER_BYTES / 4);
    const bytes = readAt(this.#fd, Buffer.from(words.buffer), 0);
    const word = (index: number): number => words[index] ?? 0;
    return {
      commitCount: word(WORD_INDEX.commitCount),
      frameCount: word(WORD_INDEX.frameCount),
      pageCount: word(WORD_INDEX.pageCount),
      checksum: [word(WORD_INDEX.frameChecksum), word(WORD_INDEX.frameChecksum + 1)],
      salts: bytes.subarray(WORD_INDEX.salts * 4, WORD_INDEX.salts * 4 + SALTS_BYTES),
      isBigEndian: bytes[IS_BIG_ENDIAN_OFFSET] === 1,
    };
  }

  /** Writes the unused blocks that `frameCount` frames need, so that `append` needs no new disk space. */
  allocate(frameCount: number): void {
    const lastBlock = Math.floor((PREAMBLE_ENTRIES + frameCount - 1) / ENTRIES_PER_BLOCK);
    for (let block = this.#blockNumber + 1; block <= lastBlock; block++)
      writeAt(this.#fd, new Uint8Array(BLOCK_BYTES), block * BLOCK_BYTES);
  }

  /** Adds the frames of one commit. The header is written last, and makes the frames visible to readers. */
  append(pageNumbers: readonly number[], header: IndexHeader, pageSize: number): void {
    for (const pageNumber of pageNumbers) {
      this.#insert(pageNumber);
      if (this.#nextEntry === ENTRIES_PER_BLOCK) this.#writeBlock();
    }
    if (this.#nextEntry < ENTRIES_PER_BLOCK) this.#writeBlock();
    this.#writeHeader(header, pageSize);
  }

  #beginBlock(blockNumber: number): void {
    new Uint8Array(this.#block).fill(0);
    this.#blockNumber = blockNumber;
    this.#nextEntry = blockNumber === 0 ? PREAMBLE_ENTRIES : 0;
  }

  #insert(pageNumber: number): void {
    if (this.#nextEntry === ENTRIES_PER_BLOCK) this.#beginBlock(this.#blockNumber + 1);
    this.#entries[this.#nextEntry++] = pageNumber;
    let slot = Math.imul(pageNumber, HASH_MULTIPLIER) & (HASH_SLOTS - 1);
    while (this.#slots[slot] !== 0) slot = (slot + 1) & (HASH_SLOTS - 1);
    this.#slots[slot] = this.#nextEntry - (this.#blockNumber === 0 ? PREAMBLE_ENTRIES : 0);
  }

  #writeBlock(): void {
    const start = this.#blockNumber === 0 ? PREAMBLE_BYTES : 0;
    writeAt(this.#fd, new Uint8Array(this.#block, start), this.#blockNumber * BLOCK_BYTES + start);
  }

  #writeHeader(header: IndexHeader, pageSize: number): void {
    const words = new Uint32Array((2 * HEADER_BYTES) / 4);
    const bytes = new Uint8Array(words.buffer);
    words[WORD_INDEX.version] = WAL_VERSION;
    words[WORD_INDEX.commitCount] = header.commitCount;
    words[WORD_INDEX.frameCount] = header.frameCount;
    words[WORD_INDEX.pageCount] = header.pageCount;
    words.set(header.checksum, WORD_INDEX.frameChecksum);
    bytes.set(header.salts, WORD_INDEX.salts * 4);
    bytes[IS_INITIALIZED_OFFSET] = 1;
    bytes[IS_BIG_ENDIAN_OFFSET] = Number(header.isBigEndian);
    new Uint16Array(words.buffer, PAGE_SIZE_OFFSET, 1)[0] = pageSize === 65_536 ? 1 : pageSize;
    words.set(walChecksum(bytes.subarray(0, WORD_INDEX.checksum * 4), [0, 0], IS_BIG_ENDIAN), WORD_INDEX.checksum);
    // The header is stored twice. A reader retries if the two copies differ.
    bytes.copyWithin(HEADER_BYTES, 0, HEADER_BYTES);
    writeAt(this.#fd, bytes, 0);
  }
}
