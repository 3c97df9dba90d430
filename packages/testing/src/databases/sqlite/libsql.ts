/**
 * The native addon of the package libsql 0.4 and 0.5, for local databases. `@libsql/client` uses it for `file:` URLs.
 */
import { NotSimulated } from '../../node/not-simulated.ts';
import type { ThreadPool } from '../../node/thread-pool.ts';
import { Connection, OPEN, type Opener, type Statement, storable, type Value } from './connection.ts';
import { codeNameOf } from './result-codes.ts';

interface Database {
  readonly connection: Connection;
  hasSafeIntegers: boolean;
}

interface Prepared extends Database {
  readonly statement: Statement;
  isRaw: boolean;
}

type Bindings = readonly unknown[] | Readonly<Record<string, unknown>>;

interface Rows {
  readonly prepared: Prepared;
}

const UNSUPPORTED = [
  ...['databaseOpenWithSync', 'databaseOpenWithRpcSync', 'databaseSyncSync', 'databaseSyncAsync'],
  ...['databaseSyncUntilSync', 'databaseSyncUntilAsync', 'databaseMaxWriteReplicationIndex', 'databaseAuthorizer'],
  ...['databaseLoadExtension', 'databaseInterrupt', 'statementInterrupt'],
];

export function libsqlOf(opener: Opener, pool: ThreadPool): object {
  const later = (name: keyof typeof SYNCHRONOUS) =>
    function (this: unknown, ...args: unknown[]): Promise<unknown> {
      return pool.run(() => Reflect.apply(SYNCHRONOUS[name], this, args));
    };
  return {
    ...Object.fromEntries(UNSUPPORTED.map((name) => [name, () => reject(`\`${name}\``)])),
    ...SYNCHRONOUS,
    databaseOpen: (path: string, _token: string, _cipher: string, key = '', timeoutMs = 0): Database => {
      if (/^(?:libsql|https?):\/\//.test(path)) reject('A remote database');
      if (key !== '') reject('Encryption');
      return { connection: open(opener, path, timeoutMs), hasSafeIntegers: false };
    },
    databaseExecAsync: later('databaseExecSync'),
    databasePrepareAsync: later('databasePrepareSync'),
    statementRowsAsync: later('statementRowsSync'),
  };
}

const SYNCHRONOUS = {
  databaseInTransaction: ({ connection }: Database): boolean => connection.inTransaction,
  databaseClose(this: Database): void {
    if (this.connection.db !== 0) this.connection.close();
  },
  databaseExecSync(this: Database, sql: string): void {
    openConnectionOf(this).exec(sql);
  },
  databasePrepareSync(this: Database, sql: string): Prepared {
    const { statement } = openConnectionOf(this).prepare(sql);
    if (statement === null) throw errorOf(0, 'not an error');
    return { ...this, statement, isRaw: false };
  },
  databaseDefaultSafeIntegers(this: Database, isOn: boolean): void {
    this.hasSafeIntegers = isOn;
  },
  statementSafeIntegers(this: Prepared, isOn: boolean): void {
    this.hasSafeIntegers = isOn;
  },
  statementRaw(this: Prepared, isOn: boolean): void {
    if (statementOf(this).names.length === 0)
      throw new Error('The raw() method is only for statements that return data');
    this.isRaw = isOn;
  },
  statementIsReader(this: Prepared): boolean {
    return statementOf(this).names.length > 0;
  },
  statementColumns(this: Prepared): object[] {
    return statementOf(this).columns;
  },
  statementRun(this: Prepared, bindings: Bindings): object {
    const before = openConnectionOf(this).totalChanges;
    const isUnfinished = bound(this, bindings).rows(1).length > 0;
    const { changes, lastInsertRowid } = this.connection.lastWrite;
    const hasChanged = !isUnfinished && this.connection.totalChanges !== before;
    return { changes: hasChanged ? Number(changes) : 0, duration: 0, lastInsertRowid: Number(lastInsertRowid) };
  },
  statementGet(this: Prepared, bindings: Bindings): object | undefined {
    const [values] = bound(this, bindings).first();
    const row = values && rowOf(this, values, (bytes) => Buffer.from(bytes.buffer));
    return row === undefined || this.isRaw ? row : { ...row, _metadata: { duration: 0 } };
  },
  statementRowsSync(this: Prepared, bindings: Bindings): Rows {
    bound(this, bindings);
    return { prepared: this };
  },
  /** Fills `batch` from its beginning. */
  rowsNext(this: Rows, batch: unknown[]): void {
    const { prepared } = this;
    const rows = statementOf(prepared).nextRows(batch.length);
    for (const [i, values] of rows.entries()) {
      batch[i] = rowOf(prepared, values, (bytes) => (prepared.isRaw ? Buffer.from(bytes.buffer) : bytes.buffer));
    }
  },
};

function open(opener: Opener, path: string, timeoutMs: number): Connection {
  const flags = OPEN.readWrite | OPEN.create | OPEN.uri;
  try {
    const connection = new Connection(opener, { errorOf, syncsWalLess: false }, path, flags, timeoutMs);
    connection.set('foreignKeys', true);
    return connection;
  } catch (error) {
    const { rawCode } = Object(error);
    if (rawCode === undefined) throw error;
    const message = `ConnectionFailed("Unable to open connection to local database ${path}: ${rawCode}")`;
    throw Object.assign(new Error(message), { code: '' });
  }
}

function openConnectionOf({ connection }: Database): Connection {
  if (connection.db === 0) throw new TypeError('The database connection is not open');
  return connection;
}

/** The real addon keeps the connection of a statement open. */
function statementOf({ connection, statement }: Prepared): Statement {
  return connection.db === 0 ? reject('A statement of a closed database') : statement;
}

/** Parameters that have no value are NULL, and values that have no parameter are ignored. */
function bound(prepared: Prepared, bindings: Bindings): Statement {
  const statement = statementOf(prepared);
  statement.reset();
  for (const [at, name] of statement.parameters.entries()) {
    const value = storable(Reflect.get(bindings, Array.isArray(bindings) ? at : (name?.slice(1) ?? '')) ?? null);
    if (value === undefined) throw new TypeError('SQLite3 can only bind numbers, strings, bigints, buffers, and null');
    statement.bind(at, value);
  }
  return statement;
}

function rowOf(prepared: Prepared, values: readonly Value[], blobOf: (bytes: Uint8Array) => unknown): object {
  const row = values.map((value) => {
    if (value instanceof Uint8Array) return blobOf(value);
    return typeof value === 'bigint' && !prepared.hasSafeIntegers ? Number(value) : value;
  });
  return prepared.isRaw ? row : Object.fromEntries(prepared.statement.names.map((name, i) => [name, row[i]]));
}

function errorOf(rawCode: number, message: string): Error {
  return Object.assign(new Error(message), { libsqlError: true, code: codeNameOf(rawCode), rawCode });
}

function reject(what: string): never {
  throw new NotSimulated(`${what} of libsql`, 'the simulated SQLite does not have it');
}
