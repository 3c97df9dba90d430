/**
 * This member's copy of the replicated pages. It verifies each page that it reads. Recent commits stay in memory until
 * they are published (written to the WAL for SQLite's readers), so that a hot page is written only once.
 *
 * Life cycle: stage … (spill) … stage ──► commit ──► publish ──► sync
 */
import { assert, PolderError } from '@polder/core/internal';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { classifyError } from '../../base/system-errors.ts';
import { sleep } from '../../base/waiting.ts';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import { getSqliteCode, isCorruption, SQLITE } from '../sql/database.ts';
import { lockPageNumber, type NumberedPage } from './format.ts';
import { checksumPage, PageChecksums } from './page-checksums.ts';
import { type PageReader, PublishedFile } from './published-file.ts';

/** The size of a slice: the range of pages that a scan reads before it yields to the event loop. */
const SLICE_BYTES = 1024 * 1024;
const MAX_UNPUBLISHED_BYTES = 8 * 1024 * 1024;
const CHECKPOINT_WAL_BYTES = 16 * 1024 * 1024;
const LOCK_TIMEOUT_MS = 30_000;
const LOCK_RETRY_MS = 100;

/** A consistent view of the pages. Checkpoints are deferred until it is closed. */
export interface ReplicaSnapshot {
  slices(): Iterable<Buffer>;
  close(): void;
}

export class Replica {
  readonly path: string;
  readonly checksums = new PageChecksums();
  readonly #file: PublishedFile;
  readonly #onDamage: (error: PolderError) => void;
  readonly #unpublishedPages = new Map<number, Uint8Array>();
  #hasUnpublishedCommit = false;
  readonly #stagedPages = new Map<number, Uint8Array>();
  /** Checksums of all staged pages, including spilled ones. */
  readonly #stagedChecksums = new Map<number, number>();
  #openSnapshotCount = 0;
  #isClosed = false;

  private constructor(path: string, file: PublishedFile, onDamage: (error: PolderError) => void) {
    this.path = path;
    this.#file = file;
    this.#onDamage = onDamage;
  }

  /** Reads the whole file to compute its checksums. Throws `CorruptStore` or `DatabaseLocked`. */
  static async open(path: string, onDamage: (error: PolderError) => void = () => undefined): Promise<Replica> {
    const replica = new Replica(path, await openPublishedFile(path), onDamage);
    try {
      await replica.#computeChecksums();
      return replica;
    } catch (error) {
      replica.close();
      throw error;
    }
  }

  async #computeChecksums(): Promise<void> {
    const { pageCount } = this.#file;
    for (let firstPage = 1; firstPage <= pageCount; firstPage += this.pagesPerSlice) {
      if (firstPage > 1) await yieldToEventLoop();
      const count = Math.min(this.pagesPerSlice, pageCount - firstPage + 1);
      const pages = this.#splitIntoPages(firstPage, this.#file.read(firstPage, count));
      const checksums = new Map(pages.map(([pageNumber, page]) => [pageNumber, checksumPage(pageNumber, page)]));
      this.checksums.update(checksums, firstPage + count - 1);
    }
  }

  get pageSize(): number {
    return this.#file.pageSize;
  }

  get pageCount(): number {
    return this.checksums.pageCount;
  }

  /** Number of pages that a scan should handle at a time. */
  get pagesPerSlice(): number {
    return SLICE_BYTES / this.pageSize;
  }

  /** Returns a committed page, or zeros beyond the end. The caller must not change it. Throws `CorruptStore`. */
  readPage(pageNumber: number): Uint8Array {
    if (pageNumber > this.pageCount) return new Uint8Array(this.pageSize);
    // If a commit could not be published, its spilled pages are not readable yet.
    if (this.#file.hasUncommittedFrames) this.publish();
    return this.#unpublishedPages.get(pageNumber) ?? this.#readVerified(this.#file.read, this.checksums, pageNumber, 1);
  }

  /** Publishes pending commits, and returns the slice of pages that starts at `firstPage`. Throws `CorruptStore`. */
  readSlice(firstPage: number): NumberedPage[] {
    this.publish();
    const count = Math.max(0, Math.min(this.pagesPerSlice, this.pageCount - firstPage + 1));
    return this.#splitIntoPages(firstPage, this.#readVerified(this.#file.read, this.checksums, firstPage, count));
  }

  /** Verifies all pages. `onSlice` may throw to abort. Throws `CorruptStore`. */
  async verify(onSlice: () => void): Promise<void> {
    for (let firstPage = 1; firstPage <= this.pageCount; firstPage += this.pagesPerSlice) {
      onSlice();
      this.readSlice(firstPage);
      await yieldToEventLoop();
    }
  }

  #readVerified(read: PageReader, checksums: PageChecksums, firstPage: number, count: number): Buffer {
    if (this.#isClosed)
      throw new PolderError('Stopped', `${this.path} is closed, because its member is stopping or has replaced it.`);
    let pages: Buffer;
    try {
      pages = read(firstPage, count);
    } catch (error) {
      if (classifyError(error) === 'damage') this.failAsCorrupt((error as Error).message);
      throw error;
    }
    for (const [pageNumber, page] of this.#splitIntoPages(firstPage, pages)) {
      if (checksumPage(pageNumber, page) !== checksums.get(pageNumber))
        this.failAsCorrupt(`page ${pageNumber} fails its checksum`);
    }
    return pages;
  }

  #splitIntoPages(firstPage: number, pages: Buffer): NumberedPage[] {
    const { pageSize } = this;
    const numberedPages: NumberedPage[] = [];
    for (let offset = 0; offset < pages.length; offset += pageSize)
      numberedPages.push([firstPage + offset / pageSize, pages.subarray(offset, offset + pageSize)]);
    return numberedPages;
  }

  /** Throws `WalRemoved` if the WAL was deleted or emptied. */
  checkWal(): void {
    this.#file.checkWal();
  }

  /** Reports the file as damaged, and throws `CorruptStore`, unless a removed WAL explains the evidence. */
  failAsCorrupt(evidence: string): never {
    this.checkWal();
    const error = corruptDatabaseError(this.path, evidence);
    this.#onDamage(error);
    throw error;
  }

  /** Adds a page to the next commit. Each page may be staged only once per commit. */
  stage(pageNumber: number, page: Uint8Array): void {
    this.#stagedChecksums.set(pageNumber, checksumPage(pageNumber, page));
    if (pageNumber !== lockPageNumber(this.pageSize)) this.#stagedPages.set(pageNumber, page);
  }

  /**
   * Moves staged pages from memory into the WAL, where readers cannot see them yet. One page stays in memory, because
   * the WAL frame that marks the commit must carry a page.
   */
  spill(): void {
    const pages = [...this.#stagedPages].slice(1);
    if (pages.length === 0) return;
    this.publish();
    this.#file.append(pages);
    for (const [pageNumber] of pages) this.#stagedPages.delete(pageNumber);
  }

  /**
   * Commits the staged pages. Throws `CorruptStore` and changes nothing if the resulting checksum is not the expected
   * one.
   */
  commit(pageCount: number, expectedChecksum: number): void {
    if (this.checksums.totalAfter(this.#stagedChecksums, pageCount) !== expectedChecksum) {
      this.failAsCorrupt("its checksum differs from the cluster's");
    }
    if (this.#stagedChecksums.size === 0) return;
    this.checksums.update(this.#stagedChecksums, pageCount);
    assert(this.checksums.total === expectedChecksum, "B2: the replica has the batch's checksum");
    for (const [pageNumber, page] of this.#stagedPages) this.#unpublishedPages.set(pageNumber, page);
    this.#stagedPages.clear();
    this.#stagedChecksums.clear();
    this.#hasUnpublishedCommit = true;
    if (this.#file.hasUncommittedFrames || this.#unpublishedPages.size * this.pageSize > MAX_UNPUBLISHED_BYTES)
      this.publish();
  }

  rollback(): void {
    this.#stagedPages.clear();
    this.#stagedChecksums.clear();
    this.#file.rollback();
  }

  get hasUnpublishedCommit(): boolean {
    return this.#hasUnpublishedCommit;
  }

  /** Makes all commits visible to SQLite's connections. */
  publish(): void {
    if (!this.#hasUnpublishedCommit) return;
    assert(
      !this.#file.hasUncommittedFrames || this.#stagedChecksums.size === 0,
      'B4: no commit mark follows the frames of a partial batch',
    );
    this.#file.commit(
      [...this.#unpublishedPages].filter(([pageNumber]) => pageNumber <= this.pageCount),
      this.pageCount,
    );
    this.#unpublishedPages.clear();
    this.#hasUnpublishedCommit = false;
  }

  /** Makes the published commits durable. */
  sync(): Promise<void> {
    return this.#file.sync();
  }

  snapshot(): ReplicaSnapshot {
    this.publish();
    const [read, checksums, { pagesPerSlice }] = [this.#file.snapshot(), this.checksums.clone(), this];
    const readSlice = (firstPage: number): Buffer =>
      this.#readVerified(read, checksums, firstPage, Math.min(pagesPerSlice, checksums.pageCount - firstPage + 1));
    this.#openSnapshotCount++;
    return {
      *slices() {
        for (let firstPage = 1; firstPage <= checksums.pageCount; firstPage += pagesPerSlice)
          yield readSlice(firstPage);
      },
      close: () => void this.#openSnapshotCount--,
    };
  }

  /**
   * Acquires the write lock if necessary. Returns false while another program holds it. Reports the file as damaged if
   * another program has committed a change.
   */
  ensureLock(): boolean {
    const hasLock = this.#file.ensureLock();
    if (this.#file.hasExternalCommit) this.#onDamage(corruptDatabaseError(this.path, 'another program has changed it'));
    return hasLock;
  }

  get isCheckpointDue(): boolean {
    const isBusy = this.#isClosed || this.#openSnapshotCount > 0 || this.#file.hasUncommittedFrames;
    return !isBusy && this.#file.walBytes >= CHECKPOINT_WAL_BYTES;
  }

  /**
   * Checkpoints the WAL. `backfill` runs a passive checkpoint in another process first, so that little work is left for
   * this thread.
   */
  async checkpoint(backfill: () => Promise<unknown>): Promise<void> {
    this.publish();
    this.#file.renewLock();
    await backfill();
    if (!this.isCheckpointDue) return;
    this.publish();
    this.#file.restartWal();
  }

  close(): void {
    if (!this.#isClosed) this.#file.close();
    this.#isClosed = true;
  }
}

export function corruptDatabaseError(path: string, evidence: string, cause?: unknown): PolderError {
  return new PolderError(
    'CorruptStore',
    `The database ${path} is damaged: ${evidence}. If this is the only member, run restoreSqlite on a backup or on this file.`,
    { cause },
  );
}

async function openPublishedFile(path: string): Promise<PublishedFile> {
  for (let waitedMs = 0; ; waitedMs += LOCK_RETRY_MS) {
    try {
      return new PublishedFile(path);
    } catch (cause) {
      // ENOENT means that SQLite created no WAL, so the journal mode in the file's header is damaged.
      const isDamaged = isCorruption(cause) || (cause as NodeJS.ErrnoException).code === 'ENOENT';
      if (isDamaged) throw corruptDatabaseError(path, (cause as Error).message, cause);
      if (getSqliteCode(cause) !== SQLITE.busy) throw cause;
      if (waitedMs >= LOCK_TIMEOUT_MS) {
        const message = `Another program holds the write lock of ${path}. Stop that program, and restart this member.`;
        throw new PolderError('DatabaseLocked', message, { cause });
      }
    }
    await sleep(SYSTEM_CLOCK, LOCK_RETRY_MS);
  }
}
