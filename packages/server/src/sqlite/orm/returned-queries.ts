/**
 * Finds a query whose promise an async callback may have taken for its result. `if (row) return row` without `await`
 * looks just like `return row`, although it took the wrong branch. Both are right if the next attempt gives that query
 * its real result. The conditions for a doubt are narrow, so that correct code rarely runs twice.
 */
import type { UsePromise } from './awaitable.ts';

export class ReturnedQueries {
  /** True from the call of a callback to its first `await`. */
  isCallbackStarting = false;
  /** The numbers of the queries that earlier attempts have found. */
  readonly #plainQueries: Set<number>;
  #queryCount = 0;
  /** A query that was returned only after the callback had gone on to others. */
  #overtakenQuery: number | undefined;
  /** The last query without a row that a starting callback returned, and the number of queries up to its end. */
  #missingRow: { readonly query: number; readonly queryCount: number } | undefined;

  constructor(plainQueries: Set<number>) {
    this.#plainQueries = plainQueries;
  }

  /** Whether the next query must give its real result instead of a promise. */
  get isNextPlain(): boolean {
    return this.#plainQueries.has(this.#queryCount + 1);
  }

  /** Counts a query or a nested transaction, and returns whether it is plain. */
  countQuery(): boolean {
    return this.#plainQueries.has(++this.#queryCount);
  }

  /** Returns the `prepareUse` for the promise of the query that was counted last. */
  track(getResult: () => Promise<unknown>, { isLazy = false } = {}): () => UsePromise {
    const query = this.#queryCount;
    return () => {
      const { isCallbackStarting } = this;
      // Code that awaits other queries may rely on a lazy one running last.
      const isOvertaken = this.#queryCount > query && (isCallbackStarting || !isLazy);
      return async (isReturned) => {
        if (isReturned && isOvertaken) this.#overtakenQuery ??= query;
        const pending = getResult();
        const queryCount = this.#queryCount;
        const result = await pending;
        if (isReturned && isCallbackStarting && result === undefined) this.#missingRow = { query, queryCount };
        return result;
      };
    };
  }

  /** Makes a query in doubt plain for later attempts, and returns whether there was one. */
  resolveDoubt(outcome: PromiseSettledResult<unknown>): boolean {
    const hasEndedEmpty = outcome.status === 'fulfilled' && outcome.value === undefined;
    const isLast = this.#missingRow?.queryCount === this.#queryCount;
    const query = this.#overtakenQuery ?? (hasEndedEmpty && isLast ? this.#missingRow?.query : undefined);
    if (query !== undefined) this.#plainQueries.add(query);
    return query !== undefined;
  }
}
