/**
 * Resolves and compiles a program's files. Each file is compiled once, and then executed anew by every simulated
 * process of every run.
 */
import { readFileSync } from 'node:fs';
import { url as debuggerUrl } from 'node:inspector';
import { createRequire } from 'node:module';
import { extname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { toHostPath, urlToSimulatedPath } from '../files/host-paths.ts';
import { findPackageRoot } from '../files/program-files.ts';
import { GLOBALS, type System } from '../system.ts';
import { type ModuleRecord, transformModule } from './es-transform.ts';
import { applyEdits, DynamicImportScanner, IMPORT_ALIAS, walk } from './syntax.ts';
import type { Toolchain } from './toolchain.ts';

const REQUIRE = /\brequire\s*\(\s*(['"`])([^'"`\n]+)\1\s*\)/g;
const COMMENT_LINES = /^\s*(?:\*|\/\/).*$/gm;
const TRANSPILED_EXTENSION = /\.(?:[cm]?ts|[jt]sx)$/;
/** The `export {}` that TypeScript appends to a file whose imports were all types. */
const EMPTY_EXPORT = /^export \{\};\s*$(?![\s\S])/m;
const EXPLICIT_EMPTY_EXPORT = /^\s*export\s*\{\s*\}/m;
const COMMONJS_NAMES = 'exports, require, module, __filename, __dirname';

export type ResolveKind = 'import' | 'require';

export interface CompiledFile {
  /**
   * Binds the file's code to a process's globals, and returns a wrapper function. The wrapper takes the `import()`
   * implementation, the ES module hooks, and the CommonJS arguments (`exports`, `require` and so on). For an ES module,
   * the wrapper returns the module's generator function.
   */
  readonly bindGlobals: (
    onChange: System['onGlobalsChange'],
    ...globals: readonly unknown[]
  ) => (...args: unknown[]) => unknown;
  /** The ES module record, or null for CommonJS and JSON. */
  readonly esModuleRecord: ModuleRecord | null;
  /** The literal specifiers of `require` and `import()` calls. They need not resolve, as the calls may never run. */
  readonly optionalImports: readonly (readonly [specifier: string, kind: ResolveKind])[];
  /** The source map, if the file was transpiled from TypeScript or JSX. */
  readonly map?: object | undefined;
}

/**
 * The latest compiled form of each file, with everything that it depends on. Programs that load the same packages share
 * it, and with it the code that V8 has optimized.
 */
const latestByFile = new Map<string, { readonly inputs: readonly unknown[]; readonly compiled: CompiledFile }>();

export class Sources {
  readonly #toolchain: Toolchain;
  readonly #compiledFiles = new Map<string, CompiledFile>();
  readonly #resolutionCache = new Map<string, Map<string, string | null>>();
  readonly #isEsmByPackageRoot = new Map<string, boolean>();

  constructor(toolchain: Toolchain) {
    this.#toolchain = toolchain;
  }

  /** Returns the file's compiled form, or undefined if it has not been compiled. */
  findCompiled(file: string): CompiledFile | undefined {
    return this.#compiledFiles.get(file);
  }

  compile(file: string): CompiledFile {
    const compiled = this.#compiledFiles.get(file) ?? this.#compile(file);
    this.#compiledFiles.set(file, compiled);
    return compiled;
  }

  /**
   * Resolves a specifier relative to the file `from`. Returns null if there is no such file. `from` and the result are
   * the host's paths. The specifier comes from the program, so it may be a simulated path.
   */
  resolve(from: string, specifier: string, kind: ResolveKind): string | null {
    const resolutions = this.#resolutionCache.get(from) ?? new Map<string, string | null>();
    this.#resolutionCache.set(from, resolutions);
    const key = kind === 'require' ? specifier : `\0${specifier}`;
    if (!resolutions.has(key)) resolutions.set(key, this.#resolve(from, specifier, kind));
    return resolutions.get(key) ?? null;
  }

  /** Whether the file is TypeScript that a compiler would turn into CommonJS. */
  compilesToCommonJs(file: string): boolean {
    return isTranspiled(file) && !this.#isDeclaredAsEsm(file);
  }

  #resolve(from: string, specifier: string, kind: ResolveKind): string | null {
    if (this.#toolchain.helpers.has(specifier)) return specifier;
    if (kind === 'import') {
      const request = toHostPath(specifier.startsWith('file:') ? urlToSimulatedPath(specifier) : specifier);
      return this.#toolchain.resolve(from, request, kind)?.replace(/[?#][^\\/]*$/, '') ?? null;
    }
    const request = toHostPath(specifier);
    try {
      return createRequire(from).resolve(request);
    } catch {
      return isTranspiled(from) ? this.#toolchain.resolve(from, request, kind) : null;
    }
  }

  #compile(file: string): CompiledFile {
    const helperSource = this.#toolchain.helpers.get(file);
    if (helperSource !== undefined) return this.#compileEsModule(file, helperSource);
    const source = readFileSync(file, 'utf8').replace(/^\uFEFF/, '');
    if (extname(file) === '.json') return compileJson(source);
    const original = source.replace(/^#!/, '//');
    const { code, map } = isTranspiled(file)
      ? this.#toolchain.transpile(file, original)
      : { code: original, map: undefined };
    const inputs = [original, code, this.#isDeclaredAsEsm(file), debuggerUrl()];
    const latest = latestByFile.get(file);
    if (latest?.inputs.every((input, index) => input === inputs[index]) === true) return latest.compiled;
    const compiled = this.#compileJavaScript(file, original, code, map);
    latestByFile.set(file, { inputs, compiled });
    return compiled;
  }

  #compileJavaScript(file: string, original: string, code: string, map?: object): CompiledFile {
    if (this.#isDeclaredAsEsm(file)) return this.#compileEsModule(file, code, map);
    try {
      const hasGeneratedExport = map !== undefined && !EXPLICIT_EMPTY_EXPORT.test(original);
      return this.#compileCommonJs(file, hasGeneratedExport ? code.replace(EMPTY_EXPORT, '') : code, map);
    } catch (error) {
      // Like Node, retry as an ES module if the file does not parse as CommonJS.
      if (extname(file) === '.cjs') throw error;
      // TypeScript compiles `export =` to `module.exports =`, but keeps the `import` statements. Such a file must run
      // as an ES module, so append code that exports `module.exports`.
      const hasExportAssignment = map !== undefined && /^module\.exports = /m.test(code);
      const tail = `\nconst __all = module.exports; export { __all as default, __all as 'module.exports' };`;
      return this.#compileEsModule(file, hasExportAssignment ? code + tail : code, map);
    }
  }

  #compileCommonJs(file: string, code: string, map?: object): CompiledFile {
    const importScanner = new DynamicImportScanner(code);
    if (/\bimport\s*\(/.test(code.replace(COMMENT_LINES, ''))) {
      walk(this.#toolchain.parse(file, code, 'commonjs'), (node) => importScanner.visit(node));
    }
    const head = `function (${IMPORT_ALIAS}, __es, ${COMMONJS_NAMES}) {`;
    const bindGlobals = compileFunction(file, head, `${applyEdits(code, importScanner.edits)}\n}`, map);
    return {
      bindGlobals,
      esModuleRecord: null,
      optionalImports: findOptionalImports(code, importScanner.specifiers),
      map,
    };
  }

  #compileEsModule(file: string, code: string, map?: object): CompiledFile {
    const { record, prologue, body, dynamicImports } = transformModule(
      code,
      this.#toolchain.parse(file, code, 'module'),
    );
    // A TypeScript module also gets the CommonJS variables, because such code often assumes a CommonJS build.
    const names = `${IMPORT_ALIAS}, __es${map === undefined ? '' : `, ${COMMONJS_NAMES}`}`;
    const bindGlobals = compileFunction(pathToFileURL(file).href, `(${names}) => ${prologue}`, `${body}\n}`, map);
    return { bindGlobals, esModuleRecord: record, optionalImports: findOptionalImports(code, dynamicImports), map };
  }

  #isDeclaredAsEsm(file: string): boolean {
    if (/\.[cm][jt]s$/.test(file)) return /\.m[jt]s$/.test(file);
    const packageRoot = findPackageRoot(file);
    if (!this.#isEsmByPackageRoot.has(packageRoot))
      this.#isEsmByPackageRoot.set(packageRoot, readPackageType(packageRoot) === 'module');
    return this.#isEsmByPackageRoot.get(packageRoot) === true;
  }
}

export function isTranspiled(file: string): boolean {
  return TRANSPILED_EXTENSION.test(file);
}

export function compileJson(source: string): CompiledFile {
  const run = (...[, , , , module]: unknown[]): void => void (Object(module).exports = JSON.parse(source));
  return { bindGlobals: () => run, esModuleRecord: null, optionalImports: [] };
}

/** Compiles the wrapper function of a file. `head` must be a single line, to preserve line numbers. */
function compileFunction(filename: string, head: string, body: string, map?: object): CompiledFile['bindGlobals'] {
  const names = GLOBALS.join(', ');
  const code = `(function (__on, ${names}) { __on((__all) => { [${names}] = __all; }); return ${head}\n${body} })`;
  if (map === undefined || debuggerUrl() === undefined) {
    return new Script(code, { filename, lineOffset: -1 }).runInThisContext();
  }
  // Inline the source map so that TypeScript breakpoints work. Shift the mappings by one line, because a debugger also
  // counts the line that holds `head`.
  const encodedMap = Buffer.from(JSON.stringify({ ...map, mappings: `;${Object(map).mappings}` })).toString('base64');
  const codeWithMap = `${code}\n//# sourceMappingURL=data:application/json;base64,${encodedMap}`;
  return new Script(codeWithMap, { filename, lineOffset: -1 }).runInThisContext();
}

function findOptionalImports(code: string, importSpecifiers: readonly string[]): CompiledFile['optionalImports'] {
  const requireCalls = [...code.replace(COMMENT_LINES, '').matchAll(REQUIRE)];
  return [
    ...requireCalls.map(([, , specifier = '']) => [specifier, 'require'] as const),
    ...importSpecifiers.map((specifier) => [specifier, 'import'] as const),
  ];
}

function readPackageType(packageRoot: string): unknown {
  try {
    return JSON.parse(readFileSync(join(packageRoot, 'package.json'), 'utf8')).type;
  } catch {
    return undefined;
  }
}
