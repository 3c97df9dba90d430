import { posix } from 'node:path';
import type { DiskFile, SimulatedDisk } from '@polder/core/simulation/internal';
import type { Host } from '../../runtime/host.ts';
import { isInside, type ProgramFiles } from './program-files.ts';

/** A file or directory. */
export interface Entry {
  /** The absolute path by which the entry was looked up. */
  readonly path: string;
  readonly isDirectory: boolean;
  /** The backing file on the simulated disk, or null for an unmodified file that ships with the program. */
  readonly file: DiskFile | null;
}

/** The `stat` fields other than the size. A power loss does not roll them back. */
export interface Attributes {
  readonly ino: number;
  mode: number;
  uid: number;
  gid: number;
  atimeMs: number;
  mtimeMs: number;
  ctimeMs: number;
  readonly birthtimeMs: number;
}

/** The suffix of a whiteout: an entry on the simulated disk that hides the program file of the same name. */
const WHITEOUT = '\0hidden';
/** The timestamp of all program files. Their real timestamps differ between machines. */
const PROGRAM_FILE_TIME_MS = Date.UTC(2023, 0, 1);
const EMPTY = new Uint8Array();

const attributesByFile = new WeakMap<DiskFile, Attributes>();
/** Files that have been hard-linked. */
const hardLinkedFiles = new WeakSet<DiskFile>();
const lastInodes = new WeakMap<SimulatedDisk, number>();

/**
 * A member's directory tree, as an overlay file system: the simulated disk on top of the program files (the files that
 * ship with the program). A program file is copied up to the disk before it is modified. Paths are absolute, and the
 * caller has checked that each change is allowed.
 */
export class OverlayTree {
  readonly #host: Host;
  readonly #programFiles: ProgramFiles;
  #hasRecreatedParents = false;

  constructor(host: Host, programFiles: ProgramFiles) {
    this.#host = host;
    this.#programFiles = programFiles;
  }

  /**
   * Converts a path to its name on the simulated disk. The name omits the start directory (the program's initial
   * working directory), because that prefix differs between machines.
   */
  toDiskName(path: string): string {
    const { startDirectory } = this.#programFiles;
    return path.startsWith(`${startDirectory}/`) ? path.slice(startDirectory.length + 1) : path;
  }

  find(path: string): Entry | null {
    const disk = this.#disk('lookup');
    const name = this.toDiskName(path);
    const file = disk.find(name);
    if (file !== undefined) return { path, isDirectory: false, file };
    const directory = disk.find(`${name}/`);
    if (directory !== undefined) return { path, isDirectory: true, file: directory };
    const programFile = this.#programFiles.find(path);
    return programFile === null || this.#isHidden(path)
      ? null
      : { path, isDirectory: programFile.isDirectory, file: null };
  }

  /** Returns the names in a directory, sorted. */
  list(path: string): string[] {
    const prefix = path === '/' ? path : `${path}/`;
    const diskPaths = [...this.#disk('lookup').names()]
      .map((name) => this.#toPath(name))
      .filter((each) => each.startsWith(prefix));
    const names = diskPaths.map((each) => each.slice(prefix.length).split('/')[0] ?? '');
    const programFileNames = this.#programFiles.find(path)?.isDirectory ? this.#programFiles.list(path) : [];
    const candidates = [...new Set([...names, ...programFileNames])].filter(
      (name) => name !== '' && !name.endsWith(WHITEOUT),
    );
    return candidates.filter((name) => this.find(prefix + name) !== null).sort();
  }

  /**
   * Whether a missing directory is created on demand. This applies wherever a real machine could mount a volume:
   * anywhere except under the start directory or /tmp.
   */
  isCreatedOnDemand(path: string): boolean {
    return !isInside(path, this.#programFiles.startDirectory) && !isInside(path, '/tmp');
  }

  /** Whether this is the start directory or an ancestor of it. Like mount points, these cannot be moved or removed. */
  isImmovable(path: string): boolean {
    return isInside(this.#programFiles.startDirectory, path);
  }

  /** Creates an entry and any missing parent directories. */
  create(path: string, isDirectory: boolean, mode: number): Entry {
    this.#ensureDirectory(posix.dirname(path));
    const file = this.#disk().link(this.toDiskName(path) + (isDirectory ? '/' : ''));
    attributesByFile.set(file, newAttributes(this.#nextInode(), mode, Math.floor(this.#host.wallMs())));
    this.#touchParent(path);
    return { path, isDirectory, file };
  }

  link(entry: Entry, path: string): void {
    this.#ensureDirectory(posix.dirname(path));
    hardLinkedFiles.add(this.#disk().link(this.toDiskName(path), this.copyUp(entry)));
    this.#touchParent(path);
  }

  /** Removes an entry, or renames it if `to` is given. Returns the disk's error code, or null. */
  removeOrRename(entry: Entry, to: string | null): string | null {
    const suffix = entry.isDirectory ? '/' : '';
    const file = this.toDiskName(entry.path) + suffix;
    this.#copyUpTree(entry);
    if (to !== null) {
      const replaced = this.find(to);
      if (replaced !== null) this.copyUp(replaced);
      this.#ensureDirectory(posix.dirname(to));
      this.#touchParent(to);
    }
    this.#touchParent(entry.path);
    const disk = this.#disk();
    const result = disk.execute(
      to === null ? { type: 'remove', file } : { type: 'rename', file, to: this.toDiskName(to) + suffix },
    );
    return result.type === 'error' ? result.code : null;
  }

  /** Returns the entry's file on the simulated disk. A program file is copied up first. */
  copyUp(entry: Entry): DiskFile {
    const { path, isDirectory } = entry;
    const existing = entry.file ?? this.find(path)?.file;
    if (existing) return existing;
    const disk = this.#disk();
    const file = disk.install(
      this.toDiskName(path) + (isDirectory ? '/' : ''),
      isDirectory ? EMPTY : this.#programFiles.read(path),
    );
    attributesByFile.set(file, this.getAttributes(entry));
    if (!isDirectory) disk.install(this.toDiskName(path) + WHITEOUT, EMPTY);
    return file;
  }

  readProgramFile({ path }: Entry): Uint8Array {
    return this.#programFiles.read(path);
  }

  getSize({ path, isDirectory, file }: Entry): number {
    if (isDirectory) return 4_096;
    return file?.visible.length ?? this.#programFiles.find(path)?.size ?? 0;
  }

  countLinks({ path, isDirectory, file }: Entry): number {
    if (isDirectory || file === null) return isDirectory ? 2 : 1;
    const disk = this.#disk('lookup');
    if (!hardLinkedFiles.has(file) && disk.find(this.toDiskName(path)) === file) return 1;
    return [...disk.names()].filter((name) => disk.find(name) === file).length;
  }

  /** Returns the entry's attributes. Mutating the result has an effect only if the entry is on the simulated disk. */
  getAttributes({ path, isDirectory, file }: Entry): Attributes {
    const existing = file === null ? undefined : attributesByFile.get(file);
    return (
      existing ??
      newAttributes(this.#programFiles.find(path)?.inode ?? 0, isDirectory ? 0o755 : 0o644, PROGRAM_FILE_TIME_MS)
    );
  }

  /** Sets the entry's modification time to now. */
  touch(entry: Entry): void {
    const entryAttributes = this.getAttributes(entry);
    entryAttributes.mtimeMs = Math.floor(this.#host.wallMs());
    entryAttributes.ctimeMs = entryAttributes.mtimeMs;
  }

  #touchParent(path: string): void {
    const parent = this.find(posix.dirname(path));
    if (parent !== null) this.touch(parent);
  }

  #copyUpTree(entry: Entry): void {
    const { path, isDirectory } = entry;
    this.copyUp(entry);
    if (!isDirectory || this.#programFiles.find(path) === null || this.#isHidden(path)) return;
    for (const name of this.list(path)) this.#copyUpTree(this.find(`${path}/${name}`) as Entry);
    this.#disk().install(this.toDiskName(path) + WHITEOUT, EMPTY);
  }

  #ensureDirectory(directory: string): void {
    if (this.find(directory) === null) this.create(directory, true, 0o755);
  }

  #isHidden(path: string): boolean {
    if (this.#disk('lookup').find(this.toDiskName(path) + WHITEOUT) !== undefined) return true;
    return path !== '/' && this.#isHidden(posix.dirname(path));
  }

  #toPath(name: string): string {
    return name.startsWith('/') ? name : `${this.#programFiles.startDirectory}/${name}`;
  }

  #nextInode(): number {
    const disk = this.#disk();
    const inode = (lastInodes.get(disk) ?? 0) + 1;
    lastInodes.set(disk, inode);
    return inode;
  }

  /**
   * Returns the disk. A file can survive a power loss while its parent directory does not, so the first call recreates
   * missing parents.
   */
  #disk(access?: 'lookup'): SimulatedDisk {
    const disk = this.#host.disk(access);
    if (this.#hasRecreatedParents) return disk;
    this.#hasRecreatedParents = true;
    for (const name of [...disk.names()].filter((each) => !each.endsWith(WHITEOUT))) {
      this.#ensureDirectory(posix.dirname(this.#toPath(name)));
    }
    return disk;
  }
}

function newAttributes(ino: number, mode: number, nowMs: number): Attributes {
  return { ino, mode, uid: 0, gid: 0, atimeMs: nowMs, mtimeMs: nowMs, ctimeMs: nowMs, birthtimeMs: nowMs };
}
