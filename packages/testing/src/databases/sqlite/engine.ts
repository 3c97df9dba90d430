/**
 * SQLite's C API, from its official WebAssembly build. The package's own JavaScript is bypassed, because it starts
 * asynchronously and uses the real clock, random source and file system.
 */
import { NotSimulated } from '../../node/not-simulated.ts';
import { readEngineFile } from '../engine-packages.ts';

/** The binary's imports and exports are not a public interface, so the version is pinned. */
const PACKAGE = { name: '@sqlite.org/sqlite-wasm', feature: 'The simulated SQLite', versions: ['3.55.0-build1'] };
const MEMORY_PAGES = { initial: 128, maximum: 32_768 };
const PAGE_BYTES = 65_536;

type Argument = number | bigint;
type Callback = (...args: never[]) => number | void;

interface Memory {
  readonly buffer: ArrayBuffer;
  grow(pages: number): number;
}

interface Table {
  grow(entries: number, value: unknown): number;
}

const Wasm = Reflect.get(globalThis, 'WebAssembly');
let compiledModule: unknown;
/**
 * Adapter modules, keyed by function signature. A WebAssembly table rejects plain JavaScript functions, so an adapter
 * imports the function and re-exports it as a WebAssembly function.
 */
const adapters = new Map<string, unknown>();

/** One instance of SQLite, with its own memory. Addresses are numbers. */
export class Engine {
  /** The address of scratch space for two 8-byte out-parameters. */
  readonly outPointer: number;
  readonly #memory: Memory = new Wasm.Memory(MEMORY_PAGES);
  readonly #functions = new Map<string, (...args: Argument[]) => never>();
  readonly #exports: Readonly<Record<string, never>>;
  #bytes = Buffer.from(this.#memory.buffer);

  constructor() {
    compiledModule ??= new Wasm.Module(readEngineFile(PACKAGE, 'sqlite3.wasm'));
    const providedImports = {
      memory: this.#memory,
      emscripten_get_heap_max: () => MEMORY_PAGES.maximum * PAGE_BYTES,
      emscripten_resize_heap: (bytes: number) => this.#grow(bytes >>> 0),
      environ_sizes_get: (countPointer: number, sizePointer: number) => {
        for (const address of [countPointer, sizePointer]) this.bytes.writeInt32LE(0, address);
        return 0;
      },
      environ_get: () => 0,
      _tzset_js: () => {},
      _localtime_js: (seconds: bigint, address: number) => this.#writeLocalTime(seconds, address),
    };
    // The remaining imports are used only by SQLite's built-in file systems.
    const imports = new Proxy(providedImports, {
      get: (_, name) => Reflect.get(providedImports, name) ?? throwUnsupportedVfs,
    });
    this.#exports = new Wasm.Instance(compiledModule, { env: imports, wasi_snapshot_preview1: imports }).exports;
    Reflect.apply(this.#exports['__wasm_call_ctors'] as never, null, []);
    this.call('initialize');
    this.outPointer = this.allocate(16);
  }

  /** The instance's memory. Any call into SQLite may replace this buffer. */
  get bytes(): Buffer {
    return this.#bytes;
  }

  /** Calls the function `sqlite3_NAME`. */
  call<Result extends Argument = number>(name: string, ...args: Argument[]): Result {
    let wasmFunction = this.#functions.get(name);
    if (wasmFunction === undefined) {
      wasmFunction = this.#exports[`sqlite3_${name}`] as unknown as (...args: Argument[]) => never;
      this.#functions.set(name, wasmFunction);
    }
    return wasmFunction(...args);
  }

  /** Allocates `length` zeroed bytes and returns their address. Release them with `sqlite3_free`. */
  allocate(length: number): number {
    const address = this.call('malloc', length);
    if (address === 0) throw new NotSimulated('SQLite with more than 2 GiB of memory', 'it runs as WebAssembly');
    this.bytes.fill(0, address, address + length);
    return address;
  }

  /** Returns the address of a NUL-terminated copy. */
  copyToMemory(data: string | Uint8Array): number {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    const address = this.allocate(bytes.length + 1);
    this.bytes.set(bytes, address);
    return address;
  }

  /** Copies `data` into SQLite's memory, calls `callback` with its address, and frees the copy. */
  withCopy<Result>(data: string | Uint8Array, callback: (address: number) => Result): Result {
    const address = this.copyToMemory(data);
    try {
      return callback(address);
    } finally {
      this.call('free', address);
    }
  }

  /** Reads a NUL-terminated string. Returns null for the null pointer. */
  readString(address: number): string | null {
    return address === 0 ? null : this.bytes.toString('utf8', address, this.bytes.indexOf(0, address));
  }

  /**
   * Returns a C function pointer for `callback`, which must not throw. The signature lists the result and then the
   * parameters: `i` for i32, `j` for i64, and `v` for void.
   */
  createFunctionPointer(signature: string, callback: Callback): number {
    if (!adapters.has(signature)) adapters.set(signature, new Wasm.Module(encodeAdapterModule(signature)));
    const { f } = new Wasm.Instance(adapters.get(signature), { m: { f: callback } }).exports;
    return (this.#exports['__indirect_function_table'] as unknown as Table).grow(1, f);
  }

  #grow(bytes: number): number {
    const [currentPages, neededPages] = [this.#bytes.length / PAGE_BYTES, Math.ceil(bytes / PAGE_BYTES)];
    if (neededPages > MEMORY_PAGES.maximum) return 0;
    this.#memory.grow(Math.min(MEMORY_PAGES.maximum, Math.max(neededPages, 2 * currentPages)) - currentPages);
    this.#bytes = Buffer.from(this.#memory.buffer);
    return 1;
  }

  /** Fills the fields of C's `struct tm` that SQLite reads, using the time zone of `Date`. */
  #writeLocalTime(seconds: bigint, address: number): number {
    const date = new Date(1_000 * Number(seconds));
    const time = [date.getSeconds(), date.getMinutes(), date.getHours()];
    const fields = [...time, date.getDate(), date.getMonth(), date.getFullYear() - 1900];
    for (const [i, field] of fields.entries()) this.bytes.writeInt32LE(field, address + 4 * i);
    return 0;
  }
}

function throwUnsupportedVfs(): never {
  throw new NotSimulated('The option `vfs` of SQLite');
}

/** Encodes `(module (import "m" "f" (func …)) (export "f" (func 0)))`. */
function encodeAdapterModule(signature: string): Uint8Array {
  const withLength = (items: readonly number[]): number[] => [items.length, ...items];
  const encodeTypes = (letters: string): number[] =>
    withLength(Array.from(letters, (letter) => (letter === 'j' ? 0x7e : 0x7f)));
  const [m, f] = [withLength([0x6d]), withLength([0x66])];
  return Uint8Array.from([
    ...[0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...[
      1,
      ...withLength([
        1,
        0x60,
        ...encodeTypes(signature.slice(1)),
        ...encodeTypes(signature.slice(0, 1).replace('v', '')),
      ]),
    ],
    ...[2, ...withLength([1, ...m, ...f, 0, 0])],
    ...[7, ...withLength([1, ...f, 0, 0])],
  ]);
}
