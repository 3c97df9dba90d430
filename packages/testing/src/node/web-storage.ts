import type { Exports } from './not-simulated.ts';

/** Returns the Web Storage globals of one process. Node defines `localStorage` only with `--localstorage-file`. */
export function createStorageGlobals(): Exports {
  return { localStorage: undefined, sessionStorage: createSessionStorage() };
}

/** As in Node, the items are also accessible as properties. */
function createSessionStorage(): object {
  const items = new Map<string, string>();
  const methods = {
    get length(): number {
      return items.size;
    },
    clear: () => items.clear(),
    getItem: (key: unknown) => items.get(String(key)) ?? null,
    key: (index: number) => [...items.keys()][index >>> 0] ?? null,
    removeItem: (key: unknown) => void items.delete(String(key)),
    setItem: (key: unknown, value: unknown) => void items.set(String(key), String(value)),
  };
  const storage: object = Object.create(Object.setPrototypeOf(methods, Object(globalThis.Storage).prototype ?? null));
  const isItem = (key: string | symbol): key is string =>
    typeof key === 'string' && items.has(key) && !(key in storage);
  return new Proxy(storage, {
    get: (_, key) => (isItem(key) ? items.get(key) : Reflect.get(storage, key)),
    has: (_, key) => isItem(key) || key in storage,
    set: (_, key, value) =>
      typeof key === 'string' ? Boolean(items.set(key, String(value))) : Reflect.set(storage, key, value),
    deleteProperty: (_, key) => (isItem(key) ? items.delete(key) : Reflect.deleteProperty(storage, key)),
    ownKeys: () => [...items.keys(), ...Object.getOwnPropertySymbols(storage)],
    getOwnPropertyDescriptor: (_, key) =>
      isItem(key)
        ? { value: items.get(key), configurable: true, enumerable: true, writable: true }
        : Reflect.getOwnPropertyDescriptor(storage, key),
  });
}
