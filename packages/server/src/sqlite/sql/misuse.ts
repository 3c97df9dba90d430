/**
 * Errors for a transaction function that runs a statement after its transaction has ended, or that bypasses its
 * transaction handle. Such code often lacks an `await`, so these errors may become unhandled rejections. They must not
 * crash the process, because retries of the call would then crash one leader after another.
 */

import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { OperationError } from '../../base/errors.ts';
import type { SqlContext } from './rules.ts';

const misuseErrors = new WeakSet<object>();

const AWAIT_REMEDY = 'Await each statement before the function returns, and wait for nothing else';

/** The error of a late statement. Its transaction or migration may have committed, so it must not invite a retry. */
export function lateStatementError(context: SqlContext): OperationError {
  return createMisuseError(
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
  return createMisuseError(
    'StatementRefused',
    'notApplied',
    `${problem}. Use the transaction handle passed to the callback instead.`,
  );
}

/**
 * Creates an error that does not crash the process: if it causes an unhandled rejection before the next event loop
 * iteration, only a warning is emitted.
 */
function createMisuseError(code: string, outcome: OperationError['outcome'], message: string): OperationError {
  const error = new OperationError(code, outcome, message);
  misuseErrors.add(error);
  if (!process.listeners('unhandledRejection').includes(onUnhandledRejection)) {
    process.on('unhandledRejection', onUnhandledRejection);
    SYSTEM_CLOCK.soon(() => process.off('unhandledRejection', onUnhandledRejection));
  }
  return error;
}

function onUnhandledRejection(reason: unknown): void {
  const { cause } = Object(reason) as { cause?: object };
  if (misuseErrors.has(reason as object) || (cause !== undefined && misuseErrors.has(cause)))
    process.emitWarning(reason as Error);
  // Any other rejection ends the process, as it does without this listener.
  else if (process.listenerCount('unhandledRejection') === 1) throw reason;
}
