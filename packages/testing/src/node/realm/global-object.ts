import type { Exports } from '../not-simulated.ts';
import type { Realm } from './realm.ts';

/** Node's own enumerable globals. Any others were assigned by code in the real process. */
const NODE_GLOBALS = new Set([
  ...[
    'atob',
    'btoa',
    'clearImmediate',
    'clearInterval',
    'clearTimeout',
    'crypto',
    'fetch',
    'gc',
    'global',
    'localStorage',
  ],
  ...['navigator', 'performance', 'queueMicrotask', 'sessionStorage', 'setImmediate', 'setInterval', 'setTimeout'],
  'structuredClone',
]);

type Listener = (values: readonly unknown[]) => void;

interface Bindings {
  readonly byName: Exports;
  readonly values: readonly unknown[];
}

/**
 * The globals of a simulated process. The globals listed in `names` are passed to modules as parameters, which shadow
 * the real globals.
 */
export class GlobalScope {
  readonly #global: Exports;
  readonly #names: readonly string[];
  readonly #listeners: Listener[] = [];
  #bindings: Bindings | null = null;

  constructor(realm: Realm, names: readonly string[], globals: Exports) {
    this.#global = createGlobalObject(realm, globals, (key) => this.#onAssignment(key));
    this.#names = names;
  }

  onChange(listener: Listener): void {
    this.#listeners.push(listener);
  }

  #onAssignment(key: PropertyKey): void {
    if (!this.#names.includes(key as string)) return;
    this.#bindings = null;
    for (const listener of this.#listeners) listener(this.bindings().values);
  }

  /** Returns the current values of the globals listed in `names`. */
  bindings(): Bindings {
    if (this.#bindings === null) {
      const byName = Object.fromEntries(this.#names.map((name) => [name, this.#global[name]]));
      this.#bindings = { byName, values: Object.values(byName) };
    }
    return this.#bindings;
  }
}

/**
 * Creates the `globalThis` of a simulated process. Reads fall through to the real global object, but writes do not.
 * Globals that the real process added are hidden, because they may hold real resources, such as a connection pool.
 */
function createGlobalObject(
  realm: Realm,
  globals: Exports,
  onChange: (key: PropertyKey) => void,
): Record<string, unknown> {
  const hiddenNames = new Set(
    realm.runReadOnly(() => Object.keys(globalThis)).filter((name) => !NODE_GLOBALS.has(name)),
  );
  const isHidden = (key: string | symbol): boolean =>
    typeof key === 'symbol' ? key !== Symbol.toStringTag : hiddenNames.has(key);
  const inheritedGlobals = new Proxy(Object.create(Object.prototype), {
    get: (_, key) => (isHidden(key) ? undefined : Reflect.get(globalThis, key)),
    has: (_, key) => !isHidden(key) && key in globalThis,
  });
  const processGlobals = Object.create(inheritedGlobals, Object.getOwnPropertyDescriptors(globals));
  const notifyChange = (key: PropertyKey, hasSucceeded: boolean): boolean => {
    if (typeof key === 'string') realm.declareGlobal(processGlobals, key, hiddenNames.has(key));
    onChange(key);
    return hasSucceeded;
  };
  const global: Record<string, unknown> = new Proxy(processGlobals, {
    defineProperty: (_, key, descriptor) => notifyChange(key, Reflect.defineProperty(processGlobals, key, descriptor)),
    deleteProperty: (_, key) => notifyChange(key, Reflect.deleteProperty(processGlobals, key)),
    // An inherited setter, such as that of `Buffer`, would change the real global.
    set: (_, key, value, self) =>
      Reflect.set(Object.hasOwn(processGlobals, key) ? processGlobals : {}, key, value, self),
  });
  for (const name of ['global', 'globalThis'])
    Object.defineProperty(processGlobals, name, { value: global, writable: true });
  return global;
}
