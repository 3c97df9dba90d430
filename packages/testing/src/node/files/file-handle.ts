/** `node:fs/promises` and its open files. */
import { EventEmitter } from 'node:events';
import { ReadStream, WriteStream } from 'node:fs';
import { createInterface, type Interface } from 'node:readline';
import { Readable } from 'node:stream';
import type { Context } from '../network/context.ts';
import { type Exports, withStubs } from '../not-simulated.ts';
import { parseOptions, throwIfAborted } from './arguments.ts';
import { PATH_CALLS } from './calls.ts';
import { constants } from './constants.ts';
import type { Files } from './files.ts';
import { watchEvents } from './watch.ts';

const BUFFER_BYTES = 16_384;

type Callback = (error: unknown, ...results: unknown[]) => void;

export function createFsPromises(context: Context, files: Files): Exports {
  const calls = Object.keys(PATH_CALLS).map((name) => [
    name,
    async (...args: unknown[]) => files.callAsync(name, args),
  ]);
  return withStubs('node:fs/promises', {
    ...Object.fromEntries(calls),
    constants,
    async *glob(...args: unknown[]) {
      yield* (await files.callAsync('glob', args)) as unknown[];
    },
    watch: (file: unknown, options: unknown) => watchEvents(context, files.kernel, file, options),
    open: async (...args: unknown[]) => new FileHandle(files, (await files.callAsync('open', args)) as number),
    readFile: async (file: unknown, options: unknown) =>
      file instanceof FileHandle ? file.readFile(options) : files.callAsync('readFile', [file, options]),
    writeFile: (file: unknown, data: unknown, options: unknown) => writeAll(files, 'writeFile', file, data, options),
    appendFile: (file: unknown, data: unknown, options: unknown) => writeAll(files, 'appendFile', file, data, options),
  });
}

/** Writes a string or bytes, or each chunk of a stream or iterable. */
async function writeAll(files: Files, name: string, file: unknown, data: unknown, rawOptions: unknown): Promise<void> {
  const target = file instanceof FileHandle ? getOpenDescriptor(file, name) : file;
  const isStream =
    typeof data === 'object' &&
    !ArrayBuffer.isView(data) &&
    (Symbol.asyncIterator in Object(data) || Symbol.iterator in Object(data));
  if (!isStream) return void (await files.callAsync(name, [target, data, rawOptions]));
  const options = parseOptions(rawOptions);
  const { flag = name === 'writeFile' ? 'w' : 'a', mode, flush } = options;
  const reportAction = files.host.createCallSiteReporter();
  throwIfAborted(options);
  const fd = file instanceof FileHandle ? target : await files.callAsync('open', [target, flag, mode], reportAction);
  try {
    throwIfAborted(options);
    for await (const chunk of data as AsyncIterable<unknown>) {
      await files.callAsync('writeFile', [fd, chunk, { ...options, flush: false }], reportAction);
    }
    if (flush) await files.callAsync('fsync', [fd], reportAction);
  } finally {
    if (fd !== target) files.callSync('close', fd);
  }
}

function getOpenDescriptor({ fd }: FileHandle, syscall: string): number {
  if (fd < 0) throw Object.assign(new Error('file closed'), { code: 'EBADF', syscall });
  return fd;
}

/** An open file. */
export class FileHandle extends EventEmitter {
  fd: number;
  readonly #files: Files;
  readonly #inFlight = new Set<Promise<unknown>>();
  #closePromise: Promise<unknown> | null = null;

  constructor(files: Files, fd: number) {
    super();
    this.#files = files;
    this.fd = fd;
  }

  // These are arrow functions, because programs may call them unbound.
  readFile = (options?: unknown) => this.#call('readFile', options);
  writeFile = (data: unknown, options?: unknown) =>
    this.#trackInFlight(writeAll(this.#files, 'writeFile', this, data, options));
  appendFile = this.writeFile;
  truncate = (length?: number) => this.#call('ftruncate', length);
  stat = (options?: unknown) => this.#call('fstat', options);
  sync = () => this.#call('fsync');
  datasync = () => this.#call('fdatasync');
  chmod = (mode: unknown) => this.#call('fchmod', mode);
  chown = (uid: unknown, gid: unknown) => this.#call('fchown', uid, gid);
  utimes = (atime: unknown, mtime: unknown) => this.#call('futimes', atime, mtime);

  /** Closes the file after its in-flight calls have finished. */
  close = async (): Promise<void> => {
    if (this.#closePromise === null) {
      const { fd } = this;
      this.fd = -1;
      this.#closePromise = Promise.allSettled(this.#inFlight).then(() => this.#files.callAsync('close', [fd]));
      this.emit('close');
    }
    await this.#closePromise;
  };

  async read(...args: unknown[]) {
    const [buffer, ...range] = normalizeReadArguments(args);
    return withoutPrototype({ bytesRead: await this.#call('read', buffer, ...range), buffer });
  }

  async readv(buffers: unknown, position?: unknown) {
    return withoutPrototype({ bytesRead: await this.#call('readv', buffers, position), buffers });
  }

  async write(buffer: unknown, ...range: unknown[]) {
    return withoutPrototype({ bytesWritten: await this.#call('write', buffer, ...range), buffer });
  }

  async writev(buffers: unknown, position?: unknown) {
    return withoutPrototype({ bytesWritten: await this.#call('writev', buffers, position), buffers });
  }

  createReadStream(options?: unknown): ReadStream {
    return this.#createStream(ReadStream, options);
  }

  createWriteStream(options?: unknown): WriteStream {
    return this.#createStream(WriteStream, options);
  }

  readLines(options?: unknown): Interface {
    return createInterface({ input: this.createReadStream(options), crlfDelay: Number.POSITIVE_INFINITY });
  }

  readableWebStream({ autoClose = false } = {}): unknown {
    return Readable.toWeb(this.createReadStream({ autoClose }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #createStream<T extends ReadStream | WriteStream>(StreamClass: { readonly prototype: T }, options: unknown): T {
    // Programs may patch a handle's methods, so the stream must go through them.
    const toCallbackApi =
      (name: 'read' | 'write' | 'writev' | 'sync') =>
      (_fd: number, ...args: unknown[]): void => {
        const done = args.pop() as Callback;
        const call: Promise<unknown> = Reflect.apply(this[name], this, args);
        call.then((result) => done(null, Object(result).bytesRead ?? Object(result).bytesWritten, args[0]), done);
      };
    const close = (_fd: number, done: Callback): void => void this.close().then(() => done(null), done);
    const fs = {
      close,
      fsync: toCallbackApi('sync'),
      read: toCallbackApi('read'),
      write: toCallbackApi('write'),
      writev: toCallbackApi('writev'),
    };
    const stream: T = Reflect.construct(StreamClass as never, [
      undefined,
      { ...parseOptions(options), fd: this.fd, fs },
    ]);
    this.once('close', () => stream.close());
    return stream;
  }

  async #call(name: string, ...args: unknown[]): Promise<unknown> {
    return this.#trackInFlight(this.#files.callAsync(name, [getOpenDescriptor(this, name), ...args]));
  }

  async #trackInFlight<T>(call: Promise<T>): Promise<T> {
    this.#inFlight.add(call);
    try {
      return await call;
    } finally {
      this.#inFlight.delete(call);
    }
  }
}

/**
 * Normalizes the arguments of `read` so that the buffer comes first. Programs may pass it in the options, or omit it.
 */
export function normalizeReadArguments(args: readonly unknown[]): readonly unknown[] {
  const [first] = args;
  if (args.length > 1 || ArrayBuffer.isView(first) || (typeof first !== 'object' && first !== undefined)) return args;
  const { buffer = Buffer.alloc(BUFFER_BYTES) } = Object(first);
  return [buffer, first ?? {}];
}

/** Node's results have no prototype. */
function withoutPrototype<T extends object>(result: T): T {
  return Object.assign(Object.create(null), result);
}
