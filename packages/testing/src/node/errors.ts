import { getSystemErrorMap, inspect } from 'node:util';

const SYSTEM_ERRORS = new Map([...getSystemErrorMap()].map(([errno, [code, text]]) => [code, { errno, text }]));

/** Creates an error in the format that Node uses for a failed system call. */
export function fileError(code: string, syscall: string, path?: string, dest?: string): Error {
  const { errno, text = 'unknown error' } = SYSTEM_ERRORS.get(code) ?? {};
  const paths = `${path === undefined ? '' : ` '${path}'`}${dest === undefined ? '' : ` -> '${dest}'`}`;
  const error = Object.assign(new Error(`${code}: ${text}, ${syscall}${paths}`), { errno, code, syscall });
  return Object.assign(error, path === undefined ? {} : { path }, dest === undefined ? {} : { dest });
}

/** Creates an error with one of Node's own codes, such as `ERR_FS_EISDIR`. */
export function nodeError(code: string, message: string, ErrorClass: new (message: string) => Error = Error): Error {
  return Object.assign(new ErrorClass(message), { code });
}

export function invalidTypeError(name: string, expected: string, value: unknown): Error {
  const message = `The "${name}" argument must be ${expected}. Received ${describeValue(value)}`;
  return nodeError('ERR_INVALID_ARG_TYPE', message, TypeError);
}

export function invalidValueError(name: string, value: unknown, reason = 'is invalid'): Error {
  return nodeError('ERR_INVALID_ARG_VALUE', `The argument '${name}' ${reason}. Received ${inspect(value)}`, TypeError);
}

export function outOfRangeError(name: string, range: string, value: unknown): Error {
  const message = `The value of "${name}" is out of range. It must be ${range}. Received ${inspect(value)}`;
  return nodeError('ERR_OUT_OF_RANGE', message, RangeError);
}

/** Creates the `AbortError` that Node's APIs reject with. The signal's reason becomes its cause. */
export function abortError(signal: AbortSignal | undefined): Error {
  const error = new Error('The operation was aborted', { cause: signal?.reason });
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}

function describeValue(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (typeof value === 'function') return `function ${value.name}`;
  if (typeof value !== 'object') return `type ${typeof value} (${inspect(value)})`;
  return value.constructor?.name ? `an instance of ${value.constructor.name}` : inspect(value, { depth: -1 });
}
