/** Kysely's dialect classes on top of an `Executor`. Results and errors match those of Kysely's own SQLite dialect. */
import { PolderError } from '@polder/core/internal';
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
import { type Executor, toRowObjects } from './executor.ts';
import type { OpenSavepoint, Savepoints } from './savepoints.ts';

/** The dialect inside `orm.transaction().execute()`, where Polder begins and ends the transaction. */
export class CallbackDialect implements Dialect {
  protected readonly connect: () => Connection;

  constructor(execute: Executor, readBigInts: boolean) {
    this.connect = () => new Connection(execute, readBigInts);
  }

  createDriver(): Driver {
    return new CallbackDriver(this.connect);
  }

  createAdapter(): DialectAdapter {
    return new ConcurrentAdapter();
  }

  createQueryCompiler(): QueryCompiler {
    return new SqliteQueryCompiler();
  }

  createIntrospector(orm: Kysely<unknown>): DatabaseIntrospector {
    return new SqliteIntrospector(orm);
  }
}

/** The dialect inside a named transaction or a migration. It maps Kysely's transactions to savepoints. */
export class NestedDialect extends CallbackDialect {
  readonly #savepoints: Savepoints;

  constructor(savepoints: Savepoints, readBigInts: boolean) {
    super(savepoints.execute, readBigInts);
    this.#savepoints = savepoints;
  }

  override createDriver(): Driver {
    return new NestedDriver(this.connect, this.#savepoints);
  }
}

/** The dialect outside transactions. Statements are independent of each other, so many can be in flight. */
export class ClusterDialect extends CallbackDialect {
  override createDriver(): Driver {
    return new ClusterDriver(this.connect);
  }

  override createAdapter(): DialectAdapter {
    return new ClusterAdapter();
  }
}

/** Turns off the connection lock of Kysely 0.29. `Savepoints` isolates transactions instead, under every version. */
class ConcurrentAdapter extends SqliteAdapter {
  override get supportsMultipleConnections(): boolean {
    return true;
  }
}

class ClusterAdapter extends ConcurrentAdapter {
  /**
   * Rejects Kysely's own migrator, which would run on every member, statement by statement, and with foreign keys
   * enabled.
   */
  override acquireMigrationLock(): Promise<void> {
    const remedy = "Use migrate(orm, { provider }) from '@polder/server/sqlite/kysely'.";
    return Promise.reject(new PolderError('MigrationRefused', `Kysely's Migrator is not safe in a cluster. ${remedy}`));
  }
}

class CallbackDriver implements Driver {
  readonly #connect: () => Connection;

  constructor(connect: () => Connection) {
    this.#connect = connect;
  }

  init(): Promise<void> {
    return Promise.resolve();
  }

  acquireConnection(): Promise<DatabaseConnection> {
    return Promise.resolve(this.#connect());
  }

  beginTransaction(_connection: Connection): Promise<void> {
    return Promise.resolve();
  }

  async commitTransaction(connection: Connection): Promise<void> {
    await connection.takeSavepoint()?.commit();
  }

  async rollbackTransaction(connection: Connection): Promise<void> {
    await connection.takeSavepoint()?.rollBack();
  }

  async savepoint(connection: Connection, name: string): Promise<void> {
    await connection.execute(`savepoint ${quoteName(name)}`, []);
  }

  async rollbackToSavepoint(connection: Connection, name: string): Promise<void> {
    await connection.execute(`rollback to ${quoteName(name)}`, []);
  }

  async releaseSavepoint(connection: Connection, name: string): Promise<void> {
    await connection.execute(`release ${quoteName(name)}`, []);
  }

  releaseConnection(): Promise<void> {
    return Promise.resolve();
  }

  /** Does nothing: the application owns the member and closes it. */
  destroy(): Promise<void> {
    return Promise.resolve();
  }
}

class ClusterDriver extends CallbackDriver {
  override beginTransaction(): Promise<void> {
    const problem = 'A transaction cannot begin with startTransaction() or inside connection(). Nothing was changed';
    const message = `${problem}. Use orm.transaction().execute(callback).`;
    return Promise.reject(new OperationError('InteractiveTransaction', 'notApplied', message));
  }
}

class NestedDriver extends CallbackDriver {
  readonly #savepoints: Savepoints;

  constructor(connect: () => Connection, savepoints: Savepoints) {
    super(connect);
    this.#savepoints = savepoints;
  }

  override async beginTransaction(connection: Connection): Promise<void> {
    connection.savepoint = await this.#savepoints.begin();
  }
}

class Connection implements DatabaseConnection {
  /** The nested transaction that `startTransaction()` has begun on this connection. */
  savepoint: OpenSavepoint | null = null;
  readonly #execute: Executor;
  readonly #readBigInts: boolean;

  constructor(execute: Executor, readBigInts: boolean) {
    this.#execute = execute;
    this.#readBigInts = readBigInts;
  }

  readonly execute: Executor = (...statement) => (this.savepoint?.execute ?? this.#execute)(...statement);

  takeSavepoint(): OpenSavepoint | null {
    const { savepoint } = this;
    this.savepoint = null;
    return savepoint;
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
