import { OperationError } from '../../base/errors.ts';
import type { ErrorFields } from './error-fields.ts';

/** Rebuilds an error from its fields. The operation that threw it changed nothing. */
export function deserializeError(
  { message, code, ...sqliteFields }: ErrorFields,
  defaultCode: string,
  options?: ErrorOptions,
): OperationError {
  return Object.assign(new OperationError(code ?? defaultCode, 'notApplied', message, options), sqliteFields);
}
