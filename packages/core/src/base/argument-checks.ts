/**
 * Validators for the arguments of public functions. They reject unknown fields and wrong types at run time, because the
 * compiler cannot check JavaScript callers or the extra fields of a spread object.
 */
import { PolderError } from './error.ts';
import { formatList } from './format-list.ts';

/** A validator: returns an error message that begins with the argument's name, or null if the value is valid. */
export type Validator = (value: unknown, name: string) => string | null;

/** A validator for each field of `Shape`, so that adding a field without a validator fails to compile. */
export type FieldValidators<Shape> = { readonly [Name in keyof Shape]-?: Validator };

/** Creates a validator from a predicate. `description` names the expected value in the error message. */
export function createValidator(isValid: (value: unknown) => boolean, description: string): Validator {
  return (value, name) => (isValid(value) ? null : `${name} must be ${description}, but is ${describeArgument(value)}`);
}

export const ANYTHING: Validator = () => null;
export const STRING = createValidator((value) => typeof value === 'string', 'a string');
export const BOOLEAN = createValidator((value) => typeof value === 'boolean', 'true or false');
export const FUNCTION = createValidator((value) => typeof value === 'function', 'a function');
export const COUNT = createValidator(
  (value) => Number.isSafeInteger(value) && Number(value) >= 0,
  'a whole number >= 0',
);
export const INTEGER = createValidator(Number.isSafeInteger, 'a whole number');
export const POSITIVE = createValidator(
  (value) => Number.isSafeInteger(value) && Number(value) > 0,
  'a whole number >= 1',
);
export const NON_NEGATIVE = createValidator((value) => typeof value === 'number' && value >= 0, 'a number >= 0');
export const BYTES = createValidator((value) => ArrayBuffer.isView(value), 'a Uint8Array');
export const OBJECT = createValidator(
  (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
  'an object',
);
export const ITERABLE = createValidator(
  (value) => typeof value === 'object' && value !== null && Symbol.iterator in value,
  'a list',
);

/** Throws `InvalidArgument` if the value is invalid. `usage` is an example call for the error message. */
export function checkArgument(validator: Validator, value: unknown, name: string, usage: string): void {
  const problem = validator(value, name);
  if (problem !== null) throw invalidArgument(problem, usage);
}

export function invalidArgument(problem: string, usage: string): PolderError {
  return new PolderError('InvalidArgument', `${problem}. Usage: ${usage}`);
}

/** Accepts any object that has these properties. `description` names the expected value in the error message. */
export function objectWith(description: string, ...properties: readonly string[]): Validator {
  return createValidator(
    (value) => Object(value) === value && properties.every((name) => name in Object(value)),
    description,
  );
}

export function oneOf(...choices: readonly string[]): Validator {
  return createValidator((value) => choices.some((choice) => choice === value), `one of ${choices.join(', ')}`);
}

/** Also accepts null, for options where null is meaningful. */
export function orNull(validator: Validator): Validator {
  return (value, name) => (value === null ? null : validator(value, name));
}

export function optional(validator: Validator): Validator {
  return (value, name) => (value === undefined ? null : validator(value, name));
}

export function listOf(validateItem: Validator): Validator {
  return (value, name) => {
    if (!Array.isArray(value)) return `${name} must be a list, but is ${describeArgument(value)}`;
    return value.reduce<string | null>(
      (problem, item, index) => problem ?? validateItem(item, `${name}[${index}]`),
      null,
    );
  };
}

/** Accepts an object with these fields and no others. An undefined field counts as missing. */
export function fields<Shape>(
  validators: FieldValidators<Shape>,
  ...required: readonly (keyof Shape & string)[]
): Validator {
  const validatorsByField = new Map(Object.entries<Validator>(validators as Readonly<Record<string, Validator>>));
  return (value, name) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      return `${name} must be an object with ${formatList([...validatorsByField.keys()])}, but is ${describeArgument(value)}`;
    }
    const record = value as Readonly<Record<string, unknown>>;
    for (const field of Object.keys(record)) {
      const validate = validatorsByField.get(field);
      if (validate === undefined)
        return `${name} has no field "${field}": ${suggestField(field, [...validatorsByField.keys()])}`;
      const problem = record[field] === undefined ? null : validate(record[field], `${name}.${field}`);
      if (problem !== null) return problem;
    }
    const missing = required.find((field) => record[field] === undefined);
    return missing === undefined ? null : `${name} lacks ${missing}`;
  };
}

/** Like `fields`, but ignores unknown fields. Use it for an options object that callers pass to several functions. */
export function looseFields(
  validators: Readonly<Record<string, Validator>>,
  ...required: readonly string[]
): Validator {
  const validateStrictly = fields<Record<string, unknown>>(validators, ...required);
  return (value, name) => {
    if (OBJECT(value, name) !== null) return validateStrictly(value, name);
    const record = value as Readonly<Record<string, unknown>>;
    return validateStrictly(Object.fromEntries(Object.keys(validators).map((field) => [field, record[field]])), name);
  };
}

function suggestField(input: string, knownNames: readonly string[]): string {
  const nearest = findClosestName(input, knownNames);
  return nearest === null ? `it accepts ${formatList(knownNames)}` : `you may mean ${nearest}`;
}

/** Returns the most similar name, or null if none is similar. */
export function findClosestName(input: string, knownNames: readonly string[]): string | null {
  const distances = knownNames.map((name) => [editDistance(input.toLowerCase(), name.toLowerCase()), name] as const);
  const [best] = distances.sort(([a], [b]) => a - b);
  return best !== undefined && best[0] <= Math.max(1, Math.floor(input.length / 3)) ? best[1] : null;
}

/** Returns how many letters must be inserted, deleted or replaced (Levenshtein distance). */
function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i++) {
    const nextRow = [i];
    for (let j = 1; j <= b.length; j++) {
      const substitutionCost = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      nextRow.push(Math.min(substitutionCost, (row[j] ?? 0) + 1, (nextRow[j - 1] ?? 0) + 1));
    }
    row = nextRow;
  }
  return row[b.length] ?? 0;
}

/** Describes a value briefly for an error message. Omits the contents of objects, which may be secret. */
export function describeArgument(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.length <= 40 ? value : `${value.slice(0, 40)}…`);
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'object' && value !== null) return 'then' in value ? 'a promise' : 'an object';
  if (typeof value === 'number' || typeof value === 'boolean' || value === null) return String(value);
  return value === undefined ? 'missing' : `a ${typeof value}`;
}
