/** Node as one life of a member sees it: the global names, and the modules that a program imports. */
import type { EventEmitter } from 'node:events';
import { builtinModules, isBuiltin } from 'node:module';
import { type Opener, openerOf } from '../databases/sqlite/connection.ts';
import { nodeSqliteOf } from '../databases/sqlite/node-sqlite.ts';
import type { Host } from '../host.ts';
import { Clock } from './clock.ts';
import { compressionStreamsOf, webAssemblyOf, zlibOf } from './computing.ts';
import { cryptoOf } from './crypto/module.ts';
import { promisesOf } from './files/file-handle.ts';
import { Files } from './files/files.ts';
import { fsOf } from './files/module.ts';
import { OwnFiles } from './files/own-files.ts';
import { pathModuleOf, urlModuleOf } from './files/paths.ts';
import type { Context } from './network/context.ts';
import { interfacesOf } from './network/dns.ts';
import { fetchOf } from './network/fetch.ts';
import { networkModulesOf } from './network/modules.ts';
import { webSocketOf } from './network/websocket.ts';
import { perfHooksOf } from './performance.ts';
import { consoleOf, processOf, type Start, utilOf } from './process.ts';
import { type Exports, refuse, withRefusals } from './refusal.ts';
import { osOf, v8Of } from './statistics.ts';
import { ThreadPool } from './thread-pool.ts';

/** Modules that only compute. Their functions act on what the program gives them. */
const PURE = new Set([
  'assert',
  'assert/strict',
  'async_hooks',
  'buffer',
  'diagnostics_channel',
  'events',
  'path/win32',
  'punycode',
  'querystring',
  'readline',
  'readline/promises',
  'stream',
  'stream/consumers',
  'stream/promises',
  'string_decoder',
  'util/types',
]);

const OF_PERF_HOOKS = [
  'performance',
  'PerformanceEntry',
  'PerformanceMark',
  'PerformanceMeasure',
  'PerformanceObserver',
  'PerformanceObserverEntryList',
];
const REFUSED_GLOBALS = ['BroadcastChannel', 'EventSource'];

/** Waiting would block the simulator's own thread, or take real time. */
const ATOMICS = Object.create(Atomics, {
  wait: { value: refuse('Atomics.wait') },
  waitAsync: { value: refuse('Atomics.waitAsync') },
});

/** Where packages such as undici look for what the whole process shares. The real one has real connections. */
const SHARED = ['undici.globalDispatcher.1', 'undici.globalDispatcher.2', 'opentelemetry.js.api.1'].map(Symbol.for);

export interface System {
  /** The values of the names in `GLOBALS`, in this order. */
  readonly globals: readonly unknown[];
  /** Returns what a program gets when it imports this module of Node. */
  readonly load: (name: string) => unknown;
  /** Returns the text of a file that the member has written or changed, or null. */
  readonly written: (path: string) => string | null;
  /** What the stand-ins for native addons work with. */
  readonly host: Host;
  readonly pool: ThreadPool;
  readonly sqlite: Opener;
  readonly process: EventEmitter;
}

/** What concerns other processes and threads. */
interface OfMachine {
  readonly globals: Exports;
  readonly modules: Readonly<Record<string, () => unknown>>;
}

/** The global names that programs get instead of the real ones. */
export const GLOBALS = [
  'setTimeout',
  'setInterval',
  'setImmediate',
  'clearTimeout',
  'clearInterval',
  'clearImmediate',
  'AbortSignal',
  'Atomics',
  'CompressionStream',
  'DecompressionStream',
  'WebAssembly',
  'console',
  'crypto',
  'Date',
  'fetch',
  'Math',
  'MessageChannel',
  'MessagePort',
  ...OF_PERF_HOOKS,
  'polder',
  'process',
  'WebSocket',
  ...REFUSED_GLOBALS,
  'global',
  'globalThis',
];

export function systemOf(context: Context, start: Start, ofMachine: OfMachine): System {
  const { host } = context;
  const clock = new Clock(host);
  const files = new Files(host, start.own ?? new OwnFiles('/app', []), (bytes) => process.stdout.write(bytes));
  const process = processOf(clock, files, start);
  const pool = new ThreadPool(host);
  const compressionStreams = compressionStreamsOf(pool);
  const timers = clock.globals();
  const sqlite = openerOf(context, files.kernel);
  const simulated: Record<string, () => unknown> = {
    ...networkModulesOf(context, (name) => load(name)),
    console: () => consoleOf(process),
    crypto: () => cryptoOf(host, pool),
    fs: () => fsOf(context, files, load('fs/promises')),
    'fs/promises': () => promisesOf(context, files),
    // The module loader adds `createRequire`.
    module: () => withRefusals('node:module', { builtinModules, isBuiltin }),
    inspector: () => withRefusals('node:inspector', { url: () => undefined }),
    os: () => withRefusals('node:os', { ...osOf(clock), ...interfacesOf(context) }),
    path: () => pathModuleOf(() => files.kernel.cwd()),
    'path/posix': () => load('path'),
    perf_hooks: () => perfHooksOf(clock),
    process: () => process,
    sqlite: () => nodeSqliteOf(sqlite),
    'stream/web': () => ({ ...globalThis.process.getBuiltinModule('node:stream/web'), ...compressionStreams }),
    sys: () => load('util'),
    timers: () => ({ ...timers, promises: load('timers/promises') }),
    'timers/promises': () => clock.promises(),
    tty: () => withRefusals('node:tty', { isatty: () => false }),
    url: () => urlModuleOf(() => files.kernel.cwd()),
    util: () => utilOf(process),
    v8: v8Of,
    zlib: () => zlibOf(pool),
    ...ofMachine.modules,
  };
  const loaded = new Map<string, unknown>();
  const load = (name: string): unknown => {
    const short = name.replace(/^node:/, '');
    if (PURE.has(short)) return globalThis.process.getBuiltinModule(name);
    if (!loaded.has(short)) loaded.set(short, simulated[short]?.() ?? withRefusals(`node:${short}`, {}));
    return loaded.get(short);
  };
  Object.assign(process, { getBuiltinModule: (name: string) => (isBuiltin(name) ? load(name) : undefined) });
  const globals: Exports = {
    ...ofMachine.globals,
    ...timers,
    ...compressionStreams,
    Atomics: ATOMICS,
    WebAssembly: webAssemblyOf(pool),
    AbortSignal: abortSignalOf(clock),
    Date: dateOf(clock),
    Math: mathOf(host),
    console: load('console'),
    crypto: (load('crypto') as Exports)['webcrypto'],
    fetch: fetchOf(context),
    ...Object.fromEntries(OF_PERF_HOOKS.map((name) => [name, (load('perf_hooks') as Exports)[name]])),
    polder: start.polder,
    process,
    WebSocket: webSocketOf(context),
    ...Object.fromEntries(REFUSED_GLOBALS.map((name) => [name, refuse(name)])),
  };
  const global = Object.create(globalThis, Object.getOwnPropertyDescriptors(globals));
  for (const name of ['global', 'globalThis']) Object.defineProperty(global, name, { value: global });
  for (const name of SHARED)
    Object.defineProperty(global, name, { value: undefined, writable: true, configurable: true });
  const values = GLOBALS.map((name) => global[name]);
  return { load, written: (path) => files.written(path), host, pool, sqlite, process, globals: values };
}

/** Returns a `Math` whose random numbers depend on the seed. */
function mathOf(host: Host): Math {
  const random = (): number => host.draw(2 ** 32) / 2 ** 32;
  return Object.defineProperties({} as Math, {
    ...Object.getOwnPropertyDescriptors(Math),
    random: { value: random, configurable: true, writable: true },
  });
}

/** A `Date` that knows the member's time. */
function dateOf(clock: Clock): DateConstructor {
  return new Proxy(Date, {
    apply: () => new Date(clock.wallMs()).toString(),
    construct: (real, args, target) => Reflect.construct(real, args.length === 0 ? [clock.wallMs()] : args, target),
    get: (real, name, self) => (name === 'now' ? () => clock.wallMs() : Reflect.get(real, name, self)),
  });
}

function abortSignalOf(clock: Clock): typeof AbortSignal {
  const timeout = (ms: number): AbortSignal => clock.abortAfter(ms);
  return new Proxy(AbortSignal, {
    get: (real, name, self) => (name === 'timeout' ? timeout : Reflect.get(real, name, self)),
  });
}
