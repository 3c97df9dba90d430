/**
 * Keeps a transaction's function from calling other transactions. Those would commit on their own, and again at each
 * retry.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { types } from 'node:util';
import type { Scope } from '../sql/connection.ts';
import { nestedCallError } from '../sql/misuse.ts';

/** Only for `async` functions, because its first use slows down all promises on Node 22. */
const asyncScope = new AsyncLocalStorage<Scope>();
let syncScope: Scope | null = null;

export function runInScope(scope: Scope, run: (...args: never[]) => unknown, args: readonly unknown[]): unknown {
  if (types.isAsyncFunction(run)) return asyncScope.run(scope, run, ...(args as never[]));
  syncScope = scope;
  try {
    return run(...(args as never[]));
  } finally {
    syncScope = null;
  }
}

/** Throws `StatementRefused`, and fails the running transaction even if its function ignores that. */
export function assertOutsideTransaction(): void {
  const scope = syncScope ?? asyncScope.getStore();
  if (scope === undefined || scope.hasEnded) return;
  scope.rollbackError = nestedCallError();
  throw scope.rollbackError;
}
