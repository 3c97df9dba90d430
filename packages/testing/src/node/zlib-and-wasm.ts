/**
 * Compression and WebAssembly compilation. Node runs both on other threads; here they use the simulated thread pool.
 */
import { Duplex, type Transform } from 'node:stream';
import zlib from 'node:zlib';
import { ZLIB_FORMATS } from './allowed-apis.ts';
import { invalidTypeError, nodeError } from './errors.ts';
import type { Exports } from './not-simulated.ts';
import type { ThreadPool } from './thread-pool.ts';

const CHUNK_BYTES = 16_384;

type AnyFunction = (...args: unknown[]) => unknown;

/** The internals of Node's zlib streams. Packages such as minizlib rely on them, too. */
interface ZlibStream extends Transform {
  bytesWritten: number;
  /** The free output space and the unconsumed input after the last write, in bytes. */
  readonly _writeState: Uint32Array;
  readonly _handle: { cb: () => void; write: AnyFunction; writeSync: AnyFunction } | null;
}

/** Patches a zlib stream to do its work in this thread, scheduled by the simulated thread pool. */
function useSimulatedPool(pool: ThreadPool, stream: ZlibStream): ZlibStream {
  const handle = stream._handle;
  if (handle === null) return stream;
  const processChunk = (flush: unknown, chunk: Uint8Array): void => {
    let [availableOut, availableIn] = [0, chunk.length];
    while (availableOut === 0 && !stream.destroyed) {
      const output = Buffer.allocUnsafe(CHUNK_BYTES);
      const availableInBefore = availableIn;
      handle.writeSync(flush, chunk, chunk.length - availableIn, availableIn, output, 0, CHUNK_BYTES);
      if (stream.destroyed) break;
      [availableOut = 0, availableIn = 0] = stream._writeState;
      stream.bytesWritten += availableInBefore - availableIn;
      if (availableOut < CHUNK_BYTES) stream.push(output.subarray(0, CHUNK_BYTES - availableOut));
    }
    // Bytes after the end of the compressed data are ignored.
    if (availableIn > 0 && !stream.destroyed) stream.push(null);
    handle.cb();
  };
  handle.write = (flush, chunk) => pool.submit(() => processChunk(flush, chunk as Uint8Array));
  return stream;
}

function callbackify(pool: ThreadPool, compute: AnyFunction): AnyFunction {
  return (data, ...rest) => {
    const done = rest.pop();
    if (typeof done !== 'function') throw invalidTypeError('callback', 'of type function', done);
    try {
      const result = compute(data, ...rest);
      pool.submit(() => done(null, result));
    } catch (error) {
      if (error instanceof TypeError) throw error;
      pool.submit(() => done(error));
    }
  };
}

/** Returns `node:zlib`. */
export function createZlibModule(pool: ThreadPool): Exports {
  const realApi: Exports = { ...zlib };
  const overrides: Record<string, unknown> = {};
  for (const { className: name, functionName } of ZLIB_FORMATS) {
    const value = realApi[name];
    overrides[functionName] = callbackify(pool, realApi[`${functionName}Sync`] as AnyFunction);
    overrides[`create${name}`] = (options: unknown) =>
      useSimulatedPool(pool, Reflect.construct(value as AnyFunction, [options]));
    overrides[name] = new Proxy(value as AnyFunction, {
      construct: (realClass, args, target) => useSimulatedPool(pool, Reflect.construct(realClass, args, target)),
      apply: (realClass, self, args) => useSimulatedPool(pool, Reflect.apply(realClass, self, args) ?? self),
    });
  }
  // Old constants such as `Z_FINISH` are not enumerable.
  const entries = Object.getOwnPropertyNames(zlib).map((name) => [name, overrides[name] ?? Reflect.get(zlib, name)]);
  return Object.fromEntries(entries);
}

/** Creates a web stream class. `factories` maps each format to the Node function that creates its zlib stream. */
function createWebStreamClass(pool: ThreadPool, factories: Readonly<Record<string, () => unknown>>) {
  return class {
    readonly readable: unknown;
    readonly writable: unknown;

    constructor(format: string) {
      const create = Object.hasOwn(factories, format) ? factories[format] : undefined;
      if (create === undefined) throw nodeError('ERR_INVALID_ARG_VALUE', `The format ${format} is unknown.`, TypeError);
      ({ readable: this.readable, writable: this.writable } = Duplex.toWeb(
        useSimulatedPool(pool, create() as ZlibStream),
      ));
    }
  };
}

export function createCompressionStreams(pool: ThreadPool): Exports {
  return {
    CompressionStream: createWebStreamClass(pool, {
      brotli: zlib.createBrotliCompress,
      deflate: zlib.createDeflate,
      'deflate-raw': zlib.createDeflateRaw,
      gzip: zlib.createGzip,
    }),
    DecompressionStream: createWebStreamClass(pool, {
      brotli: zlib.createBrotliDecompress,
      deflate: zlib.createInflate,
      'deflate-raw': zlib.createInflateRaw,
      gzip: zlib.createGunzip,
    }),
  };
}

/** Returns the global `WebAssembly`. */
export function createWebAssembly(pool: ThreadPool): Exports {
  const realApi = Reflect.get(globalThis, 'WebAssembly');
  const compile = (bytes: unknown): Promise<unknown> => pool.run(() => new realApi.Module(bytes));
  const instantiate = async (source: unknown, imports?: unknown): Promise<unknown> => {
    if (source instanceof realApi.Module) return new realApi.Instance(source, imports);
    const module = await compile(source);
    return { module, instance: new realApi.Instance(module, imports) };
  };
  const readBody = async (response: Promise<Response>): Promise<ArrayBuffer> => (await response).arrayBuffer();
  return Object.assign(Object.create(realApi), {
    compile,
    instantiate,
    compileStreaming: async (response: Promise<Response>) => compile(await readBody(response)),
    instantiateStreaming: async (response: Promise<Response>, imports?: unknown) =>
      instantiate(await readBody(response), imports),
  });
}
