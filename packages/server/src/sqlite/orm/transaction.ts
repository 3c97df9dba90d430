/** Runs an ORM's code in a transaction. A missing `await` in that code must fail only the call, not the process. */
import { types } from 'node:util';
import { checkArgument, FUNCTION } from '../../base/arguments.ts';
import { OperationError } from '../../base/errors.ts';
import type { Sql } from '../index.ts';
import { executeStatement } from '../sql/execute.ts';
import { decodeValue, encodeValue } from '../write/call.ts';
import type { Executor } from './executor.ts';
import { Savepoints } from './savepoints.ts';
import { UnawaitedQueries } from './unawaited-queries.ts';

/** Creates the ORM instance for one run of a transaction's function. */
export type Connect<Orm> = (savepoints: Savepoints, unawaited: UnawaitedQueries) => Orm;

/** Returns a transaction function that calls `run` with the ORM instance that `connect` creates for each run. */
export function toTransactionFunction<Orm, Args extends unknown[], Result>(
  connect: Connect<Orm>,
  run: (orm: Orm, ...args: Args) => Result,
): (sql: Sql, ...args: Args) => Promise<Awaited<Result>> {
  checkArgument(FUNCTION, run, 'run');
  const mayBeSynchronous = !types.isAsyncFunction(run);
  return async (sql, ...args): Promise<Awaited<Result>> => {
    // Synchronous code may have to run again, and a run may change its arguments.
    const originalArgs = mayBeSynchronous ? encodeValue(args) : null;
    if (mayBeSynchronous) sql.prepare('savepoint polder_attempt').run();
    const rowlessOrdinals = new Set<number>();
    for (let runArgs = args; ; runArgs = decodeValue(originalArgs) as Args) {
      const unawaited = new UnawaitedQueries(rowlessOrdinals);
      const result = await new Attempt(sql, unawaited).run(connect, run, runArgs);
      const ordinal = unawaited.findReturnedMissingRow(run);
      if (ordinal === undefined || originalArgs === null) return result;
      rowlessOrdinals.add(ordinal);
      sql.prepare('rollback to polder_attempt').run();
    }
  };
}

/** One run of a transaction's function. */
class Attempt {
  readonly #sql: Sql;
  readonly #unawaited: UnawaitedQueries;
  /** Whether the function has returned, but microtasks that it scheduled are still running. */
  #isDraining = false;
  /** The first SQL statement that was issued after the function had returned. */
  #firstLateStatement: string | null = null;

  constructor(sql: Sql, unawaited: UnawaitedQueries) {
    this.#sql = sql;
    this.#unawaited = unawaited;
  }

  readonly #execute: Executor = async (text, values) => {
    if (!this.#isDraining) return executeStatement(this.#sql, { text, values, readBigInts: true });
    this.#firstLateStatement ??= text;
    // Return a promise that never settles, because nothing would handle a rejection.
    return new Promise<never>(() => undefined);
  };

  async run<Orm, Args extends unknown[], Result>(
    connect: Connect<Orm>,
    run: (orm: Orm, ...args: Args) => Result,
    args: Args,
  ): Promise<Awaited<Result>> {
    const savepoints = new Savepoints(this.#execute);
    const unawaited = this.#unawaited;
    let outcome: PromiseSettledResult<Awaited<Result>>;
    try {
      // Awaiting also starts a lazy query that the function returns.
      outcome = { status: 'fulfilled', value: await unawaited.call(run, connect(savepoints, unawaited), ...args) };
    } catch (reason) {
      outcome = { status: 'rejected', reason };
    }
    await this.#drain();
    unawaited.check(outcome);
    if (outcome.status === 'rejected') throw outcome.reason;
    if (savepoints.hasOpenSavepoint) {
      throw returnedEarlyError('a nested transaction had ended', 'Await it, and after startTransaction() its commit()');
    }
    if (this.#firstLateStatement === null) return outcome.value;
    throw returnedEarlyError(`this statement ran: ${this.#firstLateStatement}`, 'Await each query');
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    // A `process.nextTick` callback that is scheduled from a microtask runs after all other microtasks.
    await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
    this.#isDraining = false;
  }
}

function returnedEarlyError(event: string, remedy: string): OperationError {
  const message = `The transaction's function returned before ${event}. Nothing was changed. ${remedy}.`;
  return new OperationError('TransactionEnded', 'notApplied', message);
}
