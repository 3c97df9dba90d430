/**
 * Decides how much of a store's structure is verified before LMDB maps the file. A small file is always verified in
 * full. For a large file that would be too slow, so a marker file records how the last process ended:
 *
 * - `closed`: the store was closed cleanly. Only the catalog (the list of tables) is verified.
 * - No marker: the process died, perhaps because the file is corrupt. The marker is set to `checking`, the file is
 *   verified in the background, and the marker is removed if the check passes.
 * - `checking`: the process died again before the background check passed, or corruption was found. The whole
 *   file is verified before it is opened.
 */
import { type FileHandle, open, readFile, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout } from 'node:timers/promises';
import { isError } from '../base/errors.ts';
import { yieldToEventLoop } from '../base/yield-to-event-loop.ts';
import { FILE_MODE } from './disk/file-system.ts';
import { checkSpaceForNewStore } from './lmdb-errors.ts';
import { verifyPages } from './lmdb-pages.ts';

const MARKER_FILE = 'page-check';
const MAX_FULL_CHECK_BYTES = 32 * 1024 * 1024;
const TIME_SLICE_MS = 2;

export class PageCheck {
  readonly #path: string;
  readonly #maxFullCheckBytes: number;
  #isPending = false;
  #hasExistingData = false;

  constructor(path: string, maxFullCheckBytes = MAX_FULL_CHECK_BYTES) {
    this.#path = path;
    this.#maxFullCheckBytes = maxFullCheckBytes;
  }

  /** Whether the background check has yet to succeed. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Whether `beforeOpen` found a non-empty file. */
  get hasExistingData(): boolean {
    return this.#hasExistingData;
  }

  /**
   * Runs the checks that precede opening the file. Throws `CorruptStore`, `UnknownFormat`, or
   * `DiskFull` if a new file would not fit on the disk.
   */
  async beforeOpen(): Promise<void> {
    let file: FileHandle;
    try {
      file = await open(this.#path, 'r');
    } catch (error) {
      if (isError(error) && 'code' in error && error.code === 'ENOENT') return checkSpaceForNewStore(this.#path);
      throw error;
    }
    try {
      const { size } = await file.stat();
      // The file is empty if the member died while creating it.
      if (size === 0) return;
      this.#hasExistingData = true;
      const marker = await readFile(this.#markerPath, 'utf8').catch(() => '');
      const needsFullCheck = size <= this.#maxFullCheckBytes || marker === this.#markerText('checking');
      await runSteps(verifyPages(this.#path, file.fd, needsFullCheck ? 'all' : 'catalog'), yieldToEventLoop);
      this.#isPending = !needsFullCheck && marker !== this.#markerText('closed');
      if (this.#isPending || marker !== '') await this.#writeMarker(this.#isPending ? 'checking' : null);
    } finally {
      await file.close();
    }
  }

  /**
   * Verifies all pages in the background. The caller must hold a read transaction until the promise settles. Writes may
   * start once this method has returned the promise, but no earlier. Throws `CorruptStore`.
   */
  async verifyInBackground(file: FileHandle, signal: AbortSignal): Promise<void> {
    const steps = verifyPages(this.#path, file.fd, 'all');
    await runSteps(steps, () => setTimeout(TIME_SLICE_MS, undefined, { signal, ref: false }));
    this.#isPending = false;
    await this.#writeMarker(null);
  }

  /** Makes the next start verify the whole file. */
  onDamage(): Promise<void> {
    return this.#writeMarker('checking');
  }

  /**
   * Records a clean close. If the background check was interrupted, removes the marker instead, so that the next start
   * reruns the check.
   */
  async onClosed(sizeBytes: number): Promise<void> {
    if (this.#isPending) await this.#writeMarker(null);
    else if (sizeBytes > this.#maxFullCheckBytes) await this.#writeMarker('closed');
  }

  /**
   * Removes this store's marker. Call this when the store file is deleted, because a new store may reuse the file name.
   */
  async onRemoved(): Promise<void> {
    const marker = await readFile(this.#markerPath, 'utf8').catch(() => '');
    if (marker === this.#markerText('closed') || marker === this.#markerText('checking')) await this.#writeMarker(null);
  }

  /**
   * Writes or removes the marker. It is not synced, and failures are ignored: a missing marker only causes a background
   * check at the next start.
   */
  async #writeMarker(state: 'closed' | 'checking' | null): Promise<void> {
    const path = this.#markerPath;
    const update =
      state === null ? rm(path, { force: true }) : writeFile(path, this.#markerText(state), { mode: FILE_MODE });
    await update.catch(() => undefined);
  }

  get #markerPath(): string {
    return join(dirname(this.#path), MARKER_FILE);
  }

  #markerText(state: 'closed' | 'checking'): string {
    return `${basename(this.#path)} ${state}\n`;
  }
}

async function runSteps(steps: Iterable<void>, pause: () => Promise<void>): Promise<void> {
  let endMs = performance.now() + TIME_SLICE_MS;
  for (const _ of steps) {
    if (performance.now() < endMs) continue;
    await pause();
    endMs = performance.now() + TIME_SLICE_MS;
  }
}
