/** @packageDocumentation Drizzle ORM on a replicated SQLite database. Needs the package `drizzle-orm`. */
import { createHash } from 'node:crypto';
import { PolderError } from '@polder/core';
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
import { ANYTHING, checkArgument, fields, MILLISECONDS, oneOf, WELL_FORMED_STRING } from '../../base/arguments.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { MigrateOptions, ReplicatedSqlite, SQLInputValue, Transaction, TransactionOptions } from '../index.ts';
import { type JournalEntry, readJournal, readMigrations } from '../migrations/folder.ts';
import { RUN_TRANSACTION } from '../replicated-sqlite.ts';
import { quoteName } from '../sql/database.ts';
import { requireColumnSupport } from '../sql/requirements.ts';
import {
  DrizzleTransaction,
  type RunResult,
  type RunTransaction,
  type Schema,
  Session,
  type Settings,
} from './drizzle-session.ts';
import { clusterExecutor, DATABASE_VALIDATOR, type Executor } from './executor.ts';
import { readMigrationTable } from './migration-table.ts';
import { type QueryWatcher, toTransactionFunction } from './transaction.ts';

export type { DrizzleTransaction, RunResult };

export interface DrizzleOptions<Tables extends Schema = Record<string, never>>
  extends Omit<DrizzleConfig<Tables>, 'cache'> {
  /** Timeout for each statement, batch and transaction. Default: the same as for `db.execute`. */
  readonly timeoutMs?: number;
}

export interface DrizzleMigrateOptions extends MigrateOptions {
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
  timeoutMs: MILLISECONDS,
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
      db[RUN_TRANSACTION](toTransactionFunction(connectWith(settings), run), callOptions);
    super(
      'async',
      settings.dialect,
      new Session(clusterExecutor(db, callOptions), transaction, settings),
      settings.schema,
    );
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
      return { text, values: values as SQLInputValue[], readBigInts: true };
    });
    const results = await this.$client.batch(statements, this.#callOptions);
    return prepared.map((query, index) => query.mapResult(results[index], true)) as BatchResponse<Items>;
  }

  /**
   * Defines a transaction like `db.transaction`, but `run` receives a Drizzle instance, and may await only the queries
   * of that instance.
   */
  namedTransaction<Args extends unknown[], Result>(
    name: string,
    run: (tx: DrizzleTransaction<Tables>, ...args: Args) => Result,
    options: TransactionOptions = {},
  ): Transaction<Args, Awaited<Result>> {
    return this.$client.transaction(name, toTransactionFunction(connectWith(this.#settings), run), options);
  }
}

/**
 * Returns a Drizzle database in which each `select` is a linearizable read, and each write is a separate transaction.
 * The callback of `transaction` may await only its own queries, and may run more than once.
 */
export function drizzle<Tables extends Schema = Record<string, never>>(
  db: ReplicatedSqlite,
  options: DrizzleOptions<Tables> = {},
): ReplicatedDrizzle<Tables> {
  checkArgument(DATABASE_VALIDATOR, db, 'db');
  checkArgument(OPTIONS_VALIDATOR, options, 'options');
  requireColumnSupport('The Drizzle adapter');
  return new ReplicatedDrizzle(db, options);
}

/**
 * Runs the pending migrations in a drizzle-kit folder. This function uses `db.migrate`, so all members may call it
 * concurrently. It also maintains Drizzle's migrations table, so you can switch between Drizzle's migrator and this
 * one.
 */
export async function migrate<Tables extends Schema>(
  { $client: db }: ReplicatedDrizzle<Tables>,
  { migrationsFolder, migrationsTable = '__drizzle_migrations', ...options }: DrizzleMigrateOptions,
): Promise<void> {
  checkArgument(DATABASE_VALIDATOR, db, 'orm.$client', 'migrate(drizzle(db), { migrationsFolder })');
  checkArgument(WELL_FORMED_STRING, migrationsTable, 'options.migrationsTable');
  const migrations = await readMigrations(migrationsFolder);
  const journal = await readJournal(migrationsFolder);
  if (journal === null || !journal.every(({ when }) => Number.isSafeInteger(when))) {
    throw new PolderError(
      'InvalidMigrationFolder',
      `The folder ${String(migrationsFolder)} has no meta/_journal.json with a time for each migration. Use db.migrateFolder for other layouts.`,
    );
  }
  const times = await readMigrationTable(db, migrationsTable, 'created_at', options);
  const baseline = options.baseline ?? findLastApplied(journal, Math.max(...times.map(Number)));
  const table = quoteName(migrationsTable);
  const selfRecordingMigrations = migrations.map(({ name, sql }, index) => {
    const hash = createHash('sha256').update(sql).digest('hex');
    // Prepend `recordSql`. If it were appended, a comment at the end of the migration file could swallow it.
    const recordSql = `create table if not exists ${table} (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric); insert into ${table} (hash, created_at) values ('${hash}', ${journal[index]?.when});`;
    return { name, sql: `${recordSql} ${sql}` };
  });
  await db.migrate(selfRecordingMigrations, { ...options, ...(baseline !== undefined && { baseline }) });
}

/**
 * Returns the tag of the last applied migration, given the newest timestamp in Drizzle's table. That migration is the
 * journal entry with this timestamp. All entries after it are pending, even those with earlier timestamps (as after a
 * branch merge). If no entry has this timestamp, the migrations were squashed, and the last entry with an earlier
 * timestamp is used.
 */
function findLastApplied(journal: readonly JournalEntry[], newestMs: number): string | undefined {
  const exactMatch = journal.findLast(({ when }) => when === newestMs);
  return (exactMatch ?? journal.findLast(({ when = 0 }) => when <= newestMs))?.tag;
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

function connectWith<Tables extends Schema>(
  settings: Settings<Tables>,
): (execute: Executor, watch: QueryWatcher) => DrizzleTransaction<Tables> {
  return (execute, watch) => new DrizzleTransaction(execute, settings, watch);
}
