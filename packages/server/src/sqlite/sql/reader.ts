/**
 * Runs read-only queries in this process, against the replicated pages that the member has written to its database
 * file.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { Connection, ConnectionScope, ITERATOR_PROTOTYPE } from './connection.ts';
import { openDatabase } from './database.ts';
import type { Sql } from './types.ts';

export class Reader {
  readonly #connection: Connection;
  readonly #schemaVersionQuery: StatementSync;
  #knownSchemaVersion: unknown = null;
  #mayHaveNewSchema = false;

  constructor(path: string) {
    const database = openDatabase(path, { readOnly: true });
    try {
      this.#schemaVersionQuery = database.prepare('pragma schema_version');
    } catch (error) {
      database.close();
      throw error;
    }
    this.#connection = new Connection(database, 'read');
  }

  get database(): DatabaseSync {
    return this.#connection.database;
  }

  /** Must be called when page 1, which holds the schema version, has changed. */
  onHeaderChanged(): void {
    this.#mayHaveNewSchema = true;
  }

  read<Result>(query: (sql: Sql) => Result): Result {
    if (this.#mayHaveNewSchema) this.#refreshSchema();
    const scope = new ConnectionScope(this.#connection);
    try {
      const result = query(scope.sql);
      // Buffer an iterator's rows, because the caller iterates after the read has ended.
      return ITERATOR_PROTOTYPE.isPrototypeOf(result as object)
        ? ([...(result as Iterable<unknown>)].values() as Result)
        : result;
    } finally {
      scope.end();
    }
  }

  #refreshSchema(): void {
    const version = this.#schemaVersionQuery.get()?.['schema_version'];
    if (version !== this.#knownSchemaVersion) {
      this.#connection.clearCache();
      // SQLite notices a new schema only when it runs a statement, not when it compiles one.
      this.database.exec('select 1 from sqlite_schema limit 1');
    }
    this.#knownSchemaVersion = version;
    this.#mayHaveNewSchema = false;
  }

  close(): void {
    this.database.close();
  }
}
