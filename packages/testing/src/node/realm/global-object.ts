import type { Exports } from '../not-simulated.ts';
import type { Realm } from './realm.ts';

/** The enumerable globals of Node itself. All others were assigned by code of the real process. */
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

/** The globals of a process. Modules get those in `names` as parameters, which hide the real ones. */
export class GlobalScope {
  readonly #global: Exports;
  readonly #names: readonly string[];
  readonly #listeners: Listener[] = [];
  #bindings: Bindings | null = null;

  constructor(realm: Realm, names: readonly string[], globals: Exports) {
    this.#global = globalObjectOf(realm, globals, (key) => this.#onAssignment(key));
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

  /** Returns the current values. */
  bindings(): Bindings {
    if (this.#bindings === null) {
      const byName = Object.fromEntries(this.#names.map((name) => [name, this.#global[name]]));
      this.#bindings = { byName, values: Object.values(byName) };
    }
    return this.#bindings;
  }
}

/**
 * Returns the `globalThis` of a process. It inherits from the real one, and no write passes through. What code
 * of the real process has put there is hidden, because singletons such as pools have real connections.
 */
function globalObjectOf(realm: Realm, globals: Exports, onChange: (key: PropertyKey) => void): Record<string, unknown> {
  const foreign = new Set(realm.inspect(() => Object.keys(globalThis)).filter((name) => !NODE_GLOBALS.has(name)));
  const isHidden = (key: string | symbol): boolean =>
    typeof key === 'symbol' ? key !== Symbol.toStringTag : foreign.has(key);
  const inherited = new Proxy(Object.create(Object.prototype), {
    get: (_, key) => (isHidden(key) ? undefined : Reflect.get(globalThis, key)),
    has: (_, key) => !isHidden(key) && key in globalThis,
  });
  const own = Object.create(inherited, Object.getOwnPropertyDescriptors(globals));
  const announce = (key: PropertyKey, isDone: boolean): boolean => {
    if (typeof key === 'string') realm.declareGlobal(own, key, foreign.has(key));
    onChange(key);
    return isDone;
  };
  const global: Record<string, unknown> = new Proxy(own, {
    defineProperty: (_, key, descriptor) => announce(key, Reflect.defineProperty(own, key, descriptor)),
    deleteProperty: (_, key) => announce(key, Reflect.deleteProperty(own, key)),
    // An inherited setter, such as that of `Buffer`, would change the real global.
    set: (_, key, value, self) => Reflect.set(Object.hasOwn(own, key) ? own : {}, key, value, self),
  });
  for (const name of ['global', 'globalThis']) Object.defineProperty(own, name, { value: global, writable: true });
  return global;
}
