/**
 * Decides what becomes of the queries that a transaction never awaits, as in code written for Drizzle's synchronous
 * drivers. Their statements take effect in the order of the code. Their results and errors cannot reach that code, so a
 * transaction that depends on one fails.
 */
import { types } from 'node:util';
import { OperationError } from '../../base/errors.ts';
import { isThenable } from '../../embed/state-machine/callbacks.ts';

/** Reading one of these properties awaits a query, or makes it a part of another query. */
const CONSUMING_KEYS = new Set<PropertyKey>(['then', 'catch', 'finally', 'execute', 'getSQL', 'getQuery', '_prepare']);

/** A query that runs each time it is awaited. */
interface LazyQuery {
  execute(): Promise<unknown>;
}

interface Query {
  /** Null for a nested transaction. */
  readonly getText: (() => string) | null;
  /** How many queries the run had created before this one. */
  readonly ordinal: number;
  isAwaited: boolean;
  outcome: PromiseSettledResult<unknown> | 'notStarted' | 'pending';
}

/** A callback that is still running, and may be synchronous code. */
interface RunningCallback {
  /** Its lazy queries that are neither started nor awaited. */
  readonly deferred: Map<Query, LazyQuery>;
  /** Its lazy queries that were started to keep their order, and are not awaited yet. */
  readonly startedEarly: Set<Query>;
  /** A query of `startedEarly` that asynchronous code would have run after another one. */
  misplaced: Query | undefined;
}

export class UnawaitedQueries {
  /** The keys are the objects that the transaction's function holds. */
  readonly #queries = new Map<unknown, Query>();
  #callback: RunningCallback | null = null;
  /** Fails the transaction even if its function catches the error, or awaits the query later. */
  #misuseError: OperationError | null = null;

  readonly #rowlessOrdinals: ReadonlySet<number>;
  #queryCount = 0;
  /** The queries that callbacks without `async` have returned. They are awaited, but may have been tested before. */
  readonly #returned: { readonly query: Query; readonly callback: unknown }[] = [];

  /** The function gets `undefined` itself from the queries of `rowlessOrdinals`, in which an earlier run found no row. */
  constructor(rowlessOrdinals: ReadonlySet<number>) {
    this.#rowlessOrdinals = rowlessOrdinals;
  }

  /** Starts a statement, or with a `text` of null a nested transaction. */
  start<Value>(text: string | null, run: () => Promise<Value>): Promise<Value> {
    this.#startDeferred();
    const query = this.#createQuery(text === null ? null : () => text);
    return this.#track(query, recordOutcome(query, run()));
  }

  /** Tracks a query that a synchronous driver would have run at once. */
  defer<Lazy extends LazyQuery>(getText: () => string, lazy: Lazy): Lazy {
    const query = this.#createQuery(getText);
    this.#callback?.deferred.set(query, lazy);
    return this.#track(query, lazy);
  }

  /**
   * Calls the callback of a transaction or savepoint. Only its return value tells whether it is synchronous code, so its
   * lazy queries start as late as their order allows: before the next statement, or after the return.
   */
  call<Args extends unknown[], Result>(callback: (...args: Args) => Result, ...args: Args): Result {
    const outer = this.#callback;
    const running: RunningCallback = { deferred: new Map(), startedEarly: new Set(), misplaced: undefined };
    this.#callback = types.isAsyncFunction(callback) ? null : running;
    try {
      const result = callback(...args);
      const query = this.#queries.get(result);
      if (query !== undefined) this.#returned.push({ query, callback });
      if (query !== undefined || !isThenable(result)) {
        this.#startDeferred();
      } else {
        const [misplaced = running.misplaced] = running.startedEarly;
        if (misplaced !== undefined) this.#misuseError ??= missingAwaitError('went on without waiting for', misplaced);
      }
      return result;
    } finally {
      this.#callback = outer;
    }
  }

  /** Throws if the function, which has ended with `outcome`, depended on a query that it never awaited. */
  check(outcome: PromiseSettledResult<unknown>): void {
    if (this.#misuseError !== null) throw this.#misuseError;
    if (this.#queries.size === 0) return;
    const returned = outcome.status === 'fulfilled' ? collectContents(outcome.value) : null;
    const cause: unknown = outcome.status === 'rejected' ? outcome.reason : undefined;
    for (const [handle, query] of this.#queries) {
      if (query.outcome === 'pending') continue;
      if (query.outcome === 'notStarted') {
        if (outcome.status === 'fulfilled') throw missingAwaitError('never ran', query);
      } else if (query.outcome.status === 'rejected') {
        throw explainUncaughtError(query, query.outcome.reason);
      } else if (
        returned?.has(handle) === true ||
        isMistakenForTrue(query) !== this.#rowlessOrdinals.has(query.ordinal)
      ) {
        throw missingAwaitError('needs the result of', query, cause);
      }
    }
  }

  /**
   * Returns the ordinal of the query that `callback` returned, if it found no row. Only another run can then tell
   * `return tx.get(…)` from `if (row) return row`. Throws if a nested callback returned such a query.
   */
  findReturnedMissingRow(callback: unknown): number | undefined {
    const found = this.#returned.find(({ query }) => query.getText !== null && isMistakenForTrue(query));
    if (found !== undefined && found.callback !== callback) throw missingAwaitError('may have tested', found.query);
    return found?.query.ordinal;
  }

  #createQuery(getText: Query['getText']): Query {
    return { getText, ordinal: this.#queryCount++, isAwaited: false, outcome: 'notStarted' };
  }

  #startDeferred(): void {
    const callback = this.#callback;
    if (callback === null) return;
    // The queries call `start`, which must not start their successors first.
    this.#callback = null;
    for (const [query, lazy] of callback.deferred) {
      startEarly(query, lazy);
      callback.startedEarly.add(query);
    }
    callback.deferred.clear();
    this.#callback = callback;
  }

  #onAwaited(query: Query): void {
    query.isAwaited = true;
    const callback = this.#callback;
    if (callback === null || callback.startedEarly.delete(query)) return;
    // Code that awaits one lazy query expects the others to stay lazy.
    if (callback.deferred.has(query)) callback.deferred.clear();
    callback.misplaced ??= callback.startedEarly.values().next().value;
  }

  /** Returns a proxy that notices when the query is awaited, and throws when it is mistaken for its result. */
  #track<Target extends object>(query: Query, target: Target): Target {
    const assertAwaited = (): void => {
      if (query.isAwaited) return;
      this.#misuseError ??= missingAwaitError('needs the result of', query);
      throw this.#misuseError;
    };
    const handle = new Proxy(target, {
      get: (_, key) => {
        const isConsuming = CONSUMING_KEYS.has(key) && key in target;
        if (isConsuming) {
          if (this.#queries.delete(handle)) this.#onAwaited(query);
        } else if (typeof key === 'string' || key === Symbol.iterator || key === Symbol.toPrimitive) {
          assertAwaited();
        }
        const value: unknown = Reflect.get(target, key);
        return isConsuming ? (value as () => unknown).bind(target) : value;
      },
      has: (_, key) => {
        if (!CONSUMING_KEYS.has(key)) assertAwaited();
        return key in target;
      },
      ownKeys: () => {
        assertAwaited();
        return Reflect.ownKeys(target);
      },
    });
    this.#queries.set(handle, query);
    return this.#rowlessOrdinals.has(query.ordinal) ? (undefined as never) : handle;
  }
}

/** Also handles a rejection, which would otherwise end the process. */
function recordOutcome<Value>(query: Query, promise: Promise<Value>): Promise<Value> {
  query.outcome = 'pending';
  promise.then(
    (value) => (query.outcome = { status: 'fulfilled', value }),
    (reason: unknown) => (query.outcome = { status: 'rejected', reason }),
  );
  return promise;
}

/** Runs a lazy query now. Its first `await` gets the result of this run. */
function startEarly(query: Query, lazy: LazyQuery): void {
  const execute = lazy.execute.bind(lazy);
  const firstRun = recordOutcome(query, execute());
  lazy.execute = () => {
    lazy.execute = execute;
    return firstRun;
  };
}

/** Whether a condition such as `if (row)`, which no proxy can notice, would tell the promise from its value. */
function isMistakenForTrue({ getText, outcome }: Query): boolean {
  if (typeof outcome === 'string' || outcome.status === 'rejected') return false;
  const { value } = outcome;
  // A nested transaction without a result is no missing row.
  return Object(value) !== value && (value !== undefined || getText !== null);
}

/** Returns the value, and everything in its arrays, maps, sets and properties. */
function collectContents(root: unknown): Set<unknown> {
  const contents = new Set([root]);
  for (const value of contents) {
    if (typeof value !== 'object' || value === null || types.isProxy(value) || ArrayBuffer.isView(value)) continue;
    for (const part of value instanceof Map || value instanceof Set ? value.values() : Object.values(value)) {
      contents.add(part);
    }
  }
  return contents;
}

/** A statement's error keeps its code, because a synchronous driver throws the same one if nothing catches it. */
function explainUncaughtError(query: Query, error: unknown): unknown {
  if (query.getText === null) return missingAwaitError('could not catch the error of', query, error);
  if (error instanceof Error) error.message += ' (the query has no await, so the transaction could not catch this)';
  return error;
}

function missingAwaitError(problem: string, { getText }: Query, cause?: unknown): OperationError {
  const subject = getText === null ? 'a nested transaction' : `this query: ${getText()}`;
  const message = `The transaction's function ${problem} ${subject}. Make the function async, and await each query.`;
  return new OperationError('MissingAwait', 'notApplied', message, cause === undefined ? undefined : { cause });
}
