/**
 * A replacement for the native addon of better-sqlite3. The package's own JavaScript, which validates options and
 * implements `transaction` and `pragma`, runs unchanged on top of this replacement.
 */
import { NotSimulated } from '../../node/not-simulated.ts';
import { Connection, OPEN, type Opener, type Statement, unsupportedFeatureError } from './connection.ts';
import { getCodeName } from './result-codes.ts';
import { toSqlValue, type Value } from './values.ts';

const BUSY_MESSAGE = 'This database connection is busy executing a query';
const LEADING_TRIVIA = /^(?:[\s;]|--.*|\/\*[\s\S]*?(?:\*\/|$))*/;
const UPDATE_OR_DELETE = /^\s*(?:update|delete)\b/i;

type Callback = (...args: unknown[]) => unknown;
type ErrorClass = new (message: string, code: string) => Error;
type RowShape = 'flat' | 'pluck' | 'expand' | 'raw';
/** Whether integers are read as bigints: 0 is no, 1 is yes, and 2 means "use the database's default". */
type SafeIntegers = 0 | 1 | 2;
type FunctionArguments = [name: string, arity: number, safe: SafeIntegers, deterministic: boolean, directOnly: boolean];
type OpenArguments = [
  path: string,
  name: string,
  memory: boolean,
  readonly: boolean,
  mustExist: boolean,
  timeoutMs: number,
  log: Callback | null,
  content: Uint8Array | null,
  fd?: number | null,
];

export function createBetterSqliteAddon(opener: Opener): object {
  let SqliteError: ErrorClass;
  const initialize = (errorClass: ErrorClass): void => void (SqliteError = errorClass);
  const createError = (code: number, message: string): Error => new SqliteError(message, getCodeName(code));
  // The native addon treats a `file:` URI as an ordinary file name. Prefixing `./` has that effect here.
  const connect = (path: string, flags: number, timeoutMs: number): Connection =>
    new Connection(
      opener,
      { createError, usesNormalSyncInWal: true },
      path.replace(/^file:/, './file:'),
      flags,
      timeoutMs,
    );
  return { initialize, setErrorConstructor: initialize, Database: Database.bind(null, connect) };
}

type Connect = (path: string, flags: number, timeoutMs: number) => Connection;

class Database {
  readonly name: string;
  readonly memory: boolean;
  readonly readonly: boolean;
  readonly connection: Connection;
  hasSafeIntegers = false;
  openIteratorCount = 0;
  readonly #connect: Connect;
  readonly #log: Callback | null;
  #isBusy = false;
  #isUnsafe = false;

  constructor(
    connect: Connect,
    ...[path, name, memory, readonly, mustExist, timeoutMs, log, content, fd]: OpenArguments
  ) {
    if (typeof fd === 'number') throwNotSimulated('Opening a file descriptor');
    this.name = name;
    this.memory = memory;
    this.readonly = readonly;
    this.#connect = connect;
    this.#log = log;
    this.connection = connect(
      path,
      readonly ? OPEN.readOnly : OPEN.readWrite | (mustExist ? 0 : OPEN.create),
      timeoutMs,
    );
    this.connection.setFlag('foreignKeys', true);
    this.connection.setFlag('defensive', true);
    if (content !== null) this.connection.deserialize('main', content, readonly);
  }

  get open(): boolean {
    return this.connection.db !== 0;
  }

  get inTransaction(): boolean {
    return this.connection.inTransaction;
  }

  prepare(sql: unknown, database: object, isPragma: boolean, isExplain = false): PreparedStatement {
    const source = requireString(sql);
    this.assertAvailableFor(isPragma ? 'write' : 'read');
    const { statement, rest } = rejectLimitClause(source, () => this.connection.prepare(source));
    if (statement === null) throw new RangeError('The supplied SQL string contains no statements');
    if (rest.replace(LEADING_TRIVIA, '') !== '') {
      throw new RangeError('The supplied SQL string contains more than one statement');
    }
    return new PreparedStatement(this, statement, { source, database, isPragma, isExplain });
  }

  exec(sql: unknown): void {
    const source = requireString(sql);
    this.assertAvailableFor('write');
    this.whileBusy(() =>
      rejectLimitClause(source, () => this.connection.exec(source, (statement) => this.log(statement))),
    );
  }

  close(): void {
    if (!this.open) return;
    this.assertAvailableFor('exclusive');
    this.connection.close();
  }

  serialize(schema: string): Buffer {
    this.assertAvailableFor('exclusive');
    return this.connection.serialize(schema);
  }

  backup(_database: object, schema: string, path: string): object {
    this.assertAvailableFor('read');
    const backupHandle = this.#connect(path, OPEN.readWrite | OPEN.create, 0).startBackup(
      this.connection,
      schema,
      'main',
    );
    const transfer = (pages: number): object => {
      this.assertAvailableFor('read');
      const { totalPages, remainingPages } = backupHandle.transfer(pages);
      return { totalPages, remainingPages };
    };
    return { transfer, close: backupHandle.close };
  }

  function(compute: Callback, ...functionArguments: FunctionArguments): void {
    const { definition, toJs, toSql } = this.#parseDefinition(functionArguments);
    this.connection.defineFunction(definition, (values) => toSql(compute(...values.map(toJs))));
  }

  aggregate(
    start: unknown,
    step: Callback,
    inverse: Callback | null,
    result: Callback | null,
    ...functionArguments: FunctionArguments
  ): void {
    const { definition, toJs, toSql } = this.#parseDefinition(functionArguments);
    const wrapStep = (callback: Callback) => (accumulator: unknown, values: Value[]) => {
      const next = callback(accumulator, ...values.map(toJs));
      return next === undefined ? accumulator : next;
    };
    this.connection.defineAggregate(definition, {
      start: () => (typeof start === 'function' ? start() : start),
      step: wrapStep(step),
      inverse: inverse && wrapStep(inverse),
      result: (accumulator) => toSql(result === null ? accumulator : result(accumulator)),
    });
  }

  defaultSafeIntegers(...args: unknown[]): void {
    this.hasSafeIntegers = parseToggle(args);
  }

  unsafeMode(...args: unknown[]): void {
    if (!this.open) this.assertAvailableFor('read');
    this.#isUnsafe = parseToggle(args);
    this.connection.setFlag('defensive', !this.#isUnsafe);
  }

  table(): never {
    return throwNotSimulated('`table`');
  }

  loadExtension(): never {
    return throwNotSimulated('`loadExtension`');
  }

  /**
   * Throws unless the connection is free for this kind of access. Open iterators block `exclusive` access. They also
   * block writes, except in unsafe mode.
   */
  assertAvailableFor(access: 'read' | 'write' | 'exclusive'): void {
    if (!this.open) throw new TypeError('The database connection is not open');
    const conflictsWithIterators = access === 'exclusive' || (access === 'write' && !this.#isUnsafe);
    if (this.#isBusy || (conflictsWithIterators && this.openIteratorCount > 0)) throw new TypeError(BUSY_MESSAGE);
  }

  /** Runs `callback` with the connection marked busy, so that user-defined functions cannot use it. */
  whileBusy<Result>(callback: () => Result): Result {
    this.#isBusy = true;
    try {
      return callback();
    } finally {
      this.#isBusy = false;
    }
  }

  log(statement: Statement): void {
    const log = this.#log;
    log?.(statement.expandedSql.trimStart());
  }

  #parseDefinition([name, arity, safeIntegers, deterministic, directOnly]: FunctionArguments) {
    this.assertAvailableFor('exclusive');
    const keepsBigInts = safeIntegers === 2 ? this.hasSafeIntegers : safeIntegers === 1;
    const toSql = (value: unknown): Value => {
      const sqlValue = toSqlValue(value ?? null);
      if (sqlValue !== undefined) return sqlValue;
      const prefix = `User-defined function ${name}() returned`;
      if (typeof value === 'bigint') throw new RangeError(`${prefix} a bigint that was too big`);
      throw new TypeError(`${prefix} an invalid value`);
    };
    const toJs = (value: Value): unknown => toJsValue(value, keepsBigInts);
    return { definition: { name, arity, deterministic, directOnly }, toJs, toSql };
  }
}

interface StatementOrigin {
  readonly source: string;
  /** The `Database` object that the program under test sees: better-sqlite3's JavaScript wrapper around the addon. */
  readonly database: object;
  readonly isPragma: boolean;
  readonly isExplain: boolean;
}

/** The statement object that `prepare` returns to the program. */
class PreparedStatement {
  readonly reader: boolean;
  readonly readonly: boolean;
  readonly source: string;
  readonly database: object;
  readonly #db: Database;
  readonly #statement: Statement;
  #hasSafeIntegers: boolean;
  #isBound: boolean;
  #isIterating = false;
  #shape: RowShape = 'flat';

  constructor(db: Database, statement: Statement, { source, database, isPragma, isExplain }: StatementOrigin) {
    this.reader = isPragma || statement.columnNames.length > 0;
    this.readonly = statement.isReadOnly;
    this.source = source;
    this.database = database;
    this.#db = db;
    this.#statement = statement;
    this.#hasSafeIntegers = db.hasSafeIntegers;
    this.#isBound = isExplain;
  }

  get busy(): boolean {
    return this.#isIterating;
  }

  run(...args: unknown[]): object {
    const { connection } = this.#db;
    this.#checkAndBind('write', args);
    const changesBefore = connection.totalChanges;
    this.#runLogged(() => this.#statement.readRows(1));
    const { changes, lastInsertRowid } = connection.lastWrite;
    return {
      changes: connection.totalChanges === changesBefore ? 0 : Number(changes),
      lastInsertRowid: toJsValue(lastInsertRowid, this.#hasSafeIntegers),
    };
  }

  get(...args: unknown[]): unknown {
    this.#checkAndBind('read', args);
    return this.#shapeRows(this.#runLogged(() => this.#statement.readFirstRow()))[0];
  }

  all(...args: unknown[]): unknown[] {
    this.#checkAndBind('read', args);
    return this.#shapeRows(this.#runLogged(() => this.#statement.readRows()));
  }

  iterate(...args: unknown[]): IterableIterator<unknown> {
    const [db, statement] = [this.#db, this.#statement];
    this.#checkAndBind('read', args);
    this.#isIterating = true;
    db.openIteratorCount++;
    let state: 'new' | 'running' | 'done' = 'new';
    const end = (): IteratorResult<unknown> => {
      if (state !== 'done') {
        db.openIteratorCount--;
        this.#isIterating = false;
        statement.reset();
      }
      state = 'done';
      return { value: undefined, done: true };
    };
    const step = (): Value[] | undefined => {
      if (state === 'new') db.log(statement);
      state = 'running';
      return statement.next();
    };
    const next = (): IteratorResult<unknown> => {
      if (state === 'done') return end();
      db.assertAvailableFor('read');
      try {
        const row = db.whileBusy(step);
        return row === undefined ? end() : { value: this.#shapeRows([row])[0], done: false };
      } catch (error) {
        end();
        throw error;
      }
    };
    const iterator = { statement: this, next, return: end, [Symbol.iterator]: () => iterator };
    return iterator;
  }

  bind(...args: unknown[]): this {
    if (this.#isBound) throw new TypeError('The bind() method can only be invoked once per statement object');
    this.#requireIdle('read');
    bindAll(this.#statement, args);
    this.#isBound = true;
    return this;
  }

  pluck(...args: unknown[]): this {
    return this.#toggleRowShape('pluck', args);
  }

  expand(...args: unknown[]): this {
    return this.#toggleRowShape('expand', args);
  }

  raw(...args: unknown[]): this {
    return this.#toggleRowShape('raw', args);
  }

  safeIntegers(...args: unknown[]): this {
    this.#requireIdle('read');
    this.#hasSafeIntegers = parseToggle(args);
    return this;
  }

  columns(): object[] {
    this.#requireReader('columns');
    this.#db.assertAvailableFor('read');
    return this.#statement.columns;
  }

  toString(): string {
    return this.#isBound && this.#db.open ? this.#statement.expandedSql : this.source;
  }

  #requireReader(method: string): void {
    if (!this.reader) throw new TypeError(`The ${method}() method is only for statements that return data`);
  }

  #requireIdle(access: 'read' | 'write'): void {
    this.#db.assertAvailableFor('read');
    if (this.#isIterating) throw new TypeError('This statement is busy executing a query');
    this.#db.assertAvailableFor(access);
  }

  #toggleRowShape(shape: RowShape, args: readonly unknown[]): this {
    this.#requireReader(shape);
    this.#requireIdle('read');
    if (parseToggle(args)) this.#shape = shape;
    else if (this.#shape === shape) this.#shape = 'flat';
    return this;
  }

  #checkAndBind(access: 'read' | 'write', args: readonly unknown[]): void {
    if (access === 'read' && !this.reader)
      throw new TypeError('This statement does not return data. Use run() instead');
    this.#requireIdle(access);
    if (!this.#isBound) bindAll(this.#statement, args);
    else if (args.length > 0) throw new TypeError('This statement already has bound parameters');
  }

  #runLogged(run: () => Value[][]): Value[][] {
    return this.#db.whileBusy(() => {
      this.#db.log(this.#statement);
      return run();
    });
  }

  #shapeRows(rows: readonly Value[][]): unknown[] {
    const { columnNames } = this.#statement;
    return rows.map((row) => {
      const values = row.map((value) => toJsValue(value, this.#hasSafeIntegers));
      if (this.#shape === 'flat') return Object.fromEntries(columnNames.map((name, i) => [name, values[i]]));
      if (this.#shape !== 'expand') return this.#shape === 'raw' ? values : values[0];
      const tables = new Map<string, object>();
      for (const [i, { table, name }] of this.#statement.columns.entries()) {
        tables.set(table ?? '$', { ...tables.get(table ?? '$'), [name]: values[i] });
      }
      return Object.fromEntries(tables);
    });
  }
}

/** Binds values and arrays to the anonymous parameters, and one plain object to the named parameters. */
function bindAll(statement: Statement, args: readonly unknown[]): void {
  const { parameters } = statement;
  const hasNamedParameters = parameters.some((name) => name !== null);
  const unnamedIndexes = parameters.flatMap((name, index) => (name === null ? [index] : []));
  const bind = (index: number | undefined, value: unknown): void => {
    const sqlValue = toSqlValue(value ?? null);
    if (sqlValue === undefined && typeof value === 'bigint') {
      throw new RangeError('The bound string, buffer, or bigint is too big');
    }
    if (sqlValue === undefined)
      throw new TypeError('SQLite3 can only bind numbers, strings, bigints, buffers, and null');
    if (index === undefined) throw new RangeError('Too many parameter values were provided');
    statement.bind(index, sqlValue);
  };
  let hasBoundNames = false;
  for (const argument of args) {
    if (Array.isArray(argument)) for (const value of argument) bind(unnamedIndexes.shift(), value);
    else if (Object(argument) !== argument || ArrayBuffer.isView(argument)) bind(unnamedIndexes.shift(), argument);
    else if (isPlainObject(argument as object)) {
      if (hasBoundNames) throw new TypeError('You cannot specify named parameters in two different objects');
      hasBoundNames = true;
      for (const [index, name] of parameters.entries())
        if (name !== null) bind(index, getNamedValue(argument as object, name));
    } else if (hasNamedParameters) throw new TypeError('Named parameters can only be passed within plain objects');
    else bind(unnamedIndexes.shift(), argument);
  }
  if (hasNamedParameters && !hasBoundNames) throw new TypeError('Missing named parameters');
  if (unnamedIndexes.length > 0) throw new RangeError('Too few parameter values were provided');
}

function isPlainObject(value: object): boolean {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function getNamedValue(values: object, parameter: string): unknown {
  const name = parameter.slice(1);
  if (!Object.hasOwn(values, name)) throw new RangeError(`Missing named parameter "${name}"`);
  return Reflect.get(values, name);
}

function toJsValue(value: Value, keepsBigInts: boolean): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value.buffer);
  return typeof value === 'bigint' && !keepsBigInts ? Number(value) : value;
}

/**
 * Reports `UPDATE` or `DELETE` with `LIMIT` as not simulated. The native build accepts that clause, but the WebAssembly
 * build raises a syntax error.
 */
function rejectLimitClause<Result>(sql: string, compile: () => Result): Result {
  try {
    return compile();
  } catch (error) {
    const isLimitSyntaxError = /^near "(?:limit|order)": syntax error$/i.test(Object(error).message);
    const isUnsupported = isLimitSyntaxError && sql.split(';').some((statement) => UPDATE_OR_DELETE.test(statement));
    throw isUnsupported ? unsupportedFeatureError('`UPDATE` and `DELETE` with `LIMIT`') : error;
  }
}

function requireString(sql: unknown): string {
  if (typeof sql !== 'string') throw new TypeError('Expected first argument to be a string');
  return sql;
}

function parseToggle(args: readonly unknown[]): boolean {
  if (args.length > 0 && typeof args[0] !== 'boolean') throw new TypeError('Expected first argument to be a boolean');
  return args[0] !== false;
}

function throwNotSimulated(feature: string): never {
  throw new NotSimulated(`${feature} of better-sqlite3`, 'the simulated SQLite does not have it');
}
