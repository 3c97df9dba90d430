/** Kysely's dialect classes on top of an `Executor`. Results and errors match those of Kysely's own SQLite dialect. */
import { PolderError } from '@polder/core';
import {
  type AbortableOperationOptions,
  type CompiledQuery,
  type DatabaseConnection,
  type DatabaseIntrospector,
  type Dialect,
  type DialectAdapter,
  type Driver,
  type Kysely,
  type QueryCompiler,
  type QueryResult,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
} from 'kysely';
import { OperationError } from '../../base/errors.ts';
import type { SQLInputValue } from '../index.ts';
import { quoteName } from '../sql/database.ts';
import { beginNested, commitNested, type Executor, rollBackNested, toRowObjects } from './executor.ts';

/** The dialect inside a named transaction or a migration. It maps Kysely's transactions to savepoints. */
export class NestedDialect implements Dialect {
  protected readonly connection: Connection;

  constructor(execute: Executor, readBigInts: boolean) {
    this.connection = new Connection(execute, readBigInts);
  }

  createDriver(): Driver {
    return new NestedDriver(this.connection);
  }

  createAdapter(): DialectAdapter {
    return new SqliteAdapter();
  }

  createQueryCompiler(): QueryCompiler {
    return new SqliteQueryCompiler();
  }

  createIntrospector(orm: Kysely<unknown>): DatabaseIntrospector {
    return new SqliteIntrospector(orm);
  }
}

/** The dialect inside `orm.transaction().execute()`, where Polder begins and ends the transaction. */
export class CallbackDialect extends NestedDialect {
  override createDriver(): Driver {
    return new CallbackDriver(this.connection);
  }
}

/** The dialect outside transactions. Statements are independent of each other, so many can be in flight. */
export class ClusterDialect extends NestedDialect {
  override createDriver(): Driver {
    return new ClusterDriver(this.connection);
  }

  override createAdapter(): DialectAdapter {
    return new ClusterAdapter();
  }
}

class ClusterAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): boolean {
    return true;
  }

  /**
   * Rejects Kysely's own migrator, which would run on every member, statement by statement, and with foreign keys
   * enabled.
   */
  override acquireMigrationLock(): Promise<void> {
    const remedy = "Use migrate(orm, { provider }) from '@polder/server/sqlite/kysely'.";
    return Promise.reject(new PolderError('MigrationRefused', `Kysely's Migrator is not safe in a cluster. ${remedy}`));
  }
}

class NestedDriver implements Driver {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  init(): Promise<void> {
    return Promise.resolve();
  }

  acquireConnection(): Promise<DatabaseConnection> {
    return Promise.resolve(this.#connection);
  }

  beginTransaction(): Promise<void> {
    return beginNested(this.#connection.execute);
  }

  commitTransaction(): Promise<void> {
    return commitNested(this.#connection.execute);
  }

  rollbackTransaction(): Promise<void> {
    return rollBackNested(this.#connection.execute);
  }

  async savepoint(_connection: DatabaseConnection, name: string): Promise<void> {
    await this.#connection.execute(`savepoint ${quoteName(name)}`, []);
  }

  async rollbackToSavepoint(_connection: DatabaseConnection, name: string): Promise<void> {
    await this.#connection.execute(`rollback to ${quoteName(name)}`, []);
  }

  async releaseSavepoint(_connection: DatabaseConnection, name: string): Promise<void> {
    await this.#connection.execute(`release ${quoteName(name)}`, []);
  }

  releaseConnection(): Promise<void> {
    return Promise.resolve();
  }

  /** Does nothing: the application owns the member and closes it. */
  destroy(): Promise<void> {
    return Promise.resolve();
  }
}

class ClusterDriver extends NestedDriver {
  override beginTransaction(): Promise<void> {
    const problem = 'A transaction cannot begin with startTransaction() or inside connection(). Nothing was changed';
    const message = `${problem}. Use orm.transaction().execute(callback).`;
    return Promise.reject(new OperationError('InteractiveTransaction', 'notApplied', message));
  }
}

class CallbackDriver extends NestedDriver {
  override beginTransaction(): Promise<void> {
    return Promise.resolve();
  }

  override commitTransaction(): Promise<void> {
    return Promise.resolve();
  }

  override rollbackTransaction(): Promise<void> {
    return Promise.resolve();
  }
}

class Connection implements DatabaseConnection {
  readonly execute: Executor;
  readonly #readBigInts: boolean;

  constructor(execute: Executor, readBigInts: boolean) {
    this.execute = execute;
    this.#readBigInts = readBigInts;
  }

  executeQuery<Row>(query: CompiledQuery, options?: AbortableOperationOptions): Promise<QueryResult<Row>> {
    return this.#run(query, options);
  }

  /** Reads all rows first, because no statement stays open across calls. */
  async *streamQuery<Row>(
    query: CompiledQuery,
    _chunkSize: number,
    options?: AbortableOperationOptions,
  ): AsyncIterableIterator<QueryResult<Row>> {
    yield await this.#run<Row>(query, options);
  }

  async #run<Row>({ sql, parameters }: CompiledQuery, options?: AbortableOperationOptions): Promise<QueryResult<Row>> {
    const result = await this.execute(sql, parameters as SQLInputValue[], options?.signal);
    if (result.columns.length > 0) return { rows: toRowObjects(result, this.#readBigInts) as Row[] };
    const numAffectedRows = BigInt(result.changes);
    // Omit `insertId` if no row was inserted, as with `insert or ignore` or an upsert that updates.
    const insertId = BigInt(result.lastInsertRowid);
    return { rows: [], numAffectedRows, ...(numAffectedRows > 0n && insertId !== 0n && { insertId }) };
  }
}
