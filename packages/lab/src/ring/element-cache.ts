/**
 * Memoizes elements. Most of the picture is static while messages move, and Preact skips an element that is the same
 * object as before.
 */
import type { JSX } from 'preact';

type ElementCache = <Data>(name: string, data: Data, create: (data: Data) => JSX.Element) => JSX.Element;

/** Returns a function that creates a named element, or reuses the cached element if its data has not changed. */
export function createElementCache(): ElementCache {
  const cache = new Map<string, { readonly data: unknown; readonly element: JSX.Element }>();
  return (name, data, create) => {
    const cached = cache.get(name);
    if (cached !== undefined && isDeepEqual(cached.data, data)) return cached.element;
    const element = create(data);
    cache.set(name, { data, element });
    return element;
  };
}

/** Compares plain data. */
export function isDeepEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  const names = Object.keys(a);
  if (names.length !== Object.keys(b).length) return false;
  return names.every((name) => isDeepEqual(a[name as keyof typeof a], b[name as keyof typeof b]));
}
