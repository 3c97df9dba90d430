/**
 * Tails the shadow database's WAL to find SQLite's commits. The shadow is the private copy on which transactions run.
 */
import { closeSync, openSync } from 'node:fs';
import { readAt } from '../../storage/disk/file-io.ts';
import {
  FRAME_HEADER_BYTES,
  FRAME_PAGE_COUNT_OFFSET,
  FRAME_SALTS_OFFSET,
  frameOffset,
  SALTS_BYTES,
  WAL_SALTS_OFFSET,
} from './format.ts';

export class ShadowWal {
  readonly #fd: number;
  readonly #pageSize: number;
  readonly #frameHeader = Buffer.alloc(FRAME_HEADER_BYTES);
  /** The frame number of the newest commit that `readNewCommits` has seen. */
  #frameCount = 0;
  #salts: Buffer = Buffer.alloc(SALTS_BYTES);
  /** The newest frame of each page that has not been checkpointed into the database file. */
  readonly frameByPage = new Map<number, number>();
  /** Size of the database after the newest commit. */
  pageCount: number;
  /**
   * Whether the newest commit is followed by frames of a rolled-back transaction. Each call to `readNewCommits` scans
   * those frames again, until SQLite overwrites them.
   */
  hasRolledBackFrames = false;

  constructor(path: string, pageSize: number, pageCount: number) {
    this.#fd = openSync(path, 'r');
    this.#pageSize = pageSize;
    this.pageCount = pageCount;
  }

  get frameCount(): number {
    return this.#frameCount;
  }

  get committedBytes(): number {
    return frameOffset(this.#frameCount + 1, this.#pageSize);
  }

  /**
   * Reads the commits since the last call. `onPage` is called for each of their frames, before the frame is added to
   * `frameByPage`. Returns whether there was a commit.
   */
  readNewCommits(onPage: (pageNumber: number) => void): boolean {
    const salts = readAt(this.#fd, Buffer.alloc(SALTS_BYTES), WAL_SALTS_OFFSET);
    // The first write after a checkpoint restarts the WAL with new salts.
    if (!salts.equals(this.#salts)) this.#frameCount = 0;
    this.#salts = salts;
    const knownFrameCount = this.#frameCount;
    let uncommittedPages: number[] = [];
    for (let frame = this.#frameCount + 1; ; frame++) {
      const header = readAt(this.#fd, this.#frameHeader, frameOffset(frame, this.#pageSize));
      const pageNumber = header.readUInt32BE(0);
      if (pageNumber === 0 || salts.compare(header, FRAME_SALTS_OFFSET, FRAME_SALTS_OFFSET + SALTS_BYTES) !== 0) break;
      uncommittedPages.push(pageNumber);
      const pageCount = header.readUInt32BE(FRAME_PAGE_COUNT_OFFSET);
      if (pageCount === 0) continue;
      for (const committedPage of uncommittedPages) {
        onPage(committedPage);
        this.frameByPage.set(committedPage, ++this.#frameCount);
      }
      uncommittedPages = [];
      this.pageCount = pageCount;
    }
    this.hasRolledBackFrames = uncommittedPages.length > 0;
    return this.#frameCount > knownFrameCount;
  }

  /** Returns the page's content from its newest committed frame, or null if the page is not in the WAL. */
  readPage(pageNumber: number): Buffer | null {
    const frame = this.frameByPage.get(pageNumber);
    if (frame === undefined) return null;
    const position = frameOffset(frame, this.#pageSize) + FRAME_HEADER_BYTES;
    return readAt(this.#fd, Buffer.allocUnsafeSlow(this.#pageSize), position);
  }

  close(): void {
    closeSync(this.#fd);
  }
}
