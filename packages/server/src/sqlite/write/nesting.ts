/**
 * Keeps a transaction's function from calling other transactions. A nested call would commit independently, and would
 * commit again on each retry.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { types } from 'node:util';
import type { ConnectionScope } from '../sql/connection.ts';
import { nestedCallError } from '../sql/misuse.ts';

/**
 * The scope of the current `async` transaction function. Synchronous functions use `syncScope` instead, because on Node
 * 22 the first use of an AsyncLocalStorage slows down all promises.
 */
const asyncScope = new AsyncLocalStorage<ConnectionScope>();
let syncScope: ConnectionScope | null = null;

export function runInScope(
  scope: ConnectionScope,
  run: (...args: never[]) => unknown,
  args: readonly unknown[],
): unknown {
  if (types.isAsyncFunction(run)) return asyncScope.run(scope, run, ...(args as never[]));
  syncScope = scope;
  try {
    return run(...(args as never[]));
  } finally {
    syncScope = null;
  }
}

/**
 * Throws `StatementRefused` inside a transaction. The transaction then fails even if its function catches the error.
 */
export function assertOutsideTransaction(): void {
  const scope = syncScope ?? asyncScope.getStore();
  if (scope === undefined || scope.hasEnded) return;
  scope.rollbackError = nestedCallError();
  throw scope.rollbackError;
}

/** Lets an `async` wrapper end its transaction's statements at the moment at which the user's function has finished. */
export function endCurrentScope(): void {
  asyncScope.getStore()?.end();
}
