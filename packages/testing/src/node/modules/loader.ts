/**
 * The module loader of one process: `require`, `import` and their caches, as in Node. It uses simulated paths, because
 * the program sees them, whereas `LoaderOptions` take and return the host's paths.
 */
import { isBuiltin } from 'node:module';
import { dirname, extname, isAbsolute, join, resolve } from 'node:path/posix';
import { nodeError } from '../errors.ts';
import { simulatedPathToUrl, toHostPath, toSimulatedPath, urlToSimulatedPath } from '../files/host-paths.ts';
import { NotSimulated } from '../not-simulated.ts';
import { GLOBALS, type System } from '../system.ts';
import { EsModule, type EsModuleOptions, type Importable, SyntheticModule } from './es-module.ts';
import type { ModuleHooks } from './es-transform.ts';
import type { MimeTableCache } from './mime-table.ts';
import { createModuleClass, type Module, type ModuleClass, type ResolveOptions } from './module-class.ts';
import type { Resolver, Stub, Target } from './resolver.ts';
import { type CompiledFile, compileJson, isTranspiled, type ResolveKind, type Sources } from './sources.ts';
import { IMPORT_ALIAS } from './syntax.ts';

/** The state that all processes of a program share. */
export interface LoaderOptions {
  readonly sources: Sources;
  readonly resolver: Resolver;
  readonly mimeTable: MimeTableCache;
}

export class Loader {
  readonly system: System;
  /** The main script of the process. */
  readonly entry: string;
  readonly #options: LoaderOptions;
  readonly #Module: ModuleClass;
  readonly #esModules = new Map<string, EsModule>();
  readonly #stubExports = new Map<Stub, unknown>();
  #main: Module | undefined;

  constructor(options: LoaderOptions, system: System, entry: string) {
    this.system = system;
    this.#options = options;
    this.entry = entry;
    this.#Module = createModuleClass({
      _load: (specifier, parent) => this.#load(specifier, parent),
      _resolveFilename: this.#resolveFilename,
      createRequire: (from) => this.#createRequire(new this.#Module(toBasePath(from) ?? entry, null)),
    });
    system.overrideModule('module', this.#Module);
  }

  /** Runs a file as Node runs its main script. The promise is fulfilled when the top level has run. */
  run(path: string): Promise<unknown> {
    return new Promise((fulfil, reject) => {
      const file = String(this.#resolve(path, path, 'require'));
      if (this.#compile(file).esModuleRecord !== null) return fulfil(this.import(file, file));
      // Node does not start a CommonJS script inside a microtask. Use `nextTick` here, so that the script's own
      // `nextTick` callbacks run before its promise callbacks, as in Node.
      process.nextTick(() => {
        try {
          fulfil(void this.#require(file, null));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  /** Returns the `require` of a module. */
  #createRequire(module: Module): unknown {
    const { _cache: cache, _extensions: extensions } = this.#Module;
    const resolveFilename = (specifier: string, options?: ResolveOptions): string =>
      this.#Module._resolveFilename(specifier, module, false, options);
    const require = (specifier: string): unknown => module.require(specifier);
    return Object.assign(require, { resolve: resolveFilename, cache, main: this.#main, extensions });
  }

  /** The default implementation of `Module._resolveFilename`. */
  readonly #resolveFilename: ModuleClass['_resolveFilename'] = (specifier, parent, _isMain, options) => {
    if (isBuiltin(specifier)) return specifier;
    const from = parent?.filename ?? this.entry;
    const bases = options?.paths?.map((path) => join(path, '_')) ?? [from];
    const resolvedPath = bases.map((base) => this.#resolveOnHost(base, specifier, 'require')).find(Boolean);
    return resolvedPath ?? this.#resolveOnSimulatedDisk(from, specifier, 'require');
  };

  /**
   * The default implementation of `Module._load`. A program may define aliases by patching `Module._resolveFilename`,
   * but the scenario's `replace` option takes precedence over them.
   */
  #load(specifier: string, parent: Module | null): unknown {
    const { resolver, mimeTable } = this.#options;
    const from = parent?.filename ?? this.entry;
    const isAliased =
      this.#Module._resolveFilename !== this.#resolveFilename && !resolver.isReplaced(toHostPath(from), specifier);
    const name = isAliased ? this.#Module._resolveFilename(specifier, parent, false) : specifier;
    return mimeTable.loadCached(from, specifier, () => this.#require(this.#resolve(from, name, 'require'), parent));
  }

  /** Implements `import(specifier)` for the file `from`. */
  async import(from: string, specifier: unknown): Promise<object> {
    // As in Node, the module is evaluated only after the caller's synchronous code has finished.
    await Promise.resolve();
    const module = this.#getImportable(from, String(specifier));
    // `link` returns true if a module has top-level await. Such a module is compiled to an async generator, which
    // reaches its first `yield` only after a microtask.
    if (module instanceof EsModule && module.link()) await Promise.resolve();
    await module.evaluate();
    return module.namespace;
  }

  #resolve(from: string, specifier: string, kind: ResolveKind): Target {
    const target = this.#options.resolver.resolve(toHostPath(from), specifier, kind);
    if (target === null) return this.#resolveOnSimulatedDisk(from, specifier, kind);
    return typeof target === 'string' ? toSimulatedPath(target) : target;
  }

  /** Returns the path of a real file, ignoring replacements. Returns null if there is no such file. */
  #resolveOnHost(from: string, specifier: string, kind: ResolveKind): string | null {
    const hostPath = this.#options.sources.resolve(toHostPath(from), specifier, kind);
    return hostPath === null ? null : toSimulatedPath(hostPath);
  }

  /** Returns the path of a file that exists only on the simulated disk, or throws Node's error. */
  #resolveOnSimulatedDisk(from: string, specifier: string, kind: ResolveKind): string {
    const path = specifier.startsWith('file:') ? urlToSimulatedPath(specifier) : resolve(dirname(from), specifier);
    if (/^(?:[./]|file:)/.test(specifier) && this.system.readFromSimulatedDisk(path) !== null) return path;
    throw kind === 'import'
      ? nodeError('ERR_MODULE_NOT_FOUND', `Cannot find module '${specifier}' imported from ${from}`)
      : nodeError('MODULE_NOT_FOUND', `Cannot find module '${specifier}'\nRequire stack:\n- ${from}`);
  }

  #getImportable(from: string, specifier: string): Importable {
    if (specifier.startsWith('data:'))
      throw new NotSimulated('Importing a `data:` URL', 'the simulator loads only files');
    const [, baseSpecifier = specifier, suffix = ''] = /^((?:[./]|file:).*?)([?#].*)$/.exec(specifier) ?? [];
    const target = this.#resolve(from, baseSpecifier, 'import');
    const compiled = typeof target === 'string' && !isBuiltin(target) ? this.#compile(target) : null;
    if (compiled?.esModuleRecord) return this.#getEsModule(String(target), compiled, suffix);
    return new SyntheticModule(
      () => this.#require(target, null),
      this.#options.sources.compilesToCommonJs(toHostPath(from)),
    );
  }

  /** Returns the cached module, or creates it. Each `suffix` (the URL's query or fragment) gets a separate instance. */
  #getEsModule(file: string, compiled: CompiledFile, suffix = ''): EsModule {
    const cached = this.#esModules.get(file + suffix);
    if (cached !== undefined) return cached;
    const module = new EsModule({
      record: compiled.esModuleRecord as EsModuleOptions['record'],
      meta: this.#createImportMeta(file, suffix),
      createGenerator: (hooks) => {
        const generator = this.#runWrapper(
          compiled,
          file,
          hooks,
          isTranspiled(file) ? this.#newModule(file, null) : null,
        );
        return (generator as () => ReturnType<EsModuleOptions['createGenerator']>)();
      },
      resolve: (specifier) => this.#getImportable(file, specifier),
      allowsMissingImports: isTranspiled(file),
    });
    this.#esModules.set(file + suffix, module);
    return module;
  }

  #createImportMeta(file: string, suffix: string): object {
    const resolveUrl = (specifier: string): string => {
      if (isBuiltin(specifier)) return specifier.replace(/^(?:node:)?/, 'node:');
      if (/^(?:\.{0,2}\/|file:)/.test(specifier)) return new URL(specifier, simulatedPathToUrl(file)).href;
      const resolvedPath = this.#resolveOnHost(file, specifier, 'import');
      return simulatedPathToUrl(resolvedPath ?? this.#resolveOnSimulatedDisk(file, specifier, 'import')).href;
    };
    return {
      dirname: dirname(file),
      filename: file,
      main: file === this.entry,
      resolve: resolveUrl,
      // Computed lazily, because the conversion is slow and most modules never read `import.meta.url`.
      get url(): string {
        return simulatedPathToUrl(file).href + suffix;
      },
    };
  }

  #require(target: Target, parent: Module | null): unknown {
    if (typeof target === 'function') {
      if (!this.#stubExports.has(target)) this.#stubExports.set(target, target(this));
      return this.#stubExports.get(target);
    }
    if (isBuiltin(target)) return this.system.loadBuiltin(target);
    const cached = this.#Module._cache[target];
    if (cached !== undefined) return cached.exports;
    const compiled = this.#compile(target);
    const module = this.#newModule(target, parent, compiled.esModuleRecord === null);
    parent?.children.push(module);
    this.#Module._cache[target] = module;
    try {
      if (compiled.esModuleRecord === null) this.#runWrapper(compiled, target, null, module);
      else module.exports = requireEsModule(this.#getEsModule(target, compiled), target);
      module.loaded = true;
    } finally {
      if (!module.loaded) delete this.#Module._cache[target];
    }
    return module.exports;
  }

  #newModule(file: string, parent: Module | null, mayBeMain = true): Module {
    const isMain = mayBeMain && file === this.entry && this.#main === undefined;
    const module = new this.#Module(file, parent);
    if (isMain) this.#main = Object.assign(module, { id: '.' });
    return module;
  }

  #runWrapper({ bindGlobals }: CompiledFile, file: string, hooks: ModuleHooks | null, module: Module | null): unknown {
    const dynamicImport = (specifier: unknown): Promise<object> => this.import(file, specifier);
    const { globals } = this.system;
    // Replaces `Function` so that generated code can use `import()`; see `DynamicImportScanner`. It is not an arrow
    // function, because callers may use `new`.
    dynamicImport.Function = function (...args: string[]): unknown {
      const compile = globals[GLOBALS.indexOf('Function')] as FunctionConstructor;
      return Reflect.apply(compile, null, [
        IMPORT_ALIAS,
        `return function (${args.slice(0, -1).join()}) {\n${args.at(-1)}\n}`,
      ])(dynamicImport);
    };
    const { exports, path } = module ?? {};
    const require = module && this.#createRequire(module);
    return bindGlobals(this.system.onGlobalsChange, ...globals).call(
      exports,
      dynamicImport,
      hooks,
      exports,
      require,
      module,
      file,
      path,
    );
  }

  #compile(file: string): CompiledFile {
    const writtenSource = this.system.readFromSimulatedDisk(file);
    if (writtenSource !== null && extname(file) === '.json') return compileJson(writtenSource);
    if (writtenSource !== null) throw new NotSimulated(`Loading ${file}`, 'the program has written this code itself');
    if (extname(file) === '.node')
      throw new NotSimulated(`The native addon ${file}`, undefined, suggestReplacement(file));
    return this.#options.sources.compile(toHostPath(file));
  }
}

/** Returns what Node's `require` returns for an ES module. */
function requireEsModule(module: EsModule, file: string): unknown {
  if (module.link() || module.evaluate() !== undefined) {
    const message = `require() cannot be used on an ESM graph with top-level await. Use import() instead: ${file}`;
    throw nodeError('ERR_REQUIRE_ASYNC_MODULE', message);
  }
  const { namespace } = module;
  if ('module.exports' in namespace) return namespace['module.exports'];
  if (!('default' in namespace) || '__esModule' in namespace) return namespace;
  const descriptors = { __esModule: { value: true, enumerable: true }, ...Object.getOwnPropertyDescriptors(namespace) };
  return Object.create(null, descriptors);
}

function suggestReplacement(addon: string): string {
  const [, name = 'package'] = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(addon) ?? [];
  return `Give \`program\` a JavaScript replacement for the package that loads it, as in replace: { '${name}': 'stand-in.js' }`;
}

/** Converts the argument of `createRequire` to a file path. Returns null if it is not an absolute path or file URL. */
function toBasePath(location: string | URL): string | null {
  const text = String(location);
  const path = text.startsWith('file:') ? urlToSimulatedPath(text) : text;
  if (!isAbsolute(path)) return null;
  return path.endsWith('/') ? `${path}_` : path;
}
