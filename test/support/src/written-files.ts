/**
 * Test oracles for code that writes real files. They find data that is not yet durable, and files that other users
 * could read.
 */
import fs, { type BigIntStats } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join, relative } from 'node:path';

type FsFunction = (this: { readonly fd: number }, ...args: never[]) => unknown;

const tryStat = (path: string): BigIntStats | undefined => fs.lstatSync(path, { bigint: true, throwIfNoEntry: false });
const contentVersion = ({ size, mtimeNs }: BigIntStats): string => `${size} ${mtimeNs}`;

/**
 * Records syncs, with POSIX semantics: a file's content is durable after an fsync of the file, and its name after an
 * fsync of its directory. Only this thread's calls are seen, not those of native code such as LMDB and SQLite.
 */
class DurabilityRecorder {
  readonly #root: string;
  /** The size and modification time of each file at its last fsync, keyed by inode. */
  readonly #syncedContent = new Map<bigint, string>();
  /** The inode that each path referred to at the last fsync of its directory. */
  readonly #syncedNames = new Map<string, bigint>();
  readonly #unsyncedRenames: string[] = [];
  readonly #restoreCallbacks: (() => void)[] = [];

  constructor(root: string, fileHandlePrototype: object) {
    this.#root = root;
    for (const name of ['fsync', 'fdatasync', 'fsyncSync', 'fdatasyncSync']) {
      this.#intercept(fs, name, (_, fd) => this.#onSync(fd as number));
    }
    for (const name of ['sync', 'datasync']) this.#intercept(fileHandlePrototype, name, ({ fd }) => this.#onSync(fd));
    this.#intercept(fs, 'renameSync', (_, from) => this.#onRename(String(from)));
    this.#intercept(fs.promises, 'rename', (_, from) => this.#onRename(String(from)));
    syncBuiltinESMExports();
  }

  listViolations(ignored: RegExp | undefined): string[] {
    const problems = [...this.#unsyncedRenames];
    for (const [path, stats] of this.#statAll()) {
      const name = relative(this.#root, path);
      if (name === '' || ignored?.test(name) === true) continue;
      if (this.#syncedNames.get(path) !== stats.ino) problems.push(`${name}: its directory was not synced`);
      if (!this.#isContentSynced(stats)) problems.push(`${name}: its content was not synced`);
    }
    return problems;
  }

  stop(): void {
    for (const undo of this.#restoreCallbacks.splice(0)) undo();
    syncBuiltinESMExports();
  }

  #intercept(
    owner: object,
    name: string,
    beforeCall: (self: { readonly fd: number }, firstArg: unknown) => void,
  ): void {
    const original = Reflect.get(owner, name) as FsFunction;
    const intercepted: FsFunction = function (...args) {
      beforeCall(this, args[0]);
      return original.apply(this, args);
    };
    Reflect.set(owner, name, intercepted);
    this.#restoreCallbacks.push(() => void Reflect.set(owner, name, original));
  }

  #onSync(fd: number): void {
    const stats = fs.fstatSync(fd, { bigint: true });
    if (!stats.isDirectory()) return void this.#syncedContent.set(stats.ino, contentVersion(stats));
    const entries = this.#statAll();
    for (const [path, { ino }] of entries) {
      if (entries.get(dirname(path))?.ino === stats.ino) this.#syncedNames.set(path, ino);
    }
  }

  /**
   * Records a rename of an unsynced file. After a power loss, such a file may have its new name but only part of its
   * content.
   */
  #onRename(from: string): void {
    const stats = tryStat(from);
    if (stats === undefined || !from.startsWith(this.#root) || this.#isContentSynced(stats)) return;
    this.#unsyncedRenames.push(`${relative(this.#root, from)}: renamed before its content was synced`);
  }

  #isContentSynced(stats: BigIntStats): boolean {
    return !stats.isFile() || stats.size === 0n || this.#syncedContent.get(stats.ino) === contentVersion(stats);
  }

  #statAll(): Map<string, BigIntStats> {
    const names = ['', ...fs.readdirSync(this.#root, { recursive: true, encoding: 'utf8' })];
    return new Map(
      names.flatMap((name) => {
        const path = join(this.#root, name);
        const stats = tryStat(path);
        return stats === undefined ? [] : [[path, stats] as const];
      }),
    );
  }
}

/**
 * Runs `write`, and then lists the files and directories under `root` that are not durable. Paths are relative to
 * `root`.
 */
export async function findUnsyncedAfter(root: string, write: () => unknown, ignored?: RegExp): Promise<string[]> {
  const handle = await fs.promises.open(root);
  await handle.close();
  const recorder = new DurabilityRecorder(root, Object.getPrototypeOf(handle) as object);
  try {
    await write();
    return recorder.listViolations(ignored);
  } finally {
    recorder.stop();
  }
}

/** Lists the files below `root` whose mode grants anything to the group or to others. Windows has no such modes. */
export function listExposedFiles(root: string): string[] {
  if (process.platform === 'win32') return [];
  return fs.readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((name) => {
    const stats = fs.statSync(join(root, name));
    return !stats.isDirectory() && (stats.mode & 0o077) !== 0;
  });
}
