/** Objects that can be awaited, and that report when they are. */

const PROMISE_METHODS = ['then', 'catch', 'finally'] as const;

/** Whether `makeAwaitable` would hide no column of the value. */
export function canMakeAwaitable(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !PROMISE_METHODS.some((method) => method in value);
}

/** Gives `target` the methods of a promise, which are not enumerable. Each use of one calls `getPromise`. */
export function makeAwaitable(target: object, getPromise: () => Promise<unknown>): object {
  for (const method of PROMISE_METHODS) {
    const value = (...handlers: []): Promise<unknown> => getPromise()[method as 'then'](...handlers);
    Object.defineProperty(target, method, { value, configurable: true, writable: true });
  }
  return target;
}

/** Returns a shallow copy of awaitable rows, with which a promise can be fulfilled. */
export function copyPlain(awaitable: object): object {
  if (Array.isArray(awaitable)) return [...awaitable];
  const properties = Object.getOwnPropertyDescriptors(awaitable);
  for (const method of PROMISE_METHODS) delete properties[method];
  return Object.defineProperties({}, properties);
}

interface PromiseObserver {
  /** Called for each read of a property that the promise lacks. */
  onColumnRead(name: string): void;
  /** Called for each use of `then`, `catch` or `finally`. */
  getPromise(): Promise<unknown>;
}

/** Returns a promise that reports how it is used, and that has the other properties of `base`. */
export function observePromise(observer: PromiseObserver, base: object = Object.create(Promise.prototype)): object {
  const get = (target: object, key: string | symbol): unknown => {
    // With `Promise`, `await` would bypass `then`.
    if (key === 'constructor') return Object;
    if (typeof key === 'string' && !(key in target)) observer.onColumnRead(key);
    if (!PROMISE_METHODS.includes(key as 'then')) return Reflect.get(target, key);
    return (...handlers: []) => observer.getPromise()[key as 'then'](...handlers);
  };
  const prototype = new Proxy(base, { get, getPrototypeOf: () => Promise.prototype });
  return Object.setPrototypeOf(Promise.resolve(), prototype);
}
