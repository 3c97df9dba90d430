/** Promises that report how they are used. */

const PROMISE_METHODS = ['then', 'catch', 'finally'] as const;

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
