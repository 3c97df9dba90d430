/**
 * The `Module` class of one process. As in Node, `require` calls undocumented methods such as `Module._load`, which
 * some packages patch to add path aliases or instrumentation.
 */
import { builtinModules, isBuiltin } from 'node:module';
import { dirname, join } from 'node:path/posix';
import { notSimulated, withStubs } from '../not-simulated.ts';

/** The CommonJS `module` object. */
export interface Module {
  id: string;
  filename: string;
  path: string;
  parent: Module | null;
  children: Module[];
  paths: string[];
  exports: unknown;
  loaded: boolean;
  require(specifier: string): unknown;
}

export interface ResolveOptions {
  readonly paths?: readonly string[];
}

/** The loader's default implementations, which the program may override. */
interface LoaderDefaults {
  _load(specifier: string, parent: Module | null): unknown;
  _resolveFilename(specifier: string, parent: Module | null, isMain?: boolean, options?: ResolveOptions): string;
  readonly createRequire: (from: string | URL) => unknown;
}

export interface ModuleClass extends LoaderDefaults {
  new (id: string, parent: Module | null): Module;
  readonly _cache: Record<string, Module | undefined>;
  readonly _extensions: object;
}

export function createModuleClass(defaults: LoaderDefaults): ModuleClass {
  function Module(this: Module, id = '', parent: Module | null = null): void {
    Object.assign(this, {
      id,
      path: dirname(id),
      exports: {},
      filename: id,
      loaded: false,
      children: [],
      paths: [],
      parent,
    });
  }
  Object.assign(Module.prototype, {
    require(this: Module, specifier: string): unknown {
      return moduleClass._load(specifier, this);
    },
    load: notSimulated('module.load'),
    _compile: notSimulated('module._compile'),
  });
  const moduleClass = Object.assign(Module, withStubs('node:module', { builtinModules, isBuiltin, ...defaults }), {
    Module,
    _cache: Object.create(null),
    _extensions: {},
    _nodeModulePaths: nodeModulePaths,
  }) as unknown as ModuleClass;
  return moduleClass;
}

function nodeModulePaths(from: string): string[] {
  const localPaths = from.endsWith('/node_modules') ? [] : [join(from, 'node_modules')];
  return from === dirname(from) ? localPaths : [...localPaths, ...nodeModulePaths(dirname(from))];
}
