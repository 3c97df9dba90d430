/**
 * The shadow is a private copy of the replica (this member's replicated database file). SQL runs on the shadow before
 * its effect is replicated. The shadow is never fsynced, and any stale or corrupt page is restored from the replica.
 *
 *   idle ── connect ──────────────► connected ── disconnect ──► idle       (transactions, in this process)
 *   idle ── releaseToSubprocess ──► lent ─────── reacquire ───► idle       (migrations, in a child process)
 */

import { closeSync, constants, fstatSync, ftruncateSync, openSync, rmSync, statSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { assert, PolderError } from '@polder/core/internal';
import { classifyError } from '../../base/system-errors.ts';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import { readAt, writeAt } from '../../storage/disk/file-io.ts';
import { openShadowDatabase, sqliteVersion } from '../sql/database.ts';
import type { NumberedPage } from './format.ts';
import { checksumPage } from './page-checksums.ts';
import type { Replica } from './replica.ts';
import { ShadowWal } from './shadow-wal.ts';

const CHECKPOINT_WAL_BYTES = 4 * 1024 * 1024;
/** A migration's WAL is read in one step, so a larger one would block the event loop. */
const MAX_LISTED_WAL_BYTES = 16 * 1024 * 1024;
/** A migration that writes this share of the database can afford to compare all of it. */
const FULL_COMPARISON_SHARE = 1 / 16;

/** The difference between the shadow and the replica. */
export interface PageChanges {
  /** The changed pages, including every page beyond the replica's end. */
  readonly pageNumbers: readonly number[];
  readonly pageCount: number;
  read(pageNumber: number): Uint8Array;
}

interface ShadowConnection {
  readonly database: DatabaseSync;
  readonly wal: ShadowWal;
}

export class Shadow {
  readonly path: string;
  readonly #replica: Replica;
  readonly #fd: number;
  /** Pages that must be copied from the replica before SQLite uses the file again. */
  readonly #stalePages = new Set<number>();
  #connection: ShadowConnection | null = null;
  /** Pages that the connection has committed since `acceptChanges`. */
  readonly #changedPages = new Set<number>();
  #isLent = false;
  /** Whether every page outside `#stalePages` is known to match the replica. */
  #isVerified = false;
  /** The file's modification time after this process last wrote it. */
  #modifiedNs = 0n;
  #isClosed = false;

  constructor(path: string, replica: Replica) {
    this.path = path;
    this.#replica = replica;
    this.#fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    this.#removeJournals();
  }

  #removeJournals(): void {
    for (const suffix of ['-wal', '-shm', '-journal']) rmSync(`${this.path}${suffix}`, { force: true });
  }

  #readPages(firstPage: number, count = 1): Buffer {
    this.#assertOpen();
    const { pageSize } = this.#replica;
    return readAt(this.#fd, Buffer.allocUnsafeSlow(count * pageSize), (firstPage - 1) * pageSize);
  }

  #assertOpen(): void {
    if (this.#isClosed)
      throw new PolderError('Stopped', `${this.path} is closed, because its member is stopping or has replaced it.`);
  }

  /** Marks pages for copying from the replica. Called for the pages of a batch that was not created on this shadow. */
  markStale(pageNumbers: Iterable<number>): void {
    for (const pageNumber of pageNumbers) this.#stalePages.add(pageNumber);
  }

  /** Makes the next `catchUp` compare all pages. */
  markUnverified(): void {
    this.#isVerified = false;
  }

  /**
   * Compares consecutive pages of the replica with the shadow, and marks those that differ unexpectedly as stale.
   * Returns their number, or 0 if the shadow is not verified yet.
   */
  scrub(pages: readonly NumberedPage[]): number {
    if (this.#isLent) return 0;
    const isExpectedToDiffer = (pageNumber: number): boolean =>
      this.#stalePages.has(pageNumber) ||
      this.#changedPages.has(pageNumber) ||
      this.#connection?.wal.frameByPage.has(pageNumber) === true;
    const damagedPages = this.#findDifferences(pages).filter((pageNumber) => !isExpectedToDiffer(pageNumber));
    this.markStale(damagedPages);
    return this.#isVerified ? damagedPages.length : 0;
  }

  #findDifferences(pages: readonly NumberedPage[]): number[] {
    const { pageSize } = this.#replica;
    const pageNumbers = pages.map(([pageNumber]) => pageNumber);
    // Stale pages are rewritten without being read, which makes the disk remap an unreadable sector.
    if (pageNumbers.every((pageNumber) => this.#stalePages.has(pageNumber))) return pageNumbers;
    let shadowPages: Buffer;
    try {
      shadowPages = this.#readPages(pageNumbers[0] ?? 1, pages.length);
    } catch (error) {
      if (classifyError(error) === 'damage') this.markStale(pageNumbers);
      throw error;
    }
    const isEqual = (page: Uint8Array, index: number): boolean =>
      shadowPages.compare(page, 0, pageSize, index * pageSize, (index + 1) * pageSize) === 0;
    return pages.filter(([, page], index) => !isEqual(page, index)).map(([pageNumber]) => pageNumber);
  }

  /** Whether `connect` or `releaseToSubprocess` may be called without `catchUp`. */
  get isUpToDate(): boolean {
    this.#detectExternalWrites();
    return this.#isVerified && this.#stalePages.size === 0;
  }

  /**
   * Detects writes by other programs. The next scrub would find them too late: transactions verify only the pages that
   * they modify, so they could read a damaged page in the meantime.
   */
  #detectExternalWrites(): void {
    if (this.#updateModifiedTime()) this.markUnverified();
  }

  /**
   * Records the file's modification time, and returns whether it has changed. Must be called after each write by this
   * process.
   */
  #updateModifiedTime(): boolean {
    if (this.#isClosed) return false;
    const previousModifiedNs = this.#modifiedNs;
    this.#modifiedNs = fstatSync(this.#fd, { bigint: true }).mtimeNs;
    return this.#modifiedNs !== previousModifiedNs;
  }

  /** Whether enough pages may be stale to run `catchUp` now, rather than defer it until the next write. */
  get isFarBehind(): boolean {
    return !this.#isVerified || this.#stalePages.size > this.#replica.pagesPerSlice;
  }

  /** Disconnects, and makes the file equal to the replica. Returns the number of pages that differed unexpectedly. */
  async catchUp(): Promise<number> {
    this.disconnect();
    this.#detectExternalWrites();
    const differences = this.#isVerified ? [] : await this.#compareAll();
    const mismatchCount = differences.filter((pageNumber) => !this.#stalePages.has(pageNumber)).length;
    this.markStale(differences);
    this.#isVerified = true;
    while (!this.#trackOwnWrite(() => this.#copyStalePages())) await yieldToEventLoop();
    return mismatchCount;
  }

  #trackOwnWrite<Value>(work: () => Value): Value {
    this.#detectExternalWrites();
    try {
      return work();
    } finally {
      this.#updateModifiedTime();
    }
  }

  /** Copies a bounded number of stale pages from the replica. Returns whether none are left. */
  #copyStalePages(): boolean {
    this.#assertOpen();
    const { pageSize, pageCount, pagesPerSlice } = this.#replica;
    let copiedCount = 0;
    for (const pageNumber of this.#stalePages) {
      if (copiedCount++ === 4 * pagesPerSlice) return false;
      if (pageNumber <= pageCount) writeAt(this.#fd, this.#replica.readPage(pageNumber), (pageNumber - 1) * pageSize);
      this.#stalePages.delete(pageNumber);
    }
    ftruncateSync(this.#fd, pageCount * pageSize);
    return true;
  }

  /** Returns the connection, which stays the same until `disconnect`. The shadow must be up to date. */
  connect(): DatabaseSync {
    if (this.#connection !== null) return this.#connection.database;
    this.#assertOpen();
    assert(this.#stalePages.size === 0, 'B1: a batch is made on the state that its member has applied');
    assert(this.#isVerified && !this.#isLent, 'B5: SQL runs only on a verified shadow that no other process uses');
    const database = openShadowDatabase(this.path);
    try {
      database.exec(`pragma wal_autocheckpoint = 0; pragma journal_size_limit = ${4 * CHECKPOINT_WAL_BYTES}`);
      // Before 3.50.2, a rollback to a savepoint whose pages have spilled from the cache can leave the transaction's
      // frames without salts, which hides them and all later ones. A transaction cannot turn spilling on again, because
      // SQLite applies this pragma only in autocommit mode.
      if (sqliteVersion().localeCompare('3.50.2', 'en', { numeric: true }) < 0)
        database.exec('pragma cache_spill = off');
      const wal = new ShadowWal(`${this.path}-wal`, this.#replica.pageSize, this.#replica.pageCount);
      this.#connection = { database, wal };
      return database;
    } catch (error) {
      database.close();
      throw error;
    }
  }

  /**
   * Returns what the connection has committed since `acceptChanges`. Throws `ShadowDamaged` if SQLite has modified a
   * corrupted page, because the corruption would otherwise be replicated with a valid checksum (B5).
   *
   * If there is no commit since the previous call, SQLite must confirm that (B6). So a caller that gets changes must
   * store the sequence number and call again: the WAL is read in order, and that last commit proves all earlier ones.
   */
  collectChanges(): PageChanges {
    if (this.#connection === null) throw new PolderError('Stopped', `${this.path} was closed during a transaction.`);
    const { wal } = this.#connection;
    const damagedPages: number[] = [];
    const hasNewCommit = wal.readNewCommits((pageNumber) => {
      const isFirstChange = !wal.frameByPage.has(pageNumber) && !this.#changedPages.has(pageNumber);
      if (isFirstChange && !this.#isIntact(pageNumber)) damagedPages.push(pageNumber);
      this.#changedPages.add(pageNumber);
    });
    if (damagedPages.length > 0) {
      throw new PolderError(
        'ShadowDamaged',
        `Page ${damagedPages[0]} of ${this.path} is damaged. It will be restored from the database.`,
      );
    }
    if (!hasNewCommit) this.#checkpoint(this.#connection);
    const { pageSize } = this.#replica;
    // A page that was allocated and freed within one transaction is not in the WAL. Treat it as zeros.
    const read = (pageNumber: number): Uint8Array =>
      wal.readPage(pageNumber) ??
      (this.#changedPages.has(pageNumber) ? this.#readPages(pageNumber) : new Uint8Array(pageSize));
    return this.#withNewPages([...this.#changedPages], wal.pageCount, read);
  }

  #isIntact(pageNumber: number): boolean {
    const { pageCount, checksums } = this.#replica;
    return (
      pageNumber > pageCount || checksumPage(pageNumber, this.#readPages(pageNumber)) === checksums.get(pageNumber)
    );
  }

  #withNewPages(changedPages: readonly number[], pageCount: number, read: PageChanges['read']): PageChanges {
    const lastExistingPage = Math.min(pageCount, this.#replica.pageCount);
    const pageNumbers = changedPages.filter((pageNumber) => pageNumber <= lastExistingPage);
    for (let pageNumber = lastExistingPage + 1; pageNumber <= pageCount; pageNumber++) pageNumbers.push(pageNumber);
    return { pageNumbers, pageCount, read };
  }

  /** Must be called once the connection's changes have been applied to the replica. */
  acceptChanges(): void {
    this.#changedPages.clear();
    if (this.#connection === null) return;
    const { wal } = this.#connection;
    if (wal.committedBytes >= CHECKPOINT_WAL_BYTES || wal.hasRolledBackFrames) this.#checkpoint(this.#connection);
  }

  /** Copies the WAL into the file. Throws `ShadowDamaged` if SQLite has committed frames that were not read. */
  #checkpoint({ database, wal }: ShadowConnection): void {
    const { log } = this.#trackOwnWrite(() => database.prepare('pragma main.wal_checkpoint(restart)').get()) ?? {};
    if (log !== wal.frameCount) {
      this.markUnverified();
      const problem = `SQLite ${sqliteVersion()} has committed ${String(log)} frames to ${this.path}-wal, but ${wal.frameCount} are valid`;
      throw new PolderError('ShadowDamaged', `${problem}. If this recurs, check the disk and update Node.`);
    }
    wal.frameByPage.clear();
  }

  /** Closes the connection, and marks every page that it wrote as stale. */
  disconnect(): void {
    const connection = this.#connection;
    if (connection === null) return;
    this.#connection = null;
    this.markStale(this.#changedPages);
    this.#changedPages.clear();
    const { database, wal } = connection;
    try {
      wal.readNewCommits(() => undefined);
      this.markStale(wal.frameByPage.keys());
    } finally {
      wal.close();
      this.#trackOwnWrite(() => database.close());
      this.#removeJournals();
    }
    // The checkpoint on close truncates the file if the discarded changes shrank the database.
    for (let pageNumber = wal.pageCount + 1; pageNumber <= this.#replica.pageCount; pageNumber++)
      this.#stalePages.add(pageNumber);
  }

  /** Updates the file, and reserves it for a child process (the borrower) until `reacquire`. */
  async releaseToSubprocess(): Promise<void> {
    await this.catchUp();
    this.#isLent = true;
  }

  /**
   * Returns what the borrower has committed, or null if it has worked on damaged or outdated pages (B5). `checkpoint`
   * must make the borrower copy its WAL into the file and close it. Until then the file must be unchanged, unless
   * `isRebuilt` is set, in which case the whole file must have been verified before.
   */
  async findSubprocessChanges(checkpoint: () => Promise<void>, isRebuilt: boolean): Promise<PageChanges | null> {
    assert(this.#isLent, 'B5: only the borrower has changed the shadow');
    const listedPages = isRebuilt ? null : this.#listBorrowersPages();
    const isIntact =
      isRebuilt ||
      (listedPages?.every((pageNumber) => this.#isIntact(pageNumber)) ?? (await this.#compareAll()).length === 0);
    if (!isIntact) return null;
    await checkpoint();
    this.#assertOpen();
    const pageCount = Math.floor(fstatSync(this.#fd).size / this.#replica.pageSize);
    return this.#withNewPages(listedPages ?? (await this.#compareAll()), pageCount, (pageNumber) =>
      this.#readPages(pageNumber),
    );
  }

  /** Returns the pages in the borrower's WAL, or null if the whole file should be compared instead. */
  #listBorrowersPages(): number[] | null {
    const { pageSize, pageCount } = this.#replica;
    const walPath = `${this.path}-wal`;
    const { size } = statSync(walPath);
    if (!this.isUpToDate || size > Math.min(MAX_LISTED_WAL_BYTES, FULL_COMPARISON_SHARE * pageCount * pageSize))
      return null;
    const wal = new ShadowWal(walPath, pageSize, pageCount);
    try {
      wal.readNewCommits(() => undefined);
      // Frames that were not read may hide a commit (B6).
      return wal.committedBytes === size ? [...wal.frameByPage.keys()] : null;
    } finally {
      wal.close();
    }
  }

  /** Returns the replica's pages that the file has otherwise, or lacks. */
  async #compareAll(): Promise<number[]> {
    const pageNumbers: number[] = [];
    for (let first = 1; first <= this.#replica.pageCount; first += this.#replica.pagesPerSlice) {
      pageNumbers.push(...this.#findDifferences(this.#replica.readSlice(first)));
      await yieldToEventLoop();
    }
    return pageNumbers;
  }

  /**
   * Takes the file back from the borrower, which must have closed the file or exited. `isReplicated` says whether the
   * replica has the borrower's changes.
   */
  reacquire(isReplicated: boolean): void {
    this.#isLent = false;
    this.#updateModifiedTime();
    if (!isReplicated) this.markUnverified();
    if (!this.#isClosed) this.#removeJournals();
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      this.disconnect();
    } finally {
      closeSync(this.#fd);
    }
  }
}
