import { posix } from 'node:path';
import type { DiskOperation, DiskResult } from '@polder/core/internal';
import type { SimulatedDisk } from '@polder/core/simulation/internal';
import type { Host, ReportAction } from '../../runtime/host.ts';
import { fileError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import { constants } from './constants.ts';
import { isInside, type ProgramFiles } from './program-files.ts';
import { type Attributes, type Entry, OverlayTree } from './tree.ts';

const { O_APPEND, O_CREAT, O_DIRECTORY, O_DSYNC, O_EXCL, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = constants;
const MAX_FILE_BYTES = 2 ** 30;
const MAX_NAME_BYTES = 255;
const DEVICES = ['/dev/null', '/dev/stdout', '/dev/stderr'];

type FileAction = Extract<Parameters<ReportAction>[0], { type: 'file' }>;

export type PathOrFd = string | number;

export interface FileStatus extends Attributes {
  readonly isDirectory: boolean;
  readonly size: number;
  readonly nlink: number;
}

/**
 * Called with the absolute path of each entry that changes. If a rename overwrites an entry, that entry is reported as
 * removed.
 */
export type ChangeListener = (change: 'create' | 'modify' | 'move' | 'remove', path: string) => void;

/** The listeners of all processes that share a disk. */
const listeners = new WeakMap<SimulatedDisk, Set<ChangeListener>>();

interface OpenFile {
  entry: Entry;
  readonly flags: number;
  position: number;
}

/**
 * Implements one process's file syscalls, with the semantics that Linux has for the root user. Each syscall takes
 * effect immediately. Written bytes survive a power loss once their file is synced. Changes to directories survive once
 * any directory is synced.
 */
export class Kernel {
  /** Reports file operations to the tracer. Callers must set this field before each syscall that the program makes. */
  reportAction: ReportAction | null = null;
  umask = 0o022;
  readonly #host: Host;
  readonly #tree: OverlayTree;
  readonly #print: (bytes: Uint8Array) => void;
  readonly #openFiles = new Map<number, OpenFile>();
  #cwd: string;

  constructor(host: Host, programFiles: ProgramFiles, print: (bytes: Uint8Array) => void) {
    this.#host = host;
    this.#tree = new OverlayTree(host, programFiles);
    this.#print = print;
    this.#cwd = programFiles.startDirectory;
    for (const [fd, path] of DEVICES.entries())
      this.#openFiles.set(fd, { entry: createDeviceEntry(path), flags: O_RDWR, position: 0 });
  }

  cwd(): string {
    return this.#cwd;
  }

  chdir(path: string): void {
    const entry = this.#tree.find(this.resolve(path));
    if (!entry?.isDirectory) throw fileError(entry === null ? 'ENOENT' : 'ENOTDIR', 'chdir', this.#cwd, path);
    this.#cwd = entry.path;
  }

  resolve(path: string): string {
    return posix.resolve('/', this.#cwd, path);
  }

  /** Returns the entry at this path, or null. */
  find(path: string): Entry | null {
    const absolute = this.resolve(path);
    if (DEVICES.includes(absolute)) return createDeviceEntry(absolute);
    const entry = path === '' ? null : this.#tree.find(absolute);
    return entry?.isDirectory === false && path.endsWith('/') ? null : entry;
  }

  /** Whether this absolute path is a file on the member's disk. */
  isOnSimulatedDisk(path: string): boolean {
    return this.#host.disk().find(this.#tree.toDiskName(path)) !== undefined;
  }

  /** Returns the entry at this path. If there is none, throws an error that names `syscall`. */
  getExisting(path: string, syscall: string, dest?: string): Entry {
    const entry = this.find(path);
    if (entry === null) throw fileError(this.#getLookupError(path), syscall, path, dest);
    return entry;
  }

  open(path: string, flags: number, mode = 0o666): number {
    const isWritable = (flags & (O_WRONLY | O_RDWR)) !== 0;
    let entry = this.find(path);
    const errorCode =
      entry === null ? this.#getMissingFileOpenError(path, flags) : getOpenError(entry, flags, isWritable);
    if (errorCode !== null) {
      this.#report(isWritable ? 'write' : 'read', this.resolve(path), { error: errorCode });
      throw fileError(errorCode, 'open', path);
    }
    entry ??= this.#create(path, false, mode);
    let fd = 0;
    while (this.#openFiles.has(fd)) fd++;
    if (!isDevice(entry) && (flags & O_TRUNC) !== 0 && this.#tree.getSize(entry) > 0) this.#truncate(entry, 0);
    if (isWritable && !isDevice(entry)) entry = this.#copyUp(entry);
    this.#openFiles.set(fd, { entry, flags, position: 0 });
    return fd;
  }

  close(fd: number): void {
    this.#getOpenFile(fd, 'close');
    this.#openFiles.delete(fd);
  }

  /** If `position` is null, reads at the descriptor's current offset. */
  read(fd: number, length: number, position: number | null): Uint8Array {
    const openFile = this.#getOpenFile(fd, 'read');
    const { entry, flags } = openFile;
    if ((flags & O_WRONLY) !== 0) throw fileError('EBADF', 'read');
    if (entry.isDirectory) throw fileError('EISDIR', 'read');
    if (isDevice(entry)) return new Uint8Array();
    const offset = position ?? openFile.position;
    let bytes: Uint8Array;
    if (entry.file === null) {
      bytes = new Uint8Array(this.#tree.readProgramFile(entry).subarray(offset, offset + length));
    } else {
      const file = this.#tree.toDiskName(entry.path);
      const result = this.#host.disk().execute({ type: 'read', file, offset, length }, entry.file);
      bytes = result.type === 'bytes' ? result.bytes : new Uint8Array();
      const isWorthReporting = result.type === 'error' || bytes.length > 0 || offset === 0;
      if (isWorthReporting)
        this.#reportAndCheck(result, 'read', entry, 'read', { data: bytes, ...(offset > 0 && { offset }) });
    }
    if (position === null) openFile.position += bytes.length;
    return bytes;
  }

  /** If `position` is null, writes at the descriptor's current offset. The bytes are copied. */
  write(fd: number, data: Uint8Array, position: number | null): void {
    const openFile = this.#getOpenFile(fd, 'write');
    const { entry, flags } = openFile;
    if ((flags & (O_WRONLY | O_RDWR)) === 0) throw fileError('EBADF', 'write');
    if (entry.file === null) return entry.path === '/dev/null' ? undefined : this.#print(data);
    if (data.length === 0) return;
    const isAppend = (flags & O_APPEND) !== 0;
    const offset = isAppend ? this.#tree.getSize(entry) : (position ?? openFile.position);
    checkSize(offset + data.length);
    const bytes = new Uint8Array(data);
    const file = this.#tree.toDiskName(entry.path);
    const result = this.#host.disk().execute({ type: 'write', file, offset, bytes }, entry.file);
    this.#touch(entry);
    const offsetDetail = !isAppend && offset > 0 && { offset };
    this.#reportAndCheck(result, 'write', entry, isAppend ? 'append' : 'write', { data: bytes, ...offsetDetail });
    if (position === null) openFile.position = offset + bytes.length;
  }

  /** Whether the descriptor was opened with O_SYNC or O_DSYNC. */
  hasSyncFlag(fd: number): boolean {
    return ((this.#openFiles.get(fd)?.flags ?? 0) & (O_SYNC | O_DSYNC)) !== 0;
  }

  truncate(fd: number, length: number): void {
    const { entry, flags } = this.#getOpenFile(fd, 'ftruncate');
    if ((flags & (O_WRONLY | O_RDWR)) === 0 || entry.file === null) throw fileError('EINVAL', 'ftruncate');
    this.#truncate(entry, length);
  }

  /** Returns the disk operation that `sync` would perform for this descriptor. */
  createSyncOperation(fd: number): DiskOperation {
    const { entry } = this.#getOpenFile(fd, 'fsync');
    return entry.isDirectory ? { type: 'syncDirectory' } : { type: 'sync', file: this.#tree.toDiskName(entry.path) };
  }

  /**
   * Syncs a descriptor. An asynchronous caller first waits for the operation from `createSyncOperation`, and passes its
   * result as `earlierResult`. The sync is then executed again, because the file may have been renamed during the wait.
   */
  sync(fd: number, earlierResult?: DiskResult): void {
    const { entry } = this.#getOpenFile(fd, 'fsync');
    if (isDevice(entry)) throw fileError('EINVAL', 'fsync');
    if (entry.file === null && !entry.isDirectory) return;
    const hasFailed = earlierResult?.type === 'error' && earlierResult.code !== 'ENOENT';
    const result = hasFailed
      ? earlierResult
      : this.#host.disk().execute(this.createSyncOperation(fd), entry.file ?? undefined);
    const path = entry.isDirectory ? `${entry.path.replace(/\/$/, '')}/` : entry.path;
    this.#reportAndCheck(result, 'fsync', { ...entry, path }, 'sync');
  }

  stat(target: PathOrFd, syscall: string): FileStatus {
    const entry = this.#getEntry(target, syscall);
    const tree = this.#tree;
    const { isDirectory } = entry;
    return { ...tree.getAttributes(entry), isDirectory, size: tree.getSize(entry), nlink: tree.countLinks(entry) };
  }

  /** Changes times, owner or permissions. They are stored, but not enforced. */
  changeAttributes(target: PathOrFd, syscall: string, changes: Partial<Attributes>): void {
    const entry = this.#getEntry(target, syscall);
    if (isDevice(entry)) return;
    const ctimeMs = Math.floor(this.#host.wallMs());
    Object.assign(this.#tree.getAttributes(this.#copyUp(entry)), { ctimeMs }, changes);
    this.#notify('modify', entry.path);
  }

  list(path: string, syscall = 'scandir'): string[] {
    const entry = this.getExisting(path, syscall);
    if (!entry.isDirectory) throw fileError('ENOTDIR', syscall, path);
    return this.#tree.list(entry.path);
  }

  mkdir(path: string, mode = 0o777, syscall = 'mkdir'): void {
    const errorCode = this.find(path.replace(/(.)\/+$/, '$1')) === null ? this.#getCreationError(path) : 'EEXIST';
    if (errorCode !== null) throw fileError(errorCode, syscall, path);
    this.#create(path, true, mode);
  }

  rmdir(path: string): void {
    if (this.list(path, 'rmdir').length > 0) throw fileError('ENOTEMPTY', 'rmdir', path);
    this.#removeOrRename(this.getExisting(path, 'rmdir'), 'rmdir', path);
  }

  unlink(path: string): void {
    const entry = this.getExisting(path, 'unlink');
    if (entry.isDirectory) throw fileError('EISDIR', 'unlink', path);
    this.#removeOrRename(entry, 'unlink', path);
  }

  link(path: string, dest: string): void {
    const entry = this.getExisting(path, 'link', dest);
    const errorCode = this.find(dest) === null ? this.#getCreationError(dest) : 'EEXIST';
    if (errorCode !== null || entry.isDirectory) throw fileError(errorCode ?? 'EPERM', 'link', path, dest);
    this.#tree.link(entry, this.resolve(dest));
    this.#notify('create', this.resolve(dest));
  }

  rename(path: string, dest: string): void {
    const entry = this.getExisting(path, 'rename', dest);
    const destEntry = this.find(dest);
    const to = this.resolve(dest);
    if (to === entry.path || (entry.file !== null && destEntry?.file === entry.file)) return;
    let errorCode = destEntry === null ? this.#getCreationError(dest) : null;
    if (entry.isDirectory && isInside(to, entry.path)) errorCode ??= 'EINVAL';
    if (destEntry?.isDirectory === !entry.isDirectory) errorCode ??= entry.isDirectory ? 'ENOTDIR' : 'EISDIR';
    if (destEntry?.isDirectory && this.#tree.list(to).length > 0) errorCode ??= 'ENOTEMPTY';
    if (errorCode !== null) throw fileError(errorCode, 'rename', path, dest);
    this.#removeOrRename(entry, 'rename', path, dest);
    this.#notify(destEntry === null ? 'create' : 'remove', to);
    for (const openFile of this.#openFiles.values()) {
      const { path: oldPath, file } = openFile.entry;
      if (file === null || !isInside(oldPath, entry.path)) continue;
      openFile.entry = { ...openFile.entry, path: to + oldPath.slice(entry.path.length) };
    }
  }

  /** Returns a function that removes the listener. */
  watch(listener: ChangeListener): () => void {
    const disk = this.#host.disk();
    const diskListeners = listeners.get(disk) ?? new Set();
    listeners.set(disk, diskListeners.add(listener));
    return () => void diskListeners.delete(listener);
  }

  #notify(...change: Parameters<ChangeListener>): void {
    for (const listener of listeners.get(this.#host.disk()) ?? []) listener(...change);
  }

  #create(path: string, isDirectory: boolean, mode: number): Entry {
    const entry = this.#tree.create(this.resolve(path), isDirectory, mode & ~this.umask);
    this.#notify('create', entry.path);
    return entry;
  }

  #touch(entry: Entry): void {
    this.#tree.touch(entry);
    this.#notify('modify', entry.path);
  }

  #removeOrRename(entry: Entry, syscall: string, path: string, dest?: string): void {
    if (isDevice(entry) || this.#tree.isImmovable(entry.path)) throw fileError('EBUSY', syscall, path, dest);
    const to = dest === undefined ? null : this.resolve(dest);
    const error = this.#tree.removeOrRename(entry, to);
    const details = { ...(to !== null && { to: this.#tree.toDiskName(to) }), ...(error !== null && { error }) };
    this.#report(to === null ? 'remove' : 'rename', entry.path, details);
    if (error !== null) throw fileError(error, syscall, path, dest);
    this.#notify(to === null ? 'remove' : 'move', entry.path);
  }

  #truncate(original: Entry, length: number): void {
    checkSize(length);
    const entry = this.#copyUp(original);
    const file = this.#tree.toDiskName(entry.path);
    const result = this.#host.disk().execute({ type: 'truncate', file, length }, entry.file ?? undefined);
    this.#touch(entry);
    this.#reportAndCheck(result, 'ftruncate', entry, 'truncate', { offset: length });
  }

  /**
   * Copy-up, as in overlayfs: copies a file that ships with the program to the simulated disk, unless it is already
   * there. Open descriptors are redirected to the copy.
   */
  #copyUp(entry: Entry): Entry {
    if (entry.file !== null) return entry;
    const copy = { ...entry, file: this.#tree.copyUp(entry) };
    for (const openFile of this.#openFiles.values()) {
      if (openFile.entry.file === null && openFile.entry.path === entry.path) openFile.entry = copy;
    }
    return copy;
  }

  /** Reports a disk operation to the tracer, and throws its error if it failed. */
  #reportAndCheck(result: DiskResult, syscall: string, entry: Entry, action: FileAction['action'], details = {}): void {
    this.#report(action, entry.path, result.type === 'error' ? { ...details, error: result.code } : details);
    if (result.type === 'error') throw fileError(result.code, syscall);
  }

  #report(action: FileAction['action'], path: string, details: Partial<FileAction>): void {
    this.reportAction?.({ ...details, type: 'file', action, path: this.#tree.toDiskName(path) || './' });
  }

  #getOpenFile(fd: number, syscall: string): OpenFile {
    const openFile = this.#openFiles.get(fd);
    if (openFile === undefined) throw fileError('EBADF', syscall);
    return openFile;
  }

  #getEntry(target: PathOrFd, syscall: string): Entry {
    return typeof target === 'number' ? this.#getOpenFile(target, syscall).entry : this.getExisting(target, syscall);
  }

  #getLookupError(path: string): string {
    if (path.split('/').some((name) => Buffer.byteLength(name) > MAX_NAME_BYTES)) return 'ENAMETOOLONG';
    for (let ancestor = this.resolve(path); ; ancestor = posix.dirname(ancestor)) {
      const entry = this.#tree.find(ancestor);
      if (entry !== null) return entry.isDirectory ? 'ENOENT' : 'ENOTDIR';
    }
  }

  /** Checks whether a missing path can be created. Returns null if so, and the error code otherwise. */
  #getCreationError(path: string): string | null {
    const errorCode = this.#getLookupError(path);
    if (errorCode !== 'ENOENT' || path === '') return errorCode;
    const parent = posix.dirname(this.resolve(path));
    return this.#tree.find(parent) !== null || this.#tree.isCreatedOnDemand(parent) ? null : errorCode;
  }

  #getMissingFileOpenError(path: string, flags: number): string | null {
    if ((flags & O_CREAT) === 0) return this.#getLookupError(path);
    return this.#getCreationError(path) ?? (path.endsWith('/') ? 'EISDIR' : null);
  }
}

function getOpenError({ isDirectory }: Entry, flags: number, isWritable: boolean): string | null {
  if ((flags & O_CREAT) !== 0 && (flags & O_EXCL) !== 0) return 'EEXIST';
  if (isDirectory) return isWritable || (flags & (O_CREAT | O_TRUNC)) !== 0 ? 'EISDIR' : null;
  return (flags & O_DIRECTORY) === 0 ? null : 'ENOTDIR';
}

function createDeviceEntry(path: string): Entry {
  return { path, isDirectory: false, file: null };
}

function isDevice({ path, file }: Entry): boolean {
  return file === null && DEVICES.includes(path);
}

function checkSize(bytes: number): void {
  if (bytes > MAX_FILE_BYTES) throw new NotSimulated('A file of more than 1 GiB', 'the simulated disk is in memory');
}
