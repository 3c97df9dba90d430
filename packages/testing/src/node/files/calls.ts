/**
 * The calls of `node:fs`, written once for their synchronous, callback and promise forms. Each checks its arguments and
 * then yields wherever an asynchronous call waits for the disk. Other calls and crashes can come in between there.
 */
import { constants, type Dirent } from 'node:fs';
import { posix } from 'node:path';
import type { DiskOperation, DiskResult } from '@polder/core';
import type { Host } from '../../runtime/host.ts';
import { fileError, nodeError, wrongType, wrongValue } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import {
  booleanOf,
  bytesOf,
  checkSignal,
  encoded,
  fdOf,
  flagsOf,
  integerOf,
  modeOf,
  type Options,
  optionsOf,
  pathOf,
  positionOf,
  readingOf,
  timeOf,
  viewsOf,
  writingOf,
} from './arguments.ts';
import { expandGlob } from './glob.ts';
import type { Kernel, Target } from './kernel.ts';
import { Dir, direntOf, statsOf } from './stats.ts';

/** A call in progress. If it yields an operation, it gets the result; in a synchronous call it gets nothing. */
export type Steps<T = void> = Generator<DiskOperation | undefined, T, DiskResult | undefined>;

export interface Context {
  readonly kernel: Kernel;
  readonly host: Host;
}

const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789';
/** The chunk size of `writeFile` in `node:fs/promises`. */
const CHUNK_BYTES = 512 * 1_024;
const WHOLE = Number.MAX_SAFE_INTEGER;

function* looking<T>(act: () => T): Steps<T> {
  yield;
  return act();
}

/** Yields after a change, so that a crash can strike before the program sees the result. */
function* changing<T>(act: () => T): Steps<T> {
  yield;
  const result = act();
  yield;
  return result;
}

// ── Descriptors ───────────────────────────────────────────────────────────────────────────────────────────────────

function open({ kernel }: Context, path: unknown, flags: unknown, mode: unknown): Steps<number> {
  const given = [pathOf(path), flagsOf(flags), modeOf(mode, 0o666)] as const;
  return looking(() => kernel.open(...given));
}

function close({ kernel }: Context, descriptor: unknown): Steps {
  const fd = fdOf(descriptor);
  return looking(() => kernel.close(fd));
}

function read(context: Context, fd: unknown, buffer: unknown, ...rest: unknown[]): Steps<number> {
  const { bytes, position } = readingOf(buffer, rest);
  return readv(context, fd, [bytes], position);
}

function* readv({ kernel }: Context, descriptor: unknown, buffers: unknown, position: unknown): Steps<number> {
  const [fd, views] = [fdOf(descriptor), viewsOf(buffers)];
  const length = views.reduce((sum, view) => sum + view.length, 0);
  yield;
  const bytes = length === 0 ? new Uint8Array() : kernel.read(fd, length, positionOf(position));
  let at = 0;
  for (const view of views) {
    view.set(bytes.subarray(at, at + view.length));
    at += view.length;
  }
  return bytes.length;
}

function write(context: Context, fd: unknown, data: unknown, ...rest: unknown[]): Steps<number> {
  const { bytes, position } = writingOf(data, rest);
  return writev(context, fdOf(fd), [bytes], position);
}

function* writev(context: Context, descriptor: unknown, buffers: unknown, position: unknown): Steps<number> {
  const [fd, views] = [fdOf(descriptor), viewsOf(buffers)];
  yield;
  const bytes = Buffer.concat(views);
  context.kernel.write(fd, bytes, positionOf(position));
  if (context.kernel.syncsWrites(fd)) yield* fsync(context, fd);
  else yield;
  return bytes.length;
}

function* fsync({ kernel }: Context, descriptor: unknown): Steps {
  const fd = fdOf(descriptor);
  kernel.sync(fd, yield kernel.syncOf(fd));
}

function ftruncate({ kernel }: Context, descriptor: unknown, length: unknown = 0): Steps {
  const given = [fdOf(descriptor), Math.max(0, integerOf(length, 'len', -WHOLE))] as const;
  return changing(() => kernel.truncate(...given));
}

// ── Whole files ───────────────────────────────────────────────────────────────────────────────────────────────────

function targetOf(file: unknown): Target {
  return typeof file === 'number' && file === (file | 0) ? fdOf(file) : pathOf(file);
}

/** Opens a path for the duration of `use`. A descriptor stays open. */
function* opening<T>(kernel: Kernel, target: Target, how: [number, number?], use: (fd: number) => Steps<T>): Steps<T> {
  if (typeof target === 'number') return yield* use(target);
  yield;
  const fd = kernel.open(target, ...how);
  try {
    return yield* use(fd);
  } finally {
    kernel.close(fd);
  }
}

function readFile({ kernel }: Context, file: unknown, given: unknown): Steps<string | Buffer> {
  const options = optionsOf(given);
  return opening(kernel, targetOf(file), [flagsOf(options['flag'])], (fd) =>
    looking(() => {
      checkSignal(options);
      const { buffer, byteOffset, length } = kernel.read(fd, 2 ** 31, null);
      const content = Buffer.from(buffer, byteOffset, length);
      return options.encoding ? content.toString(options.encoding as BufferEncoding) : content;
    }),
  );
}

function* writeFile(context: Context, file: unknown, data: unknown, given: unknown, flag = 'w'): Steps {
  const options = optionsOf(given);
  const flush = booleanOf(options['flush'] ?? undefined, 'options.flush');
  const bytes = bytesOf(data, options.encoding);
  const how: [number, number] = [flagsOf(options['flag'] || flag), modeOf(options['mode'], 0o666)];
  const target = targetOf(file);
  checkSignal(options);
  yield* opening(context.kernel, target, how, function* (fd) {
    for (let at = 0; at === 0 || at < bytes.length; at += CHUNK_BYTES) {
      checkSignal(options);
      yield* writev(context, fd, [bytes.subarray(at, at + CHUNK_BYTES)], null);
    }
    if (flush) yield* fsync(context, fd);
  });
}

function truncate(context: Context, path: unknown, length: unknown = 0): Steps {
  integerOf(length, 'len', -WHOLE);
  return opening(context.kernel, pathOf(path), [constants.O_RDWR], (fd) => ftruncate(context, fd, length));
}

function* copyFile(context: Context, source: unknown, destination: unknown, given: unknown): Steps {
  const { kernel } = context;
  const [from, to] = [pathOf(source, 'src'), pathOf(destination, 'dest')];
  const how = integerOf(given ?? 0, 'mode', 0, 7);
  if ((how & constants.COPYFILE_FICLONE_FORCE) !== 0) {
    throw new NotSimulated('COPYFILE_FICLONE_FORCE', 'the disk cannot share bytes between files');
  }
  const isExclusive = (how & constants.COPYFILE_EXCL) !== 0;
  try {
    const bytes = yield* readFile(context, from, null);
    if (!isExclusive && kernel.resolve(from) === kernel.resolve(to)) return;
    const { mode } = kernel.status(from, 'copyfile');
    yield* writeFile(context, to, bytes, { mode }, isExclusive ? 'wx' : 'w');
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    throw code === undefined || syscall === undefined ? error : fileError(code, 'copyfile', from, to);
  }
}

function* cp(context: Context, source: unknown, destination: unknown, given: unknown): Steps {
  const { kernel } = context;
  const [from, to, options] = [pathOf(source, 'src'), pathOf(destination, 'dest'), optionsOf(given)];
  const { filter, recursive, force = true, errorOnExist, preserveTimestamps, mode } = options;
  yield;
  const isWanted = typeof filter === 'function' ? filter(from, to) : true;
  if (isWanted instanceof Promise)
    throw new NotSimulated('An asynchronous `filter` of fs.cp', 'copies cannot wait for it');
  if (!isWanted) return;
  const { isDirectory, atimeMs, mtimeMs } = kernel.status(from, 'lstat');
  const there = kernel.find(to);
  const copyError = (code: string, why: string): Error => nodeError(`ERR_FS_${code}`, `${why}: ${from} to ${to}`);
  if (`${kernel.resolve(to)}/`.startsWith(`${kernel.resolve(from)}/`))
    throw copyError('CP_EINVAL', 'Cannot copy into itself');
  if (there?.isDirectory === !isDirectory) {
    throw copyError(isDirectory ? 'CP_DIR_TO_NON_DIR' : 'CP_NON_DIR_TO_DIR', 'Cannot overwrite another kind of entry');
  }
  if (isDirectory && !recursive) throw copyError('EISDIR', 'Recursive option is required to copy a directory');
  yield* mkdir(context, isDirectory ? to : posix.dirname(to), { recursive: true });
  if (isDirectory) {
    for (const name of kernel.list(from)) yield* cp(context, posix.join(from, name), posix.join(to, name), options);
  } else if (there === null || force) {
    yield* copyFile(context, from, to, mode);
    if (preserveTimestamps) kernel.change(to, 'utime', { atimeMs, mtimeMs });
  } else if (errorOnExist) {
    throw copyError('CP_EEXIST', 'Target already exists');
  }
}

// ── Names ─────────────────────────────────────────────────────────────────────────────────────────────────────────

function mkdir({ kernel }: Context, directory: unknown, given: unknown): Steps<string | undefined> {
  const path = pathOf(directory);
  const options = typeof given === 'object' ? optionsOf(given) : { mode: given };
  const recursive = booleanOf(options['recursive'], 'options.recursive');
  const mode = modeOf(options['mode'], 0o777);
  return changing(() => {
    if (!recursive) {
      kernel.mkdir(path, mode);
      return undefined;
    }
    const missing: string[] = [];
    let above = path;
    for (; above !== '' && kernel.find(above) === null; above = posix.dirname(above)) {
      missing.unshift(above);
      if (above === posix.dirname(above)) break;
    }
    const found = kernel.find(above);
    if (!found?.isDirectory) {
      throw fileError(found === null ? 'ENOENT' : missing.length === 0 ? 'EEXIST' : 'ENOTDIR', 'mkdir', path);
    }
    for (const each of missing) if (kernel.find(each) === null) kernel.mkdir(each, mode);
    return missing[0];
  });
}

function mkdtemp({ kernel, host }: Context, given: unknown, encoding: unknown): Steps<string | Buffer> {
  const [prefix, options] = [pathOf(given, 'prefix'), optionsOf(encoding)];
  return changing(() => {
    const path = prefix + Array.from({ length: 6 }, () => LETTERS[host.draw(LETTERS.length)]).join('');
    kernel.mkdir(path, 0o700, 'mkdtemp');
    return encoded(path, options);
  });
}

function rmdir(context: Context, directory: unknown, options: unknown): Steps {
  const path = pathOf(directory);
  const isWhole = optionsOf(options)['recursive'] === true && context.kernel.find(path)?.isDirectory === true;
  return isWhole ? rm(context, path, options) : changing(() => context.kernel.rmdir(path));
}

function* rm(context: Context, target: unknown, given: unknown = {}): Steps {
  const { kernel } = context;
  const path = pathOf(target);
  if (typeof given !== 'object' || given === null) throw wrongType('options', 'of type object', given);
  const { force, recursive } = given as Options;
  const [isForced, isRecursive] = [booleanOf(force, 'options.force'), booleanOf(recursive, 'options.recursive')];
  yield;
  if (isForced && kernel.find(path) === null) return;
  if (!kernel.existing(path, 'lstat').isDirectory) {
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

/** Returns what a directory contains, level by level. */
function entriesOf(kernel: Kernel, path: string, options: Options, syscall?: string): Dirent[] {
  const entries: Dirent[] = [];
  const directories = [path];
  for (const directory of directories) {
    for (const name of kernel.list(directory, syscall)) {
      const { isDirectory } = kernel.existing(posix.join(directory, name), 'lstat');
      entries.push(direntOf(encoded(name, options), isDirectory, directory));
      if (isDirectory && options['recursive']) directories.push(posix.join(directory, name));
    }
  }
  return entries;
}

function readdir({ kernel }: Context, directory: unknown, given: unknown): Steps<unknown[]> {
  const [path, options] = [pathOf(directory), optionsOf(given)];
  return looking(() => {
    if (options['withFileTypes']) return entriesOf(kernel, path, options);
    return entriesOf(kernel, path, { recursive: options['recursive'] }).map(({ parentPath, name }) =>
      encoded(posix.relative(kernel.resolve(path), kernel.resolve(posix.join(parentPath, name))), options),
    );
  });
}

function opendir({ kernel }: Context, directory: unknown, given: unknown): Steps<Dir> {
  const [path, options] = [pathOf(directory), optionsOf(given)];
  return looking(() => new Dir(path, entriesOf(kernel, path, options, 'opendir')));
}

function glob({ kernel }: Context, pattern: unknown, options: unknown): Steps<unknown[]> {
  return looking(() => expandGlob(kernel, pattern, options));
}

/** The disk reports 64 GiB of ext4, half of them free. */
function statfs({ kernel }: Context, file: unknown, options: unknown): Steps<object> {
  const path = pathOf(file);
  const figures = {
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
  return looking(() => {
    kernel.existing(path, 'statfs');
    return Object.fromEntries(Object.entries(figures).map(([name, value]) => [name, convert(value)]));
  });
}

function realpath({ kernel }: Context, file: unknown, given: unknown): Steps<string | Buffer> {
  const [path, options] = [pathOf(file), optionsOf(given)];
  return looking(() => encoded(kernel.existing(path || '.', 'realpath').path, options));
}

function readlink({ kernel }: Context, file: unknown, options: unknown): Steps {
  const path = pathOf(file);
  optionsOf(options);
  return looking(() => {
    kernel.existing(path, 'readlink');
    throw fileError('EINVAL', 'readlink', path);
  });
}

function access({ kernel }: Context, file: unknown, given: unknown): Steps {
  const [path, mode] = [pathOf(file), integerOf(given ?? 0, 'mode', 0, 7)];
  return looking(() => {
    const status = kernel.status(path, 'access');
    const mayRun = status.isDirectory || (status.mode & 0o111) !== 0;
    if ((mode & constants.X_OK) !== 0 && !mayRun) throw fileError('EACCES', 'access', path);
  });
}

function rename({ kernel }: Context, from: unknown, to: unknown): Steps {
  const paths = [pathOf(from, 'oldPath'), pathOf(to, 'newPath')] as const;
  return changing(() => kernel.rename(...paths));
}

function link({ kernel }: Context, from: unknown, to: unknown): Steps {
  const paths = [pathOf(from, 'existingPath'), pathOf(to, 'newPath')] as const;
  return changing(() => kernel.link(...paths));
}

function unlink({ kernel }: Context, file: unknown): Steps {
  const path = pathOf(file);
  return changing(() => kernel.unlink(path));
}

// ── Attributes ────────────────────────────────────────────────────────────────────────────────────────────────────

/** Returns the calls for attributes whose names begin with `f` (by descriptor), with `l`, or with neither. */
function attributeCalls(prefix: '' | 'f' | 'l'): Record<string, Call> {
  const where = prefix === 'f' ? fdOf : pathOf;
  const change = ({ kernel }: Context, target: Target, name: string, changes: object): Steps =>
    changing(() => kernel.change(target, prefix + name, changes));
  return {
    [`${prefix}stat`]: ({ kernel }, file, given) => {
      const [target, { bigint }] = [where(file), Object(given)];
      return looking(() => statsOf(kernel.status(target, `${prefix}stat`), bigint === true));
    },
    [`${prefix}chmod`]: (context, file, mode) => change(context, where(file), 'chmod', { mode: modeOf(mode) }),
    [`${prefix}chown`]: (context, file, uid, gid) => {
      const target = where(file);
      const owners = Object.entries({ uid, gid }).filter(([name, id]) => integerOf(id, name, -1, 2 ** 32 - 1) >= 0);
      return change(context, target, 'chown', Object.fromEntries(owners));
    },
    [`${prefix}utimes`]: (context, file, atime, mtime) => {
      const nowMs = context.host.wallMs();
      const times = { atimeMs: timeOf(atime, 'atime', nowMs), mtimeMs: timeOf(mtime, 'mtime', nowMs) };
      if (Number.isNaN(times.atimeMs + times.mtimeMs)) throw wrongValue('time', mtime);
      return change(context, where(file), 'utime', times);
    },
  };
}

export type Call = (context: Context, ...args: unknown[]) => Steps<unknown>;

/** The calls that begin with a path. `node:fs/promises` has only these. */
export const BY_PATH: Readonly<Record<string, Call>> = {
  ...{ access, copyFile, cp, link, mkdir, mkdtemp, open, opendir, readdir, readFile, readlink, realpath },
  ...{ rename, rm, rmdir, statfs, truncate, unlink, ...attributeCalls(''), ...attributeCalls('l') },
  writeFile: (context, file, data, options) => writeFile(context, file, data, options),
  appendFile: (context, file, data, options) => writeFile(context, file, data, options, 'a'),
};

export const CALLS: Readonly<Record<string, Call>> = {
  ...BY_PATH,
  ...{ close, fdatasync: fsync, fsync, ftruncate, glob, read, readv, write, writev, ...attributeCalls('f') },
};
