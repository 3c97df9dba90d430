/** The Node environment of one simulated process: its globals and its built-in modules. */
import type { EventEmitter } from 'node:events';
import { builtinModules, isBuiltin } from 'node:module';
import { createOpener, type Opener } from '../databases/sqlite/connection.ts';
import { createNodeSqlite } from '../databases/sqlite/node-sqlite.ts';
import { routeGlobals } from '../runtime/globals.ts';
import type { Host } from '../runtime/host.ts';
import { refuseUnlistedApis, refuseUnlistedExports } from './allowed-apis.ts';
import { Clock, TIMER_CLASSES } from './clock.ts';
import { createCryptoModule, createWebCrypto } from './crypto/module.ts';
import { createFsPromises } from './files/file-handle.ts';
import { Files } from './files/files.ts';
import { createFsModule } from './files/module.ts';
import { createPathModule, createUrlModule } from './files/paths.ts';
import { ProgramFiles } from './files/program-files.ts';
import type { Context } from './network/context.ts';
import { createOsNetworkFunctions } from './network/dns.ts';
import { createFetch } from './network/fetch.ts';
import { createNetworkModuleFactories } from './network/modules.ts';
import { createWebSocketClass } from './network/websocket.ts';
import { addMissingStubs, type Exports, getRealModule, notSimulated, withStubs } from './not-simulated.ts';
import { createPerfHooks } from './performance.ts';
import { createConsole, createProcess, createUtilModule, type StartOptions } from './process.ts';
import { GlobalScope } from './realm/global-object.ts';
import { createAsyncHooksModule, createDiagnosticsChannelModule } from './realm/hooks.ts';
import { createIntrinsics, createOverlay, INTRINSICS, interceptBuiltins } from './realm/intrinsics.ts';
import { Realm, watchBuiltins } from './realm/realm.ts';
import { watchMembers, watchObject } from './realm/snapshots.ts';
import type { Simulator } from './simulator-global.ts';
import { createNavigator, createOsFunctions, createV8Module } from './statistics.ts';
import { ThreadPool } from './thread-pool.ts';
import { createStorageGlobals } from './web-storage.ts';
import { createCompressionStreams, createWebAssembly, createZlibModule } from './zlib-and-wasm.ts';

/**
 * Modules without I/O. All processes share the real modules, and a `Realm` keeps each process's modifications private.
 */
const PURE_MODULES = new Set([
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

const PERF_HOOKS_GLOBALS = [
  'performance',
  'PerformanceEntry',
  'PerformanceMark',
  'PerformanceMeasure',
  'PerformanceObserver',
  'PerformanceObserverEntryList',
];
const UNSUPPORTED_GLOBALS = ['BroadcastChannel', 'EventSource'];

/**
 * These functions are unsupported: `wait` would block the simulator's own thread, and `waitAsync` would take real time.
 */
const ATOMICS_WAIT_STUBS = { wait: notSimulated('Atomics.wait'), waitAsync: notSimulated('Atomics.waitAsync') };

/** The modules whose classes are watched for changes. */
const watchedModules = new Set<string>();
/** Whether the real process's built-ins have been patched, which is done once. */
let areBuiltinsPatched = false;

export interface System {
  /** The value of each name in `GLOBALS`, in order. Access this property just before a module's top-level code runs. */
  readonly globals: readonly unknown[];
  /** Returns the simulated version of a built-in module. */
  readonly loadBuiltin: (name: string) => unknown;
  /** Overrides a built-in module. It must be called before that module is loaded. */
  readonly overrideModule: (name: string, exports: unknown) => void;
  /**
   * Registers a listener for assignments such as `globalThis.fetch = …`. The listener receives the updated `globals`.
   */
  readonly onGlobalsChange: (listener: (globals: readonly unknown[]) => void) => void;
  /** Returns the text of a file that the member has written or changed, or null. */
  readonly readFromSimulatedDisk: (path: string) => string | null;
  /** The host, for the stubs of native addons. */
  readonly host: Host;
  readonly pool: ThreadPool;
  readonly sqliteOpener: Opener;
  readonly process: EventEmitter;
  /** The process's realm. Enter it before dispatching each event to the process. */
  readonly realm: Realm;
}

/** The globals and modules that `Machine` provides for working with other processes and threads. */
interface MachineApis {
  readonly globals: Exports;
  readonly modules: Readonly<Record<string, () => unknown>>;
}

/** The names of the globals that are replaced with simulated versions inside programs. */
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
  'localStorage',
  'MessageChannel',
  'MessagePort',
  'navigator',
  ...PERF_HOOKS_GLOBALS,
  'polder',
  'process',
  'sessionStorage',
  'WebSocket',
  ...UNSUPPORTED_GLOBALS,
  'global',
  'globalThis',
];

export function createSystem(context: Context, options: StartOptions, machineApis: MachineApis): System {
  const { host } = context;
  const clock = new Clock(host);
  const realm = createRealm(context, clock);
  const files = new Files(host, options.programFiles ?? noProgramFiles(), (bytes) => process.stdout.write(bytes));
  const process = createProcess(clock, files, options);
  const pool = new ThreadPool(host);
  const crypto = createWebCrypto(host, pool);
  const compressionStreams = createCompressionStreams(pool);
  const timers = clock.createGlobals();
  const sqliteOpener = createOpener(context, files.kernel);
  const factories: Record<string, () => unknown> = {
    ...createNetworkModuleFactories(context, (name) => loadBuiltin(name)),
    async_hooks: () => createAsyncHooksModule(realm),
    console: () => createConsole(clock, process),
    crypto: () => createCryptoModule(host, pool, crypto),
    diagnostics_channel: () => createDiagnosticsChannelModule(realm),
    fs: () => createFsModule(context, files, loadBuiltin('fs/promises')),
    'fs/promises': () => createFsPromises(context, files),
    module: () => withStubs('node:module', { builtinModules, isBuiltin }), // The loader replaces this.
    inspector: () => withStubs('node:inspector', { url: () => undefined }),
    os: () => withStubs('node:os', { ...createOsFunctions(clock), ...createOsNetworkFunctions(context) }),
    path: () => createPathModule(() => files.kernel.cwd()),
    'path/posix': () => loadBuiltin('path'),
    perf_hooks: () => createPerfHooks(clock),
    process: () => process,
    sqlite: () => createNodeSqlite(sqliteOpener),
    'stream/web': () => ({ ...globalThis.process.getBuiltinModule('node:stream/web'), ...compressionStreams }),
    sys: () => loadBuiltin('util'),
    timers: () => ({ ...timers, promises: loadBuiltin('timers/promises') }),
    'timers/promises': () => clock.getPromiseApi(),
    tty: () => withStubs('node:tty', { isatty: () => false }),
    url: () => createUrlModule(() => files.kernel.cwd()),
    util: () => createUtilModule(process),
    v8: createV8Module,
    zlib: () => createZlibModule(pool),
    ...machineApis.modules,
  };
  const loadBuiltin = createBuiltinLoader(factories);
  Object.assign(process, { getBuiltinModule: (name: string) => (isBuiltin(name) ? loadBuiltin(name) : undefined) });
  const scope: GlobalScope = new GlobalScope(realm, GLOBALS, {
    ...machineApis.globals,
    ...timers,
    ...compressionStreams,
    ...createStorageGlobals(),
    ...createIntrinsics(host, realm, () => scope.bindings().byName),
    ...Object.fromEntries(PERF_HOOKS_GLOBALS.map((name) => [name, (loadBuiltin('perf_hooks') as Exports)[name]])),
    ...Object.fromEntries(UNSUPPORTED_GLOBALS.map((name) => [name, notSimulated(name)])),
    Atomics: createOverlay(Atomics, ATOMICS_WAIT_STUBS),
    WebAssembly: createWebAssembly(pool),
    WebSocket: createWebSocketClass(context),
    console: loadBuiltin('console'),
    crypto,
    fetch: createFetch(context),
    navigator: createNavigator(),
    polder: bindToRealm(realm, options.polder),
    process,
  });
  return {
    loadBuiltin,
    ...{ host, pool, process, realm, sqliteOpener },
    overrideModule: (name, exports) => void (factories[name] = () => exports),
    onGlobalsChange: (listener) => scope.onChange(listener),
    readFromSimulatedDisk: (path) => files.readFromSimulatedDisk(path),
    get globals() {
      realm.beforeModuleLoad();
      return scope.bindings().values;
    },
  };
}

function createRealm({ handles, host }: Context, clock: Clock): Realm {
  if (!areBuiltinsPatched) {
    areBuiltinsPatched = true;
    routeGlobals();
    interceptBuiltins();
    refuseUnlistedApis(GLOBALS);
    watchBuiltins();
    for (const timerClass of TIMER_CLASSES) watchObject(timerClass);
  }
  const realm = new Realm(clock, (apiName) => host.countUnsupportedCall(apiName));
  handles.add(realm);
  return realm;
}

function createBuiltinLoader(factories: Readonly<Record<string, () => unknown>>): System['loadBuiltin'] {
  const loaded = new Map<string, unknown>();
  return (name) => {
    const bareName = name.replace(/^node:/, '');
    if (loaded.has(bareName)) return loaded.get(bareName);
    const loadReal = (): object => getRealModule(`node:${bareName}`);
    const exports = PURE_MODULES.has(bareName)
      ? loadReal()
      : (factories[bareName]?.() ?? withStubs(`node:${bareName}`, {}));
    // `process` has its own stubs, which leave out the methods of a child process.
    if (!PURE_MODULES.has(bareName) && bareName !== 'process') addMissingStubs(`node:${bareName}`, exports as object);
    loaded.set(bareName, exports);
    if (!watchedModules.has(bareName)) {
      watchedModules.add(bareName);
      refuseUnlistedExports(`node:${bareName}`);
      if (PURE_MODULES.has(bareName)) watchObject(exports);
      watchMembers(exports as object, loadReal());
    }
    return exports;
  };
}

/**
 * Wraps `polder.expose` so that the program's state callback runs in its own process's realm. The simulator invokes
 * that callback between events, when another realm may be current.
 */
function bindToRealm(realm: Realm, polder: Simulator): Simulator {
  return {
    ...polder,
    expose: (state) => polder.expose(typeof state === 'function' ? () => realm.runReadOnly(state) : state),
  };
}

function noProgramFiles(): ProgramFiles {
  return new ProgramFiles('/app', []);
}
