/** Links and evaluates the ES modules of one process, following ECMAScript's Cyclic Module Records. */
import type { ModuleHooks, ModuleRecord, Reference } from './es-transform.ts';

type Listener = (value: unknown) => void;
/** Subscribes a listener to an export. The listener is called when the export is initialized, and after each change. */
type Subscribe = (listener: Listener) => void;

/** What an ES module can import. */
export interface Importable {
  readonly namespace: object;
  /** Recursively instantiates this module and its imports, and appends each new ES module to `newModules`. */
  instantiate(newModules: EsModule[]): void;
  /** Runs the module and its dependencies, once. Returns a promise if one of them has a top-level `await`. */
  evaluate(): Promise<void> | undefined;
  /** Looks up an export. `visited` is passed while following `export *`, to break cycles. */
  resolveExport(name: string, visited?: Set<Importable>): Export | null;
  exportedNames(visited: Set<Importable>): string[];
}

interface Export {
  readonly read: () => unknown;
  readonly subscribe: Subscribe;
}

type ModuleGenerator = Generator<void, void> | AsyncGenerator<void, void>;

export interface EsModuleOptions {
  readonly record: ModuleRecord;
  readonly meta: object;
  readonly createGenerator: (hooks: ModuleHooks) => ModuleGenerator;
  readonly resolve: (specifier: string) => Importable;
  /** True for TypeScript, which can import a type without `import type` although no such export exists at run time. */
  readonly allowsMissingImports: boolean;
}

export class EsModule implements Importable {
  readonly #options: EsModuleOptions;
  readonly #dependencies = new Map<string, Importable>();
  readonly #listeners = new Map<number, Listener[]>();
  #state: 'new' | 'instantiated' | 'evaluatingDependencies' | 'executingBody' | 'evaluated' = 'new';
  #generator!: ModuleGenerator;
  #readExport!: (index: number) => unknown;
  #writeImport!: (index: number, value: unknown) => void;
  /**
   * The indexes of imports that are not bound yet. If a name comes from a CommonJS module through `export *`, it can be
   * bound only after that module has run.
   */
  #unboundImports: readonly number[];
  #namespace: object | undefined;
  #evaluationPromise: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(options: EsModuleOptions) {
    this.#options = options;
    this.#unboundImports = [...options.record.imports.keys()];
  }

  get namespace(): object {
    if (this.#namespace === undefined) {
      this.#namespace = newNamespace();
      this.#fillNamespace();
    }
    return this.#namespace;
  }

  /** Links the module and its dependencies. Returns whether any newly linked module has a top-level `await`. */
  link(): boolean {
    const newModules: EsModule[] = [];
    try {
      this.instantiate(newModules);
    } catch (error) {
      for (const module of newModules) module.#state = 'new';
      throw error;
    }
    for (const module of newModules) module.#bindImports();
    return newModules.some((module) => module.#options.record.hasTopLevelAwait);
  }

  instantiate(newModules: EsModule[]): void {
    if (this.#state !== 'new') return;
    this.#state = 'instantiated';
    newModules.push(this);
    const { record, meta, createGenerator, resolve } = this.#options;
    this.#generator = createGenerator({
      meta,
      link: (read, write) => void ([this.#readExport, this.#writeImport] = [read, write]),
      onExportChanged: (index, result) => {
        for (const listener of this.#listeners.get(index) ?? []) this.#publish(index, listener);
        return result;
      },
    });
    void this.#generator.next();
    for (const specifier of record.requests) this.#dependencies.set(specifier, resolve(specifier));
    for (const dependency of this.#dependencies.values()) dependency.instantiate(newModules);
  }

  evaluate(): Promise<void> | undefined {
    if (this.#failure !== undefined) throw this.#failure.error;
    if (this.#state !== 'instantiated') return this.#state === 'evaluated' ? undefined : this.#evaluationPromise;
    this.#state = 'evaluatingDependencies';
    try {
      const pending = [...this.#dependencies.values()].flatMap((dependency) => dependency.evaluate() ?? []);
      this.#evaluationPromise = pending.length === 0 ? this.#run() : Promise.all(pending).then(() => this.#run());
      return this.#evaluationPromise;
    } catch (error) {
      this.#failure = { error };
      throw error;
    }
  }

  resolveExport(name: string, visited = new Set<Importable>()): Export | null {
    const { exports, starExports } = this.#options.record;
    const ownExport = exports.get(name);
    if (typeof ownExport === 'number')
      return { read: () => this.#readExport(ownExport), subscribe: (listener) => this.#subscribe(ownExport, listener) };
    if (ownExport !== undefined) return this.#resolveReference(ownExport);
    if (name === 'default' || visited.has(this)) return null;
    visited.add(this);
    for (const specifier of starExports) {
      const resolvedExport = this.#getDependency(specifier).resolveExport(name, visited);
      if (resolvedExport !== null) return resolvedExport;
    }
    return null;
  }

  exportedNames(visited: Set<Importable>): string[] {
    if (visited.has(this)) return [];
    visited.add(this);
    const { exports, starExports } = this.#options.record;
    const reExportedNames = starExports.flatMap((specifier) => this.#getDependency(specifier).exportedNames(visited));
    return [...exports.keys(), ...reExportedNames.filter((name) => name !== 'default')];
  }

  #run(): Promise<void> | undefined {
    this.#bindImports();
    const { record, allowsMissingImports } = this.#options;
    const missingImport = record.imports[this.#unboundImports[0] ?? -1];
    if (missingImport !== undefined && !allowsMissingImports) {
      const { specifier, name } = missingImport;
      throw new SyntaxError(`The requested module '${specifier}' does not provide an export named '${name}'`);
    }
    this.#state = 'executingBody';
    const step = this.#generator.next();
    if (step instanceof Promise) return step.then(() => this.#finishEvaluation());
    this.#finishEvaluation();
    return undefined;
  }

  #finishEvaluation(): void {
    this.#state = 'evaluated';
    // Publish all exports again, because the generated code does not report a `var` that is initialized inside a block
    // or loop.
    for (const [index, listeners] of this.#listeners) for (const listener of listeners) this.#publish(index, listener);
    if (this.#namespace !== undefined) this.#fillNamespace();
  }

  #bindImports(): void {
    this.#unboundImports = this.#unboundImports.filter((index) => {
      const resolvedExport = this.#resolveReference(this.#options.record.imports[index] as Reference);
      resolvedExport?.subscribe((value) => this.#writeImport(index, value));
      return resolvedExport === null;
    });
  }

  #subscribe(index: number, listener: Listener): void {
    this.#listeners.set(index, [...(this.#listeners.get(index) ?? []), listener]);
    const hasRun = this.#state === 'executingBody' || this.#state === 'evaluated';
    if (hasRun || this.#options.record.hoistedExports.has(index)) this.#publish(index, listener);
  }

  #publish(index: number, listener: Listener): void {
    try {
      listener(this.#readExport(index));
    } catch {
      // The variable is in its temporal dead zone. It is published when its declaration runs.
    }
  }

  #resolveReference({ specifier, name }: Reference): Export | null {
    const dependency = this.#getDependency(specifier);
    if (name !== null) return dependency.resolveExport(name);
    return { read: () => dependency.namespace, subscribe: (listener) => listener(dependency.namespace) };
  }

  #getDependency(specifier: string): Importable {
    return this.#dependencies.get(specifier) as Importable;
  }

  #fillNamespace(): void {
    defineExports(this.namespace, this.exportedNames(new Set()), (name) => this.resolveExport(name)?.read());
  }
}

/** CommonJS, JSON or a built-in module, as an ES module sees it. */
export class SyntheticModule implements Importable {
  readonly #load: () => unknown;
  readonly #usesEsModuleInterop: boolean;
  readonly #loadCallbacks: (() => void)[] = [];
  #loadResult: { readonly exports: unknown } | undefined;
  #namespace: object | undefined;

  /**
   * If `usesEsModuleInterop` is set, the default export follows TypeScript's `esModuleInterop` instead of Node's rule.
   */
  constructor(load: () => unknown, usesEsModuleInterop: boolean) {
    this.#load = load;
    this.#usesEsModuleInterop = usesEsModuleInterop;
  }

  get namespace(): object {
    if (this.#namespace === undefined) {
      const namespace = newNamespace();
      this.#namespace = namespace;
      this.#whenLoaded(() => defineExports(namespace, this.exportedNames(), (name) => this.#read(name)));
    }
    return this.#namespace;
  }

  instantiate(): void {}

  evaluate(): undefined {
    this.#loadResult ??= { exports: this.#load() };
    for (const callback of this.#loadCallbacks.splice(0)) callback();
  }

  resolveExport(name: string, visited?: Set<Importable>): Export | null {
    if (visited !== undefined && !this.exportedNames().includes(name)) return null;
    const read = (): unknown => this.#read(name);
    return { read, subscribe: (listener) => this.#whenLoaded(() => listener(read())) };
  }

  exportedNames(): string[] {
    const exports = this.#loadResult?.exports;
    if (Object(exports) !== exports) return ['default'];
    const names = typeof exports === 'function' ? Object.keys(exports) : Object.getOwnPropertyNames(exports);
    return ['default', ...names];
  }

  #read(name: string): unknown {
    const exports = this.#loadResult?.exports;
    const isExportsObject = name === 'default' && !(this.#usesEsModuleInterop && Object(exports).__esModule);
    return isExportsObject ? exports : Object(exports)[name];
  }

  #whenLoaded(callback: () => void): void {
    if (this.#loadResult === undefined) this.#loadCallbacks.push(callback);
    else callback();
  }
}

function newNamespace(): object {
  return Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });
}

function defineExports(namespace: object, names: readonly string[], read: (name: string) => unknown): void {
  for (const name of names.toSorted()) {
    if (!(name in namespace)) Object.defineProperty(namespace, name, { enumerable: true, get: () => read(name) });
  }
}
