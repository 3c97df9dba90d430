/** The database interface for transaction and read callbacks. It mirrors the `node:sqlite` API. */
import type { SQLInputValue, SQLOutputValue, StatementColumnMetadata } from 'node:sqlite';

export type { SQLInputValue, SQLOutputValue };
export type Row = Record<string, SQLOutputValue>;

/** Positional values for `?`, optionally preceded by an object with named parameters. */
type Bindings = SQLInputValue[] | [named: Record<string, SQLInputValue>, ...values: SQLInputValue[]];

export interface Statement<Result = Row> {
  /** Returns the first row, or undefined if there is none. */
  get(...values: Bindings): Result | undefined;
  all(...values: Bindings): Result[];
  iterate(...values: Bindings): Iterable<Result>;
  run(...values: Bindings): { readonly changes: number | bigint; readonly lastInsertRowid: number | bigint };
  /** Describes the columns of the result. */
  columns(): StatementColumnMetadata[];
}

export interface StatementOptions {
  /** Return integers as BigInts, which is required for values above 2^53. Default: false. */
  readonly readBigInts?: boolean;
}

/**
 * The database handle passed to a transaction or read callback. The handle and its statements throw `TransactionEnded`
 * once the callback has finished.
 */
export interface Sql {
  /** With `returnArrays`, rows are arrays, so columns with the same name stay distinct. */
  prepare(text: string, options: StatementOptions & { readonly returnArrays: true }): Statement<SQLOutputValue[]>;
  /** Prepares one statement. Each string is compiled once, however often it is prepared. */
  prepare(text: string, options?: StatementOptions): Statement;
  /** Executes any number of statements without parameters. */
  exec(text: string): void;
}

export interface BoundStatement extends StatementOptions {
  readonly text: string;
  readonly values?: readonly SQLInputValue[];
}

export interface StatementResult {
  readonly columns: string[];
  readonly rows: SQLOutputValue[][];
  /** The number of rows inserted, updated or deleted. It is 0 for other statements, such as DDL. */
  readonly changes: number | bigint;
  /** After a write, the rowid of the last row that this transaction has inserted, or 0 if there is none. */
  readonly lastInsertRowid: number | bigint;
}
