/**
 * Runs a Drizzle transaction, whether it was written for a synchronous or an asynchronous driver.
 *
 * Rows suit both styles, because they are real and can also be awaited. A missing row, the result of a nested
 * transaction and the moment at which raw SQL runs depend on the style. Only a callback's return value proves its
 * style, so an attempt that depended on a wrong assumption is rolled back and repeated. An error is always a promise,
 * and a promise that nobody awaits fails the transaction.
 */
import { types } from 'node:util';
import { promiseHooks } from 'node:v8';
import { OperationError } from '../../base/errors.ts';
import { ignoreRejection, isThenable } from '../../embed/state-machine/callbacks.ts';
import type { SQLInputValue, Sql, StatementResult } from '../index.ts';
import { executeStatement } from '../sql/execute.ts';
import { afterMicrotasks } from '../write/transaction-runner.ts';
import { canMakeAwaitable, copyPlain, makeAwaitable, observePromise, type PromiseObserver } from './awaitable.ts';
import { ReturnedQueries } from './returned-queries.ts';
import { Savepoints } from './savepoints.ts';
import { finishTransaction } from './transaction.ts';

/** Ends a loop such as `while (query.get())`, for which a promise is always true. */
const MAX_UNAWAITED = 100_000;
/** The source of a function that has no result, because its body is a block without `return`. */
const PROCEDURE = /^[\w\s$(),]*(?:=>\s*)?\{(?!.*(?:\breturn\b|\[native code\]))/s;
/** Source that treats a result as a promise. On a missing row it would throw, and might catch that error itself. */
const CHAINED_RESULT = /\.(?:get|transaction)\([^;]*\)\s*\??\.(?:then|catch|finally)\(/;

type Callback = (...args: never[]) => unknown;

export interface RawQuery {
  execute(): Promise<unknown>;
  getSQL(): unknown;
  getQuery(): { readonly sql: string };
}

/** The time from the call of a callback to its return. Code that runs outside every invocation is asynchronous. */
interface Invocation {
  readonly callback: Callback;
  /** Positive inside an `async` function that the callback has called, also a transpiled one. */
  pendingPromises: number;
  /** Fixed at the first query. */
  assumesAsync: boolean | undefined;
  provedAsync: boolean;
  dependsOnStyle: boolean;
}

interface AwaitOptions {
  /** If true, only an error must be awaited. */
  readonly hasNoResult?: boolean;
  readonly prepareUse?: PromiseObserver['prepareUse'] | undefined;
}

/** Repeats `run` until every callback has run in its own style. Each callback or query causes at most one repetition. */
export async function runAttempts(sql: Sql, run: (attempt: Attempt) => unknown): Promise<unknown> {
  const asyncBySource = new Map<string, boolean>();
  let firstError: Error | undefined;
  const plainQueries = new Set<number>();
  sql.prepare('savepoint polder_attempt').run();
  for (;;) {
    const attempt = new Attempt(sql, asyncBySource, new ReturnedQueries(plainQueries));
    const [outcome] = await Promise.allSettled([(async () => await run(attempt))()]);
    const misjudged = attempt.abandonIfMisjudged();
    if (misjudged !== undefined) {
      if (outcome.status === 'rejected') firstError ??= outcome.reason as Error;
      const source = String(misjudged.callback);
      if (asyncBySource.has(source)) throw firstError ?? missingAwaitError('mixes promises with synchronous code');
      asyncBySource.set(source, misjudged.provedAsync);
    } else if (!attempt.abandonIfInDoubt(outcome)) return attempt.finish(outcome);
    sql.prepare('rollback to polder_attempt').run();
  }
}

export class Attempt {
  readonly #sql: Sql;
  readonly #asyncBySource: ReadonlyMap<string, boolean>;
  readonly #returnedQueries: ReturnedQueries;
  readonly #savepoints = new Savepoints(async (text, values) =>
    // What an abandoned attempt has left running never continues.
    this.#isAbandoned ? new Promise<never>(() => undefined) : this.#execute(text, values),
  );
  readonly #awaitableResults = new WeakSet<object>();
  /** The promises that nobody has awaited yet, with the error for the case that nobody does. */
  readonly #unawaited = new Map<unknown, () => unknown>();
  /** The raw queries that have not run yet. */
  readonly #lazyQueries = new Set<RawQuery>();
  /** The results of raw queries that ran before they were awaited, oldest first. */
  readonly #eagerResults = new Map<unknown, Invocation>();
  readonly #misjudged: Invocation[] = [];
  #invocation: Invocation | null = null;
  #isAbandoned = false;

  constructor(sql: Sql, asyncBySource: ReadonlyMap<string, boolean>, returnedQueries: ReturnedQueries) {
    this.#sql = sql;
    this.#asyncBySource = asyncBySource;
    this.#returnedQueries = returnedQueries;
  }

  /** Calls the callback of the transaction, or of a nested one. */
  call(callback: Callback, ...args: unknown[]): unknown {
    const outer = this.#invocation;
    const { isCallbackStarting } = this.#returnedQueries;
    this.#invocation = null;
    this.#returnedQueries.isCallbackStarting = true;
    try {
      return types.isAsyncFunction(callback) ? callback(...(args as never[])) : this.#observe(callback, args);
    } finally {
      this.#invocation = outer;
      this.#returnedQueries.isCallbackStarting = isCallbackStarting;
    }
  }

  query(text: string, values: SQLInputValue[], map: (result: StatementResult) => unknown, log: () => void): unknown {
    if (this.#isAsync()) this.#onReordered();
    // The style is fixed by now, so the logger may create promises.
    log();
    const isPlain = this.#returnedQueries.countQuery();
    const subject = `this query: ${text}`;
    if (this.#isAbandoned || this.#savepoints.isBlocked)
      return this.#requireAwait(subject, this.#savepoints.execute(text, values).then(map));
    let value: unknown;
    try {
      value = map(this.#execute(text, values));
    } catch (error) {
      return this.#requireAwait(subject, Promise.reject(error));
    }
    if (canMakeAwaitable(value)) return this.#toAwaitable(value);
    this.#dependOnStyle();
    if (!this.#isAsync() || isPlain) return value;
    const promise = Promise.resolve(value);
    return this.#requireAwait(subject, promise, { prepareUse: this.#returnedQueries.track(() => promise) });
  }

  /** Synchronous drivers run raw SQL at once, and asynchronous ones when it is awaited. */
  rawQuery(lazy: RawQuery, runNow: () => unknown): unknown {
    if (!this.#isAsync()) {
      const result = runNow();
      this.#eagerResults.set(result, this.#invocation as Invocation);
      return result;
    }
    this.#dependOnStyle();
    if (this.#returnedQueries.isNextPlain) return runNow();
    this.#returnedQueries.countQuery();
    this.#lazyQueries.add(lazy);
    let isRead = false;
    const getSQL = lazy.getSQL.bind(lazy);
    // Drizzle calls `getSQL` for a subquery, after it has looked for properties that the query lacks.
    lazy.getSQL = () => {
      this.#lazyQueries.delete(lazy);
      return getSQL();
    };
    lazy.execute = async () => {
      if (this.#lazyQueries.delete(lazy) && isRead)
        this.#unawaited.set(lazy, () => missingAwaitError(`needs the result of this query: ${lazy.getQuery().sql}`));
      // Drizzle's own method has no `await`, so it would count as a callback that returns its query.
      return await runNow();
    };
    const prepareUse = this.#returnedQueries.track(() => lazy.execute(), { isLazy: true });
    return observePromise({ onColumnRead: () => (isRead = true), prepareUse }, lazy);
  }

  /** Runs a nested transaction. If it throws, only its own changes are undone. */
  nest(callback: Callback, tx: unknown): unknown {
    // The style must be fixed before the savepoint creates promises.
    const isAsync = this.#isAsync();
    const returned: unknown[] = [];
    const ended = ignoreRejection(this.#savepoints.run(() => (returned[0] = this.call(callback, tx))));
    const hasEnded = returned.length > 0 && !isThenable(returned[0]);
    const isPlain = this.#returnedQueries.countQuery();
    if (hasEnded) {
      this.#dependOnStyle();
      if (!isAsync || isPlain) return returned[0];
    }
    const hasNoResult = PROCEDURE.test(String(callback));
    const prepareUse = hasEnded && !hasNoResult ? this.#returnedQueries.track(() => ended) : undefined;
    return this.#requireAwait('a nested transaction', ended, { hasNoResult, prepareUse });
  }

  /** Returns the first invocation that depended on a wrong assumption. */
  abandonIfMisjudged(): Invocation | undefined {
    const misjudged = this.#misjudged.find(({ dependsOnStyle }) => dependsOnStyle);
    this.#isAbandoned = misjudged !== undefined;
    return misjudged;
  }

  abandonIfInDoubt(outcome: PromiseSettledResult<unknown>): boolean {
    this.#isAbandoned = this.#returnedQueries.resolveDoubt(outcome);
    return this.#isAbandoned;
  }

  async finish(outcome: PromiseSettledResult<unknown>): Promise<unknown> {
    if (outcome.status === 'fulfilled') finishTransaction(this.#savepoints);
    // Unawaited promises settle meanwhile, so that their errors are known.
    if (this.#unawaited.size > 0) await new Promise<void>(afterMicrotasks);
    for (const createError of this.#unawaited.values()) throw createError();
    if (outcome.status === 'rejected') throw outcome.reason;
    for (const query of this.#lazyQueries) throw missingAwaitError(`never ran this query: ${query.getQuery().sql}`);
    return outcome.value;
  }

  #observe(callback: Callback, args: unknown[]): unknown {
    const source = String(callback);
    const assumesAsync = this.#asyncBySource.get(source) ?? (CHAINED_RESULT.test(source) || undefined);
    const invocation: Invocation = {
      callback,
      assumesAsync,
      pendingPromises: 0,
      provedAsync: false,
      dependsOnStyle: false,
    };
    this.#invocation = invocation;
    const stopCounting = promiseHooks.createHook({
      init: () => invocation.pendingPromises++,
      settled: () => invocation.pendingPromises--,
    });
    try {
      const result = callback(...(args as never[])) as object;
      if (this.#awaitableResults.has(result)) return copyPlain(result);
      // Both styles may return a query.
      invocation.provedAsync ||= isThenable(result) && !this.#unawaited.has(result) && !('getSQL' in result);
      return result;
    } catch (error) {
      // This is how `.then` fails on a missing row.
      invocation.provedAsync ||= error instanceof TypeError && invocation.assumesAsync === false;
      this.#onReordered();
      throw error;
    } finally {
      stopCounting();
      if (invocation.provedAsync !== invocation.assumesAsync) this.#misjudged.push(invocation);
    }
  }

  #execute(text: string, values: readonly SQLInputValue[]): StatementResult {
    return executeStatement(this.#sql, { text, values, readBigInts: true });
  }

  #isAsync(): boolean {
    const invocation = this.#invocation;
    return invocation === null || (invocation.assumesAsync ??= invocation.pendingPromises > 0);
  }

  #dependOnStyle(): void {
    if (this.#invocation !== null) this.#invocation.dependsOnStyle = true;
  }

  /** Notes that an asynchronous driver would not yet have run the eager queries. */
  #onReordered(): void {
    for (const invocation of this.#eagerResults.values()) invocation.dependsOnStyle = true;
    this.#eagerResults.clear();
  }

  #onAwaited(result: unknown): void {
    if (this.#unawaited.delete(result) && this.#invocation?.assumesAsync) this.#invocation.provedAsync = true;
    const [oldest] = this.#eagerResults.keys();
    if (this.#eagerResults.delete(result) && result !== oldest) this.#onReordered();
  }

  #toAwaitable(result: object): object {
    this.#awaitableResults.add(result);
    return makeAwaitable(result, async () => {
      this.#onAwaited(result);
      return copyPlain(result);
    });
  }

  #requireAwait(
    subject: string,
    promise: Promise<unknown>,
    { hasNoResult = false, prepareUse = () => () => promise }: AwaitOptions = {},
  ): object {
    const createError = (): Error => missingAwaitError(`needs the result of ${subject}`);
    if (this.#unawaited.size >= MAX_UNAWAITED) throw createError();
    const handle = observePromise({
      // Reading a column of a promise is a mistake that no later `await` makes good.
      onColumnRead: (name) => this.#unawaited.has(handle) && this.#unawaited.set(name, createError),
      prepareUse: () => {
        const use = prepareUse();
        return (isReturned) => {
          this.#onAwaited(handle);
          return use(isReturned);
        };
      },
    });
    this.#unawaited.set(handle, createError);
    promise.then(
      () => hasNoResult && this.#unawaited.delete(handle),
      (error: unknown) => this.#unawaited.has(handle) && this.#unawaited.set(handle, () => explainUncaught(error)),
    );
    return handle;
  }
}

/** The error keeps its class and code, because a synchronous driver throws the same one if nothing catches it. */
function explainUncaught(error: unknown): unknown {
  const hint = ' (a query or nested transaction had no await, so this could not be caught)';
  if (error instanceof Error && !error.message.endsWith(hint)) Reflect.set(error, 'message', error.message + hint);
  return error;
}

function missingAwaitError(problem: string): OperationError {
  const message = `The transaction's function ${problem}. Await every query that it starts, in an async function.`;
  return new OperationError('MissingAwait', 'notApplied', message);
}
