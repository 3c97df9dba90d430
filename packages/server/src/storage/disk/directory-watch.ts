/**
 * Detects that a data directory or a log segment was deleted, moved or replaced. Writes and syncs still succeed through
 * open descriptors, so the loss would otherwise show only at the next start.
 */
import { join } from 'node:path';
import { PolderError } from '@polder/core/internal';
import { type Cancel, SYSTEM_CLOCK } from '../../base/clock.ts';
import { PeriodicChecks } from '../../base/periodic-checks.ts';
import type { FileSystem } from './file-system.ts';
import { IDENTITY_FILE, isLogSegment, REPLACE_ADVICE } from './identity.ts';

const CHECK_INTERVAL_MS = 500;
/**
 * The error codes for a missing file. Other errors are inconclusive and are ignored here. They surface at the next
 * write.
 */
const MISSING_CODES: readonly unknown[] = ['ENOENT', 'ENOTDIR', 'ESTALE'];

/** Device and inode number: null if the path does not exist, undefined if `stat` failed for another reason. */
type Inode = string | null | undefined;

export interface DirectoryLoss {
  readonly error: PolderError;
  /** The log segment that is gone, if the directory itself is still in place. */
  readonly segment?: string;
}

export class DirectoryWatch {
  readonly #directory: string;
  readonly #fileSystem: FileSystem;
  readonly #directoryInode: Promise<Inode>;
  readonly #segmentInodes = new Map<string, Promise<Inode>>();
  readonly #onLost: (loss: DirectoryLoss) => void;
  readonly #checks = new PeriodicChecks(SYSTEM_CLOCK);
  readonly #stopChecking: Cancel;
  #pendingCheck: Promise<void> | undefined;
  /** The pending check, if it is the first after a backoff. */
  #blockingCheck: Promise<void> | undefined;
  #isStopped = false;

  /** `onLost` is called at most once. */
  constructor(directory: string, fileSystem: FileSystem, onLost: (loss: DirectoryLoss) => void) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    this.#onLost = onLost;
    this.#directoryInode = this.#statInode('');
    this.#stopChecking = this.#checks.every(CHECK_INTERVAL_MS, () => void this.#check());
  }

  /**
   * Must be called before each disk operation, which must wait for the result. The last check of an idle directory may
   * be seconds old, so a write could otherwise be acknowledged long after the loss.
   */
  checkAfterBackoff(): Promise<void> | undefined {
    if (this.#checks.isBackedOff) this.#blockingCheck = this.#check();
    this.#checks.onActivity();
    return this.#blockingCheck;
  }

  /** Must be called when a file has been opened. */
  track(name: string): void {
    if (isLogSegment(name) && !this.#segmentInodes.has(name)) this.#segmentInodes.set(name, this.#statInode(name));
  }

  /** Must be called before the member itself removes or renames a file. */
  untrack(name: string): void {
    this.#segmentInodes.delete(name);
  }

  /** Whether the path still leads to the directory that was opened. */
  async isSameDirectory(): Promise<boolean> {
    return !(await this.#hasChanged('', this.#directoryInode));
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopChecking();
  }

  #check(): Promise<void> {
    // Do not overlap checks: on a stalled disk they would occupy every thread of the libuv pool.
    this.#pendingCheck ??= this.#reportLoss();
    return this.#pendingCheck;
  }

  async #reportLoss(): Promise<void> {
    const loss = await this.#findLoss();
    this.#pendingCheck = undefined;
    this.#blockingCheck = undefined;
    if (loss === null || this.#isStopped) return;
    this.stop();
    this.#onLost(loss);
  }

  async #findLoss(): Promise<DirectoryLoss | null> {
    let segment: string | undefined;
    for (const [name, inode] of this.#segmentInodes) {
      if ((await this.#hasChanged(name, inode)) && this.#segmentInodes.get(name) === inode) segment ??= name;
    }
    // Check the directory after the segments, so that the loss of the whole directory is not reported as a lost
    // segment.
    if (!(await this.isSameDirectory())) return { error: this.#lostError('') };
    if ((await this.#statInode(IDENTITY_FILE)) === null) return { error: this.#lostError(IDENTITY_FILE) };
    return segment === undefined ? null : { error: this.#lostError(segment), segment };
  }

  async #hasChanged(name: string, expected: Promise<Inode>): Promise<boolean> {
    const [originalInode, currentInode] = [await expected, await this.#statInode(name)];
    return (
      currentInode === null ||
      (originalInode !== undefined && currentInode !== undefined && currentInode !== originalInode)
    );
  }

  #statInode(name: string): Promise<Inode> {
    return this.#fileSystem.stat(join(this.#directory, name)).then(
      ({ dev, ino }) => `${dev}:${ino}`,
      ({ code }: NodeJS.ErrnoException) => (MISSING_CODES.includes(code) ? null : undefined),
    );
  }

  #lostError(name: string): PolderError {
    const problem = `${join(this.#directory, name)} was deleted, moved or replaced while the member was running`;
    return new PolderError('DirectoryLost', `${problem}. Put it back and start the member again. ${REPLACE_ADVICE}`);
  }
}
