import { currentRealm } from './realm/realm.ts';
import { watchObject } from './realm/snapshots.ts';

/** Thrown by APIs that only work in a real process. */
export class NotSimulated extends Error {
  override readonly name = 'NotSimulated';
  readonly code = 'NotSimulated';

  constructor(
    apiName: string,
    reason = 'it would act on the real system',
    remedy = 'Replace it, or leave it out in the simulator',
  ) {
    super(`${apiName} is not simulated: ${reason}. ${remedy}.`);
    currentRealm()?.onUnsupportedCall(apiName);
  }
}

export type Exports = Readonly<Record<string, unknown>>;

/**
 * The exports of modules that must never be loaded: `domain` would patch all real event emitters, and `repl` loads
 * `domain`.
 */
const UNSAFE_MODULE_EXPORTS: Readonly<Record<string, readonly string[]>> = {
  'node:domain': ['Domain', 'create', 'createDomain'],
  'node:repl': ['REPLServer', 'Recoverable', 'start'],
};

/** Returns one of Node's real modules. If loading the module would have side effects, returns stubs instead. */
export function getRealModule(name: string): object {
  const stubEntries = UNSAFE_MODULE_EXPORTS[name]?.map((exportName) => [
    exportName,
    notSimulated(`${name}.${exportName}`),
  ]);
  return stubEntries === undefined ? (process.getBuiltinModule(name) ?? {}) : Object.fromEntries(stubEntries);
}

/** Modules whose functions all throw `NotSimulated`. Each process gets a shallow copy. */
const stubModules = new Map<string, Exports>();

/**
 * Builds a Node module from its simulated exports. The real module's constants are kept. Any function that is not
 * simulated throws `NotSimulated`.
 */
export function withStubs(name: string, simulatedExports: Exports): Record<string, unknown> {
  return { ...getModuleStubs(name), ...simulatedExports };
}

function getModuleStubs(name: string): Exports {
  return stubModules.getOrInsertComputed(name, () => stubExports(name, getRealModule(name), new Set()));
}

/** Adds a stub to a simulated object for each function that it lacks. `stubs` defaults to those of the module `name`. */
export function addMissingStubs<T extends object>(name: string, simulated: T, stubs = getModuleStubs(name)): T {
  for (const key in stubs)
    if (!(key in simulated) && typeof stubs[key] === 'function') Reflect.set(simulated, key, stubs[key]);
  return simulated;
}

/** Returns a stand-in for a real function, class or object. Its methods throw `NotSimulated`, and its constants stay. */
export function createStub(apiName: string, real: unknown, seen = new Set<unknown>()): unknown {
  if (typeof real === 'function') return Object.assign(notSimulated(apiName), stubMethods(apiName, real));
  if (typeof real !== 'object' || real === null || Array.isArray(real)) return real;
  return { ...stubMethods(apiName, real), ...stubExports(apiName, real, seen) };
}

function stubExports(name: string, realObject: object, seen: Set<unknown>): Exports {
  seen.add(realObject);
  const exports: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(realObject)) {
    // Skip caches such as `Module._cache`, because copying the real process's cached modules would run their getters.
    if (typeof value !== 'function' && /^_\w*[cC]ache$/.test(key)) exports[key] = {};
    else if (typeof value === 'function' || !seen.has(value)) exports[key] = createStub(`${name}.${key}`, value, seen);
    // Nested objects are shared by all processes, so changes to them must be tracked.
    if (typeof exports[key] === 'object') watchObject(exports[key]);
  }
  return exports;
}

/** Returns one stub per method of this object. Each stub throws `NotSimulated`. */
export function stubMethods(apiName: string, realObject: object): Exports {
  const methods: Record<string, unknown> = {};
  const roots: unknown[] = [Function.prototype, Object.prototype, null];
  for (let owner = realObject; !roots.includes(owner); owner = Object.getPrototypeOf(owner)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (typeof value === 'function' && name !== 'constructor') methods[name] = notSimulated(`${apiName}.${name}`);
    }
  }
  return methods;
}

/** Returns a stub that throws `NotSimulated` when it is called or constructed. */
export function notSimulated(apiName: string): () => never {
  return function throwNotSimulated(): never {
    throw new NotSimulated(apiName);
  };
}
