/**
 * Wraps PGlite (PostgreSQL compiled to WebAssembly), and injects a clock and a random source. PGlite has only one
 * session. Its memory and files are snapshotted once, and each run starts from that snapshot. Even table OIDs and
 * transaction IDs are therefore independent of earlier runs.
 */
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { threadId } from 'node:worker_threads';
import { PolderError } from '@polder/core/base/internal';
import { importEngine } from '../engine-packages.ts';
import { type AwaitedLock, type Globals, LockProbe } from './lock-probe.ts';
import { encodeMessages, type Message, message, parseMessages } from './messages.ts';

/** The services that the engine needs from the simulator. */
export interface EngineEnvironment {
  /** The wall clock in microseconds. */
  nowUs(): number;
  randomByte(): number;
  /** Handles a call to the SQL function `polder_ask`, through which SQL code calls the simulator. */
  handleHostCall(request: string): string;
}

/** The parts of Emscripten's file system that the snapshot needs. */
interface FileNode {
  readonly mode: number;
  contents?: Uint8Array | Record<string, FileNode>;
  readonly usedBytes?: number;
  readonly stream_ops: { write: (stream: { node: FileNode }, ...rest: unknown[]) => number };
}

interface EmscriptenFs {
  readonly root: FileNode;
  streams: ({ readonly shared: object } | null)[];
  nameTable: unknown[];
  open(path: unknown, ...rest: unknown[]): unknown;
  writeFile(path: string, data: string): void;
  lookupPath(path: string): { readonly node: FileNode };
  unlink(path: string): void;
  createDevice(folder: string, name: string, read: () => number): void;
}

interface PgliteInstance {
  readonly Module: { readonly FS: EmscriptenFs; readonly HEAPU8: Uint8Array };
  execProtocolRawStream(message: Uint8Array, options: object): Promise<void>;
  exec(sql: string): Promise<unknown>;
  dumpDataDir(compression: 'none'): Promise<Blob>;
  close(): Promise<void>;
}

interface PgliteModule {
  readonly PGlite: { create(options: object): Promise<PgliteInstance>; readonly defaultStartParams: readonly string[] };
}

type WasmImports = Record<string, Record<string, unknown>>;

/** The parts of the `WebAssembly` global used here. Only TypeScript's browser libraries declare it. */
declare const WebAssembly: {
  compile(bytes: Uint8Array): Promise<object>;
  instantiate(module: object, imports: WasmImports): Promise<{ readonly exports: Globals }>;
};

const PACKAGE = { name: '@electric-sql/pglite', feature: 'The simulated PostgreSQL', versions: ['0.6'] };
/** `polder_ask` calls the simulator by reading a file whose path is this prefix plus the hex-encoded request. */
export const HOST_CALL_PREFIX = '/polder/';
const HOST_REPLY_FILE = '/tmp/answer';
/** The clock value during schema creation. It precedes the start of every run. */
const SCHEMA_CREATION_US = Date.UTC(2020, 0) * 1_000;
const PAGE_BYTES = 65_536;
/** Small buffers keep the snapshot small. */
const SETTINGS = [
  'shared_buffers=4MB',
  'wal_buffers=256kB',
  'max_connections=10',
  'max_prepared_transactions=64',
  'max_pred_locks_per_transaction=16',
  'timezone=UTC',
  'search_path="$user", public',
];

export class Engine {
  environment: EngineEnvironment = createSetupEnvironment();
  #pglite!: PgliteInstance;
  #restoreSnapshot: (() => void) | null = null;
  #hasRejectedLibraryLoad = false;
  #lockProbe: LockProbe | null = null;
  #awaitedLock: AwaitedLock | null = null;

  /** Starts PGlite with the given extensions from its `contrib` folder. */
  static async start(extensions: readonly string[]): Promise<Engine> {
    const library = await importEngine<PgliteModule>(PACKAGE);
    const folder = dirname(createRequire(import.meta.url).resolve(PACKAGE.name));
    const pgliteWasmModule = await WebAssembly.compile(await readFile(join(folder, 'pglite.wasm')));
    const engine = new Engine();
    const instantiateWasm = (imports: WasmImports, done: (instance: object, module: object) => void): object => {
      void WebAssembly.instantiate(pgliteWasmModule, engine.#patchImports(imports)).then((instance) => {
        engine.#lockProbe = new LockProbe(() => getMemory(imports), instance.exports);
        done(instance, pgliteWasmModule);
      });
      return {};
    };
    const setup = (_: unknown, options: { readonly preRun: readonly unknown[] }): object => {
      const preRun = [...options.preRun, ({ FS }: PgliteInstance['Module']) => engine.#patchFileSystem(FS)];
      return { emscriptenOpts: { ...options, instantiateWasm, preRun } };
    };
    engine.#pglite = await library.PGlite.create({
      pgliteWasmModule,
      loadDataDir: await loadEmptyDatabase(library, folder, pgliteWasmModule),
      startParams: [...library.PGlite.defaultStartParams, ...SETTINGS.flatMap((setting) => ['-c', setting])],
      extensions: { polder: { name: 'polder', setup }, ...(await importExtensions(extensions)) },
    });
    engine.#lockProbe?.calibrate((sql) => engine.exchange([message('Q', sql)]));
    return engine;
  }

  /** Sends complete protocol messages to PostgreSQL, and returns its responses. */
  exchange(messages: readonly Message[]): Message[] {
    if (messages.length === 0) return [];
    const parts: Uint8Array[] = [];
    const onRawData = (bytes: Uint8Array): void => void parts.push(bytes.slice());
    // The call completes synchronously. If PostgreSQL exits, the caller notices the missing response.
    this.#pglite.execProtocolRawStream(encodeMessages(messages), { syncToFs: false, onRawData }).catch(() => {});
    this.#awaitedLock = this.#lockProbe?.takeAwaitedLock() ?? null;
    return parseMessages(Buffer.concat(parts)).messages;
  }

  /** The lock that a statement in the last `exchange` would have waited for. The statement was cancelled instead. */
  get awaitedLock(): AwaitedLock | null {
    return this.#awaitedLock;
  }

  writeFile(path: string, data: string): void {
    this.#pglite.Module.FS.writeFile(path, data);
  }

  /**
   * Whether PostgreSQL has tried to load a library after `takeSnapshot`. The engine rejects such a load, because
   * `reset` could not undo it.
   */
  get hasRejectedLibraryLoad(): boolean {
    return this.#hasRejectedLibraryLoad;
  }

  /** Saves the state to which `reset` returns. */
  takeSnapshot(): void {
    const { FS, HEAPU8 } = this.#pglite.Module;
    const [restoreMemory, restoreFiles] = [snapshotMemory(HEAPU8), snapshotFiles(FS)];
    this.#restoreSnapshot = () => {
      restoreMemory(this.#pglite.Module.HEAPU8);
      restoreFiles();
    };
  }

  reset(): void {
    this.#hasRejectedLibraryLoad = false;
    this.#restoreSnapshot?.();
  }

  #patchImports(imports: WasmImports): WasmImports {
    const { env = {}, wasi_snapshot_preview1: wasi = {} } = imports;
    const nowMs = (): number => {
      this.#lockProbe?.cancelIfWaiting();
      return this.environment.nowUs() / 1_000;
    };
    const memory = (): ArrayBuffer => getMemory(imports);
    const dlopen = env['_dlopen_js'] as (handle: number) => number;
    const overrides = {
      emscripten_date_now: nowMs,
      emscripten_get_now: () => this.environment.nowUs() / 1_000,
      clock_time_get: (_clock: number, _precision: bigint, pointer: number) => {
        new DataView(memory()).setBigInt64(pointer, BigInt(this.environment.nowUs()) * 1_000n, true);
        return 0;
      },
      random_get: (pointer: number, length: number) => {
        new Uint8Array(memory(), pointer, length).set(Array.from({ length }, () => this.environment.randomByte()));
        return 0;
      },
      // Statements take no virtual time, so none of PostgreSQL's own timeouts expire.
      _setitimer_js: () => {
        this.#lockProbe?.onTimer();
        return 0;
      },
      _dlopen_js: (handle: number) => {
        this.#hasRejectedLibraryLoad = this.#restoreSnapshot !== null;
        return this.#hasRejectedLibraryLoad ? 0 : dlopen(handle);
      },
    };
    // Patch the import tables in place, because dynamic libraries use the same tables. Copy each original function's
    // properties, because Emscripten needs its signature.
    for (const [name, override] of Object.entries(overrides)) {
      for (const importTable of new Set([env, wasi])) importTable[name] = Object.assign(override, importTable[name]);
    }
    return imports;
  }

  #patchFileSystem(files: EmscriptenFs): void {
    for (const name of ['random', 'urandom']) {
      files.unlink(`/dev/${name}`);
      files.createDevice('/dev', name, () => this.environment.randomByte());
    }
    files.writeFile(HOST_REPLY_FILE, '');
    const open = files.open.bind(files);
    files.open = (path, ...rest) => {
      if (typeof path !== 'string' || !path.startsWith(HOST_CALL_PREFIX)) return open(path, ...rest);
      files.writeFile(
        HOST_REPLY_FILE,
        this.environment.handleHostCall(Buffer.from(path.slice(HOST_CALL_PREFIX.length), 'hex').toString()),
      );
      return open(HOST_REPLY_FILE, ...rest);
    };
  }
}

function getMemory({ env = {} }: WasmImports): ArrayBuffer {
  return (env['memory'] as { readonly buffer: ArrayBuffer }).buffer;
}

function createSetupEnvironment(): EngineEnvironment {
  let [nowUs, randomState] = [SCHEMA_CREATION_US, 1];
  return {
    nowUs: () => nowUs++,
    randomByte: () => (randomState = (randomState * 48_271) % 2_147_483_647) >>> 23,
    handleHostCall: () => 't',
  };
}

/** Whether PGlite ships this extension in its `contrib` folder. */
export function hasExtension(name: string): Promise<boolean> {
  return importExtensions([name]).then(
    () => true,
    () => false,
  );
}

async function importExtensions(names: readonly string[]): Promise<Record<string, unknown>> {
  const modules = names.map((name) =>
    import(`${PACKAGE.name}/contrib/${name.replaceAll('-', '_')}`).catch((cause) => {
      const advice = 'Use an extension from its dist/contrib folder, such as "pgcrypto" or "uuid-ossp".';
      throw new PolderError('InvalidArgument', `PGlite has no extension "${name}". ${advice}`, { cause });
    }),
  );
  return Object.assign({}, ...(await Promise.all(modules)));
}

/** Returns the files of a new database. They are cached in `node_modules/.cache`, because `initdb` takes seconds. */
async function loadEmptyDatabase({ PGlite }: PgliteModule, folder: string, pgliteWasmModule: object): Promise<Blob> {
  const { version } = JSON.parse(await readFile(join(folder, '../package.json'), 'utf8'));
  const file = join(folder, `../../../.cache/polder/pglite-${version}.tar`);
  const cached = await readFile(file).catch(() => null);
  if (cached !== null) return new Blob([cached]);
  const initialInstance = await PGlite.create({ pgliteWasmModule, initDbStartParams: ['--wal-segsize=1'] });
  await initialInstance.exec('checkpoint');
  const bytes = await (await initialInstance.dumpDataDir('none')).bytes();
  await initialInstance.close();
  const temporaryFile = `${file}.${process.pid}-${threadId}`;
  try {
    await mkdir(dirname(file), { recursive: true });
    await writeFile(temporaryFile, bytes);
    await rename(temporaryFile, file);
  } catch {
    // If the cache is not writable, the next start is merely slower.
  }
  return new Blob([bytes]);
}

/**
 * Snapshots the memory, and returns a function that restores it. That function takes the memory as an argument, because
 * the memory may have grown since.
 */
function snapshotMemory(memory: Uint8Array): (memory: Uint8Array) => void {
  const zeros = Buffer.alloc(PAGE_BYTES);
  const getPage = (bytes: Uint8Array, offset: number): Uint8Array => bytes.subarray(offset, offset + PAGE_BYTES);
  let usedBytes = memory.length;
  while (zeros.equals(getPage(memory, usedBytes - PAGE_BYTES))) usedBytes -= PAGE_BYTES;
  const saved = memory.slice(0, usedBytes);
  // Memory beyond the snapshot need not be cleared: it is unallocated, and `malloc` does not promise zeroed memory.
  return (currentMemory) => currentMemory.set(saved);
}

/** Returns a function that restores the current files and descriptors. Files are copied on write. */
function snapshotFiles(files: EmscriptenFs): () => void {
  const savedFields = new Map<object, object>();
  const savedFolders = new Map<FileNode, Record<string, FileNode>>();
  const copyOnWriteBuffers = new Set<unknown>();
  const saveNode = (node: FileNode): void => {
    savedFields.set(node, { ...node });
    const { contents } = node;
    if (ArrayBuffer.isView(contents)) copyOnWriteBuffers.add(contents);
    else if (contents !== undefined) {
      savedFolders.set(node, { ...contents });
      for (const child of Object.values(contents)) saveNode(child);
    }
  };
  saveNode(files.root);
  for (const stream of files.streams) if (stream) savedFields.set(stream.shared, { ...stream.shared });
  const streams = files.streams.map((stream) => stream && ([stream, { ...stream }] as const));
  const nameTable = [...files.nameTable];
  // All regular files share one operations table, so patching it once covers them all.
  const operations = files.lookupPath(HOST_REPLY_FILE).node.stream_ops;
  const { write } = operations;
  operations.write = (stream, ...rest) => {
    const { node } = stream;
    if (copyOnWriteBuffers.has(node.contents)) node.contents = Uint8Array.prototype.slice.call(node.contents);
    return write(stream, ...rest);
  };
  return () => {
    for (const [object, saved] of savedFields) Object.assign(object, saved);
    for (const [folder, children] of savedFolders) folder.contents = { ...children };
    files.streams = streams.map((savedStream) => savedStream && Object.assign(...savedStream));
    files.nameTable = [...nameTable];
  };
}
