/** @packageDocumentation Drizzle ORM on a replicated SQLite database. Needs the package `drizzle-orm`. */
import {
  DefaultLogger,
  type DrizzleConfig,
  type ExtractTablesWithRelations,
  entityKind,
  fillPlaceholders,
  type Query,
} from 'drizzle-orm';
import type { BatchItem, BatchResponse } from 'drizzle-orm/batch';
import * as drizzleRelations from 'drizzle-orm/relations';
import * as sqliteCore from 'drizzle-orm/sqlite-core';
import {
  ANYTHING,
  checkArgument,
  DURATION,
  FUNCTION,
  fields,
  MILLISECONDS,
  oneOf,
  WELL_FORMED_STRING,
} from '../../base/arguments.ts';
import { withTimeoutMs } from '../../base/duration.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { MigrateOptions, ReplicatedSqlite, Sql, Transaction, TransactionOptions } from '../index.ts';
import { DRIZZLE_TABLE, loadFolder } from '../migrations/folder-plan.ts';
import { type FolderList, LOAD_LIST, type OrmList } from '../migrations/lists.ts';
import { FILES, RUN_TRANSACTION } from '../replicated-sqlite.ts';
import { assertOutsideTransaction } from '../write/nesting.ts';
import { Attempt } from './drizzle-attempt.ts';
import {
  DrizzleTransaction,
  interceptRawQueries,
  type RunResult,
  type RunTransaction,
  type Schema,
  type SendQuery,
  Session,
  type Settings,
  toSqlValue,
} from './drizzle-session.ts';
import { clusterExecutor, DATABASE_VALIDATOR } from './executor.ts';

export type { DrizzleTransaction, RunResult };

export interface DrizzleOptions<Tables extends Schema = Record<string, never>>
  extends Omit<DrizzleConfig<Tables>, 'cache'> {
  /** Timeout for each statement, batch and transaction. Default: the same as for `db.execute`. */
  readonly timeoutMs?: number;
  /** The same limit as `timeoutMs`, in milliseconds or as a duration such as `'5s'`. */
  readonly timeout?: number | string;
}

export interface DrizzleMigrateOptions extends MigrateOptions, Pick<FolderList, 'files'> {
  /** The folder that `drizzle-kit generate` writes. */
  readonly migrationsFolder: string | URL;
  /** Default: `__drizzle_migrations`. */
  readonly migrationsTable?: string;
}

/** The part of a batch item that Drizzle's type declarations leave out. */
interface Preparable {
  _prepare(): { getQuery(): Query; mapResult(result: unknown, isFromBatch: true): unknown };
}

const OPTIONS_VALIDATOR = fields<DrizzleOptions>({
  schema: ANYTHING,
  logger: ANYTHING,
  casing: oneOf('snake_case', 'camelCase'),
  timeout: DURATION,
  timeoutMs: MILLISECONDS,
});

type DrizzleList = Omit<DrizzleMigrateOptions, keyof MigrateOptions>;

const LIST_VALIDATOR = fields<DrizzleList>({
  migrationsFolder: ANYTHING,
  migrationsTable: WELL_FORMED_STRING,
  files: FILES,
});

/** A Drizzle database whose writes are replicated. Created by `drizzle`. */
export class ReplicatedDrizzle<Tables extends Schema = Record<string, never>> extends sqliteCore.BaseSQLiteDatabase<
  'async',
  RunResult,
  Tables
> {
  static override readonly [entityKind]: string = 'PolderDatabase';
  readonly $client: ReplicatedSqlite;
  readonly #settings: Settings<Tables>;
  readonly #callOptions: Pick<CallOptions, 'timeoutMs'>;

  constructor(db: ReplicatedSqlite, options: DrizzleOptions<Tables>) {
    const settings = toSettings(options);
    const callOptions = options.timeoutMs === undefined ? {} : { timeoutMs: options.timeoutMs };
    const transaction: RunTransaction<Tables> = async (run) =>
      db[RUN_TRANSACTION](withAttempts(settings, run), callOptions);
    const execute = clusterExecutor(db, callOptions);
    const send: SendQuery = (text, values, map) => execute(text, values).then(map);
    super('async', settings.dialect, new Session(send, transaction, settings), settings.schema);
    // Without an `await`, such a query would otherwise be dropped, and the rest of the transaction would commit.
    interceptRawQueries(this, (query) => {
      assertOutsideTransaction();
      return query;
    });
    this.$client = db;
    this.#settings = settings;
    this.#callOptions = callOptions;
  }

  /** Runs the queries as one transaction, and returns their results. */
  async batch<Item extends BatchItem<'sqlite'>, Items extends Readonly<[Item, ...Item[]]>>(
    queries: Items,
  ): Promise<BatchResponse<Items>> {
    const prepared = queries.map((query) => (query as unknown as Preparable)._prepare());
    const statements = prepared.map((query) => {
      const { sql: text, params } = query.getQuery();
      const values = fillPlaceholders(params, {});
      this.#settings.logger?.logQuery(text, values);
      return { text, values: values.map(toSqlValue), readBigInts: true };
    });
    const results = await this.$client.batch(statements, this.#callOptions);
    return prepared.map((query, index) => query.mapResult(results[index], true)) as BatchResponse<Items>;
  }

  /**
   * Defines a transaction like `db.transaction`, but `run` receives a Drizzle instance, and may await only the queries
   * of that instance. It must return a promise or a query.
   */
  namedTransaction<Args extends unknown[], Result>(
    name: string,
    run: (tx: DrizzleTransaction<Tables>, ...args: Args) => PromiseLike<Result>,
    options: TransactionOptions = {},
  ): Transaction<Args, Awaited<Result>> {
    return this.$client.transaction(name, withAttempts(this.#settings, run), options);
  }

  /**
   * Returns a drizzle-kit folder as one of the lists of `db.migrate`.
   *
   * @param options The folder, its `files`, and the name of Drizzle's migrations table.
   */
  migrations(options: DrizzleList): OrmList {
    return toList(options);
  }
}

/**
 * Returns a Drizzle database in which each `select` is a linearizable read, and each write is a separate transaction.
 * The callback of `transaction` may await only its own queries, and may run more than once.
 *
 * @param db The result of `replicatedSqlite`.
 * @param options Drizzle's own settings, such as `schema` and `logger` but not `cache`, and a timeout.
 */
export function drizzle<Tables extends Schema = Record<string, never>>(
  db: ReplicatedSqlite,
  options: DrizzleOptions<Tables> = {},
): ReplicatedDrizzle<Tables> {
  checkArgument(DATABASE_VALIDATOR, db, 'db');
  checkArgument(OPTIONS_VALIDATOR, options, 'options');
  options = withTimeoutMs(options);
  return new ReplicatedDrizzle(db, options);
}

/**
 * Runs the pending migrations in a drizzle-kit folder. This function uses `db.migrate`, so all members may call it
 * concurrently. It also maintains Drizzle's migrations table, so you can switch between Drizzle's migrator and this
 * one.
 *
 * @param orm The result of `drizzle(db)`.
 * @param options The folder, the name of Drizzle's migrations table, and the options of `db.migrate`.
 */
export async function migrate<Tables extends Schema>(
  { $client: db }: ReplicatedDrizzle<Tables>,
  { migrationsFolder, migrationsTable = DRIZZLE_TABLE, files = {}, ...options }: DrizzleMigrateOptions,
): Promise<void> {
  checkArgument(DATABASE_VALIDATOR, db, 'orm.$client', 'migrate(drizzle(db), { migrationsFolder })');
  await db.migrate(toList({ migrationsFolder, migrationsTable, files }), options);
}

function toList(options: DrizzleList): OrmList {
  checkArgument(LIST_VALIDATOR, options, 'options');
  const { migrationsFolder: folder, migrationsTable = DRIZZLE_TABLE, files = {} } = options;
  return { [LOAD_LIST]: () => loadFolder({ folder, files }, migrationsTable) };
}

function toSettings<Tables extends Schema>({ schema, casing, logger }: DrizzleOptions<Tables>): Settings<Tables> {
  const { createTableRelationsHelpers, extractTablesRelationalConfig } = drizzleRelations;
  const relational =
    schema && extractTablesRelationalConfig<ExtractTablesWithRelations<Tables>>(schema, createTableRelationsHelpers);
  return {
    dialect: new sqliteCore.SQLiteAsyncDialect(casing && { casing }),
    schema: relational && { fullSchema: schema, schema: relational.tables, tableNamesMap: relational.tableNamesMap },
    logger: logger === true ? new DefaultLogger() : logger || undefined,
  };
}

function withAttempts<Tables extends Schema, Args extends unknown[], Result>(
  settings: Settings<Tables>,
  run: (tx: DrizzleTransaction<Tables>, ...args: Args) => PromiseLike<Result>,
): (sql: Sql, ...args: Args) => Promise<Result> {
  checkArgument(FUNCTION, run, 'run');
  // Only an `async` function keeps its transaction's scope after an `await`.
  return async (sql, ...args) => {
    const attempt = new Attempt(sql);
    return await attempt.run(() => run(new DrizzleTransaction(attempt, settings), ...args));
  };
}
