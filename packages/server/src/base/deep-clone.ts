/**
 * Clones the values that callers exchange with an in-process member. Otherwise a caller that mutates such a value would
 * change this member's state, making the member diverge from its peers.
 */
import { types } from 'node:util';

/** Unlike `instanceof`, this also recognizes arrays from another realm, such as a test runner's. */
export const { isUint8Array } = types;

/**
 * Deeply copies typed arrays, dates, arrays, maps, sets and plain objects. Anything else is returned unchanged. That
 * includes functions, and also class instances, because private fields cannot be copied.
 */
export function deepClone<Value>(value: Value): Value {
  return clone(value, new Map()) as Value;
}

/** Clones recursively. `copies` maps visited objects to their clones, which handles cycles. */
function clone(value: unknown, copies: Map<object, unknown>): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (ArrayBuffer.isView(value)) return cloneView(value);
  if (value instanceof Date) return new Date(value);
  const existingCopy = copies.get(value);
  if (existingCopy !== undefined) return existingCopy;
  if (Array.isArray(value)) {
    const copy: unknown[] = [];
    copies.set(value, copy);
    for (const each of value) copy.push(clone(each, copies));
    return copy;
  }
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === Map.prototype) return cloneMap(value as Map<unknown, unknown>, copies);
  if (prototype === Set.prototype) return cloneSet(value as Set<unknown>, copies);
  if (prototype !== Object.prototype && prototype !== null) return value;
  const copy = { ...value } as Record<string, unknown>;
  copies.set(value, copy);
  for (const name in copy) {
    const field = copy[name];
    if (typeof field === 'object' && field !== null) copy[name] = clone(field, copies);
  }
  return copy;
}

function cloneView(view: ArrayBufferView): ArrayBufferView {
  // The `slice` of a Buffer would share its memory.
  if (isUint8Array(view)) return new Uint8Array(view);
  if (view instanceof DataView) return view;
  return (view as Float64Array).slice();
}

function cloneMap(map: Map<unknown, unknown>, copies: Map<object, unknown>): Map<unknown, unknown> {
  const copy = new Map<unknown, unknown>();
  copies.set(map, copy);
  for (const [key, each] of map) copy.set(clone(key, copies), clone(each, copies));
  return copy;
}

function cloneSet(set: Set<unknown>, copies: Map<object, unknown>): Set<unknown> {
  const copy = new Set<unknown>();
  copies.set(set, copy);
  for (const each of set) copy.add(clone(each, copies));
  return copy;
}
