/**
 * The error of a statement that runs after its function has finished. The cause is a forgotten `await`, so nobody handles the
 * rejection. Node would end the leader's process for it, and then that of each new leader to which the call is retried.
 */
import { OperationError } from '../../base/errors.ts';

const thrown = new WeakSet<object>();

/** Until the event loop continues, an unhandled rejection with this error is only a warning. */
export function lateStatementError(context: string): OperationError {
  const remedy = 'Await each statement before the function returns, and wait for nothing else';
  const error = new OperationError(
    'TransactionEnded',
    'notApplied',
    `The statement did not run, because its ${context} has ended. ${remedy}.`,
  );
  thrown.add(error);
  if (!process.listeners('unhandledRejection').includes(onUnhandledRejection)) {
    process.on('unhandledRejection', onUnhandledRejection);
    setImmediate(() => process.off('unhandledRejection', onUnhandledRejection));
  }
  return error;
}

function onUnhandledRejection(reason: unknown): void {
  const { cause } = Object(reason) as { cause?: object };
  if (thrown.has(reason as object) || (cause !== undefined && thrown.has(cause))) process.emitWarning(reason as Error);
  // Any other rejection ends the process, as it does without this listener.
  else if (process.listenerCount('unhandledRejection') === 1) throw reason;
}
