/** The simulated `node:fs`: the synchronous API, the callback API and streams. */
import * as realFs from 'node:fs';
import { promisify } from 'node:util';
import { invalidTypeError, nodeError } from '../errors.ts';
import type { Context } from '../network/context.ts';
import { type Exports, withStubs } from '../not-simulated.ts';
import { parseOptions, parsePath } from './arguments.ts';
import { CALLS } from './calls.ts';
import { constants } from './constants.ts';
import { FileHandle, normalizeReadArguments } from './file-handle.ts';
import type { Files } from './files.ts';
import { Dir } from './stats.ts';
import { createWatchFunctions } from './watch.ts';

type FsFunction = (...args: unknown[]) => unknown;

/**
 * The calls that pass two results to their callback: a byte count and the buffer. Each entry lists the property names
 * of these results under `promisify`.
 */
const BUFFER_RESULT_NAMES: Readonly<Record<string, readonly [string, string]>> = {
  read: ['bytesRead', 'buffer'],
  readv: ['bytesRead', 'buffers'],
  write: ['bytesWritten', 'buffer'],
  writev: ['bytesWritten', 'buffer'],
};

export function createFsModule(context: Context, files: Files, promises: unknown): Exports {
  const calls: Record<string, FsFunction> = {};
  for (const name of Object.keys(CALLS)) {
    calls[name] = withCallback(files, name);
    calls[`${name}Sync`] = (...args) => files.callSync(name, ...args);
  }
  for (const name of ['realpath', 'realpathSync']) Object.assign(calls[name] as FsFunction, { native: calls[name] });
  const existsSync = (path: unknown): boolean => {
    try {
      return files.kernel.find(parsePath(path)) !== null;
    } catch {
      return false;
    }
  };
  for (const name of ['stat', 'lstat']) {
    calls[`${name}Sync`] = (path, options) =>
      Object(options).throwIfNoEntry === false && !existsSync(parsePath(path))
        ? undefined
        : files.callSync(name, path, options);
  }
  const checkAccess = async (path: unknown): Promise<unknown> => files.callAsync('access', [path]);
  const exists = (path: unknown) =>
    checkAccess(path).then(
      () => true,
      () => false,
    );
  const fs: Record<string, unknown> = withStubs('node:fs', {
    ...calls,
    ...createWatchFunctions(context, files.kernel),
    ...{ constants, Dir, Dirent: realFs.Dirent, Stats: realFs.Stats, promises, existsSync },
    exists: Object.assign(
      (path: unknown, callback: unknown) => {
        const done = requireCallback(callback);
        void exists(path).then((found) => process.nextTick(done, found));
      },
      { [promisify.custom]: exists },
    ),
  });
  const [ReadStream, WriteStream] = [createStreamClass('ReadStream', fs), createStreamClass('WriteStream', fs)];
  return Object.assign(fs, {
    ...{ ReadStream, WriteStream, FileReadStream: ReadStream, FileWriteStream: WriteStream },
    createReadStream: (path: unknown, options: unknown) => ReadStream(path, options),
    createWriteStream: (path: unknown, options: unknown) => WriteStream(path, options),
  });
}

function requireCallback(value: unknown): FsFunction {
  if (typeof value !== 'function') throw invalidTypeError('cb', 'of type function', value);
  return value as FsFunction;
}

function withCallback(files: Files, name: string): FsFunction {
  const resultNames = BUFFER_RESULT_NAMES[name];
  const call = (...rawArguments: unknown[]): void => {
    const callbackIndex = rawArguments.findLastIndex((argument) => typeof argument === 'function');
    const [first, ...rest] = callbackIndex < 0 ? rawArguments : rawArguments.slice(0, callbackIndex);
    const args = [first, ...(name === 'read' ? normalizeReadArguments(rest) : rest)];
    // If the callback is missing, validate the other arguments first, because Node reports their errors first. Only
    // `close` may be called without a callback.
    if (callbackIndex < 0) CALLS[name]?.(files, ...args);
    const done =
      callbackIndex < 0 && name === 'close' && rawArguments[1] === undefined
        ? rethrow
        : requireCallback(rawArguments[callbackIndex]);
    // Use `nextTick`, so that a throwing callback causes an uncaught exception and not an unhandled rejection.
    files.callAsync(name, args).then(
      (value) =>
        process.nextTick(done, null, ...(value === undefined ? [] : [value]), ...(resultNames ? [args[1]] : [])),
      (error) => process.nextTick(done, error, ...(resultNames ? [0, args[1]] : [])),
    );
  };
  if (resultNames === undefined) return call;
  const callAsPromise = (...args: unknown[]) =>
    new Promise((resolve, reject) => {
      call(...args, (error: unknown, count: number, buffer: unknown) =>
        error ? reject(error) : resolve({ [resultNames[0]]: count, [resultNames[1]]: buffer }),
      );
    });
  return Object.assign(call, { [promisify.custom]: callAsPromise });
}

function rethrow(error: unknown): void {
  if (error instanceof Error) throw error;
}

/**
 * Returns a subclass of Node's stream class that uses the simulated `fs`. The subclass is a plain function, because
 * some packages call the constructor without `new`.
 */
function createStreamClass(name: 'ReadStream' | 'WriteStream', fs: Exports): FsFunction {
  const RealStream = realFs[name];
  function Stream(this: unknown, path: unknown, rawOptions: unknown): unknown {
    if (!(this instanceof Stream)) return Reflect.construct(Stream, [path, rawOptions]);
    const options = parseOptions(rawOptions);
    const { fd } = options;
    if (fd instanceof FileHandle && options['fs']) {
      throw nodeError('ERR_METHOD_NOT_IMPLEMENTED', 'The FileHandle with fs method is not implemented');
    }
    if (fd instanceof FileHandle) return fd[`create${name}`](options);
    return Reflect.apply(RealStream, this, [
      path,
      Object.create(options, { fs: { value: options['fs'] || fs, enumerable: true } }),
    ]);
  }
  Object.setPrototypeOf(Stream.prototype, RealStream.prototype);
  return Object.defineProperty(Object.setPrototypeOf(Stream, RealStream), 'name', { value: name });
}
