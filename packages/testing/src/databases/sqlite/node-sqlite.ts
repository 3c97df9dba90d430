/** The simulated `node:sqlite` module. */

import { channel } from 'node:diagnostics_channel';
import { types } from 'node:util';
import { nodeError } from '../../node/errors.ts';
import { urlToSimulatedPath } from '../../node/files/host-paths.ts';
import { type Exports, NotSimulated } from '../../node/not-simulated.ts';
import { Connection, type FunctionDefinition, OPEN, type Opener, type Statement } from './connection.ts';
import { toSqlValue, type Value } from './values.ts';

const SQLITE_RANGE = 25;
const NAME_PREFIX = /^[:$@]/;

type Options = Readonly<Record<string, unknown>>;
type Callback = (...args: unknown[]) => unknown;

/** Default settings for how a statement binds parameters and returns rows. */
const STATEMENT_DEFAULTS = {
  readBigInts: false,
  returnArrays: false,
  allowBareNamedParameters: true,
  allowUnknownNamedParameters: false,
};
type StatementSettings = typeof STATEMENT_DEFAULTS;

const DATABASE_DEFAULTS = {
  open: true,
  readOnly: false,
  enableForeignKeyConstraints: true,
  enableDoubleQuotedStringLiterals: false,
  allowExtension: false,
  defensive: true,
  ...STATEMENT_DEFAULTS,
};

/** The simulated `node:diagnostics_channel` forwards each message to the process that published it. */
const queryChannel = channel('sqlite.db.query');
const connections = new WeakMap<object, Connection>();
const compiledStatements = new WeakMap<StatementSync, Statement>();

export function createNodeSqlite(opener: Opener): Exports {
  class DatabaseSync extends Database {
    constructor(path: unknown, options?: unknown) {
      super(opener, path, options);
    }
  }
  Object.defineProperty(DatabaseSync, 'name', { value: 'Database' });
  return {
    DatabaseSync,
    StatementSync,
    Database: DatabaseSync,
    Statement: StatementSync,
    Session: function Session() {
      throwNotSimulated('Session');
    },
    backup: (source: unknown, path: unknown, options: unknown = {}) => {
      if (!(source instanceof Database)) throw invalidArgumentError('sourceDb', 'an instance of Database');
      return backup(opener, getConnection(source), parsePath(path), parseBackupOptions(options));
    },
    constants: process.getBuiltinModule('node:sqlite').constants,
  };
}

class Database {
  readonly #open: () => Connection;
  readonly #settings: StatementSettings;
  /** The number of the program's callbacks that are running. SQLite's memory must stay valid until they return. */
  #callbackDepth = 0;

  constructor(opener: Opener, pathArgument: unknown, options: unknown = {}) {
    const path = parsePath(pathArgument);
    const settings = parseFlags(options, DATABASE_DEFAULTS);
    const { timeout = 0, limits } = options as Options;
    if (!Number.isInteger(timeout)) throw invalidArgumentError('options.timeout', 'an integer');
    if (limits !== undefined) throwNotSimulated('The option `limits`');
    this.#settings = settings;
    this.#open = () => {
      const connection = connect(opener, path, settings.readOnly, timeout as number, (statement) =>
        this.#publish(statement),
      );
      connection.setFlag('foreignKeys', settings.enableForeignKeyConstraints);
      connection.setFlag('quotedInQueries', settings.enableDoubleQuotedStringLiterals);
      connection.setFlag('quotedInSchemas', settings.enableDoubleQuotedStringLiterals);
      connection.setFlag('defensive', settings.defensive);
      return connection;
    };
    if (settings.open) this.open();
  }

  get isOpen(): boolean {
    return connections.has(this);
  }

  get isTransaction(): boolean {
    return getConnection(this).inTransaction;
  }

  /** Packages such as Drizzle recognise a database by this symbol. */
  get [Symbol.for('sqlite-type')](): string {
    return 'node:sqlite';
  }

  open(): void {
    if (this.isOpen) throw invalidStateError('database is already open');
    connections.set(this, this.#open());
  }

  close(): void {
    if (this.#callbackDepth > 0) throw invalidStateError('database cannot be closed while in a callback');
    getConnection(this).close();
    connections.delete(this);
  }

  [Symbol.dispose](): void {
    if (this.isOpen && this.#callbackDepth === 0) this.close();
  }

  exec(sql: unknown): void {
    getConnection(this).exec(requireString('sql', sql));
  }

  prepare(sql: unknown, options: unknown = {}): StatementSync {
    const connection = getConnection(this);
    const text = requireString('sql', sql);
    // `persistent` is only a hint for SQLite's allocator.
    const settings = parseFlags(options, { ...this.#settings, persistent: false });
    const { statement } = connection.prepare(text);
    if (statement === null) throw invalidValueError('The SQL query contains no statements.');
    return new StatementSync(connection, statement, settings);
  }

  location(name: unknown = 'main'): string | null {
    return getConnection(this).getPath(requireString('dbName', name));
  }

  function(name: unknown, ...rest: unknown[]): void {
    const connection = getConnection(this);
    const [options, implementation] = rest.length < 2 ? [{}, rest[0]] : rest;
    if (typeof implementation !== 'function') throw invalidArgumentError('function', 'a function');
    const { definition, toJsArg } = parseFunctionDefinition(name, options, implementation.length);
    connection.defineFunction(definition, (values) =>
      toSqlResult(this.#call(implementation as Callback, ...values.map(toJsArg))),
    );
  }

  aggregate(name: unknown, options: Options): void {
    const connection = getConnection(this);
    requireString('name', name);
    const { start, step, inverse, result } = requireOptions(options) as {
      start: unknown;
      step: Callback;
      inverse?: Callback;
      result?: Callback;
    };
    if (start === undefined) throw invalidArgumentError('options.start', 'a function or a primitive value');
    if (typeof step !== 'function') throw invalidArgumentError('options.step', 'a function');
    if (inverse !== undefined && typeof inverse !== 'function')
      throw invalidArgumentError('options.inverse', 'a function');
    const { definition, toJsArg } = parseFunctionDefinition(
      name,
      options,
      Math.max(1, step.length, inverse?.length ?? 0) - 1,
    );
    connection.defineAggregate(definition, {
      start: () => (typeof start === 'function' ? this.#call(start as Callback) : start),
      step: (total, values) => this.#call(step, total, ...values.map(toJsArg)),
      inverse: inverse === undefined ? null : (total, values) => this.#call(inverse, total, ...values.map(toJsArg)),
      result: (total) => toSqlResult(typeof result === 'function' ? this.#call(result, total) : total),
    });
  }

  createTagStore(capacity: unknown = 1_000): TagStore {
    // Throws if the database is not open.
    getConnection(this);
    if (typeof capacity !== 'number') throw invalidArgumentError('maxSize', 'a positive integer');
    return new TagStore(this, requirePositiveInteger('maxSize', capacity));
  }

  enableDefensive(active: unknown): void {
    getConnection(this).setFlag('defensive', requireBoolean('active', active));
  }

  serialize(name: unknown = 'main'): Uint8Array {
    return new Uint8Array(getConnection(this).serialize(requireString('dbName', name)));
  }

  deserialize(bytes: unknown, { dbName = 'main' }: Options = {}): void {
    const connection = getConnection(this);
    if (this.#callbackDepth > 0) throw invalidStateError('database cannot be deserialized while in a callback');
    if (!(bytes instanceof Uint8Array)) throw invalidArgumentError('buffer', 'a Uint8Array');
    if (bytes.length === 0) throw invalidValueError('The "buffer" argument must not be empty.');
    const schema = requireString('options.dbName', dbName);
    connection.finalizeAll();
    connection.deserialize(schema, bytes, false);
  }

  #publish(statement: Statement): void {
    if (!queryChannel.hasSubscribers) return;
    // Calls take no virtual time.
    this.#call(() =>
      queryChannel.publish({ __proto__: null, sql: statement.expandedSql, database: this, duration: 0 }),
    );
  }

  #call(callback: Callback, ...args: unknown[]): unknown {
    this.#callbackDepth++;
    try {
      return callback(...args);
    } finally {
      this.#callbackDepth--;
    }
  }

  get limits(): never {
    return throwNotSimulated('`limits`');
  }

  static {
    refuseMethods(Database.prototype, [
      'createSession',
      'applyChangeset',
      'createModule',
      'enableLoadExtension',
      'loadExtension',
      'setAuthorizer',
    ]);
  }
}

class StatementSync {
  readonly #connection: Connection;
  readonly #compiled: Statement;
  readonly #settings: StatementSettings;
  /** The number of executions so far. A new execution invalidates the iterators of earlier ones. */
  #executionCount = 0;
  #isExecuting = false;

  constructor(connection: Connection, statement: Statement, settings: StatementSettings) {
    if (!(connection instanceof Connection)) throw nodeError('ERR_ILLEGAL_CONSTRUCTOR', 'Illegal constructor');
    this.#connection = connection;
    this.#compiled = statement;
    this.#settings = settings;
    compiledStatements.set(this, statement);
  }

  get sourceSQL(): string {
    return this.#statement.sql;
  }

  get expandedSQL(): string {
    return this.#statement.expandedSql;
  }

  run(...args: unknown[]): object {
    this.#execute(() => this.#bind(args).readRows(1));
    const { changes, lastInsertRowid } = this.#connection.lastWrite;
    const { readBigInts } = this.#settings;
    return { changes: toJsValue(changes, readBigInts), lastInsertRowid: toJsValue(lastInsertRowid, readBigInts) };
  }

  get(...args: unknown[]): unknown {
    return this.#toJsRows(this.#execute(() => this.#bind(args).readRows(1)))[0];
  }

  all(...args: unknown[]): unknown[] {
    return this.#toJsRows(this.#execute(() => this.#bind(args).readRows()));
  }

  iterate(...args: unknown[]): Iterator<unknown> {
    this.#execute(() => this.#bind(args));
    const executionAtStart = this.#executionCount;
    let done = false;
    const next = (): object => {
      const statement = this.#statement;
      if (!done && executionAtStart !== this.#executionCount) throw invalidStateError('iterator was invalidated');
      const row = done ? undefined : this.#execute(() => statement.next());
      done = row === undefined;
      return { __proto__: null, done, value: row === undefined ? null : this.#toJsRows([row])[0] };
    };
    const end = (): object => {
      this.#execute(() => this.#statement.reset());
      done = true;
      return { __proto__: null, done, value: null };
    };
    return Object.assign(Object.create(Reflect.get(globalThis, 'Iterator').prototype), { next, return: end });
  }

  columns(): object[] {
    return this.#statement.columns.map(({ column, database, name, table, type }) => {
      return { __proto__: null, column, database, name, table, type };
    });
  }

  setReadBigInts(isOn: unknown): void {
    this.#settings.readBigInts = requireBoolean('readBigInts', isOn);
  }

  setReturnArrays(isOn: unknown): void {
    this.#settings.returnArrays = requireBoolean('returnArrays', isOn);
  }

  setAllowBareNamedParameters(isOn: unknown): void {
    this.#settings.allowBareNamedParameters = requireBoolean('allowBareNamedParameters', isOn);
  }

  setAllowUnknownNamedParameters(isOn: unknown): void {
    this.#settings.allowUnknownNamedParameters = requireBoolean('enabled', isOn);
  }

  close(): void {
    this.#execute(() => this.#connection.finalize(this.#statement));
  }

  [Symbol.dispose](): void {
    if (!this.#isFinalized) this.close();
  }

  static {
    Object.defineProperty(this, 'name', { value: 'Statement' });
    refuseMethods(this.prototype, ['stat', 'resetStats']);
  }

  get #isFinalized(): boolean {
    return this.#connection.isFinalized(this.#compiled);
  }

  get #statement(): Statement {
    if (this.#isFinalized) throw invalidStateError('statement has been finalized');
    return this.#compiled;
  }

  /** Keeps a user-defined function, or a parameter's getter, from using the statement that called it. */
  #execute<T>(action: () => T): T {
    if (this.#isExecuting) throw invalidStateError('statement is already being executed');
    this.#isExecuting = true;
    try {
      return action();
    } finally {
      this.#isExecuting = false;
    }
  }

  #bind(args: readonly unknown[]): Statement {
    const statement = this.#statement;
    const { parameters } = statement;
    const bind = (index: number, value: unknown): void => {
      const sqlValue = toSqlParameter(value, index);
      if (index >= parameters.length)
        throw createSqliteError(this.#connection.engine, SQLITE_RANGE, 'column index out of range');
      statement.bind(index, sqlValue);
    };
    this.#executionCount++;
    statement.reset();
    statement.clearBindings();
    const [first] = args;
    const hasNamedParameters = Object(first) === first && !ArrayBuffer.isView(first) && !types.isAnyArrayBuffer(first);
    const bareNames = hasNamedParameters && this.#settings.allowBareNamedParameters ? mapBareNames(parameters) : null;
    for (const [name, value] of hasNamedParameters ? Object.entries(first as object) : []) {
      const index = parameters.indexOf(bareNames?.get(name) ?? name);
      if (index >= 0) bind(index, value);
      else if (!this.#settings.allowUnknownNamedParameters)
        throw invalidStateError(`Unknown named parameter '${name}'`);
    }
    let position = 0;
    for (const value of args.slice(Number(hasNamedParameters))) {
      while (NAME_PREFIX.test(parameters[position] ?? '')) position++;
      bind(position++, value);
    }
    return statement;
  }

  #toJsRows(rows: readonly Value[][]): unknown[] {
    const { readBigInts, returnArrays } = this.#settings;
    const { columnNames } = this.#statement;
    return rows.map((row) => {
      const values = row.map((value) => toJsValue(value, readBigInts));
      if (returnArrays) return values;
      return Object.setPrototypeOf(Object.fromEntries(columnNames.map((name, i) => [name, values[i]])), null);
    });
  }
}

/** Runs statements from tagged templates, and keeps them in an LRU cache. */
class TagStore {
  readonly db: Database;
  readonly capacity: number;
  readonly #statements = new Map<string, StatementSync>();

  constructor(db: Database, capacity: number) {
    this.db = db;
    this.capacity = capacity;
  }

  get size(): number {
    return this.#statements.size;
  }

  clear(): void {
    this.#statements.clear();
  }

  #prepare(sql: string, parameterCount: number): StatementSync {
    const connection = getConnection(this.db);
    const cached = this.#statements.get(sql);
    const isUsable = cached !== undefined && !connection.isFinalized(compiledStatements.get(cached) as Statement);
    const statement = isUsable ? cached : this.db.prepare(sql);
    if (compiledStatements.get(statement)?.parameters.length !== parameterCount)
      throw invalidValueError('SQLite parameters must be bound using template literal placeholders.');
    return statement;
  }

  static {
    for (const name of ['run', 'get', 'all', 'iterate'] as const) {
      function value(this: TagStore, parts: unknown, ...values: unknown[]): unknown {
        const sql = joinTemplate(parts);
        const statement = this.#prepare(sql, values.length);
        this.#statements.delete(sql);
        this.#statements.set(sql, statement);
        const [oldest = ''] = this.#statements.keys();
        if (this.size > this.capacity) this.#statements.delete(oldest);
        return statement[name](...values.map(toSqlParameter));
      }
      Object.defineProperty(TagStore.prototype, name, { value, writable: true, configurable: true });
    }
  }
}

async function backup(
  opener: Opener,
  sourceConnection: Connection,
  path: string,
  options: ReturnType<typeof parseBackupOptions>,
): Promise<unknown> {
  const { source, target, rate, progress } = options;
  const backupJob = connect(opener, path, false, 0).startBackup(sourceConnection, source, target);
  try {
    for (;;) {
      await new Promise<void>((resolve) => sourceConnection.owner.host.setTimer(100, resolve));
      const { isDone, ...pages } = backupJob.transfer(rate);
      if (isDone) return pages.totalPages;
      if (pages.remainingPages !== 0) progress?.(pages);
    }
  } finally {
    backupJob.close();
  }
}

function connect(
  opener: Opener,
  path: string,
  isReadOnly: boolean,
  timeoutMs: number,
  onStatementEnd = (_statement: Statement): void => {},
): Connection {
  const { engine } = opener().vfs;
  const driver = { createError: createSqliteError.bind(null, engine), usesNormalSyncInWal: false, onStatementEnd };
  const flags = OPEN.uri | (isReadOnly ? OPEN.readOnly : OPEN.readWrite | OPEN.create);
  return new Connection(opener, driver, path, flags, timeoutMs);
}

function getConnection(database: object): Connection {
  const connection = connections.get(database);
  if (connection === undefined) throw invalidStateError('database is not open');
  return connection;
}

// ── Values ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Maps each bare parameter name to the name with its prefix. */
function mapBareNames(parameters: readonly (string | null)[]): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const name of parameters.filter((each) => each !== null)) {
    const [bare, other] = [name.slice(1), names.get(name.slice(1))];
    if (other !== undefined) {
      throw invalidStateError(
        `Cannot create bare named parameter '${bare}' because of conflicting names '${other}' and '${name}'.`,
      );
    }
    names.set(bare, name);
  }
  return names;
}

function toJsValue(value: Value, keepsBigInts: boolean): unknown {
  if (typeof value !== 'bigint' || keepsBigInts) return value;
  if (Number.isSafeInteger(Number(value))) return Number(value);
  const message = `Value is too large to be represented as a JavaScript number: ${value}`;
  throw nodeError('ERR_OUT_OF_RANGE', message, RangeError);
}

/** Unlike the other drivers, Node takes `undefined` as NULL, and an `ArrayBuffer` as a blob. */
function toNodeSqlValue(value: unknown): Value | undefined {
  return toSqlValue(types.isAnyArrayBuffer(value) ? new Uint8Array(value) : (value ?? null));
}

function toSqlParameter(value: unknown, index: number): Value {
  const sqlValue = toNodeSqlValue(typeof value === 'boolean' ? BigInt(value) : value);
  if (sqlValue !== undefined) return sqlValue;
  if (typeof value === 'bigint') throw invalidValueError('BigInt value is too large to bind.');
  throw nodeError(
    'ERR_INVALID_ARG_TYPE',
    `Provided value cannot be bound to SQLite parameter ${index + 1}.`,
    TypeError,
  );
}

function toSqlResult(value: unknown): Value {
  const sqlValue = toNodeSqlValue(value);
  if (sqlValue !== undefined) return sqlValue;
  let message = 'Returned JavaScript value cannot be converted to a SQLite value';
  if (typeof value === 'bigint') message = 'BigInt value is too large for SQLite';
  if (value instanceof Promise) message = 'Asynchronous user-defined functions are not supported';
  throw Object.assign(nodeError('ERR_SQLITE_ERROR', message), { errcode: 1, errstr: 'SQL logic error' });
}

// ── Arguments and errors ──────────────────────────────────────────────────────────────────────────────────────────

function parseFunctionDefinition(name: unknown, options: unknown, arity: number) {
  const flags = parseFlags(options, {
    deterministic: false,
    directOnly: false,
    useBigIntArguments: false,
    varargs: false,
  });
  const definition: FunctionDefinition = {
    ...flags,
    name: requireString('name', name),
    arity: flags.varargs ? -1 : arity,
  };
  return { definition, toJsArg: (value: Value) => toJsValue(value, flags.useBigIntArguments) };
}

function parseBackupOptions(options: unknown) {
  const { source = 'main', target = 'main', rate = 100, progress } = requireOptions(options);
  if (!Number.isInteger(rate)) throw invalidArgumentError('options.rate', 'an integer');
  if (progress !== undefined && typeof progress !== 'function')
    throw invalidArgumentError('options.progress', 'a function');
  return {
    source: requireString('options.source', source),
    target: requireString('options.target', target),
    rate: requirePositiveInteger('options.rate', rate as number),
    progress,
  };
}

function joinTemplate(parts: unknown): string {
  if (!Array.isArray(parts))
    throw nodeError(
      'ERR_INVALID_ARG_TYPE',
      'First argument must be an array of strings (template literal).',
      TypeError,
    );
  if (parts.some((part) => typeof part !== 'string'))
    throw nodeError('ERR_INVALID_ARG_TYPE', 'Template literal parts must be strings.', TypeError);
  return parts.join('?');
}

function parsePath(input: unknown): string {
  let path = input instanceof Uint8Array ? Buffer.from(input).toString() : input;
  if (input instanceof URL) path = input.search === '' ? urlToSimulatedPath(input) : input.href;
  if (typeof path === 'string' && !path.includes('\0')) return path;
  throw invalidArgumentError('path', 'a string, Uint8Array, or URL without null bytes');
}

function parseFlags<Flags extends Record<string, boolean>>(options: unknown, defaults: Flags): Flags {
  const values = requireOptions(options);
  const flags = Object.entries(defaults).map(([name, defaultValue]) => {
    const value = values[name];
    return [name, value === undefined ? defaultValue : requireBoolean(`options.${name}`, value)];
  });
  return Object.fromEntries(flags);
}

function requireOptions(options: unknown): Options {
  if (typeof options !== 'object' || options === null) throw invalidArgumentError('options', 'an object');
  return options as Options;
}

function requirePositiveInteger(name: string, value: number): number {
  if (Number.isInteger(value) && value > 0) return value;
  throw nodeError('ERR_OUT_OF_RANGE', `The "${name}" argument must be a positive integer.`, RangeError);
}

function requireBoolean(name: string, value: unknown): boolean {
  if (typeof value !== 'boolean') throw invalidArgumentError(name, 'a boolean');
  return value;
}

function requireString(name: string, value: unknown): string {
  if (typeof value !== 'string') throw invalidArgumentError(name, 'a string');
  return value;
}

function createSqliteError(engine: Connection['engine'], errcode: number, message: string): Error {
  const errstr = engine.readString(engine.call('errstr', errcode));
  return Object.assign(nodeError('ERR_SQLITE_ERROR', message), { errcode, errstr });
}

function invalidArgumentError(name: string, expected: string): Error {
  return nodeError('ERR_INVALID_ARG_TYPE', `The "${name}" argument must be ${expected}.`, TypeError);
}

function invalidValueError(message: string): Error {
  return nodeError('ERR_INVALID_ARG_VALUE', message, TypeError);
}

function invalidStateError(message: string): Error {
  return nodeError('ERR_INVALID_STATE', message);
}

function refuseMethods(prototype: object, names: readonly string[]): void {
  for (const name of names) {
    const value = (): never => throwNotSimulated(`\`${name}\``);
    Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }
}

function throwNotSimulated(feature: string): never {
  throw new NotSimulated(`${feature} of node:sqlite`, 'the simulated SQLite does not have it');
}
