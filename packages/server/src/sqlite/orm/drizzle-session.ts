/** Drizzle's driver classes. Results and errors match those of Drizzle's better-sqlite3 driver. */
import {
  entityKind,
  fillPlaceholders,
  type Logger,
  type Query,
  type RelationalSchemaConfig,
  type SQLWrapper,
} from 'drizzle-orm';
import type { ExtractTablesWithRelations } from 'drizzle-orm/relations';
import type {
  PreparedQueryConfig,
  SelectedFieldsOrdered,
  SQLiteAsyncDialect,
  SQLiteExecuteMethod,
} from 'drizzle-orm/sqlite-core';
import * as sqliteCore from 'drizzle-orm/sqlite-core';
import * as drizzleUtils from 'drizzle-orm/utils';
import type { SQLInputValue, StatementResult } from '../index.ts';
import { requireOrm } from '../sql/requirements.ts';
import type { Attempt, RawQuery } from './drizzle-attempt.ts';
import { narrowInteger, toRowArrays, toRowObjects } from './executor.ts';

// The check precedes the classes, because other versions lack their base classes. The adapter takes such names from
// namespaces: a missing named import would fail before any code runs.
requireOrm({ name: 'drizzle-orm', feature: 'The Drizzle adapter', versions: ['0.44', '0.45'] });

/** The result of a write without `returning`. */
export interface RunResult {
  readonly changes: number;
  /** Meaningful only after a statement that inserted a row. */
  readonly lastInsertRowid: number | bigint;
  // The other fields are for code that was written for libsql or D1. They are not enumerable.
  readonly rowsAffected: number;
  readonly rows: Record<string, unknown>[];
  readonly results: Record<string, unknown>[];
  readonly meta: { readonly changes: number; readonly last_row_id: number | bigint };
  readonly success: true;
}

export type Schema = Record<string, unknown>;

/** Settings shared by all sessions of one Drizzle instance. */
export interface Settings<Tables extends Schema> {
  readonly dialect: SQLiteAsyncDialect;
  readonly schema: RelationalSchemaConfig<ExtractTablesWithRelations<Tables>> | undefined;
  readonly logger: Logger | undefined;
}

type NullableJoins = Record<string, boolean> | undefined;
export type SendQuery = <Value>(
  text: string,
  values: SQLInputValue[],
  map: (result: StatementResult) => Value,
) => Promise<Value>;
const RAW_METHODS = ['run', 'all', 'get', 'values'] as const;
type RawMethod = (typeof RAW_METHODS)[number];
type ResultMapper = (rows: unknown[][]) => unknown;

/** Every Drizzle driver uses this function, but Drizzle's type declarations omit it. */
const { mapResultRow } = drizzleUtils as unknown as {
  mapResultRow: (fields: SelectedFieldsOrdered, row: unknown[], joins: NullableJoins) => unknown;
};

export type RunTransaction<Tables extends Schema> = <Result>(
  run: (tx: DrizzleTransaction<Tables>) => Promise<Result>,
) => Promise<Result>;

export class Session<Tables extends Schema> extends sqliteCore.SQLiteSession<
  'async',
  RunResult,
  Tables,
  ExtractTablesWithRelations<Tables>
> {
  static override readonly [entityKind]: string = 'PolderSession';
  readonly transaction: RunTransaction<Tables>;
  readonly #sendQuery: SendQuery;

  constructor(send: SendQuery, transaction: RunTransaction<Tables>, { dialect, logger }: Settings<Tables>) {
    super(dialect);
    this.transaction = transaction;
    this.#sendQuery = (text, values, map) => {
      logger?.logQuery(text, values);
      return send(text, values.map(toSqlValue), map);
    };
  }

  prepareQuery(
    query: Query,
    fields: SelectedFieldsOrdered | undefined,
    method: SQLiteExecuteMethod,
    _isResponseInArrayMode: boolean,
    mapper?: ResultMapper,
  ): PreparedQuery {
    return new PreparedQuery(this.#sendQuery, query, method, fields, mapper);
  }

  // Drizzle calls the four `extractRaw…` methods for raw SQL in a batch.
  extractRawRunValueFromBatchResult(result: StatementResult): RunResult {
    return toRunResult(result);
  }

  extractRawAllValueFromBatchResult(result: StatementResult): unknown {
    return toRowObjects(result);
  }

  extractRawGetValueFromBatchResult(result: StatementResult): unknown {
    return toRowObjects(result)[0];
  }

  extractRawValuesValueFromBatchResult(result: StatementResult): unknown {
    return toRowArrays(result);
  }
}

/** The Drizzle instance that the function of a transaction receives. */
export class DrizzleTransaction<Tables extends Schema = Record<string, never>> extends sqliteCore.SQLiteTransaction<
  'async',
  RunResult,
  Tables,
  ExtractTablesWithRelations<Tables>
> {
  static override readonly [entityKind]: string = 'PolderTransaction';

  constructor(attempt: Attempt, settings: Settings<Tables>) {
    const session: Session<Tables> = new Session(
      attempt.query.bind(attempt),
      (nested) => attempt.nest(() => nested(this)),
      settings,
    );
    super('async', settings.dialect, session, settings.schema);
    interceptRawQueries(this, (query) => attempt.rawQuery(query));
  }
}

/** Passes each query of `run`, `all`, `get` and `values` through `intercept`. These run only when they are awaited. */
export function interceptRawQueries(
  orm: Record<RawMethod, (query: SQLWrapper | string) => unknown>,
  intercept: (query: RawQuery) => unknown,
): void {
  for (const method of RAW_METHODS) {
    const create = orm[method].bind(orm);
    orm[method] = (query) => intercept(create(query) as RawQuery);
  }
}

class PreparedQuery extends sqliteCore.SQLitePreparedQuery<PreparedQueryConfig & { type: 'async' }> {
  static override readonly [entityKind]: string = 'PolderPreparedQuery';
  /** Set by Drizzle's select builder after it has prepared the query. */
  declare joinsNotNullableMap: NullableJoins;
  readonly #sendQuery: SendQuery;
  readonly #fields: SelectedFieldsOrdered | undefined;
  /** Builds the result of a relational query. */
  readonly #mapper: ResultMapper | undefined;

  constructor(
    sendQuery: SendQuery,
    query: Query,
    method: SQLiteExecuteMethod,
    fields: SelectedFieldsOrdered | undefined,
    mapper: ResultMapper | undefined,
  ) {
    super('async', method, query);
    this.#sendQuery = sendQuery;
    this.#fields = fields;
    this.#mapper = mapper;
  }

  run(placeholders?: Record<string, unknown>): Promise<RunResult> {
    return this.#run(placeholders, (result) => this.mapRunResult(result));
  }

  all(placeholders?: Record<string, unknown>): Promise<unknown> {
    return this.#run(placeholders, (result) => this.mapAllResult(result));
  }

  get(placeholders?: Record<string, unknown>): Promise<unknown> {
    return this.#run(placeholders, (result) => this.mapGetResult(result));
  }

  values(placeholders?: Record<string, unknown>): Promise<unknown> {
    return this.#run(placeholders, (result) => toRowArrays(result));
  }

  override mapRunResult(result: StatementResult): RunResult {
    return toRunResult(result);
  }

  override mapAllResult(result: StatementResult): unknown {
    const fields = this.#fields;
    if (this.#mapper !== undefined) return this.#mapper(toRowArrays(result));
    if (fields === undefined) return toRowObjects(result);
    return toRowArrays(result).map((row) => mapResultRow(fields, row, this.joinsNotNullableMap));
  }

  override mapGetResult(result: StatementResult): unknown {
    if (result.rows.length === 0) return undefined;
    const mapped = this.mapAllResult({ ...result, rows: result.rows.slice(0, 1) });
    // The mapper of `findFirst` already returns a single row.
    return this.#mapper === undefined ? (mapped as unknown[])[0] : mapped;
  }

  #run<Value>(
    placeholders: Record<string, unknown> | undefined,
    map: (result: StatementResult) => Value,
  ): Promise<Value> {
    const values = fillPlaceholders(this.query.params, placeholders ?? {}) as SQLInputValue[];
    return this.#sendQuery(this.query.sql, values, map);
  }
}

/** Binds booleans and dates as numbers, as libsql does. An invalid date is left for SQLite to reject. */
export function toSqlValue(value: unknown): SQLInputValue {
  const isNumeric = typeof value === 'boolean' || (value instanceof Date && !Number.isNaN(value.getTime()));
  return isNumeric ? BigInt(Number(value)) : (value as SQLInputValue);
}

function toRunResult(statementResult: StatementResult): RunResult {
  const { changes, lastInsertRowid } = statementResult;
  const rows = { value: toRowObjects(statementResult) };
  const result = { changes: Number(changes), lastInsertRowid: narrowInteger(lastInsertRowid) };
  return Object.defineProperties(result, {
    rowsAffected: { value: result.changes },
    rows,
    results: rows,
    meta: { value: { changes: result.changes, last_row_id: result.lastInsertRowid } },
    success: { value: true },
  }) as RunResult;
}
