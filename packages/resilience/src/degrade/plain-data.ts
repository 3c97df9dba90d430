import { getNodeModule } from '../base/node-modules.ts';

/** Bounds the time that one call spends on the inspection. */
const MAX_VALUES = 10_000;
const PLAIN_PROTOTYPES: readonly unknown[] = [
  null,
  // oxlint-disable-next-line no-restricted-globals
  ...[Object, Array, Date, Map, Set].map(({ prototype }): unknown => prototype),
];

/** Objects with too many keys. Even listing these is slow, and a fallback may return the same object for every call. */
const largeObjects = new WeakSet<object>();

/**
 * Whether the value certainly holds nothing but primitives, bytes, dates, and plain collections of these. A function, a
 * getter, a proxy or an instance of a class could lead anywhere. Returns false for data that is too large to inspect.
 */
export function isPlainData(root: unknown): boolean {
  const seen = new Set<object>();
  const pending = [root];
  for (let remaining = MAX_VALUES; pending.length > 0;) {
    const value = pending.pop();
    if (typeof value === 'function') return false;
    if (typeof value !== 'object' || value === null || seen.has(value) || ArrayBuffer.isView(value)) continue;
    seen.add(value);
    const contents = listContents(value);
    if (contents === null || contents.length > remaining) return false;
    remaining -= contents.length;
    for (const content of contents) pending.push(content);
  }
  return true;
}

/** Returns all that a plain object or collection holds, or null. It runs none of the application's code. */
function listContents(value: object): unknown[] | null {
  const util = getNodeModule<{ readonly types: { isProxy(value: unknown): boolean } }>('node:util');
  if (util?.types.isProxy(value) || !PLAIN_PROTOTYPES.includes(Object.getPrototypeOf(value))) return null;
  const isCollection = value instanceof Map || value instanceof Set;
  const size = isCollection ? value.size : Array.isArray(value) ? value.length : 0;
  if (size > MAX_VALUES || largeObjects.has(value)) return null;
  const keys = Reflect.ownKeys(value);
  if (keys.length > MAX_VALUES) {
    largeObjects.add(value);
    return null;
  }
  const fields = keys.map((key) => Object.getOwnPropertyDescriptor(value, key) as { readonly value?: unknown });
  if (!fields.every((field) => 'value' in field)) return null;
  return [...fields.map((field) => field.value), ...(isCollection ? value : [])];
}
