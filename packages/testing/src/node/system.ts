/** Node as one incarnation of a member sees it: the global names, and the modules that a program imports. */
import type { EventEmitter } from 'node:events';
import { builtinModules, isBuiltin } from 'node:module';
import { type Opener, createOpener } from '../databases/sqlite/connection.ts';
import { createNodeSqlite } from '../databases/sqlite/node-sqlite.ts';
import { routeGlobals } from '../runtime/globals.ts';
import type { Host } from '../runtime/host.ts';
import { Clock, TIMER_CLASSES } from './clock.ts';
import { createCryptoModule, createWebCrypto } from './crypto/module.ts';
import { createFsPromises } from './files/file-handle.ts';
import { Files } from './files/files.ts';
import { createFsModule } from './files/module.ts';
import { OwnFiles } from './files/own-files.ts';
import { createPathModule, createUrlModule } from './files/paths.ts';
import type { Context } from './network/context.ts';
import { createOsNetworkFunctions } from './network/dns.ts';
import { createFetch } from './network/fetch.ts';
import { createNetworkModuleFactories } from './network/modules.ts';
import { createWebSocketClass } from './network/websocket.ts';
import { type Exports, notSimulated, getRealModule, withStubs } from './not-simulated.ts';
import { createPerfHooks } from './performance.ts';
import { createConsole, createProcess, type StartOptions, createUtilModule } from './process.ts';
import { GlobalScope } from './realm/global-object.ts';
import { createAsyncHooksModule, createDiagnosticsChannelModule } from './realm/hooks.ts';
import { INTRINSICS, interceptBuiltins, createIntrinsics, createOverlay } from './realm/intrinsics.ts';
import { Realm, watchBuiltins } from './realm/realm.ts';
import { watch, watchMembers } from './realm/snapshots.ts';
import type { Simulator } from './simulator-global.ts';
import { navigatorOf, osOf, v8Of } from './statistics.ts';
import { ThreadPool } from './thread-pool.ts';
import { compressionStreamsOf, webAssemblyOf, zlibOf } from './zlib-and-wasm.ts';

/** Modules without I/O. All processes get the real ones, and realms isolate each process's changes to them. */
const PURE = new Set([
  'assert',
  'assert/strict',
  'buffer',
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
const UNSUPPORTED_GLOBALS = ['BroadcastChannel', 'EventSource'];

/** Waiting would block the simulator's own thread, or take real time. */
const BLOCKING = { wait: notSimulated('Atomics.wait'), waitAsync: notSimulated('Atomics.waitAsync') };

/** The modules whose classes are watched for changes. */
const watchedModules = new Set<string>();
let isPrepared = false;

export interface System {
  /** The values of the names in `GLOBALS`, in this order. Read it just before the top level of a module runs. */
  readonly globals: readonly unknown[];
  /** Returns what a program gets when it imports this module of Node. */
  readonly load: (name: string) => unknown;
  /** Sets a module of Node, before anything has loaded it. */
  readonly provide: (name: string, exports: unknown) => void;
  /** Calls a function with the new `globals` whenever the program replaces one on its `globalThis`. */
  readonly onGlobalsChange: (listener: (globals: readonly unknown[]) => void) => void;
  /** Returns the text of a file that the member has written or changed, or null. */
  readonly written: (path: string) => string | null;
  /** The host, for the stubs of native addons. */
  readonly host: Host;
  readonly pool: ThreadPool;
  readonly sqlite: Opener;
  readonly process: EventEmitter;
  /** Must be entered before each event of the process. */
  readonly realm: Realm;
}

/** The parts of Node that deal with other processes and threads. */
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
  ...INTRINSICS,
  'Atomics',
  'CompressionStream',
  'DecompressionStream',
  'WebAssembly',
  'console',
  'crypto',
  'fetch',
  'MessageChannel',
  'MessagePort',
  'navigator',
  ...OF_PERF_HOOKS,
  'polder',
  'process',
  'WebSocket',
  ...UNSUPPORTED_GLOBALS,
  'global',
  'globalThis',
];

export function systemOf(context: Context, start: StartOptions, ofMachine: OfMachine): System {
  const { host } = context;
  const clock = new Clock(host);
  const realm = createRealm(context, clock);
  const files = new Files(host, start.own ?? new OwnFiles('/app', []), (bytes) => process.stdout.write(bytes));
  const process = createProcess(clock, files, start);
  const pool = new ThreadPool(host);
  const crypto = createWebCrypto(host, pool);
  const compressionStreams = compressionStreamsOf(pool);
  const timers = clock.globals();
  const sqlite = createOpener(context, files.kernel);
  const simulated: Record<string, () => unknown> = {
    ...createNetworkModuleFactories(context, (name) => load(name)),
    async_hooks: () => createAsyncHooksModule(realm),
    console: () => createConsole(clock, process),
    crypto: () => createCryptoModule(host, pool, crypto),
    diagnostics_channel: () => createDiagnosticsChannelModule(realm),
    fs: () => createFsModule(context, files, load('fs/promises')),
    'fs/promises': () => createFsPromises(context, files),
    // The module loader provides a whole one.
    module: () => withStubs('node:module', { builtinModules, isBuiltin }),
    inspector: () => withStubs('node:inspector', { url: () => undefined }),
    os: () => withStubs('node:os', { ...osOf(clock), ...createOsNetworkFunctions(context) }),
    path: () => createPathModule(() => files.kernel.cwd()),
    'path/posix': () => load('path'),
    perf_hooks: () => createPerfHooks(clock),
    process: () => process,
    sqlite: () => createNodeSqlite(sqlite),
    'stream/web': () => ({ ...globalThis.process.getBuiltinModule('node:stream/web'), ...compressionStreams }),
    sys: () => load('util'),
    timers: () => ({ ...timers, promises: load('timers/promises') }),
    'timers/promises': () => clock.promises(),
    tty: () => withStubs('node:tty', { isatty: () => false }),
    url: () => createUrlModule(() => files.kernel.cwd()),
    util: () => createUtilModule(process),
    v8: v8Of,
    zlib: () => zlibOf(pool),
    ...ofMachine.modules,
  };
  const load = loaderOf(simulated);
  Object.assign(process, { getBuiltinModule: (name: string) => (isBuiltin(name) ? load(name) : undefined) });
  const scope: GlobalScope = new GlobalScope(realm, GLOBALS, {
    ...ofMachine.globals,
    ...timers,
    ...compressionStreams,
    ...createIntrinsics(host, realm, () => scope.bindings().byName),
    ...Object.fromEntries(OF_PERF_HOOKS.map((name) => [name, (load('perf_hooks') as Exports)[name]])),
    ...Object.fromEntries(UNSUPPORTED_GLOBALS.map((name) => [name, notSimulated(name)])),
    Atomics: createOverlay(Atomics, BLOCKING),
    WebAssembly: webAssemblyOf(pool),
    WebSocket: createWebSocketClass(context),
    console: load('console'),
    crypto,
    fetch: createFetch(context),
    navigator: navigatorOf(),
    polder: simulatorIn(realm, start.polder),
    process,
  });
  return {
    load,
    ...{ host, pool, process, realm, sqlite },
    provide: (name, exports) => void (simulated[name] = () => exports),
    onGlobalsChange: (listener) => scope.onChange(listener),
    written: (path) => files.written(path),
    get globals() {
      realm.onLoad();
      return scope.bindings().values;
    },
  };
}

function createRealm({ handles, host }: Context, clock: Clock): Realm {
  if (!isPrepared) {
    isPrepared = true;
    routeGlobals();
    interceptBuiltins();
    watchBuiltins();
    for (const shared of TIMER_CLASSES) watch(shared);
  }
  const realm = new Realm(clock, (what) => host.countRejection(what));
  handles.add(realm);
  return realm;
}

function loaderOf(simulated: Readonly<Record<string, () => unknown>>): System['load'] {
  const loaded = new Map<string, unknown>();
  return (name) => {
    const short = name.replace(/^node:/, '');
    if (loaded.has(short)) return loaded.get(short);
    const real = (): object => getRealModule(`node:${short}`);
    const exports = PURE.has(short) ? real() : (simulated[short]?.() ?? withStubs(`node:${short}`, {}));
    loaded.set(short, exports);
    if (!watchedModules.has(short)) {
      watchedModules.add(short);
      if (PURE.has(short)) watch(exports);
      watchMembers(exports as object, real());
    }
    return exports;
  };
}

/** The simulator asks for the exposed state between events, when another realm may be current. */
function simulatorIn(realm: Realm, polder: Simulator): Simulator {
  return {
    ...polder,
    expose: (state) => polder.expose(typeof state === 'function' ? () => realm.inspect(state) : state),
  };
}
