/** Code shared by the ORM adapters: statement executors and the conversion of result values. */
import { createValidator } from '../../base/arguments.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { ReplicatedSqlite, SQLInputValue, SQLOutputValue, StatementResult } from '../index.ts';
import { assertOutsideTransaction } from '../write/nesting.ts';

/** Runs one statement: on its own, in a migration, or in a transaction. Integers may come back as BigInts. */
export type Executor = (
  text: string,
  values: readonly SQLInputValue[],
  signal?: AbortSignal,
) => Promise<StatementResult>;

export const DATABASE_VALIDATOR = createValidator(
  (value) => typeof (value as Partial<ReplicatedSqlite> | null)?.migrateFolder === 'function',
  'the result of `await replicatedSqlite(...)`',
);

const [MIN_SAFE, MAX_SAFE] = [BigInt(Number.MIN_SAFE_INTEGER), BigInt(Number.MAX_SAFE_INTEGER)];

/** Runs each `select` as a linearizable read, and every other statement as a separate transaction. */
export function clusterExecutor(db: ReplicatedSqlite, options: Pick<CallOptions, 'timeoutMs'>): Executor {
  return async (text, values, signal) => {
    assertOutsideTransaction();
    return db.execute(text, values, { ...options, ...(signal && { signal }), readBigInts: true });
  };
}

/** Returns an integer as a number where that is exact, and as a BigInt otherwise. */
export function narrowInteger(value: number | bigint): number | bigint {
  return typeof value === 'bigint' && value >= MIN_SAFE && value <= MAX_SAFE ? Number(value) : value;
}

/** Returns the rows as arrays. Blobs become Buffers, which ORMs and their users expect from better-sqlite3. */
export function toRowArrays({ rows }: StatementResult, readBigInts = false): SQLOutputValue[][] {
  const convert = (value: SQLOutputValue): SQLOutputValue => {
    if (value instanceof Uint8Array) return Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    return typeof value === 'bigint' && !readBigInts ? narrowInteger(value) : value;
  };
  return rows.map((row) => row.map(convert));
}

/** Returns the rows as objects. If several columns have the same name, the last one wins. */
export function toRowObjects(result: StatementResult, readBigInts = false): Record<string, unknown>[] {
  return toRowArrays(result, readBigInts).map((row) =>
    Object.fromEntries(result.columns.map((column, index) => [column, row[index]])),
  );
}
