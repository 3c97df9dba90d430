/**
 * A replacement for the native addon of the libsql package (0.4 and 0.5). It supports only local databases.
 * `@libsql/client` uses the addon for `file:` URLs.
 */
import { NotSimulated } from '../../node/not-simulated.ts';
import type { ThreadPool } from '../../node/thread-pool.ts';
import { Connection, OPEN, type Opener, type Statement } from './connection.ts';
import { getCodeName } from './result-codes.ts';
import { toSqlValue, type Value } from './values.ts';

interface Database {
  readonly connection: Connection;
  hasSafeIntegers: boolean;
}

interface PreparedStatement extends Database {
  readonly statement: Statement;
  isRaw: boolean;
}

type Bindings = readonly unknown[] | Readonly<Record<string, unknown>>;

interface Rows {
  readonly prepared: PreparedStatement;
}

const UNSUPPORTED_FUNCTIONS = [
  ...['databaseOpenWithSync', 'databaseOpenWithRpcSync', 'databaseSyncSync', 'databaseSyncAsync'],
  ...['databaseSyncUntilSync', 'databaseSyncUntilAsync', 'databaseMaxWriteReplicationIndex', 'databaseAuthorizer'],
  ...['databaseLoadExtension', 'databaseInterrupt', 'statementInterrupt'],
];

export function createLibsqlAddon(opener: Opener, pool: ThreadPool): object {
  const toAsync = (name: keyof typeof SYNC_FUNCTIONS) =>
    function (this: unknown, ...args: unknown[]): Promise<unknown> {
      return pool.run(() => Reflect.apply(SYNC_FUNCTIONS[name], this, args));
    };
  return {
    ...Object.fromEntries(UNSUPPORTED_FUNCTIONS.map((name) => [name, () => throwNotSimulated(`\`${name}\``)])),
    ...SYNC_FUNCTIONS,
    databaseOpen: (path: string, _token: string, _cipher: string, encryptionKey = '', timeoutMs = 0): Database => {
      if (/^(?:libsql|https?):\/\//.test(path)) throwNotSimulated('A remote database');
      if (encryptionKey !== '') throwNotSimulated('Encryption');
      return { connection: open(opener, path, timeoutMs), hasSafeIntegers: false };
    },
    databaseExecAsync: toAsync('databaseExecSync'),
    databasePrepareAsync: toAsync('databasePrepareSync'),
    statementRowsAsync: toAsync('statementRowsSync'),
  };
}

const SYNC_FUNCTIONS = {
  databaseInTransaction: ({ connection }: Database): boolean => connection.inTransaction,
  databaseClose(this: Database): void {
    if (this.connection.db !== 0) this.connection.close();
  },
  databaseExecSync(this: Database, sql: string): void {
    getOpenConnection(this).exec(sql);
  },
  databasePrepareSync(this: Database, sql: string): PreparedStatement {
    const { statement } = getOpenConnection(this).prepare(sql);
    if (statement === null) throw createError(0, 'not an error');
    return { ...this, statement, isRaw: false };
  },
  databaseDefaultSafeIntegers(this: Database, isOn: boolean): void {
    this.hasSafeIntegers = isOn;
  },
  statementSafeIntegers(this: PreparedStatement, isOn: boolean): void {
    this.hasSafeIntegers = isOn;
  },
  statementRaw(this: PreparedStatement, isOn: boolean): void {
    if (getStatement(this).columnNames.length === 0)
      throw new Error('The raw() method is only for statements that return data');
    this.isRaw = isOn;
  },
  statementIsReader(this: PreparedStatement): boolean {
    return getStatement(this).columnNames.length > 0;
  },
  statementColumns(this: PreparedStatement): object[] {
    return getStatement(this).columns;
  },
  statementRun(this: PreparedStatement, bindings: Bindings): object {
    const changesBefore = getOpenConnection(this).totalChanges;
    const hasPendingRows = bindParameters(this, bindings).readRows(1).length > 0;
    const { changes, lastInsertRowid } = this.connection.lastWrite;
    const hasChanged = !hasPendingRows && this.connection.totalChanges !== changesBefore;
    return { changes: hasChanged ? Number(changes) : 0, duration: 0, lastInsertRowid: Number(lastInsertRowid) };
  },
  statementGet(this: PreparedStatement, bindings: Bindings): object | undefined {
    const [values] = bindParameters(this, bindings).readFirstRow();
    const row = values && toRow(this, values, (bytes) => Buffer.from(bytes.buffer));
    return row === undefined || this.isRaw ? row : { ...row, _metadata: { duration: 0 } };
  },
  statementRowsSync(this: PreparedStatement, bindings: Bindings): Rows {
    bindParameters(this, bindings);
    return { prepared: this };
  },
  /** Fills `batch` with the next rows, starting at index 0. */
  rowsNext(this: Rows, batch: unknown[]): void {
    const { prepared } = this;
    const rows = getStatement(prepared).nextRows(batch.length);
    for (const [i, values] of rows.entries()) {
      batch[i] = toRow(prepared, values, (bytes) => (prepared.isRaw ? Buffer.from(bytes.buffer) : bytes.buffer));
    }
  },
};

function open(opener: Opener, path: string, timeoutMs: number): Connection {
  const flags = OPEN.readWrite | OPEN.create | OPEN.uri;
  try {
    const connection = new Connection(opener, { createError, usesNormalSyncInWal: false }, path, flags, timeoutMs);
    connection.setFlag('foreignKeys', true);
    return connection;
  } catch (error) {
    const { rawCode } = Object(error);
    if (rawCode === undefined) throw error;
    const message = `ConnectionFailed("Unable to open connection to local database ${path}: ${rawCode}")`;
    throw Object.assign(new Error(message), { code: '' });
  }
}

function getOpenConnection({ connection }: Database): Connection {
  if (connection.db === 0) throw new TypeError('The database connection is not open');
  return connection;
}

/**
 * Returns the compiled statement. Throws `NotSimulated` if the database is closed, whereas the real addon would keep
 * the connection open for the statement.
 */
function getStatement({ connection, statement }: PreparedStatement): Statement {
  return connection.db === 0 ? throwNotSimulated('A statement of a closed database') : statement;
}

/** Binds parameters. Missing values become NULL, and extra values are ignored. */
function bindParameters(prepared: PreparedStatement, bindings: Bindings): Statement {
  const statement = getStatement(prepared);
  statement.reset();
  for (const [index, name] of statement.parameters.entries()) {
    const value = toSqlValue(Reflect.get(bindings, Array.isArray(bindings) ? index : (name?.slice(1) ?? '')) ?? null);
    if (value === undefined) throw new TypeError('SQLite3 can only bind numbers, strings, bigints, buffers, and null');
    statement.bind(index, value);
  }
  return statement;
}

function toRow(
  prepared: PreparedStatement,
  values: readonly Value[],
  convertBlob: (bytes: Uint8Array) => unknown,
): object {
  const row = values.map((value) => {
    if (value instanceof Uint8Array) return convertBlob(value);
    return typeof value === 'bigint' && !prepared.hasSafeIntegers ? Number(value) : value;
  });
  return prepared.isRaw ? row : Object.fromEntries(prepared.statement.columnNames.map((name, i) => [name, row[i]]));
}

function createError(rawCode: number, message: string): Error {
  return Object.assign(new Error(message), { libsqlError: true, code: getCodeName(rawCode), rawCode });
}

function throwNotSimulated(feature: string): never {
  throw new NotSimulated(`${feature} of libsql`, 'the simulated SQLite does not have it');
}
