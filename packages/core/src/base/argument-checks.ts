/**
 * Validators for the arguments of public functions. The compiler checks neither JavaScript programs nor objects that are
 * spread into others, so unknown fields and wrong types are rejected at run time.
 */
import { PolderError } from './error.ts';

/** A validator: returns an error message that begins with the argument's name, or null if the value is valid. */
export type Kind = (value: unknown, name: string) => string | null;

/** A validator for each field of `Given`, so that adding a field without a validator fails to compile. */
export type KindsOf<Given> = { readonly [Name in keyof Given]-?: Kind };

/** Creates a validator from a predicate. `description` names the expected value in the error message. */
export function kind(isValid: (value: unknown) => boolean, description: string): Kind {
  return (value, name) => (isValid(value) ? null : `${name} must be ${description}, and is ${shown(value)}`);
}

export const ANYTHING: Kind = () => null;
export const STRING = kind((value) => typeof value === 'string', 'a string');
export const FLAG = kind((value) => typeof value === 'boolean', 'true or false');
export const FUNCTION = kind((value) => typeof value === 'function', 'a function');
export const COUNT = kind((value) => Number.isSafeInteger(value) && Number(value) >= 0, 'a whole number from 0');
export const INTEGER = kind(Number.isSafeInteger, 'a whole number');
export const POSITIVE = kind((value) => Number.isSafeInteger(value) && Number(value) > 0, 'a whole number from 1');
export const NON_NEGATIVE = kind((value) => typeof value === 'number' && value >= 0, 'a number from 0');
export const BYTES = kind((value) => ArrayBuffer.isView(value), 'a Uint8Array');
export const OBJECT = kind(
  (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
  'an object',
);
export const ITERABLE = kind(
  (value) => typeof value === 'object' && value !== null && Symbol.iterator in value,
  'a list',
);

/** Throws `InvalidArgument` if the value is invalid. `usage` is an example call for the error message. */
export function checkArgument(validator: Kind, value: unknown, name: string, usage: string): void {
  const problem = validator(value, name);
  if (problem !== null) throw invalidArgument(problem, usage);
}

export function invalidArgument(problem: string, usage: string): PolderError {
  return new PolderError('InvalidArgument', `${problem}. Usage: ${usage}`);
}

/** Accepts any object that has these properties. `description` describes it in the error message. */
export function objectWith(description: string, ...properties: readonly string[]): Kind {
  return kind((value) => Object(value) === value && properties.every((name) => name in Object(value)), description);
}

export function oneOf(...words: readonly string[]): Kind {
  return kind((value) => words.some((word) => word === value), `one of ${words.join(', ')}`);
}

/** Also accepts null, for options where null is meaningful. */
export function orNull(other: Kind): Kind {
  return (value, name) => (value === null ? null : other(value, name));
}

export function optional(other: Kind): Kind {
  return (value, name) => (value === undefined ? null : other(value, name));
}

export function listOf(each: Kind): Kind {
  return (value, name) => {
    if (!Array.isArray(value)) return `${name} must be a list, and is ${shown(value)}`;
    return value.reduce<string | null>((problem, one, index) => problem ?? each(one, `${name}[${index}]`), null);
  };
}

/** Accepts an object with these fields and no others. An undefined field counts as missing. */
export function fields<Given>(kinds: KindsOf<Given>, ...required: readonly (keyof Given & string)[]): Kind {
  const known = new Map(Object.entries<Kind>(kinds as Readonly<Record<string, Kind>>));
  return (value, name) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      return `${name} must be an object with ${formatList([...known.keys()])}, and is ${shown(value)}`;
    }
    const given = value as Readonly<Record<string, unknown>>;
    for (const field of Object.keys(given)) {
      const validate = known.get(field);
      if (validate === undefined) return `${name} has no field "${field}": ${suggestField(field, [...known.keys()])}`;
      const problem = given[field] === undefined ? null : validate(given[field], `${name}.${field}`);
      if (problem !== null) return problem;
    }
    const missing = required.find((field) => given[field] === undefined);
    return missing === undefined ? null : `${name} lacks ${missing}`;
  };
}

/** Like `fields`, for options that callers share among several functions: it ignores fields that it does not know. */
export function openFields(kinds: Readonly<Record<string, Kind>>, ...required: readonly string[]): Kind {
  const strict = fields<Record<string, unknown>>(kinds, ...required);
  return (value, name) => {
    if (OBJECT(value, name) !== null) return strict(value, name);
    const given = value as Readonly<Record<string, unknown>>;
    return strict(Object.fromEntries(Object.keys(kinds).map((field) => [field, given[field]])), name);
  };
}

function suggestField(given: string, known: readonly string[]): string {
  const nearest = nearestOf(given, known);
  return nearest === null ? `there are ${formatList(known)}` : `perhaps ${nearest} is meant`;
}

/** Returns the most similar name, or null if none is similar. */
export function nearestOf(given: string, known: readonly string[]): string | null {
  const distances = known.map((name) => [editDistance(given.toLowerCase(), name.toLowerCase()), name] as const);
  const [best] = distances.sort(([one], [other]) => one - other);
  return best !== undefined && best[0] <= Math.max(1, Math.floor(given.length / 3)) ? best[1] : null;
}

/** Returns how many letters must be inserted, deleted or replaced (Levenshtein distance). */
function editDistance(one: string, other: string): number {
  let row = Array.from({ length: other.length + 1 }, (_, index) => index);
  for (let i = 1; i <= one.length; i++) {
    const next = [i];
    for (let j = 1; j <= other.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (one[i - 1] === other[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[other.length] ?? 0;
}

function formatList(names: readonly string[]): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

/** Describes a value briefly for an error message. Omits the contents of objects, which may be secret. */
export function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.length <= 40 ? value : `${value.slice(0, 40)}…`);
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'object' && value !== null) return 'then' in value ? 'a promise' : 'an object';
  if (typeof value === 'number' || typeof value === 'boolean' || value === null) return String(value);
  return value === undefined ? 'missing' : `a ${typeof value}`;
}
