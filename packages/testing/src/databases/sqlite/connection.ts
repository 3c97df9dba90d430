/** The SQLite connection and statements shared by all simulated drivers, such as better-sqlite3. */
import { posix } from 'node:path';
import type { Kernel } from '../../node/files/kernel.ts';
import type { Context } from '../../node/network/context.ts';
import { NotSimulated } from '../../node/not-simulated.ts';
import type { Host, ReportAction } from '../../runtime/host.ts';
import type { Engine } from './engine.ts';
import { readValue, type Value, writeValue } from './values.ts';
import { type Caller, type SqliteProcess, Vfs } from './vfs.ts';

const [OK, BUSY, LOCKED, ROW, DONE] = [0, 5, 6, 100, 101];
const MAX_REPORTED_ROWS = 5;
const MAX_REPORTED_CHARACTERS = 200;
export const OPEN = { readOnly: 0x1, readWrite: 0x2, create: 0x4, uri: 0x40 };
const SETTINGS = { foreignKeys: 1_002, defensive: 1_010, quotedInQueries: 1_013, quotedInSchemas: 1_014 };
/** Matches errors about features that exist in native SQLite builds but not in the WebAssembly build. */
const MISSING_FEATURE_ERROR = /^no such (?:module: (fts[34]|geopoly)|function: (soundex|geopoly_\w+))$/i;

/** The WebAssembly build supports only UTF-8, and lacks this pragma. */
const ENCODING_PRAGMA = /^\s*pragma\s+encoding[\s;]*$/i;

/** What differs between the drivers. */
export interface Driver {
  /** Creates the error that this driver throws for an extended result code. */
  readonly createError: (code: number, message: string) => Error;
  /** Whether `synchronous` defaults to NORMAL instead of FULL in WAL mode. */
  readonly usesNormalSyncInWal: boolean;
  /** Called when an execution of a statement ends, like SQLite's `SQLITE_TRACE_PROFILE`. */
  readonly onStatementEnd?: (statement: Statement) => void;
}

/** A user-defined SQL function. */
export interface FunctionDefinition {
  readonly name: string;
  /** The number of arguments, or -1 for any. */
  readonly arity: number;
  readonly deterministic: boolean;
  readonly directOnly: boolean;
}

export interface Aggregate {
  readonly start: () => unknown;
  readonly step: (accumulator: unknown, values: Value[]) => unknown;
  readonly inverse: Aggregate['step'] | null;
  readonly result: (accumulator: unknown) => Value;
}

export interface Column {
  readonly name: string;
  readonly column: string | null;
  readonly table: string | null;
  readonly database: string | null;
  readonly type: string | null;
}

/** Returns what is needed to open a connection: the VFS and the owning process. */
export type Opener = () => { readonly vfs: Vfs; readonly owner: SqliteProcess };

/**
 * One SQLite instance per incarnation of a member. The key is the member's network object, which all its processes
 * share.
 */
const vfsByNetwork = new WeakMap<object, Vfs>();

/** Creates an opener that loads SQLite lazily, on its first call. */
export function createOpener({ host, network, handles }: Context, kernel: Kernel): Opener {
  const owner = { host, kernel };
  let vfs: Vfs | undefined;
  return () => {
    if (vfs !== undefined) return { vfs, owner };
    vfs = vfsByNetwork.get(network) ?? new Vfs();
    vfsByNetwork.set(network, vfs);
    handles.add({ keepsAlive: () => false, closeResource: () => vfs?.releaseLocks(owner) });
    return { vfs, owner };
  };
}

export class Connection implements Caller {
  /** The process that opened this connection. */
  readonly owner: SqliteProcess;
  readonly engine: Engine;
  /** The address of the `sqlite3` handle; 0 after `close`. */
  db = 0;
  /** The busy timeout. It is tracked here because `withoutWaiting` disables SQLite's own. */
  busyTimeoutMs: number;
  readonly #vfs: Vfs;
  readonly #driver: Driver;
  readonly #name: string;
  /** The statements that `close` must finalize. */
  readonly #openStatements = new Set<Statement>();
  #path: string | null = null;
  #isWal = false;
  /** Whether `synchronous` has been lowered for WAL mode, or null if the program has set it explicitly. */
  #isSyncLowered: boolean | null = false;
  /** Reports the current statement as interrupted by a crash. `nextStep` describes what SQLite was about to do. */
  #reportInterrupted: ((nextStep: string) => void) | null = null;
  #ioStepCount = 0;
  #busyHandler = 0;
  #wouldHaveWaited = false;

  constructor(opener: Opener, driver: Driver, path: string, flags: number, timeoutMs: number) {
    ({ vfs: this.#vfs, owner: this.owner } = opener());
    const { engine } = this.#vfs;
    this.engine = engine;
    this.#driver = driver;
    this.busyTimeoutMs = timeoutMs;
    this.#name = posix.basename(path) || 'a temporary database';
    const code = engine.withCopy(path, (name) => this.#callSqlite('open_v2', name, engine.outPointer, flags, 0));
    this.db = engine.bytes.readInt32LE(engine.outPointer);
    if (code !== OK) {
      const error = this.#lastError();
      this.close();
      throw error;
    }
    this.#path = this.getPath('main');
    engine.call('busy_timeout', this.db, timeoutMs);
    // The WebAssembly build has a larger default page size than the native ones.
    this.#runUnreported('PRAGMA page_size = 4096');
  }

  get inTransaction(): boolean {
    return this.db !== 0 && this.engine.call('get_autocommit', this.db) === 0;
  }

  get hasStatements(): boolean {
    return this.#openStatements.size > 0;
  }

  /**
   * Runs `callback` without a busy timeout, so that a locked database causes an immediate error. `wouldWaitMs` is how
   * long SQLite would otherwise have waited.
   */
  withoutWaiting<T>(callback: () => T): {
    readonly result?: T;
    readonly error: Error | null;
    readonly wouldWaitMs: number;
  } {
    // SQLite does not call the handler if waiting would be a deadlock.
    this.#busyHandler ||= this.engine.createFunctionPointer('iii', () => {
      this.#wouldHaveWaited = true;
      return 0;
    });
    this.engine.call('busy_handler', this.db, this.#busyHandler, 0);
    this.#wouldHaveWaited = false;
    try {
      return { result: callback(), error: null, wouldWaitMs: 0 };
    } catch (error) {
      return { error: error as Error, wouldWaitMs: this.#wouldHaveWaited ? this.busyTimeoutMs : 0 };
    }
  }

  /** Returns the file of an attached database, or null. */
  getPath(schema: string): string | null {
    return (
      this.engine.readString(this.engine.withCopy(schema, (name) => this.engine.call('db_filename', this.db, name))) ||
      null
    );
  }

  setFlag(setting: keyof typeof SETTINGS, isOn: boolean): void {
    this.engine.call('_wasm_db_config_ip', this.db, SETTINGS[setting], Number(isOn), 0);
  }

  /** Compiles the first statement in `sql`. `statement` is null if `sql` contains only comments. */
  prepare(sql: string): { readonly statement: Statement | null; readonly rest: string } {
    return this.engine.withCopy(ENCODING_PRAGMA.test(sql) ? "SELECT 'UTF-8' AS encoding" : sql, (sqlPointer) => {
      const { statement, rest } = this.#compile(sqlPointer);
      return { statement, rest: this.engine.readString(rest) ?? '' };
    });
  }

  /**
   * Runs all statements in `sql`, starting at byte `progress.offset`. Advances the offset after each successful
   * statement.
   */
  exec(sql: string, beforeEach?: (statement: Statement) => void, progress = { offset: 0 }): void {
    this.engine.withCopy(sql, (sqlPointer) => {
      for (
        let next = this.#compile(sqlPointer + progress.offset);
        next.statement !== null;
        next = this.#compile(next.rest)
      ) {
        try {
          beforeEach?.(next.statement);
          next.statement.readRows();
          progress.offset = next.rest - sqlPointer;
        } finally {
          this.finalize(next.statement);
        }
      }
    });
  }

  #compile(sqlPointer: number): { readonly statement: Statement | null; readonly rest: number } {
    const { engine } = this;
    this.#applyWalSyncDefault();
    if (this.#callSqlite('prepare_v2', this.db, sqlPointer, -1, engine.outPointer, engine.outPointer + 8) !== OK) {
      const [error, data] = [this.#lastError(), engine.readString(sqlPointer)?.trim() ?? ''];
      this.owner.host.createCallSiteReporter()?.({ type: 'command', target: this.#name, data, error: error.message });
      throw error;
    }
    const [address = 0, rest = 0] = [0, 8].map((offset) => engine.bytes.readInt32LE(engine.outPointer + offset));
    if (address === 0) return { statement: null, rest };
    const statement = new Statement(this, address);
    this.#openStatements.add(statement);
    return { statement, rest };
  }

  /**
   * Steps a statement for at most `limit` rows, and reports it to the tracer. `onLimit` applies if rows remain.
   */
  run(statement: Statement, limit: number, onLimit: 'keepOpen' | 'reset' | 'resetIgnoringErrors'): Value[][] {
    const reportAction = this.owner.host.createCallSiteReporter();
    const commandAction =
      reportAction && ({ type: 'command', target: this.#name, data: statement.expandedSql.trim() } as const);
    const [outerReporter, stepsBefore] = [this.#reportInterrupted, this.#ioStepCount];
    const changesBefore = reportAction && this.totalChanges;
    const rows: Value[][] = [];
    this.#applyWalSyncDefault();
    this.#reportInterrupted = commandAction && ((nextStep) => reportAction({ ...commandAction, cutBefore: nextStep }));
    try {
      let code = ROW;
      while (code === ROW && rows.length < limit) {
        code = this.#callSqlite('step', statement.address);
        if (code === ROW) rows.push(statement.currentRow());
      }
      const staysOpen = code === ROW && onLimit === 'keepOpen';
      const error = staysOpen || this.#callSqlite('reset', statement.address) === OK ? null : this.#lastError();
      if (!staysOpen) this.#driver.onStatementEnd?.(statement);
      if (error !== null && (code !== ROW || onLimit === 'reset')) throw error;
      if (this.#ioStepCount > stepsBefore) this.beforeDiskOperation('return');
      if (commandAction !== null)
        reportAction?.({
          ...commandAction,
          ...this.#describeOutcome(statement, rows, changesBefore ?? 0),
          ...(error && { error: error.message }),
        });
      return rows;
    } catch (error) {
      this.reset(statement);
      if (commandAction !== null)
        reportAction?.({ ...commandAction, error: error instanceof Error ? error.message : String(error) });
      throw error;
    } finally {
      this.#reportInterrupted = outerReporter;
    }
  }

  reset(statement: Statement): void {
    const wasRunning = this.engine.call('stmt_busy', statement.address) !== 0;
    this.#callSqlite('reset', statement.address);
    if (wasRunning) this.#driver.onStatementEnd?.(statement);
  }

  finalize(statement: Statement): void {
    this.#openStatements.delete(statement);
    this.#callSqlite('finalize', statement.address);
  }

  finalizeAll(): void {
    for (const statement of this.#openStatements) this.finalize(statement);
  }

  isFinalized(statement: Statement): boolean {
    return !this.#openStatements.has(statement);
  }

  get totalChanges(): number {
    return this.engine.call('total_changes', this.db);
  }

  /** The number of rows that the last write changed, and the ID of the last inserted row. */
  get lastWrite(): { readonly changes: bigint; readonly lastInsertRowid: bigint } {
    const [changes, id] = ['changes64', 'last_insert_rowid'].map((name) => this.engine.call<bigint>(name, this.db));
    return { changes: changes ?? 0n, lastInsertRowid: id ?? 0n };
  }

  close(): void {
    this.finalizeAll();
    this.#callSqlite('close_v2', this.db);
    this.db = 0;
  }

  serialize(schema: string): Buffer {
    const { engine } = this;
    const address = engine.withCopy(schema, (name) =>
      this.#callSqlite('serialize', this.db, name, engine.outPointer, 0),
    );
    const length = Number(engine.bytes.readBigInt64LE(engine.outPointer));
    if (address === 0 && length !== 0) throw this.#lastError();
    const bytes = Buffer.from(engine.bytes.subarray(address, address + length));
    engine.call('free', address);
    return bytes;
  }

  deserialize(schema: string, bytes: Uint8Array, isReadOnly: boolean): void {
    const [address, length] = [this.engine.copyToMemory(bytes), BigInt(bytes.length)];
    // The flags are FREEONCLOSE, RESIZEABLE and optionally READONLY.
    const flags = 1 | 2 | (isReadOnly ? 4 : 0);
    const load = (name: number): number =>
      this.#callSqlite('deserialize', this.db, name, address, length, length, flags);
    if (this.engine.withCopy(schema, load) !== OK) throw this.#lastError();
  }

  /**
   * Starts a backup from a database of `source` into a database of this connection. `transfer` copies the given number
   * of pages.
   */
  startBackup(source: Connection, fromSchema: string, toSchema: string) {
    const { engine } = this;
    const backup = engine.withCopy(toSchema, (toName) =>
      engine.withCopy(fromSchema, (fromName) => this.#callSqlite('backup_init', this.db, toName, source.db, fromName)),
    );
    if (backup === 0) throw this.#lastError();
    return {
      transfer: (pages: number) => {
        const code = this.#callSqlite('backup_step', backup, pages);
        if (![OK, DONE, BUSY, LOCKED].includes(code)) {
          throw this.#driver.createError(code, engine.readString(engine.call('errstr', code)) ?? '');
        }
        const [totalPages, remainingPages] = ['pagecount', 'remaining'].map((suffix) =>
          engine.call(`backup_${suffix}`, backup),
        );
        return { totalPages, remainingPages, isDone: code === DONE };
      },
      close: (): void => {
        this.#callSqlite('backup_finish', backup);
        this.close();
      },
    };
  }

  // ── User-defined functions ──────────────────────────────────────────────────────────────────────────────────────

  defineFunction(definition: FunctionDefinition, compute: (values: Value[]) => Value): void {
    const call = this.#createCallback('viii', (context, values) =>
      writeValue(this.engine, 'result', [context], compute(values)),
    );
    this.#define('create_function_v2', definition, [call, 0, 0, 0]);
  }

  defineAggregate(definition: FunctionDefinition, { start, step, inverse, result }: Aggregate): void {
    const groups = new Map<number, { accumulator: unknown; isWindow: boolean }>();
    const getGroupKey = (context: number): number => this.engine.call('aggregate_context', context, 1);
    const getGroup = (context: number) => {
      const group = groups.get(getGroupKey(context)) ?? { accumulator: start(), isWindow: false };
      groups.set(getGroupKey(context), group);
      return group;
    };
    const createStepCallback = (next: Aggregate['step']): number =>
      this.#createCallback('viii', (context, values) => {
        const group = getGroup(context);
        group.accumulator = next(group.accumulator, values);
      });
    const xValue = this.#createCallback('vi', (context) => {
      const group = Object.assign(getGroup(context), { isWindow: true });
      writeValue(this.engine, 'result', [context], result(group.accumulator));
    });
    const xFinal = this.#createCallback('vi', (context) => {
      const group = this.#vfs.pendingException === null ? getGroup(context) : null;
      groups.delete(getGroupKey(context));
      if (group?.isWindow === false) writeValue(this.engine, 'result', [context], result(group.accumulator));
    });
    const windowCallbacks = inverse === null ? [0, 0] : [xValue, createStepCallback(inverse)];
    this.#define('create_window_function', definition, [createStepCallback(step), xFinal, ...windowCallbacks, 0]);
  }

  #define(
    apiFunction: string,
    { name, arity, deterministic, directOnly }: FunctionDefinition,
    pointers: readonly number[],
  ): void {
    const flags = 1 | (deterministic ? 0x800 : 0) | (directOnly ? 0x80000 : 0);
    const code = this.engine.withCopy(name, (namePointer) =>
      this.#callSqlite(apiFunction, this.db, namePointer, arity, flags, 0, ...pointers),
    );
    if (code !== OK) throw this.#lastError();
  }

  #createCallback(signature: string, handler: (context: number, values: Value[]) => void): number {
    const { engine } = this;
    return engine.createFunctionPointer(signature, (context: number, argc: number = 0, argv: number = 0) => {
      try {
        const addresses = Array.from({ length: argc }, (_, i) => engine.bytes.readInt32LE(argv + 4 * i));
        const values = addresses.map((address) => readValue(engine, 'value', [address]));
        handler(context, values);
      } catch (error) {
        this.#vfs.pendingException ??= { error };
        engine.call('result_error_code', context, 1);
      }
    });
  }

  // ── Called by the file system ───────────────────────────────────────────────────────────────────────────────────

  beforeDiskOperation(nextStep: string): void {
    this.#ioStepCount++;
    this.owner.host.step(() => this.#reportInterrupted?.(nextStep));
  }

  onHeaderAccess(path: string, isWal: boolean): void {
    if (this.#path === null || path === this.#path) this.#isWal = isWal;
  }

  onPragma(name: string, value: string | null): void {
    if (value === null) return;
    if (name === 'busy_timeout') this.busyTimeoutMs = Number(value) || 0;
    if (name === 'synchronous') this.#isSyncLowered = null;
    if (name === 'encoding' && /16/.test(value)) throw unsupportedFeatureError('UTF-16');
  }

  // ── Calls into SQLite ───────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Calls an SQLite function that may call back into the VFS or a user-defined function, and rethrows their exceptions.
   */
  #callSqlite(name: string, ...args: (number | bigint)[]): number {
    const [vfs, { kernel, host }] = [this.#vfs, this.owner];
    const [{ caller, pendingException: outerException }, { reportAction }] = [vfs, kernel];
    vfs.caller = this;
    vfs.pendingException = null;
    kernel.reportAction = createInternalReporter(host);
    try {
      const result = this.engine.call(name, ...args);
      const thrown = vfs.pendingException as Vfs['pendingException'];
      if (thrown !== null) throw thrown.error;
      return result;
    } finally {
      vfs.caller = caller;
      vfs.pendingException = outerException;
      kernel.reportAction = reportAction;
    }
  }

  /** Emulates the compile-time option SQLITE_DEFAULT_WAL_SYNCHRONOUS, which better-sqlite3 sets. */
  #applyWalSyncDefault(): void {
    const isWal = this.#isWal;
    if (!this.#driver.usesNormalSyncInWal || this.#isSyncLowered !== !isWal || this.inTransaction) return;
    const isSet = this.#runUnreported(`PRAGMA synchronous = ${isWal ? 'NORMAL' : 'FULL'}`);
    this.#isSyncLowered = isSet ? isWal : !isWal;
  }

  /** Runs a statement that is left out of failure reports. Returns whether it succeeded. */
  #runUnreported(sql: string): boolean {
    return this.engine.withCopy(sql, (sqlPointer) => this.#callSqlite('exec', this.db, sqlPointer, 0, 0, 0)) === OK;
  }

  #lastError(): Error {
    const message = this.engine.readString(this.engine.call('errmsg', this.db)) ?? '';
    const [, module, name = module] = MISSING_FEATURE_ERROR.exec(message) ?? [];
    if (name !== undefined) return unsupportedFeatureError(`\`${name}\``);
    return this.#driver.createError(this.engine.call('extended_errcode', this.db), message);
  }

  #describeOutcome(
    statement: Statement,
    rows: readonly Value[][],
    changesBefore: number,
  ): { readonly result?: string } {
    const { columnNames } = statement;
    if (columnNames.length === 0) {
      const changes = this.totalChanges === changesBefore ? 0n : this.lastWrite.changes;
      const isWrite = /^\s*(?:insert|update|delete|replace)\b/i.test(statement.sql);
      return isWrite ? { result: `${changes} ${changes === 1n ? 'change' : 'changes'}` } : {};
    }
    const formatValue = (value: Value): string =>
      value instanceof Uint8Array ? `[${value.length} bytes]` : String(value);
    const texts = rows
      .slice(0, MAX_REPORTED_ROWS)
      .map((row) => row.map((value, i) => `${columnNames[i]}: ${formatValue(value)}`).join(', '));
    const preview = texts.map((text) => `{${text}}`).join(' ');
    const isTruncated = rows.length > MAX_REPORTED_ROWS || preview.length > MAX_REPORTED_CHARACTERS;
    return {
      result: isTruncated
        ? `${preview.slice(0, MAX_REPORTED_CHARACTERS)}… (${rows.length} in all)`
        : preview || 'no row',
    };
  }
}

/** A compiled statement. It lives until it is finalized, or its connection closes. */
export class Statement {
  readonly address: number;
  readonly #connection: Connection;
  readonly #engine: Engine;

  constructor(connection: Connection, address: number) {
    this.address = address;
    this.#connection = connection;
    this.#engine = connection.engine;
  }

  get sql(): string {
    return this.#readText('sql') ?? '';
  }

  /** The SQL with its bound parameters substituted. */
  get expandedSql(): string {
    const address = this.#engine.call('expanded_sql', this.address);
    const text = this.#engine.readString(address);
    this.#engine.call('free', address);
    return text ?? this.sql;
  }

  get isReadOnly(): boolean {
    return this.#engine.call('stmt_readonly', this.address) !== 0;
  }

  /** The names of the parameters with their prefixes, or null for `?`. */
  get parameters(): (string | null)[] {
    return this.#collect('bind_parameter_count', (i) => this.#readText('bind_parameter_name', i + 1));
  }

  get columnNames(): string[] {
    return this.#collect('column_count', (i) => this.#readText('column_name', i) ?? '');
  }

  get columns(): Column[] {
    return this.columnNames.map((name, i) => ({
      name,
      column: this.#readText('column_origin_name', i),
      table: this.#readText('column_table_name', i),
      database: this.#readText('column_database_name', i),
      type: this.#readText('column_decltype', i),
    }));
  }

  /** Binds a value to the parameter at the zero-based `index`. */
  bind(index: number, value: Value): void {
    writeValue(this.#engine, 'bind', [this.address, index + 1], value);
  }

  clearBindings(): void {
    this.#engine.call('clear_bindings', this.address);
  }

  /** Returns at most `limit` rows, and resets the statement. */
  readRows(limit = Number.POSITIVE_INFINITY): Value[][] {
    return this.#connection.run(this, limit, 'reset');
  }

  /** Returns at most one row. As in better-sqlite3 and libsql, a commit error after that row is ignored. */
  readFirstRow(): Value[][] {
    return this.#connection.run(this, 1, 'resetIgnoringErrors');
  }

  /** Returns the next row. A caller that stops before the last row must call `reset`. */
  next(): Value[] | undefined {
    return this.nextRows(1)[0];
  }

  nextRows(limit: number): Value[][] {
    return this.#connection.run(this, limit, 'keepOpen');
  }

  reset(): void {
    this.#connection.reset(this);
  }

  currentRow(): Value[] {
    return this.#collect('column_count', (i) => readValue(this.#engine, 'column', [this.address, i]));
  }

  #readText(name: string, ...args: number[]): string | null {
    return this.#engine.readString(this.#engine.call(name, this.address, ...args));
  }

  #collect<Item>(countFunction: string, itemAt: (i: number) => Item): Item[] {
    return Array.from({ length: this.#engine.call(countFunction, this.address) }, (_, i) => itemAt(i));
  }
}

export function unsupportedFeatureError(feature: string): Error {
  return new NotSimulated(`${feature} of SQLite`, 'its WebAssembly build lacks it');
}

/**
 * Marks SQLite's file writes as internal. Failure reports show the SQL statements instead of the writes, unless a crash
 * affects a write.
 */
function createInternalReporter(host: Host): ReportAction {
  return (action) => {
    if (action.type !== 'file' || action.action === 'read') return;
    const { data: _, ...rest } = action;
    host.createCallSiteReporter()?.({ ...rest, isInternal: true });
  };
}
