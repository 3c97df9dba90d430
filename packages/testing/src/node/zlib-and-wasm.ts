/**
 * Compression and the compiler of WebAssembly. Node runs both in other threads, and here they use the simulated thread
 * pool.
 */
import { Duplex, type Transform } from 'node:stream';
import zlib from 'node:zlib';
import { nodeError, invalidTypeError } from './errors.ts';
import type { Exports } from './not-simulated.ts';
import type { ThreadPool } from './thread-pool.ts';

const CHUNK_BYTES = 16_384;

type Act = (...args: unknown[]) => unknown;

/** The internals of Node's zlib streams. Packages such as minizlib rely on them, too. */
interface Engine extends Transform {
  bytesWritten: number;
  /** The output space and the input that remained after the last write. */
  readonly _writeState: Uint32Array;
  readonly _handle: { cb: () => void; write: Act; writeSync: Act } | null;
}

/** Lets the stream's own handle work in this thread. */
function inThisThread(pool: ThreadPool, engine: Engine): Engine {
  const handle = engine._handle;
  if (handle === null) return engine;
  const work = (flush: unknown, chunk: Uint8Array): void => {
    let [room, left] = [0, chunk.length];
    while (room === 0 && !engine.destroyed) {
      const output = Buffer.allocUnsafe(CHUNK_BYTES);
      const before = left;
      handle.writeSync(flush, chunk, chunk.length - left, left, output, 0, CHUNK_BYTES);
      if (engine.destroyed) break;
      [room = 0, left = 0] = engine._writeState;
      engine.bytesWritten += before - left;
      if (room < CHUNK_BYTES) engine.push(output.subarray(0, CHUNK_BYTES - room));
    }
    // What follows the end of the compressed data is left unread.
    if (left > 0 && !engine.destroyed) engine.push(null);
    handle.cb();
  };
  handle.write = (flush, chunk) => pool.submit(() => work(flush, chunk as Uint8Array));
  return engine;
}

function withCallback(pool: ThreadPool, compute: Act): Act {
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
export function zlibOf(pool: ThreadPool): Exports {
  const real: Exports = { ...zlib };
  const own: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(real)) {
    if (`${name}Sync` in real) own[name] = withCallback(pool, real[`${name}Sync`] as Act);
    if (!(`create${name}` in real)) continue;
    own[`create${name}`] = (options: unknown) => inThisThread(pool, Reflect.construct(value as Act, [options]));
    own[name] = new Proxy(value as Act, {
      construct: (kind, args, target) => inThisThread(pool, Reflect.construct(kind, args, target)),
      apply: (kind, self, args) => inThisThread(pool, Reflect.apply(kind, self, args) ?? self),
    });
  }
  // Old constants such as `Z_FINISH` are not enumerable.
  const all = Object.getOwnPropertyNames(zlib).map((name) => [name, own[name] ?? Reflect.get(zlib, name)]);
  return Object.fromEntries(all);
}

/** Returns the class of a web stream. `engines` are Node's functions for each format. */
function webStreamOf(pool: ThreadPool, engines: Readonly<Record<string, () => unknown>>) {
  return class {
    readonly readable: unknown;
    readonly writable: unknown;

    constructor(format: string) {
      const create = Object.hasOwn(engines, format) ? engines[format] : undefined;
      if (create === undefined) throw nodeError('ERR_INVALID_ARG_VALUE', `The format ${format} is unknown.`, TypeError);
      ({ readable: this.readable, writable: this.writable } = Duplex.toWeb(inThisThread(pool, create() as Engine)));
    }
  };
}

export function compressionStreamsOf(pool: ThreadPool): Exports {
  return {
    CompressionStream: webStreamOf(pool, {
      brotli: zlib.createBrotliCompress,
      deflate: zlib.createDeflate,
      'deflate-raw': zlib.createDeflateRaw,
      gzip: zlib.createGzip,
    }),
    DecompressionStream: webStreamOf(pool, {
      brotli: zlib.createBrotliDecompress,
      deflate: zlib.createInflate,
      'deflate-raw': zlib.createInflateRaw,
      gzip: zlib.createGunzip,
    }),
  };
}

/** Returns the global `WebAssembly`. */
export function webAssemblyOf(pool: ThreadPool): Exports {
  const real = Reflect.get(globalThis, 'WebAssembly');
  const compile = (bytes: unknown): Promise<unknown> => pool.run(() => new real.Module(bytes));
  const instantiate = async (source: unknown, imports?: unknown): Promise<unknown> => {
    if (source instanceof real.Module) return new real.Instance(source, imports);
    const module = await compile(source);
    return { module, instance: new real.Instance(module, imports) };
  };
  const bytesOf = async (response: Promise<Response>): Promise<ArrayBuffer> => (await response).arrayBuffer();
  return Object.assign(Object.create(real), {
    compile,
    instantiate,
    compileStreaming: async (response: Promise<Response>) => compile(await bytesOf(response)),
    instantiateStreaming: async (response: Promise<Response>, imports?: unknown) =>
      instantiate(await bytesOf(response), imports),
  });
}
