import { isSelect } from './tokens.ts';
import type { BoundStatement, SQLOutputValue, Statement, StatementOptions, StatementResult } from './types.ts';

interface Preparer {
  prepare(text: string, options: StatementOptions & { readonly returnArrays: true }): Statement<SQLOutputValue[]>;
}

/** Runs one statement of any kind, and returns all that a database driver needs. */
export function executeStatement(
  sql: Preparer,
  { text, values = [], readBigInts = false }: BoundStatement,
): StatementResult {
  const statement = sql.prepare(text, { readBigInts, returnArrays: true });
  const narrow = (value: unknown): number | bigint =>
    readBigInts || !Number.isSafeInteger(Number(value)) ? BigInt(value as bigint) : Number(value);
  // Without this, an object in the first place would be taken for named parameters, and shift the other values.
  const rows = statement.all({}, ...values);
  const columns = statement.columns().map(({ name }) => name);
  if (isSelect(text)) return { columns, rows, changes: narrow(0), lastInsertRowid: narrow(0) };
  const [changes, lastInsertRowid] =
    sql.prepare('select changes(), last_insert_rowid()', { readBigInts: true, returnArrays: true }).get() ?? [];
  return { columns, rows, changes: narrow(changes), lastInsertRowid: narrow(lastInsertRowid) };
}
