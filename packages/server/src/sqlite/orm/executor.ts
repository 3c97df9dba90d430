/** What the adapters share: where an ORM's statements run, and the types of the values that come back. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { accept, FUNCTION, kind } from '../../base/accepted.ts';
import { OperationError } from '../../base/errors.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { ReplicatedSqlite, SQLInputValue, SQLOutputValue, StatementResult, Transaction } from '../index.ts';
import { executeStatement } from '../sql/execute.ts';

/** Runs one statement: in the cluster, in a named transaction, or in a migration. Integers may come back as BigInts. */
export type Executor = (
  text: string,
  values: readonly SQLInputValue[],
  signal?: AbortSignal,
) => Promise<StatementResult>;

export const DATABASE = kind(
  (value) => typeof (value as Partial<ReplicatedSqlite> | null)?.migrateFolder === 'function',
  'the result of `await replicatedSqlite(...)`',
);

const SAVEPOINT = 'polder_nested';
const [MIN_SAFE, MAX_SAFE] = [BigInt(Number.MIN_SAFE_INTEGER), BigInt(Number.MAX_SAFE_INTEGER)];

/** The name of the transaction whose function is running. */
const currentTransaction = new AsyncLocalStorage<string>();

/** Runs each `select` as a linearizable read, and every other statement as a transaction of its own. */
export function clusterExecutor(db: ReplicatedSqlite, options: Pick<CallOptions, 'timeoutMs'>): Executor {
  return async (text, values, signal) => {
    assertOutsideTransaction();
    return db.execute(text, values, { ...options, ...(signal && { signal }), readBigInts: true });
  };
}

/** A write through the outer ORM instance would commit on its own, although the transaction that waits for it fails. */
export function assertOutsideTransaction(): void {
  const name = currentTransaction.getStore();
  if (name === undefined) return;
  throw new OperationError(
    'StatementRefused',
    'notApplied',
    `The transaction ${JSON.stringify(name)} used the outer ORM instance. Use the first argument of its function instead.`,
  );
}

/** Defines a named transaction whose function receives the ORM instance that `connect` creates for each run. */
export function defineTransaction<Orm, Args extends unknown[], Result>(
  db: ReplicatedSqlite,
  name: string,
  version: string,
  connect: (execute: Executor) => Orm,
  run: (orm: Orm, ...args: Args) => Result,
): Transaction<Args, Awaited<Result>> {
  accept(FUNCTION, run, 'run');
  return db.transaction(
    name,
    (sql, ...args: Args) => {
      const orm = connect(async (text, values) => executeStatement(sql, { text, values, readBigInts: true }));
      // Awaiting also starts a lazy query that the function returns.
      return currentTransaction.run(name, async () => await run(orm, ...args));
    },
    { version },
  );
}

/** Savepoints can share a name, because SQLite uses the innermost one. */
export async function beginNested(execute: Executor): Promise<void> {
  await execute(`savepoint ${SAVEPOINT}`, []);
}

export async function commitNested(execute: Executor): Promise<void> {
  await execute(`release ${SAVEPOINT}`, []);
}

export async function rollBackNested(execute: Executor): Promise<void> {
  await execute(`rollback to ${SAVEPOINT}`, []);
  await commitNested(execute);
}

/** The error for an ORM's own transaction. `namedForm` shows the replacement in that ORM's syntax. */
export function interactiveTransaction(namedForm: string): OperationError {
  return new OperationError(
    'InteractiveTransaction',
    'notApplied',
    `Interactive transactions cannot be replicated, so nothing was changed. Define a named transaction once, at every member, and call it:\n${namedForm}`,
  );
}

/** Returns an integer as a number where that is exact, and as a BigInt otherwise. */
export function narrowInteger(value: number | bigint): number | bigint {
  return typeof value === 'bigint' && value >= MIN_SAFE && value <= MAX_SAFE ? Number(value) : value;
}

/** Returns the rows as arrays. Blobs become Buffers, which ORMs and their users expect from better-sqlite3. */
export function rowArrays({ rows }: StatementResult, readBigInts = false): SQLOutputValue[][] {
  const convert = (value: SQLOutputValue): SQLOutputValue => {
    if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    return typeof value === 'bigint' && !readBigInts ? narrowInteger(value) : value;
  };
  return rows.map((row) => row.map(convert));
}

/** Returns the rows as objects. Of columns with the same name, the last one wins. */
export function rowObjects(result: StatementResult, readBigInts = false): Record<string, unknown>[] {
  return rowArrays(result, readBigInts).map((row) =>
    Object.fromEntries(result.columns.map((column, index) => [column, row[index]])),
  );
}
