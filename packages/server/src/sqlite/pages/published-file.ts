/**
 * An SQLite database in WAL mode. Polder writes pages into it directly ("publishes" them), while ordinary connections
 * read from it. A dedicated connection holds SQLite's write lock, so that other programs cannot change the file or
 * restart its WAL. The lock is released only briefly, for checkpoints.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, fstatSync, fsync, fsyncSync, openSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { promisify } from 'node:util';
import { assert, PolderError } from '@polder/core/internal';
import { classifyError, fatalSystemError } from '../../base/system-errors.ts';
import { readAt, writeAt } from '../../storage/disk/file-io.ts';
import { getSqliteCode, openDatabase, SQLITE } from '../sql/database.ts';
import {
  encodeFrames,
  encodeWalHeader,
  FRAME_HEADER_BYTES,
  frameOffset,
  IS_BIG_ENDIAN,
  type NumberedPage,
  SALTS_BYTES,
  type WalTail,
} from './format.ts';
import { type IndexHeader, WalIndex } from './wal-index.ts';

/** Reads consecutive pages into a new buffer. */
export type PageReader = (firstPageNumber: number, count: number) => Buffer;

export class PublishedFile {
  readonly pageSize: number;
  readonly #path: string;
  readonly #lockHolder: DatabaseSync;
  /** These descriptors stay open until `close`: closing one would drop this process's POSIX locks on its file. */
  readonly #files: { readonly database: number; readonly wal: number; readonly index: number };
  readonly #index: WalIndex;
  #header: IndexHeader;
  /** The end of the WAL, including uncommitted frames. */
  #tail: WalTail;
  #uncommittedPages: number[] = [];
  /** The newest committed frame of each page that is in the WAL. */
  #frameByPage = new Map<number, number>();
  #hasLock = true;
  #isClosed = false;
  /** Set if a sync or a write of the WAL index failed. The files' contents are then unknown, so all further writes throw. */
  #failure: PolderError | null = null;
  /** Whether another program has committed while the write lock was released for a checkpoint. */
  hasExternalCommit = false;

  /** Throws the errors of SQLite, such as SQLITE_BUSY if another program holds the write lock. */
  constructor(path: string) {
    this.#path = path;
    this.#lockHolder = openDatabase(path);
    const descriptors: number[] = [];
    try {
      this.#lockHolder.exec('pragma synchronous = normal; begin immediate');
      this.pageSize = Number(this.#lockHolder.prepare('pragma page_size').get()?.['page_size']);
      for (const suffix of ['', '-wal', '-shm']) descriptors.push(openSync(`${path}${suffix}`, 'r+'));
      const [database, wal, index] = descriptors as [number, number, number];
      this.#files = { database, wal, index };
      this.#index = new WalIndex(index);
      this.#header = this.#loadIndex();
    } catch (error) {
      this.#lockHolder.close();
      for (const file of descriptors) closeSync(file);
      throw error;
    }
    this.#tail = this.#header;
  }

  #loadIndex(): IndexHeader {
    const { header, pageNumbers } = this.#index.load();
    this.#frameByPage = new Map(pageNumbers.map((pageNumber, i) => [pageNumber, i + 1]));
    if (header.frameCount > 0) return header;
    return { ...header, pageCount: Math.ceil(fstatSync(this.#files.database).size / this.pageSize) };
  }

  get pageCount(): number {
    return this.#header.pageCount;
  }

  get walBytes(): number {
    return frameOffset(this.#header.frameCount + 1, this.pageSize);
  }

  get hasUncommittedFrames(): boolean {
    return this.#uncommittedPages.length > 0;
  }

  /** Reads committed pages. */
  readonly read: PageReader = (firstPage, count) => this.#read(this.#frameByPage, firstPage, count);

  /** Returns a reader of the current pages. It stays valid until the next `renewLock` or `restartWal`. */
  snapshot(): PageReader {
    const frames = new Map(this.#frameByPage);
    return (firstPage, count) => this.#read(frames, firstPage, count);
  }

  #read(frames: ReadonlyMap<number, number>, firstPage: number, count: number): Buffer {
    const { pageSize } = this;
    const pages = Buffer.allocUnsafeSlow(count * pageSize);
    if (count > 1 || !frames.has(firstPage)) readAt(this.#files.database, pages, (firstPage - 1) * pageSize);
    for (let i = 0; i < count; i++) {
      const frame = frames.get(firstPage + i);
      if (frame === undefined) continue;
      const page = pages.subarray(i * pageSize, (i + 1) * pageSize);
      readAt(this.#files.wal, page, frameOffset(frame, pageSize) + FRAME_HEADER_BYTES);
    }
    return pages;
  }

  /** Appends frames. Until `commit`, they are invisible to readers and to crash recovery. */
  append(pages: readonly NumberedPage[]): void {
    this.#writeFrames(pages, 0);
  }

  /** Appends `pages`, which must not be empty, and atomically makes all appended pages visible to readers. */
  commit(pages: readonly NumberedPage[], pageCount: number): void {
    // The index is extended first, because a failure after the commit frame could not be retried.
    this.#index.allocate(this.#tail.frameCount + pages.length);
    this.#writeFrames(pages, pageCount);
    const header = { ...this.#tail, pageCount, commitCount: (this.#header.commitCount + 1) >>> 0 };
    try {
      this.#index.append(this.#uncommittedPages, header, this.pageSize);
    } catch (error) {
      this.#fail(error);
    }
    for (const [i, pageNumber] of this.#uncommittedPages.entries()) {
      this.#frameByPage.set(pageNumber, this.#header.frameCount + i + 1);
    }
    this.#header = header;
    this.#uncommittedPages = [];
  }

  /** Discards the uncommitted frames, which later frames overwrite. */
  rollback(): void {
    this.#tail = this.#header;
    this.#uncommittedPages = [];
  }

  #writeFrames(pages: readonly NumberedPage[], pageCount: number): void {
    if (this.#failure !== null) throw this.#failure;
    this.checkWal();
    assert(this.#hasLock, 'frames are written only under the write lock');
    if (this.#tail.frameCount === 0) this.#writeWalHeader();
    const { bytes, tail } = encodeFrames(pages, pageCount, this.#tail);
    writeAt(this.#files.wal, bytes, frameOffset(this.#tail.frameCount + 1, this.pageSize));
    this.#tail = tail;
    for (const [pageNumber] of pages) this.#uncommittedPages.push(pageNumber);
  }

  #writeWalHeader(): void {
    const salts = randomBytes(SALTS_BYTES);
    const { bytes, checksum } = encodeWalHeader(this.pageSize, salts);
    writeAt(this.#files.wal, bytes, 0);
    // Without this fsync, recovery after a power loss could replay a prefix of the previous WAL over newer pages.
    try {
      fsyncSync(this.#files.wal);
    } catch (error) {
      this.#fail(error);
    }
    this.#tail = { frameCount: 0, salts, checksum, isBigEndian: IS_BIG_ENDIAN };
  }

  #fail(error: unknown): never {
    const { code, message } = fatalSystemError(`${this.#path} cannot be written`, error);
    // The cause is omitted, because callers would retry after a shortage.
    this.#failure = new PolderError(code, message);
    throw this.#failure;
  }

  /** Makes all commits durable. */
  async sync(): Promise<void> {
    if (this.#failure !== null) throw this.#failure;
    await promisify(fsync)(this.#files.wal);
    this.checkWal();
  }

  /**
   * Throws `WalRemoved` if the WAL was deleted or emptied, because later frames would not survive a restart. A second
   * SQLite library in this process does that: POSIX locks do not exclude their own process. It checkpoints first, so
   * the database is intact, and must not be discarded as damaged, least of all by every member at once.
   */
  checkWal(): void {
    if (this.#isClosed) return;
    const { nlink, size } = fstatSync(this.#files.wal);
    const isEmptied = size === 0 && this.#hasLock && this.#tail.frameCount > 0;
    if (nlink > 0 && !isEmptied) return;
    const problem = `${this.#path}-wal was deleted or emptied, probably by another SQLite library in this process, such as better-sqlite3`;
    const remedy = 'Restart this member. Open its database only with node:sqlite, or from another process';
    throw new PolderError('WalRemoved', `${problem}. ${remedy}.`);
  }

  /**
   * Reacquires the write lock if necessary, and returns whether this process holds it. Nothing may be written without
   * the lock.
   */
  ensureLock(): boolean {
    if (this.#hasLock) return true;
    try {
      this.#lockHolder.exec('begin immediate');
    } catch (error) {
      if (getSqliteCode(error) === SQLITE.busy) return false;
      throw error;
    }
    this.#hasLock = true;
    const header = this.#loadIndex();
    if (header.commitCount !== this.#header.commitCount) this.hasExternalCommit = true;
    this.#header = header;
    this.#tail = header;
    return true;
  }

  /**
   * Releases and reacquires the write lock to advance the lock holder's snapshot. An old snapshot would prevent another
   * connection's checkpoint from copying all frames.
   */
  renewLock(): void {
    this.#releaseLock();
    this.ensureLock();
  }

  /** Copies the remaining frames into the database file, and empties the WAL unless a reader still needs it. */
  restartWal(): void {
    if (this.#failure !== null) throw this.#failure;
    this.#releaseLock();
    try {
      this.#lockHolder.exec('pragma wal_checkpoint(truncate)');
    } catch (error) {
      if (classifyError(error) === 'failedSync') this.#fail(error);
      throw error;
    } finally {
      this.ensureLock();
    }
  }

  #releaseLock(): void {
    assert(!this.hasUncommittedFrames, 'B4: the write lock is held while the WAL has a partial batch');
    this.checkWal();
    // Commit rather than roll back: a rollback would adopt the newest index header but keep the connection's stale
    // cache.
    if (this.#hasLock) this.#lockHolder.exec('commit');
    this.#hasLock = false;
  }

  close(): void {
    this.#isClosed = true;
    this.#lockHolder.close();
    for (const file of Object.values(this.#files)) closeSync(file);
  }
}
