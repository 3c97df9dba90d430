import { NO_NAMED_VALUES } from './parameters.ts';
import { assertSingleStatement, isRowWrite, isSelect } from './tokens.ts';
import type { BoundStatement, SQLOutputValue, Statement, StatementOptions, StatementResult } from './types.ts';

/** Its statements must pass their values through `toBindings`. */
interface SqlConnection {
  prepare(
    text: string,
    options: StatementOptions & { readonly returnArrays: true },
  ): Pick<Statement<SQLOutputValue[]>, 'all' | 'columns'>;
}

/** Runs one statement of any kind, and returns everything that a database driver needs. */
export function executeStatement(
  connection: SqlConnection,
  { text, values = [], readBigInts = false }: BoundStatement,
): StatementResult {
  assertSingleStatement(text);
  const statement = connection.prepare(text, { readBigInts, returnArrays: true });
  const rows = statement.all(NO_NAMED_VALUES, ...values);
  const columns = statement.columns().map(({ name }) => name);
  if (isSelect(text))
    return { columns, rows, changes: toInteger(0, readBigInts), lastInsertRowid: toInteger(0, readBigInts) };
  const [changes, lastInsertRowid] =
    connection.prepare('select changes(), last_insert_rowid()', { readBigInts: true, returnArrays: true }).all()[0] ??
    [];
  return {
    columns,
    rows,
    // Other statements leave `changes()` at the count of the previous write.
    changes: toInteger(isRowWrite(text) ? changes : 0, readBigInts),
    lastInsertRowid: toInteger(lastInsertRowid, readBigInts),
  };
}

/** Returns a BigInt if the caller has asked for it, or if a number cannot hold the integer. */
export function toInteger(value: unknown, readBigInts: boolean): number | bigint {
  return readBigInts || !Number.isSafeInteger(Number(value)) ? BigInt(value as bigint) : Number(value);
}
