/** Runs an ORM's code in a transaction. A missing `await` in that code must fail only the call, not the process. */
import { checkArgument, FUNCTION } from '../../base/arguments.ts';
import { OperationError } from '../../base/errors.ts';
import type { Sql } from '../index.ts';
import { executeStatement } from '../sql/execute.ts';
import type { Executor } from './executor.ts';

/** Wraps a query's promise, so that the transaction fails if the promise rejects without being awaited. */
export type QueryWatcher = <Value>(query: Promise<Value>) => Promise<Value>;

/** Returns a transaction function that calls `run` with the ORM instance that `connect` creates for each run. */
export function toTransactionFunction<Orm, Args extends unknown[], Result>(
  connect: (execute: Executor, watch: QueryWatcher) => Orm,
  run: (orm: Orm, ...args: Args) => Result,
): (sql: Sql, ...args: Args) => Promise<Awaited<Result>> {
  checkArgument(FUNCTION, run, 'run');
  return async (sql, ...args): Promise<Awaited<Result>> => {
    const attempt = new Attempt(sql);
    const orm = connect(attempt.execute, attempt.watchQuery);
    return await attempt.run(() => run(orm, ...args));
  };
}

/** One run of a transaction's function. */
class Attempt {
  readonly #sql: Sql;
  readonly #failures: { readonly query: WatchedPromise<unknown>; readonly error: unknown }[] = [];
  /** Whether the function has returned, but microtasks that it scheduled are still running. */
  #isDraining = false;
  /** The first SQL statement that was issued after the function had returned. */
  #firstLateStatement: string | null = null;

  constructor(sql: Sql) {
    this.#sql = sql;
  }

  readonly execute: Executor = async (text, values) => {
    if (!this.#isDraining) return executeStatement(this.#sql, { text, values, readBigInts: true });
    this.#firstLateStatement ??= text;
    // Return a promise that never settles, because nothing would handle a rejection.
    return new Promise<never>(() => undefined);
  };

  readonly watchQuery: QueryWatcher = <Value>(promise: Promise<Value>) => {
    const query = new WatchedPromise<Value>((resolve) => resolve(promise));
    query.onRejected((error) => this.#failures.push({ query, error }));
    return query;
  };

  async run<Result>(callFunction: () => Result): Promise<Awaited<Result>> {
    let result: Awaited<Result>;
    try {
      // Awaiting also starts a lazy query that the function returns.
      result = await callFunction();
    } finally {
      await this.#drain();
    }
    const unhandledFailure = this.#failures.find(({ query }) => !query.isAwaited);
    if (unhandledFailure !== undefined) throw unhandledFailure.error;
    if (this.#firstLateStatement === null) return result;
    const problem = `The transaction's function returned before this statement ran: ${this.#firstLateStatement}`;
    throw new OperationError('TransactionEnded', 'notApplied', `${problem}. Nothing was changed. Await each query.`);
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    // A `process.nextTick` callback that is scheduled from a microtask runs after all other microtasks.
    await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
    this.#isDraining = false;
  }
}

/**
 * A promise that records whether it was awaited. This works because `await` calls `then` on a Promise subclass, though
 * not on a plain promise.
 */
class WatchedPromise<Value> extends Promise<Value> {
  static override readonly [Symbol.species] = Promise;
  isAwaited = false;

  // oxlint-disable-next-line unicorn/no-thenable -- it is a promise
  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((error: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.isAwaited = true;
    return super.then(onFulfilled, onRejected);
  }

  /** Handles a rejection without counting as an `await`. */
  onRejected(listener: (error: unknown) => void): void {
    void super.then(undefined, listener);
  }
}
