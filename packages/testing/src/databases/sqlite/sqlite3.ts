/**
 * A replacement for the native addon of the sqlite3 package. As in the real addon, calls are queued per database and
 * per statement, and run on the thread pool. Calls can therefore wait for a lock, and can be reordered unless the
 * program uses `serialize`.
 */
import { AsyncResource } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import { NotSimulated } from '../../node/not-simulated.ts';
import type { ThreadPool } from '../../node/thread-pool.ts';
import type { Host } from '../../runtime/host.ts';
import { type Statement as Compiled, Connection, OPEN, type Opener } from './connection.ts';
import { getCodeName, PRIMARY_CODES } from './result-codes.ts';
import type { Value } from './values.ts';

type Callback = (this: unknown, error: unknown, ...results: unknown[]) => void;
/** Parameter values, keyed by one-based position or by name. */
type SqlParameters = readonly (readonly [key: number | string, value: Value | undefined])[];

interface Environment {
  readonly opener: Opener;
  readonly pool: ThreadPool;
  readonly host: Host;
}

interface Call {
  readonly begin: () => void;
  readonly callback: Callback | undefined;
  readonly isExclusive?: boolean;
}

const [BUSY, MISUSE, RANGE] = [5, 21, 25];
const DEFAULT_BUSY_TIMEOUT_MS = 1_000;
/** The delays of SQLite's own busy handler. The last one repeats. */
const BUSY_DELAYS_MS = [1, 2, 5, 10, 15, 20, 25, 25, 25, 50, 50, 100];
const OPEN_FLAGS = {
  ...{ OPEN_READONLY: OPEN.readOnly, OPEN_READWRITE: OPEN.readWrite, OPEN_CREATE: OPEN.create, OPEN_URI: OPEN.uri },
  ...{ OPEN_FULLMUTEX: 0x1_0000, OPEN_SHAREDCACHE: 0x2_0000, OPEN_PRIVATECACHE: 0x4_0000 },
};

export function createSqlite3Addon(opener: Opener, pool: ThreadPool, host: Host): object {
  const { engine } = opener().vfs;
  return {
    ...OPEN_FLAGS,
    ...PRIMARY_CODES,
    VERSION: engine.readString(engine.call('libversion')),
    VERSION_NUMBER: engine.call('libversion_number'),
    SOURCE_ID: engine.readString(engine.call('sourceid')),
    // The sqlite3 package adds methods to these classes, so each process needs separate subclasses.
    Database: class Database extends DatabaseBase {
      constructor(filename: unknown, ...rest: unknown[]) {
        super({ opener, pool, host }, filename, rest);
      }
    },
    Statement: class Statement extends StatementBase {},
    Backup: function Backup(): never {
      return throwNotSimulated('`backup`');
    },
  };
}

/** Each database's scheduler. The `WeakMap` hides the scheduler from the program. */
const schedulers = new WeakMap<object, Scheduler>();

/** Schedules the calls on one connection. An exclusive call never overlaps with another call. */
class Scheduler {
  connection: Connection | null = null;
  isSerialized = false;
  isClosed = false;
  readonly #environment: Environment;
  readonly #owner: object;
  readonly #queue: Call[] = [];
  #isLocked = false;
  #inFlightCount = 0;

  constructor(environment: Environment, owner: object) {
    this.#environment = environment;
    this.#owner = owner;
  }

  schedule({ begin, callback, isExclusive = false }: Call): void {
    if (this.isClosed) return reportOutcome(this.#owner, callback, createError(MISUSE, 'Database is closed'));
    const mustWait = (this.#isLocked || isExclusive || this.isSerialized) && this.#inFlightCount > 0;
    if (this.connection === null || mustWait) {
      this.#queue.push({ begin: AsyncResource.bind(begin), callback, isExclusive: isExclusive || this.isSerialized });
    } else {
      this.#isLocked = isExclusive;
      begin();
    }
  }

  processQueue(): void {
    if (this.isClosed) return failAll(this.#owner, this.#queue, 'Database handle is closed');
    while (this.connection !== null && (!this.#isLocked || this.#inFlightCount === 0)) {
      const [call] = this.#queue;
      if (call === undefined || (call.isExclusive && this.#inFlightCount > 0)) return;
      this.#queue.shift();
      this.#isLocked = call.isExclusive === true;
      call.begin();
      if (this.#isLocked && this.#inFlightCount > 0) return;
    }
  }

  /** Runs `work` on the thread pool, and retries it for as long as SQLite would wait for a lock. */
  submit<T>(work: (connection: Connection) => T, complete: (error: Error | null, result: T) => void): void {
    const { pool, host } = this.#environment;
    const attempt = (retries: number, waitedMs: number): void => {
      const connection = this.connection as Connection;
      const { wouldWaitMs, ...outcome } = connection.withoutWaiting(() => work(connection));
      const delayMs = Math.min(BUSY_DELAYS_MS[retries] ?? 100, wouldWaitMs - waitedMs);
      if (Object(outcome.error).errno === BUSY && delayMs > 0) {
        host.setTimer(1_000 * delayMs, AsyncResource.bind(attempt.bind(null, retries + 1, waitedMs + delayMs)));
        return;
      }
      if (outcome.error !== null && !('errno' in outcome.error)) throw outcome.error;
      complete(outcome.error, outcome.result as T);
      this.processQueue();
    };
    this.#inFlightCount++;
    pool.submit(() => attempt(0, 0));
  }

  /** Marks a call as finished. Every `complete` callback passed to `submit` must invoke this method. */
  finishCall(): void {
    this.#inFlightCount--;
  }
}

class DatabaseBase {
  readonly filename: string;
  readonly mode: number;
  readonly #scheduler: Scheduler;

  constructor(environment: Environment, filename: unknown, rest: readonly unknown[]) {
    if (typeof filename !== 'string') throw new TypeError('String expected');
    const [mode] = rest;
    const callback = getTrailingCallback(rest);
    const scheduler = new Scheduler(environment, this);
    this.filename = filename;
    this.mode = typeof mode === 'number' ? mode : OPEN.readWrite | OPEN.create | OPEN_FLAGS.OPEN_FULLMUTEX;
    this.#scheduler = scheduler;
    schedulers.set(this, scheduler);
    environment.pool.submit(() => {
      try {
        scheduler.connection = open(environment.opener, filename, this.mode);
      } catch (error) {
        if (!('errno' in Object(error))) throw error;
        return reportOutcome(this, callback, error);
      }
      callback?.call(this, null);
      emit(this, 'open');
      scheduler.processQueue();
    });
  }

  get open(): boolean {
    return this.#scheduler.connection !== null;
  }

  close(callback?: Callback): this {
    const close = (connection: Connection): void => {
      if (connection.hasStatements)
        throw createError(BUSY, 'unable to close due to unfinalized statements or unfinished backups');
      connection.close();
      Object.assign(this.#scheduler, { connection: null, isClosed: true });
    };
    return this.#runExclusively(close, callback, () => emit(this, 'close'));
  }

  exec(sql: unknown, callback?: Callback): this {
    if (typeof sql !== 'string') throw new TypeError('Argument 0 must be a string');
    // Tracks progress, so that a retry after SQLITE_BUSY skips the statements that have already run.
    const progress = { offset: 0 };
    return this.#runExclusively((connection) => connection.exec(sql, undefined, progress), callback);
  }

  wait(callback?: Callback): this {
    this.#scheduler.schedule({ begin: () => callback?.call(this, null), callback, isExclusive: true });
    return this;
  }

  serialize(body?: () => void): this {
    return this.#withSerialization(true, body);
  }

  parallelize(body?: () => void): this {
    return this.#withSerialization(false, body);
  }

  configure(option: string, value: unknown): this {
    if (option !== 'busyTimeout') return value === false ? this : throwNotSimulated(`\`configure('${option}')\``);
    if (typeof value !== 'number') throw new TypeError('Value must be an integer');
    const begin = (): void => void Object.assign(this.#scheduler.connection as Connection, { busyTimeoutMs: value });
    this.#scheduler.schedule({ begin, callback: undefined });
    return this;
  }

  loadExtension(): never {
    return throwNotSimulated('`loadExtension`');
  }

  interrupt(): never {
    return throwNotSimulated('`interrupt`');
  }

  #withSerialization(isSerialized: boolean, body?: () => void): this {
    const scheduler = this.#scheduler;
    const wasSerialized = scheduler.isSerialized;
    scheduler.isSerialized = isSerialized;
    body?.call(this);
    if (body !== undefined) scheduler.isSerialized = wasSerialized;
    scheduler.processQueue();
    return this;
  }

  #runExclusively(
    work: (connection: Connection) => void,
    callback: Callback | undefined,
    onSuccess?: () => void,
  ): this {
    const scheduler = this.#scheduler;
    const complete = (error: Error | null): void => {
      scheduler.finishCall();
      reportOutcome(this, callback, error);
      if (error === null) onSuccess?.();
    };
    scheduler.schedule({ begin: () => scheduler.submit(work, complete), callback, isExclusive: true });
    return this;
  }
}

class StatementBase {
  readonly sql: string;
  readonly #scheduler: Scheduler;
  readonly #database: object;
  readonly #queue: Call[] = [];
  #compiled: Compiled | null = null;
  #state: 'preparing' | 'idle' | 'busy' | 'failed' | 'finalized' = 'preparing';
  #isPastLastRow = false;

  constructor(database: object, sql: unknown, callback?: Callback) {
    const scheduler = schedulers.get(database);
    if (scheduler === undefined) throw new TypeError('Database object expected');
    if (typeof sql !== 'string') throw new TypeError('SQL query expected');
    this.sql = sql;
    this.#scheduler = scheduler;
    this.#database = database;
    const complete = (error: Error | null, compiled: Compiled | null): void => {
      this.#compiled = compiled ?? null;
      reportOutcome(this, callback, error);
      this.#finishCall(error === null ? 'idle' : 'failed');
    };
    scheduler.schedule({
      begin: () => scheduler.submit((connection) => connection.prepare(sql).statement, complete),
      callback,
    });
  }

  bind(...args: unknown[]): this {
    return this.#enqueueCall(
      args,
      () => {},
      (callback) => callback.call(this, null),
    );
  }

  reset(callback?: Callback): this {
    return this.#enqueueCall(
      [callback].filter(Boolean),
      (compiled) => this.#reset(compiled),
      (done) => done.call(this, null),
    );
  }

  run(...args: unknown[]): this {
    const work = (compiled: Compiled, connection: Connection) => {
      this.#reset(compiled);
      this.#isPastLastRow = compiled.next() === undefined;
      return connection.lastWrite;
    };
    return this.#enqueueCall(args, work, (callback, { changes, lastInsertRowid }) => {
      callback.call(Object.assign(this, { lastID: Number(lastInsertRowid), changes: Number(changes) }), null);
    });
  }

  /** As in the real addon, the statement keeps its lock until it is reset or finalized. */
  get(...args: unknown[]): this {
    const work = (compiled: Compiled): object[] => {
      const rows = this.#isPastLastRow ? [] : toRowObjects(compiled, compiled.nextRows(1));
      this.#isPastLastRow = rows.length === 0;
      return rows;
    };
    return this.#enqueueCall(args, work, (callback, rows) => callback.call(this, null, ...rows));
  }

  all(...args: unknown[]): this {
    return this.#enqueueCall(
      args,
      (compiled) => this.#readAllRows(compiled),
      (callback, rows) => callback.call(this, null, rows),
    );
  }

  each(...args: unknown[]): this {
    const onComplete = typeof args.at(-2) === 'function' ? getTrailingCallback(args) : undefined;
    const deliver = (callback: Callback, rows: readonly object[]): void => {
      for (const row of rows) callback.call(this, null, row);
      onComplete?.call(this, null, rows.length);
    };
    return this.#enqueueCall(
      onComplete === undefined ? args : args.slice(0, -1),
      (compiled) => this.#readAllRows(compiled),
      deliver,
    );
  }

  finalize(callback?: Callback): object {
    const begin = (): void => {
      if (this.#compiled !== null) this.#scheduler.connection?.finalize(this.#compiled);
      this.#state = 'finalized';
      callback?.call(this, undefined);
    };
    this.#queue.push({ begin, callback });
    this.#processQueue();
    return this.#database;
  }

  #readAllRows(compiled: Compiled): object[] {
    this.#reset(compiled);
    const rows = toRowObjects(compiled, compiled.readRows());
    this.#isPastLastRow = true;
    return rows;
  }

  #reset(compiled: Compiled): void {
    compiled.reset();
    this.#isPastLastRow = false;
  }

  /** `args` holds the SQL parameters, optionally followed by a callback. */
  #enqueueCall<T>(
    args: readonly unknown[],
    work: (compiled: Compiled, connection: Connection) => T,
    deliver: (callback: Callback, result: T) => void,
  ): this {
    const callback = getTrailingCallback(args);
    const parameters = parseParameters(callback === undefined ? args : args.slice(0, -1));
    const bindAndWork = (connection: Connection): T => {
      if (this.#compiled === null) throw createError(MISUSE, 'not an error');
      if (parameters.length > 0) this.#reset(this.#compiled);
      if (parameters.length > 0) bindAll(this.#compiled, parameters);
      return work(this.#compiled, connection);
    };
    const begin = (): void => {
      this.#state = 'busy';
      this.#scheduler.submit(bindAndWork, (error, result) => {
        if (error !== null) reportOutcome(this, callback, error);
        else if (callback !== undefined) deliver(callback, result);
        this.#finishCall('idle');
      });
    };
    this.#queue.push({ begin: AsyncResource.bind(begin), callback });
    this.#processQueue();
    return this;
  }

  #finishCall(state: 'idle' | 'failed'): void {
    this.#state = state;
    this.#scheduler.finishCall();
    this.#processQueue();
  }

  #processQueue(): void {
    while (this.#state === 'idle' && this.#queue.length > 0) this.#queue.shift()?.begin();
    if (this.#state === 'finalized') failAll(this, this.#queue, 'Statement is already finalized');
    // The constructor's callback has already received the error.
    if (this.#state === 'failed') this.#queue.length = 0;
  }
}

function open(opener: Opener, filename: string, mode: number): Connection {
  if ((mode & OPEN_FLAGS.OPEN_SHAREDCACHE) !== 0) throwNotSimulated('`OPEN_SHAREDCACHE`');
  const path = (mode & OPEN.uri) === 0 ? filename.replace(/^file:/, './file:') : filename;
  const connection = new Connection(
    opener,
    { createError, usesNormalSyncInWal: false },
    path,
    mode,
    DEFAULT_BUSY_TIMEOUT_MS,
  );
  connection.setFlag('foreignKeys', false);
  connection.setFlag('quotedInQueries', true);
  connection.setFlag('quotedInSchemas', true);
  return connection;
}

function parseParameters(args: readonly unknown[]): SqlParameters {
  const [first] = args;
  const isScalar =
    Object(first) !== first || first instanceof RegExp || first instanceof Date || Buffer.isBuffer(first);
  if (Array.isArray(first)) return first.map((value, i) => [i + 1, toSqlValue(value)]);
  if (isScalar) return args.map((value, i) => [i + 1, toSqlValue(value)]);
  return Object.entries(first as object).map(([key, value]) => [
    /^\d+$/.test(key) ? Number(key) : key,
    toSqlValue(value),
  ]);
}

/**
 * Converts a parameter to an SQL value. Like the addon, it skips unsupported types such as `undefined` and `bigint`.
 */
function toSqlValue(value: unknown): Value | undefined {
  if (typeof value === 'number') return value === (value | 0) ? BigInt(value) : value;
  if (typeof value === 'boolean') return BigInt(value);
  if (typeof value === 'string' || value === null) return value;
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  if (value instanceof Date) return Number(value);
  if (value instanceof RegExp) return String(value);
  return Object(value) === value ? '[object Object]' : undefined;
}

function bindAll(compiled: Compiled, parameters: SqlParameters): void {
  const names = compiled.parameters;
  compiled.clearBindings();
  for (const [key, value] of parameters) {
    if (value === undefined) continue;
    const index = typeof key === 'number' ? key - 1 : names.indexOf(key);
    if (index < 0 || index >= names.length) throw createError(RANGE, 'column index out of range');
    compiled.bind(index, value);
  }
}

function toRowObjects({ columnNames }: Compiled, rows: readonly Value[][]): object[] {
  const toJsValue = (value: Value | undefined): unknown => {
    if (value instanceof Uint8Array) return Buffer.from(value.buffer);
    return typeof value === 'bigint' ? Number(value) : value;
  };
  return rows.map((row) => Object.fromEntries(columnNames.map((name, i) => [name, toJsValue(row[i])])));
}

function getTrailingCallback(args: readonly unknown[]): Callback | undefined {
  const last = args.at(-1);
  return typeof last === 'function' ? (last as Callback) : undefined;
}

/** Passes the outcome to the callback. If there is no callback, an error is emitted as an event. */
function reportOutcome(owner: object, callback: Callback | undefined, error: unknown): void {
  if (callback !== undefined) callback.call(owner, error);
  else if (error !== null) emit(owner, 'error', error);
}

function failAll(owner: object, queue: Call[], message: string): void {
  const calls = queue.splice(0);
  const error = calls.length === 0 ? null : createError(MISUSE, message);
  for (const { callback } of calls) callback?.call(owner, error);
  if (calls.every(({ callback }) => callback === undefined)) reportOutcome(owner, undefined, error);
}

/** Emits an event. The cast is safe because the package copies the methods of `EventEmitter` to the addon's classes. */
function emit(owner: object, event: string, ...args: unknown[]): void {
  (owner as EventEmitter).emit(event, ...args);
}

function createError(extendedCode: number, message: string): Error {
  const errno = extendedCode & 0xff;
  const code = getCodeName(errno);
  return Object.assign(new Error(`${code}: ${message}`), { errno, code });
}

function throwNotSimulated(feature: string): never {
  throw new NotSimulated(`${feature} of sqlite3`, 'the simulated SQLite does not have it');
}
