/** Names the kinds of values that have a JSON form which differs from them. Each description stands for one kind. */
import { types } from 'node:util';
import { ERROR_CLASSES, NUMBER_ARRAY_CLASSES, VIEW_CLASSES } from './tokens.ts';

const MAX_INSPECTED_PROPERTIES = 64;

export const SECOND_REFERENCE = 'a second reference to one object';
export const SECOND_VIEW = 'a second view of the same bytes';
export const UNDEFINED_ELEMENT = 'undefined';
export const DICTIONARY = 'an object without a prototype';

/** The kinds that the `exact` mode of a walk preserves. */
export const EXACT_KINDS: ReadonlySet<string> = new Set([
  SECOND_REFERENCE,
  UNDEFINED_ELEMENT,
  DICTIONARY,
  ...['Date', 'Buffer', ...Object.keys(NUMBER_ARRAY_CLASSES)].map(describeInstance),
]);

const PRESERVED_CLASSES = new Set([
  ...['Object', 'Array', 'Map', 'Set', 'RegExp', 'ArrayBuffer'],
  ...Object.keys(VIEW_CLASSES),
  ...Object.keys(ERROR_CLASSES),
]);

/** Describes a value that its JSON form changes, or returns null. A missing field equals `undefined`, and 0 equals -0. */
export function describeChange(value: unknown): string | null {
  if (typeof value === 'function' || typeof value === 'symbol') return `a ${typeof value}`;
  if (typeof value !== 'object' || value === null) return null;
  if (Object.getPrototypeOf(value) === null) return DICTIONARY;
  const className = getClassName(value);
  if (className === 'RegExp' && (value as RegExp).lastIndex !== 0) return 'a RegExp with a lastIndex';
  if (!PRESERVED_CLASSES.has(className)) return describeInstance(className);
  return typeof (value as { toJSON?: unknown }).toJSON === 'function' ? 'an object with a toJSON method' : null;
}

/** Describes the properties of a small object or array that are not copied as they are. `count` are copied. */
export function describeProperties(value: object, count: number): string | null {
  if (count > MAX_INSPECTED_PROPERTIES) return null;
  const keys = Reflect.ownKeys(value);
  if (Array.isArray(value)) return keys.length > count + 1 ? 'an array with named properties' : null;
  if (keys.length > count) return 'an object with symbol keys or non-enumerable properties';
  return keys.some((key) => isAccessor(value, key)) ? 'an object with a getter or setter' : null;
}

export function isAccessor(object: object, key: PropertyKey): boolean {
  const descriptor = Object.getOwnPropertyDescriptor(object, key);
  return descriptor !== undefined && !('value' in descriptor);
}

function describeInstance(className: string): string {
  return `an instance of ${className || 'a class'}`;
}

/** Unlike `instanceof`, this also works for objects from another realm, such as a test runner's. */
export function getClassName(value: object): string {
  const prototype = Object.getPrototypeOf(value) as { constructor?: { name?: string } } | null;
  if (prototype === Object.prototype) return 'Object';
  return prototype === Array.prototype ? 'Array' : (prototype?.constructor?.name ?? 'Object');
}

/** Also recognizes a proxy of a map, and a map from another realm. */
export function isMap(value: object): value is Map<unknown, unknown> {
  return value instanceof Map || types.isMap(value);
}

export function isSet(value: object): value is Set<unknown> {
  return value instanceof Set || types.isSet(value);
}

/** Returns a field's part of a path, such as `.name`. */
export function formatField(name: string): string {
  return /^#?[a-z_$][\w$]*$/i.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}
