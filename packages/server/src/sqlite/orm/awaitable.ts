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

export interface PromiseObserver {
  /** Called for each read of a property that the promise lacks. */
  onColumnRead(name: string): void;
  /** Called when `then`, `catch` or `finally` is read. Returns the function for the time when that method is called. */
  prepareUse(): UsePromise;
}

/** `isReturned` means that its only use so far is to resolve another promise, as `return` does in an async function. */
export type UsePromise = (isReturned: boolean) => Promise<unknown>;

/**
 * Returns a promise that reports how it is used, and that has the other properties of `base`. ECMAScript defines the
 * difference: `await` first reads a promise's `constructor` (PromiseResolve), and `return` reads only `then`, which it
 * calls later (NewPromiseResolveThenableJob).
 */
export function observePromise(observer: PromiseObserver, base: object = Object.create(Promise.prototype)): object {
  let isOnlyReturned = true;
  const get = (target: object, key: string | symbol): unknown => {
    if (key === 'constructor') {
      isOnlyReturned = false;
      // With `Promise`, `await` would bypass `then`.
      return Object;
    }
    if (typeof key === 'string' && !(key in target)) observer.onColumnRead(key);
    if (!PROMISE_METHODS.includes(key as 'then')) return Reflect.get(target, key);
    const use = observer.prepareUse();
    let isLater = false;
    queueMicrotask(() => (isLater = true));
    return (...handlers: []) => use((isOnlyReturned &&= isLater))[key as 'then'](...handlers);
  };
  // TypeScript's `await` for old targets looks like a `return` unless its operand is an instance of `Promise`.
  const prototype = new Proxy(base, { get, getPrototypeOf: () => Promise.prototype });
  return Object.setPrototypeOf(Promise.resolve(), prototype);
}
