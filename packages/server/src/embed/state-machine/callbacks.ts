/** Guards against callbacks of the user's that return a promise, and reports problems that do not stop the member. */
import { inspect, types } from 'node:util';

export function isThenable(value: unknown): boolean {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function';
}

/** If the value is a promise, keeps its rejection from ending the process. */
export function ignoreRejection<Value>(value: Value): Value {
  if (types.isPromise(value)) value.catch(() => undefined);
  return value;
}

/** Returns the result of the callback `name`, or throws if it is a promise. */
export function requireSync<Value>(name: string, result: Value): Value {
  if (!isThenable(result)) return result;
  ignoreRejection(result);
  throw new TypeError(`${name} returned a promise: it must not be asynchronous`);
}

/** Like `requireSync`, but accepts an `async` function that has finished without awaiting anything. */
export function requireFinished(name: string, result: unknown): void {
  // Only `inspect` reveals the state of a promise synchronously.
  const isFulfilled = types.isPromise(result) && !/<(pending|rejected)>/.test(inspect(result, { depth: 0 }));
  if (!isFulfilled) requireSync(name, result);
}

/** Emits a process warning, unless one with the same key was emitted before. The key defaults to the code. */
export type WarnOnce = (code: string, message: string, key?: string) => void;

export function createWarnOnce(): WarnOnce {
  const keys = new Set<string>();
  return (code, message, key = code) => {
    if (!keys.has(key)) process.emitWarning(message, { type: 'PolderWarning', code });
    keys.add(key);
  };
}
