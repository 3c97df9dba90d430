/** What `stat`, `readdir` and `opendir` return. */
import { constants, Dirent, Stats } from 'node:fs';
import { nodeError } from '../errors.ts';
import type { FileStatus } from './kernel.ts';

const { S_IFDIR, S_IFREG } = constants;
/** libuv's type codes for directory entries. */
const DIRENT_TYPES = { file: 1, directory: 2 };
const TIME_FIELDS = ['atime', 'mtime', 'ctime', 'birthtime'] as const;
/** Node's own constructor, without the deprecation warning of the exported one. */
const RealStats = Stats.prototype.constructor;

const MISSING_FILE_STATUS: FileStatus = {
  isDirectory: false,
  nlink: 0,
  uid: 0,
  gid: 0,
  ino: 0,
  size: 0,
  mode: 0,
  atimeMs: 0,
  mtimeMs: 0,
  ctimeMs: 0,
  birthtimeMs: 0,
};

/** Creates a `Stats` object. `watchFile` passes a null status for a file that does not exist. */
export function createStats(fileStatus: FileStatus | null, bigint: boolean): Stats {
  const status = fileStatus ?? MISSING_FILE_STATUS;
  const { isDirectory, nlink, uid, gid, ino, size } = status;
  const mode = fileStatus === null ? 0 : status.mode | (isDirectory ? S_IFDIR : S_IFREG);
  const blocks = 8 * Math.ceil(size / 4_096);
  const numericFields: Record<string, number> = {
    dev: 1,
    mode,
    nlink,
    uid,
    gid,
    rdev: 0,
    blksize: 4_096,
    ino,
    size,
    blocks,
  };
  const timeSpecs = TIME_FIELDS.flatMap((time) => toTimeSpec(status[`${time}Ms`]));
  const stats = Reflect.construct(RealStats, [...Object.values(numericFields), ...timeSpecs]);
  for (const time of TIME_FIELDS) numericFields[`${time}Ms`] = status[`${time}Ms`];
  if (!bigint) return Object.assign(stats, numericFields);
  for (const time of TIME_FIELDS) {
    // Node's getter must run while the fields are still numbers.
    const instant = stats[`${time}Instant`];
    stats[`${time}Ns`] = instant.epochNanoseconds;
    Object.defineProperty(stats, `${time}Instant`, { value: instant, enumerable: false });
    Object.defineProperty(stats, time, { value: new Date(status[`${time}Ms`]) });
  }
  for (const [name, value] of Object.entries(numericFields)) stats[name] = BigInt(Math.floor(value));
  // Override `_checkModeProperty`, the helper behind `isFile` and similar methods. Node's version would mix bigint and
  // number.
  return Object.defineProperty(stats, '_checkModeProperty', { value: (kind: number) => (mode & 0o170000) === kind });
}

/** Splits a time as in POSIX's `timespec`. The simulated clock has microseconds. */
function toTimeSpec(timeMs: number): [seconds: number, nanoseconds: number] {
  const seconds = Math.floor(timeMs / 1_000);
  return [seconds, (Math.round(timeMs * 1_000) - seconds * 1_000_000) * 1_000];
}

export function createDirent(name: string | Buffer, isDirectory: boolean, parentPath: string): Dirent {
  return Reflect.construct(Dirent, [name, isDirectory ? DIRENT_TYPES.directory : DIRENT_TYPES.file, parentPath]);
}

type Callback = (error: unknown, value?: unknown) => void;

/** An open directory, with a snapshot of its entries from when it was opened. */
export class Dir {
  readonly path: string;
  #remainingEntries: Dirent[] | null;

  constructor(path: string, entries: Dirent[]) {
    this.path = path;
    this.#remainingEntries = entries;
  }

  readSync(): Dirent | null {
    return this.#getEntriesOrThrow().shift() ?? null;
  }

  closeSync(): void {
    this.#getEntriesOrThrow();
    this.#remainingEntries = null;
  }

  read(callback?: Callback): Promise<Dirent | null> | undefined {
    return promiseOrCallback(async () => this.readSync(), callback);
  }

  close(callback?: Callback): Promise<void> | undefined {
    return promiseOrCallback(async () => this.closeSync(), callback);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Dirent> {
    try {
      for (let entry = this.readSync(); entry !== null; entry = this.readSync()) yield entry;
    } finally {
      this.#remainingEntries = null;
    }
  }

  [Symbol.dispose](): void {
    this.#remainingEntries = null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#remainingEntries = null;
  }

  #getEntriesOrThrow(): Dirent[] {
    if (this.#remainingEntries === null) throw nodeError('ERR_DIR_CLOSED', 'Directory handle was closed');
    return this.#remainingEntries;
  }
}

function promiseOrCallback<T>(action: () => Promise<T>, callback: Callback | undefined): Promise<T> | undefined {
  if (callback === undefined) return action();
  action().then(
    (value) => process.nextTick(callback, null, value),
    (error) => process.nextTick(callback, error),
  );
  return undefined;
}
