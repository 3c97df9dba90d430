import { OperationError } from '../../base/errors.ts';
import type { ErrorFields } from './error-fields.ts';

/** Rebuilds an error of another process. Nothing was changed by the operation that threw it. */
export function restoreError({ message, code, ...sqliteFields }: ErrorFields, defaultCode: string): OperationError {
  return Object.assign(new OperationError(code ?? defaultCode, 'notApplied', message), sqliteFields);
}
