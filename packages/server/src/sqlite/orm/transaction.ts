/** Runs an ORM's code in a transaction. */
import { checkArgument, FUNCTION } from '../../base/arguments.ts';
import { OperationError } from '../../base/errors.ts';
import type { Sql } from '../index.ts';
import { executeStatement } from '../sql/execute.ts';
import { isSelect } from '../sql/tokens.ts';
import { endCurrentScope } from '../write/nesting.ts';
import { afterMicrotasks } from '../write/transaction-runner.ts';
import { Savepoints } from './savepoints.ts';

/** Returns a transaction function that calls `run` with the ORM instance that `connect` creates for each run. */
export function toTransactionFunction<Orm, Args extends unknown[], Result>(
  connect: (savepoints: Savepoints) => Orm,
  run: (orm: Orm, ...args: Args) => Result,
): (sql: Sql, ...args: Args) => Promise<Awaited<Result>> {
  checkArgument(FUNCTION, run, 'run');
  return async (sql, ...args): Promise<Awaited<Result>> => {
    let hasReturned = false;
    const savepoints = new Savepoints(async (text, values) => {
      if (hasReturned && !isSelect(text)) endCurrentScope();
      return executeStatement(sql, { text, values, readBigInts: true });
    });
    const result = await run(connect(savepoints), ...args);
    // Late reads, such as the rest of a rejected `Promise.all`, may finish. A late write prevents the commit.
    hasReturned = true;
    await new Promise<void>(afterMicrotasks);
    finishTransaction(savepoints);
    return result;
  };
}

/** Must be called once the user's function has returned, before any further write can run. */
export function finishTransaction(savepoints: Savepoints): void {
  endCurrentScope();
  if (!savepoints.hasOpenSavepoint) return;
  const problem = "The transaction's function returned before a nested transaction had ended. Nothing was changed";
  const remedy = 'Await it, and after startTransaction() its commit()';
  throw new OperationError('TransactionEnded', 'notApplied', `${problem}. ${remedy}.`);
}
