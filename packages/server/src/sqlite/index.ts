/** @packageDocumentation An embedded, replicated SQLite database that survives the loss of machines. */

export type { MigrateOptions, Migration, MigrationProgress } from './migrations/migration.ts';
export {
  ReplicatedSqlite,
  replicatedSqlite,
  type SqliteOptions,
  type SqliteReadOptions,
  type Transaction,
  type TransactionOptions,
} from './replicated-sqlite.ts';
export { type RestoreSqliteOptions, restoreSqlite } from './restore.ts';
export type {
  BoundStatement,
  Row,
  SQLInputValue,
  SQLOutputValue,
  Sql,
  Statement,
  StatementOptions,
  StatementResult,
} from './sql/types.ts';
