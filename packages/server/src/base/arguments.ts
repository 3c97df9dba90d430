/**
 * Validates the arguments of public functions, because the compiler checks neither JavaScript callers nor spread
 * objects. Unknown option names and wrong types are rejected: ignoring them could silently disable TLS, a lease or a
 * timeout.
 */
import { argumentChecks, type FieldValidators, type Validator } from '@polder/core/internal';
import { toMs } from './duration.ts';
import { OperationError } from './errors.ts';

export type { FieldValidators, Validator };
export const {
  ANYTHING,
  COUNT,
  BOOLEAN,
  FUNCTION,
  INTEGER,
  OBJECT,
  fields,
  createValidator,
  listOf,
  findClosestName,
  objectWith,
  oneOf,
  orNull,
} = argumentChecks;

const WELL_FORMED = createValidator(isWellFormedString, 'a string without lone surrogates');
export const WELL_FORMED_STRING: Validator = (value, name) =>
  argumentChecks.STRING(value, name) ?? WELL_FORMED(value, name);
export const BYTE_COUNT = createValidator(
  (value) => Number.isSafeInteger(value) && Number(value) > 0,
  'a number of bytes',
);
export const PORT = createValidator(
  (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= 65_535,
  'a port',
);
export const MILLISECONDS = createValidator(isNumber, 'a number of milliseconds, such as 1000');
export const MICROSECONDS = createValidator(
  (value) => isNumber(value) && Number(value) >= 0,
  'a number of microseconds',
);
export const DURATION = createValidator(
  (value) => toMs(value as string) >= 0,
  "milliseconds, or a duration such as '5s'",
);
export const SIGNAL = createValidator(isSignal, 'an AbortSignal, such as the `signal` of an AbortController');

/** Options shared by all blocking operations. */
export const WAIT_OPTIONS = { signal: SIGNAL, timeout: DURATION, timeoutMs: MILLISECONDS };

export const PROPOSAL_FIELDS = { ...WAIT_OPTIONS, forward: BOOLEAN };

/**
 * Throws `InvalidRequest` if the argument is invalid. The error message includes the argument's name and `usage`, an
 * example of a valid call.
 */
export function checkArgument(validator: Validator, value: unknown, name: string, usage?: string): void {
  const problem = validator(value, name);
  if (problem === null) return;
  const example = usage === undefined ? '' : ` Usage: ${usage}`;
  throw new OperationError('InvalidRequest', 'notApplied', `${problem}. Nothing was changed.${example}`);
}

/** Rejects strings with a lone surrogate. UTF-8 cannot represent one, so different strings could encode identically. */
function isWellFormedString(value: unknown): boolean {
  return typeof value === 'string' && value.isWellFormed();
}

function isNumber(value: unknown): boolean {
  return typeof value === 'number' && !Number.isNaN(value);
}

/** Duck-types the value, because a signal may come from another realm. */
function isSignal(value: unknown): boolean {
  const { aborted, addEventListener } = (value ?? {}) as Partial<AbortSignal>;
  return typeof aborted === 'boolean' && typeof addEventListener === 'function';
}

/** An empty path, as from an unset variable, would mean the working directory. */
export const DIRECTORY: Validator = (value, name) =>
  value === '' ? `${name} must be the path of a directory, but is empty` : WELL_FORMED_STRING(value, name);
