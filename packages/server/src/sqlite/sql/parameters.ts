/** Compares a statement's values with its parameters, because `node:sqlite` binds NULL for those that are missing. */
import { tokenize } from './tokens.ts';

const MAX_CACHED_STATEMENTS = 1_000;
const MAX_WARNINGS = 100;

/** As a first argument, this keeps Node from taking an object among the values for the named parameters. */
export const NO_NAMED_VALUES = Object.freeze({});

interface Parameters {
  readonly anonymousCount: number;
  /** The highest N of any `?N`. These take their values by position or by name. */
  readonly maxNumber: number;
  /** The names, with their prefix. */
  readonly names: readonly string[];
}

const parametersByText = new Map<string, Parameters>();
const warnedTexts = new Set<string>();

/** Returns the arguments for `node:sqlite`, and warns once for each statement that lacks a value. */
export function toBindings(text: string, values: readonly unknown[]): [] {
  const bindings = values;
  const [first] = bindings;
  const named = Object(first) === first && !ArrayBuffer.isView(first) ? (first as object) : null;
  const { anonymousCount, maxNumber, names } = findParameters(text);
  const positionalCount = bindings.length - Number(named !== null);
  const hasNames = named !== null && Object.keys(named).length > 0;
  const isShort = positionalCount < Math.max(anonymousCount, hasNames ? 0 : maxNumber);
  // A leading Date, array or promise was meant as a value. Node would shift the others, but rejects it in this place.
  if (named !== null && values[0] !== NO_NAMED_VALUES && !hasNames && (isShort || named instanceof Date))
    return [NO_NAMED_VALUES, ...bindings] as unknown as [];
  const isGiven = (name: string): boolean =>
    hasNames && (Object.hasOwn(named, name.slice(1)) || Object.hasOwn(named, name));
  const missing = isShort
    ? `number ${positionalCount + 1}`
    : (names.find((name) => !isGiven(name)) ?? findUndefined(bindings, named));
  if (missing !== undefined && !warnedTexts.has(text) && warnedTexts.size < MAX_WARNINGS) {
    warnedTexts.add(text);
    const message = `The parameter ${missing} has no value, and is NULL. Pass null if you mean that. The statement: ${text}`;
    process.emitWarning(message, { code: 'MissingParameter' });
  }
  return bindings as [];
}

/** Returns the parameter whose value is `undefined`, unless Node refuses that itself. */
function findUndefined(bindings: readonly unknown[], named: object | null): string | undefined {
  const index = bindings.indexOf(undefined);
  if (index >= 0) return `number ${named === null ? index + 1 : index}`;
  return Object.entries(named ?? {}).find(([, value]) => value === undefined)?.[0];
}

function findParameters(text: string): Parameters {
  if (!/[?:@$]/.test(text)) return { anonymousCount: 0, maxNumber: 0, names: [] };
  const cached = parametersByText.get(text);
  if (cached !== undefined) return cached;
  const parameters = { anonymousCount: 0, maxNumber: 0, names: [] as string[] };
  const pattern = /\?\d*|[:@$][\w$\u0080-\uffff]+/y;
  for (const { value, isQuoted, endOffset } of tokenize(text)) {
    if (isQuoted) continue;
    pattern.lastIndex = endOffset - value.length;
    const [name] = pattern.exec(text) ?? [];
    if (name === '?') parameters.anonymousCount++;
    else if (name?.startsWith('?')) parameters.maxNumber = Math.max(parameters.maxNumber, Number(name.slice(1)));
    else if (name !== undefined) parameters.names.push(name);
  }
  if (parametersByText.size >= MAX_CACHED_STATEMENTS) parametersByText.clear();
  parametersByText.set(text, parameters);
  return parameters;
}

export function isNamedParameters(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]';
}
