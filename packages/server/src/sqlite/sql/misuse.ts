/**
 * Errors for a transaction function that runs a statement after its transaction has ended, or that bypasses its
 * transaction handle.
 */

import { OperationError } from '../../base/errors.ts';
import type { SqlContext } from './rules.ts';

const AWAIT_REMEDY = 'Await each statement before the function returns, and wait for nothing else';

/** The error of a late statement. Its transaction or migration may have committed, so it must not invite a retry. */
export function lateStatementError(context: SqlContext): OperationError {
  return new OperationError(
    'TransactionEnded',
    context === 'read' ? 'notApplied' : 'unknown',
    `The statement did not run, because its ${context} has ended. ${AWAIT_REMEDY}.`,
  );
}

/** The error of a transaction or migration whose late statement came before the commit. */
export function returnedEarlyError(): OperationError {
  const message = `The function returned before all its statements had run. Nothing was changed. ${AWAIT_REMEDY}.`;
  return new OperationError('TransactionEnded', 'notApplied', message);
}

export function nestedCallError(): OperationError {
  const problem = 'A transaction called another transaction, or used db or the outer ORM instance. Nothing was changed';
  return new OperationError(
    'StatementRefused',
    'notApplied',
    `${problem}. Use the transaction handle passed to the callback instead.`,
  );
}
