/**
 * The functions of `node:fs`. Each is implemented once, as a generator that serves the synchronous, callback and
 * promise APIs. A generator validates its arguments, and then yields wherever an asynchronous call would wait for the
 * disk. At each yield, other calls may run and the process may crash.
 */
import { constants, type Dirent } from 'node:fs';
import { posix } from 'node:path';
import type { DiskOperation, DiskResult } from '@polder/core/internal';
import type { Host } from '../../runtime/host.ts';
import { fileError, invalidTypeError, invalidValueError, nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import {
  encodeName,
  type Options,
  parseBoolean,
  parseBuffers,
  parseFd,
  parseFlags,
  parseInteger,
  parseMode,
  parseOptions,
  parsePath,
  parsePosition,
  parseReadArguments,
  parseTime,
  parseWriteArguments,
  throwIfAborted,
  toBytes,
} from './arguments.ts';
import { expandGlob } from './glob.ts';
import type { Kernel, PathOrFd } from './kernel.ts';
import { createDirent, createStats, Dir } from './stats.ts';

/**
 * A call in progress. After yielding a disk operation, the generator resumes with that operation's result, or with
 * undefined in a synchronous call.
 */
export type Steps<T = void> = Generator<DiskOperation | undefined, T, DiskResult | undefined>;

export interface Context {
  readonly kernel: Kernel;
  readonly host: Host;
}

const TEMP_NAME_ALPHABET = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';
/** The chunk size of `writeFile` in `node:fs/promises`. */
const CHUNK_BYTES = 512 * 1_024;
const MAX_LENGTH = Number.MAX_SAFE_INTEGER;

function* runAfterDiskWait<T>(operation: () => T): Steps<T> {
  yield;
  return operation();
}

/** Yields before and after a change, so that a crash can also occur before the program sees the result. */
function* runMutation<T>(operation: () => T): Steps<T> {
  yield;
  const result = operation();
  yield;
  return result;
}

// ── Descriptors ───────────────────────────────────────────────────────────────────────────────────────────────────

function open({ kernel }: Context, path: unknown, flags: unknown, mode: unknown): Steps<number> {
  const args = [parsePath(path), parseFlags(flags), parseMode(mode, 0o666)] as const;
  return runAfterDiskWait(() => kernel.open(...args));
}

function close({ kernel }: Context, descriptor: unknown): Steps {
  const fd = parseFd(descriptor);
  return runAfterDiskWait(() => kernel.close(fd));
}

function read(context: Context, fd: unknown, buffer: unknown, ...rest: unknown[]): Steps<number> {
  const { bytes, position } = parseReadArguments(buffer, rest);
  return readv(context, fd, [bytes], position);
}

function* readv({ kernel }: Context, descriptor: unknown, buffers: unknown, position: unknown): Steps<number> {
  const [fd, views] = [parseFd(descriptor), parseBuffers(buffers)];
  const length = views.reduce((sum, view) => sum + view.length, 0);
  yield;
  const bytes = length === 0 ? new Uint8Array() : kernel.read(fd, length, parsePosition(position));
  let offset = 0;
  for (const view of views) {
    view.set(bytes.subarray(offset, offset + view.length));
    offset += view.length;
  }
  return bytes.length;
}

function write(context: Context, fd: unknown, data: unknown, ...rest: unknown[]): Steps<number> {
  const { bytes, position } = parseWriteArguments(data, rest);
  return writev(context, parseFd(fd), [bytes], position);
}

function* writev(context: Context, descriptor: unknown, buffers: unknown, position: unknown): Steps<number> {
  const [fd, views] = [parseFd(descriptor), parseBuffers(buffers)];
  yield;
  const bytes = Buffer.concat(views);
  context.kernel.write(fd, bytes, parsePosition(position));
  if (context.kernel.hasSyncFlag(fd)) yield* fsync(context, fd);
  else yield;
  return bytes.length;
}

function* fsync({ kernel }: Context, descriptor: unknown): Steps {
  const fd = parseFd(descriptor);
  kernel.sync(fd, yield kernel.createSyncOperation(fd));
}

function ftruncate({ kernel }: Context, descriptor: unknown, length: unknown = 0): Steps {
  const args = [parseFd(descriptor), Math.max(0, parseInteger(length, 'len', -MAX_LENGTH))] as const;
  return runMutation(() => kernel.truncate(...args));
}

// ── Whole files ───────────────────────────────────────────────────────────────────────────────────────────────────

function parseTarget(file: unknown): PathOrFd {
  return typeof file === 'number' && file === (file | 0) ? parseFd(file) : parsePath(file);
}

/** Opens a path for the duration of `use`. If the target is already a descriptor, it is left open. */
function* withOpenFile<T>(
  kernel: Kernel,
  target: PathOrFd,
  openMode: [number, number?],
  use: (fd: number) => Steps<T>,
): Steps<T> {
  if (typeof target === 'number') return yield* use(target);
  yield;
  const fd = kernel.open(target, ...openMode);
  try {
    return yield* use(fd);
  } finally {
    kernel.close(fd);
  }
}

function readFile({ kernel }: Context, file: unknown, rawOptions: unknown): Steps<string | Buffer> {
  const options = parseOptions(rawOptions);
  return withOpenFile(kernel, parseTarget(file), [parseFlags(options['flag'])], (fd) =>
    runAfterDiskWait(() => {
      throwIfAborted(options);
      const { buffer, byteOffset, length } = kernel.read(fd, 2 ** 31, null);
      const content = Buffer.from(buffer, byteOffset, length);
      return options.encoding ? content.toString(options.encoding as BufferEncoding) : content;
    }),
  );
}

function* writeFile(context: Context, file: unknown, data: unknown, rawOptions: unknown, flag = 'w'): Steps {
  const options = parseOptions(rawOptions);
  const flush = parseBoolean(options['flush'] ?? undefined, 'options.flush');
  const bytes = toBytes(data, options.encoding);
  const openMode: [number, number] = [parseFlags(options['flag'] || flag), parseMode(options['mode'], 0o666)];
  const target = parseTarget(file);
  throwIfAborted(options);
  yield* withOpenFile(context.kernel, target, openMode, function* (fd) {
    for (let offset = 0; offset === 0 || offset < bytes.length; offset += CHUNK_BYTES) {
      throwIfAborted(options);
      yield* writev(context, fd, [bytes.subarray(offset, offset + CHUNK_BYTES)], null);
    }
    if (flush) yield* fsync(context, fd);
  });
}

function truncate(context: Context, path: unknown, length: unknown = 0): Steps {
  parseInteger(length, 'len', -MAX_LENGTH);
  return withOpenFile(context.kernel, parsePath(path), [constants.O_RDWR], (fd) => ftruncate(context, fd, length));
}

function* copyFile(context: Context, source: unknown, destination: unknown, rawMode: unknown): Steps {
  const { kernel } = context;
  const [from, to] = [parsePath(source, 'src'), parsePath(destination, 'dest')];
  const copyMode = parseInteger(rawMode ?? 0, 'mode', 0, 7);
  if ((copyMode & constants.COPYFILE_FICLONE_FORCE) !== 0) {
    throw new NotSimulated('COPYFILE_FICLONE_FORCE', 'the disk cannot share bytes between files');
  }
  const isExclusive = (copyMode & constants.COPYFILE_EXCL) !== 0;
  try {
    const bytes = yield* readFile(context, from, null);
    if (!isExclusive && kernel.resolve(from) === kernel.resolve(to)) return;
    const { mode } = kernel.stat(from, 'copyfile');
    yield* writeFile(context, to, bytes, { mode }, isExclusive ? 'wx' : 'w');
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    throw code === undefined || syscall === undefined ? error : fileError(code, 'copyfile', from, to);
  }
}

function* cp(context: Context, source: unknown, destination: unknown, rawOptions: unknown): Steps {
  const { kernel } = context;
  const [from, to, options] = [parsePath(source, 'src'), parsePath(destination, 'dest'), parseOptions(rawOptions)];
  const { filter, recursive, force = true, errorOnExist, preserveTimestamps, mode } = options;
  yield;
  const isWanted = typeof filter === 'function' ? filter(from, to) : true;
  if (isWanted instanceof Promise)
    throw new NotSimulated('An asynchronous `filter` of fs.cp', 'the simulated copy cannot await a promise');
  if (!isWanted) return;
  const { isDirectory, atimeMs, mtimeMs } = kernel.stat(from, 'lstat');
  const existingTarget = kernel.find(to);
  const copyError = (code: string, reason: string): Error => nodeError(`ERR_FS_${code}`, `${reason}: ${from} to ${to}`);
  if (`${kernel.resolve(to)}/`.startsWith(`${kernel.resolve(from)}/`))
    throw copyError('CP_EINVAL', 'Cannot copy into itself');
  if (existingTarget?.isDirectory === !isDirectory) {
    throw copyError(isDirectory ? 'CP_DIR_TO_NON_DIR' : 'CP_NON_DIR_TO_DIR', 'Cannot overwrite another kind of entry');
  }
  if (isDirectory && !recursive) throw copyError('EISDIR', 'Recursive option is required to copy a directory');
  yield* mkdir(context, isDirectory ? to : posix.dirname(to), { recursive: true });
  if (isDirectory) {
    for (const name of kernel.list(from)) yield* cp(context, posix.join(from, name), posix.join(to, name), options);
  } else if (existingTarget === null || force) {
    yield* copyFile(context, from, to, mode);
    if (preserveTimestamps) kernel.changeAttributes(to, 'utime', { atimeMs, mtimeMs });
  } else if (errorOnExist) {
    throw copyError('CP_EEXIST', 'Target already exists');
  }
}

// ── Directory entries ─────────────────────────────────────────────────────────────────────────────────────────────

function mkdir({ kernel }: Context, directory: unknown, rawOptions: unknown): Steps<string | undefined> {
  const path = parsePath(directory);
  const options = typeof rawOptions === 'object' ? parseOptions(rawOptions) : { mode: rawOptions };
  const recursive = parseBoolean(options['recursive'], 'options.recursive');
  const mode = parseMode(options['mode'], 0o777);
  return runMutation(() => {
    if (!recursive) {
      kernel.mkdir(path, mode);
      return undefined;
    }
    const missingPaths: string[] = [];
    let ancestor = path;
    for (; ancestor !== '' && kernel.find(ancestor) === null; ancestor = posix.dirname(ancestor)) {
      missingPaths.unshift(ancestor);
      if (ancestor === posix.dirname(ancestor)) break;
    }
    const ancestorEntry = kernel.find(ancestor);
    if (!ancestorEntry?.isDirectory) {
      throw fileError(
        ancestorEntry === null ? 'ENOENT' : missingPaths.length === 0 ? 'EEXIST' : 'ENOTDIR',
        'mkdir',
        path,
      );
    }
    for (const missingPath of missingPaths) if (kernel.find(missingPath) === null) kernel.mkdir(missingPath, mode);
    return missingPaths[0];
  });
}

function mkdtemp({ kernel, host }: Context, rawPrefix: unknown, encoding: unknown): Steps<string | Buffer> {
  const [prefix, options] = [parsePath(rawPrefix, 'prefix'), parseOptions(encoding)];
  return runMutation(() => {
    const path =
      prefix + Array.from({ length: 6 }, () => TEMP_NAME_ALPHABET[host.draw(TEMP_NAME_ALPHABET.length)]).join('');
    kernel.mkdir(path, 0o700, 'mkdtemp');
    return encodeName(path, options);
  });
}

function rmdir(context: Context, directory: unknown, options: unknown): Steps {
  const path = parsePath(directory);
  const isRecursive = parseOptions(options)['recursive'] === true && context.kernel.find(path)?.isDirectory === true;
  return isRecursive ? rm(context, path, options) : runMutation(() => context.kernel.rmdir(path));
}

function* rm(context: Context, target: unknown, rawOptions: unknown = {}): Steps {
  const { kernel } = context;
  const path = parsePath(target);
  if (typeof rawOptions !== 'object' || rawOptions === null)
    throw invalidTypeError('options', 'of type object', rawOptions);
  const { force, recursive } = rawOptions as Options;
  const [isForced, isRecursive] = [parseBoolean(force, 'options.force'), parseBoolean(recursive, 'options.recursive')];
  yield;
  if (isForced && kernel.find(path) === null) return;
  if (!kernel.getExisting(path, 'lstat').isDirectory) {
    kernel.unlink(path);
  } else if (isRecursive) {
    for (const name of kernel.list(path)) yield* rm(context, posix.join(path, name), { recursive, force: true });
    if (kernel.find(path) !== null) kernel.rmdir(path);
  } else {
    const error = nodeError('ERR_FS_EISDIR', `Path is a directory: rm returned EISDIR (is a directory) ${path}`);
    throw Object.assign(error, { name: 'SystemError', syscall: 'rm', path });
  }
  yield;
}

/** Lists a directory. With `recursive`, the order is breadth-first. */
function listEntries(kernel: Kernel, path: string, options: Options, syscall?: string): Dirent[] {
  const entries: Dirent[] = [];
  const directories = [path];
  for (const directory of directories) {
    for (const name of kernel.list(directory, syscall)) {
      const { isDirectory } = kernel.getExisting(posix.join(directory, name), 'lstat');
      entries.push(createDirent(encodeName(name, options), isDirectory, directory));
      if (isDirectory && options['recursive']) directories.push(posix.join(directory, name));
    }
  }
  return entries;
}

function readdir({ kernel }: Context, directory: unknown, rawOptions: unknown): Steps<unknown[]> {
  const [path, options] = [parsePath(directory), parseOptions(rawOptions)];
  return runAfterDiskWait(() => {
    if (options['withFileTypes']) return listEntries(kernel, path, options);
    return listEntries(kernel, path, { recursive: options['recursive'] }).map(({ parentPath, name }) =>
      encodeName(posix.relative(kernel.resolve(path), kernel.resolve(posix.join(parentPath, name))), options),
    );
  });
}

function opendir({ kernel }: Context, directory: unknown, rawOptions: unknown): Steps<Dir> {
  const [path, options] = [parsePath(directory), parseOptions(rawOptions)];
  return runAfterDiskWait(() => new Dir(path, listEntries(kernel, path, options, 'opendir')));
}

function glob({ kernel }: Context, pattern: unknown, options: unknown): Steps<unknown[]> {
  return runAfterDiskWait(() => expandGlob(kernel, pattern, options));
}

/** Reports a 64 GiB ext4 file system that is half free. */
function statfs({ kernel }: Context, file: unknown, options: unknown): Steps<object> {
  const path = parsePath(file);
  const stats = {
    type: 0xef53,
    bsize: 4_096,
    frsize: 4_096,
    blocks: 2 ** 24,
    bfree: 2 ** 23,
    bavail: 2 ** 23,
    files: 2 ** 22,
    ffree: 2 ** 21,
  };
  const convert = Object(options).bigint === true ? BigInt : Number;
  return runAfterDiskWait(() => {
    kernel.getExisting(path, 'statfs');
    return Object.fromEntries(Object.entries(stats).map(([name, value]) => [name, convert(value)]));
  });
}

function realpath({ kernel }: Context, file: unknown, rawOptions: unknown): Steps<string | Buffer> {
  const [path, options] = [parsePath(file), parseOptions(rawOptions)];
  return runAfterDiskWait(() => encodeName(kernel.getExisting(path || '.', 'realpath').path, options));
}

function readlink({ kernel }: Context, file: unknown, options: unknown): Steps {
  const path = parsePath(file);
  parseOptions(options);
  return runAfterDiskWait(() => {
    kernel.getExisting(path, 'readlink');
    throw fileError('EINVAL', 'readlink', path);
  });
}

function access({ kernel }: Context, file: unknown, rawMode: unknown): Steps {
  const [path, mode] = [parsePath(file), parseInteger(rawMode ?? 0, 'mode', 0, 7)];
  return runAfterDiskWait(() => {
    const stats = kernel.stat(path, 'access');
    const isExecutable = stats.isDirectory || (stats.mode & 0o111) !== 0;
    if ((mode & constants.X_OK) !== 0 && !isExecutable) throw fileError('EACCES', 'access', path);
  });
}

function rename({ kernel }: Context, from: unknown, to: unknown): Steps {
  const paths = [parsePath(from, 'oldPath'), parsePath(to, 'newPath')] as const;
  return runMutation(() => kernel.rename(...paths));
}

function link({ kernel }: Context, from: unknown, to: unknown): Steps {
  const paths = [parsePath(from, 'existingPath'), parsePath(to, 'newPath')] as const;
  return runMutation(() => kernel.link(...paths));
}

function unlink({ kernel }: Context, file: unknown): Steps {
  const path = parsePath(file);
  return runMutation(() => kernel.unlink(path));
}

// ── Attributes ────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Creates `stat`, `chmod`, `chown` and `utimes` with the given prefix. The `f` variants take a descriptor, and the `l`
 * variants do not follow symlinks.
 */
function createAttributeCalls(prefix: '' | 'f' | 'l'): Record<string, Call> {
  const parsePathOrFd = prefix === 'f' ? parseFd : parsePath;
  const changeAttributes = ({ kernel }: Context, target: PathOrFd, name: string, changes: object): Steps =>
    runMutation(() => kernel.changeAttributes(target, prefix + name, changes));
  return {
    [`${prefix}stat`]: ({ kernel }, file, rawOptions) => {
      const [target, { bigint }] = [parsePathOrFd(file), Object(rawOptions)];
      return runAfterDiskWait(() => createStats(kernel.stat(target, `${prefix}stat`), bigint === true));
    },
    [`${prefix}chmod`]: (context, file, mode) =>
      changeAttributes(context, parsePathOrFd(file), 'chmod', { mode: parseMode(mode) }),
    [`${prefix}chown`]: (context, file, uid, gid) => {
      const target = parsePathOrFd(file);
      const owners = Object.entries({ uid, gid }).filter(([name, id]) => parseInteger(id, name, -1, 2 ** 32 - 1) >= 0);
      return changeAttributes(context, target, 'chown', Object.fromEntries(owners));
    },
    [`${prefix}utimes`]: (context, file, atime, mtime) => {
      const nowMs = context.host.wallMs();
      const times = { atimeMs: parseTime(atime, 'atime', nowMs), mtimeMs: parseTime(mtime, 'mtime', nowMs) };
      if (Number.isNaN(times.atimeMs + times.mtimeMs)) throw invalidValueError('time', mtime);
      return changeAttributes(context, parsePathOrFd(file), 'utime', times);
    },
  };
}

export type Call = (context: Context, ...args: unknown[]) => Steps<unknown>;

/** The calls whose first argument is a path. `node:fs/promises` has only these. */
export const PATH_CALLS: Readonly<Record<string, Call>> = {
  ...{ access, copyFile, cp, link, mkdir, mkdtemp, open, opendir, readdir, readFile, readlink, realpath },
  ...{ rename, rm, rmdir, statfs, truncate, unlink, ...createAttributeCalls(''), ...createAttributeCalls('l') },
  writeFile: (context, file, data, options) => writeFile(context, file, data, options),
  appendFile: (context, file, data, options) => writeFile(context, file, data, options, 'a'),
};

export const CALLS: Readonly<Record<string, Call>> = {
  ...PATH_CALLS,
  ...{ close, fdatasync: fsync, fsync, ftruncate, glob, read, readv, write, writev, ...createAttributeCalls('f') },
};
