import type { Exports } from '../refusal.ts';
import type { Realm } from './realm.ts';

/** Where packages such as undici look for what the whole process shares. The real one has real connections. */
const SHARED = ['undici.globalDispatcher.1', 'undici.globalDispatcher.2', 'opentelemetry.js.api.1'].map(Symbol.for);

interface Bindings {
  readonly byName: Exports;
  readonly values: readonly unknown[];
}

/** The globals of a process. Modules get those in `names` as parameters, which hide the real ones. */
export class GlobalScope {
  readonly #global: Exports;
  readonly #names: readonly string[];
  #bindings: Bindings | null = null;

  constructor(realm: Realm, names: readonly string[], globals: Exports) {
    this.#global = globalObjectOf(realm, globals, () => (this.#bindings = null));
    this.#names = names;
  }

  /** Returns the present values, so a module sees those that the program has replaced before it was loaded. */
  bindings(): Bindings {
    if (this.#bindings === null) {
      const byName = Object.fromEntries(this.#names.map((name) => [name, this.#global[name]]));
      this.#bindings = { byName, values: Object.values(byName) };
    }
    return this.#bindings;
  }
}

/** Returns the `globalThis` of a process. It inherits from the real one, and no write passes through. */
function globalObjectOf(realm: Realm, globals: Exports, onChange: () => void): Record<string, unknown> {
  const own = Object.create(globalThis, Object.getOwnPropertyDescriptors(globals));
  const announce = (key: PropertyKey, isDone: boolean): boolean => {
    if (typeof key === 'string') realm.declareGlobal(own, key);
    onChange();
    return isDone;
  };
  const global: Record<string, unknown> = new Proxy(own, {
    defineProperty: (_, key, descriptor) => announce(key, Reflect.defineProperty(own, key, descriptor)),
    deleteProperty: (_, key) => announce(key, Reflect.deleteProperty(own, key)),
    // An inherited setter, such as that of `Buffer`, would change the real global.
    set: (_, key, value, self) => Reflect.set(Object.hasOwn(own, key) ? own : {}, key, value, self),
  });
  for (const name of ['global', 'globalThis']) Object.defineProperty(own, name, { value: global, writable: true });
  for (const name of SHARED) Object.defineProperty(own, name, { value: undefined, writable: true, configurable: true });
  return global;
}
