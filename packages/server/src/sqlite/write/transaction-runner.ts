/**
 * Runs each call of a transaction function as one SQLite transaction. Transactions run on the shadow, a private copy
 * of the database. After each batch of calls, the shadow's changed pages are replicated.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { OperationError } from '../../base/errors.ts';
import { isThenable } from '../../embed/state-machine/callbacks.ts';
import { Connection, ConnectionScope } from '../sql/connection.ts';
import { getSqliteCode, isCorruption, prepareWrite, SQLITE } from '../sql/database.ts';
import { toErrorFields } from '../sql/error-fields.ts';
import { deserializeError } from '../sql/errors.ts';
import {
  createInternalTables,
  guardInternalTables,
  isReservedName,
  UPDATE_SEQUENCE_SQL,
} from '../sql/internal-tables.ts';
import { tokenize } from '../sql/tokens.ts';
import { type Call, decodeValue, encodeValue, type RunResult } from './call.ts';
import { runInScope } from './nesting.ts';

const MAX_RESULT_BYTES = 64 * 1024 * 1024;
/**
 * An asynchronous function that is still pending after this many `process.nextTick` rounds is assumed to be waiting for
 * I/O or a timer. The limit is not 0, because streams use `nextTick`.
 */
const MAX_TICKS = 1_000;
const MAX_DROPPED_TEMP_TABLES = 1_000;

export class TransactionRunner {
  readonly #connection: Connection;
  readonly #statements: Readonly<Record<'begin' | 'commit' | 'storeSequence', StatementSync>>;
  readonly #droppedTempTables: Set<string>;
  /** Whether a call has left a pragma setting or temporary object in the connection, which must then not be reused. */
  isTainted = false;
  /**
   * Whether the last call failed because the shadow could not be read or written, or failed without a proof of its
   * rollback. The shadow's changes must then be discarded.
   */
  hasStorageError = false;

  /**
   * `droppedTempTables` holds the names of temporary tables that were dropped when their transaction ended. All runners
   * of a member share this set, and use it to explain "no such table" errors.
   */
  constructor(database: DatabaseSync, droppedTempTables: Set<string>) {
    createInternalTables(database);
    guardInternalTables(database);
    this.#connection = new Connection(database, 'transaction');
    this.#droppedTempTables = droppedTempTables;
    const [begin, commit, storeSequence] = [
      prepareWrite(database, 'begin'),
      prepareWrite(database, 'commit'),
      prepareWrite(database, UPDATE_SEQUENCE_SQL),
    ];
    this.#statements = { begin, commit, storeSequence };
  }

  get database(): DatabaseSync {
    return this.#connection.database;
  }

  /** Runs one call. The promise settles before the event loop continues. */
  async run(call: Call): Promise<RunResult> {
    const scope = new ConnectionScope(this.#connection);
    this.hasStorageError = false;
    this.#statements.begin.run();
    try {
      const args = call.args === null ? [] : (decodeValue(call.args) as unknown[]);
      let result = runInScope(scope, call.run, [scope.sql, ...args]);
      if (isThenable(result)) result = await settleWithoutEventLoop(result);
      scope.end();
      if (call.args !== null) result = copyResult(result);
      // A statement that lacks an `await`, as in `forEach(async …)`, comes now and prevents the commit.
      await new Promise<void>((resolve) => afterMicrotasks(() => afterMicrotasks(resolve)));
      return this.#commit(scope, result);
    } catch (error) {
      return this.#rollBack(scope, error);
    }
  }

  #commit(scope: ConnectionScope, value: unknown): RunResult {
    if (scope.rollbackError !== null) throw scope.rollbackError;
    if (scope.statementKinds.has('schema')) this.#checkTempObjects();
    try {
      this.#statements.commit.run();
    } catch (error) {
      // Only a transaction that is still open is known not to have committed (B7).
      this.hasStorageError = !this.database.isTransaction;
      throw error;
    }
    this.isTainted ||= scope.statementKinds.has('setting');
    return { threw: false, value };
  }

  /** Rejects temporary triggers. Any other temporary object taints the connection, and is dropped with it. */
  #checkTempObjects(): void {
    for (const { type, name } of this.database
      .prepare('select type, lower(name) as name from sqlite_temp_schema')
      .all()) {
      if (isReservedName(String(name))) continue;
      if (type === 'trigger') {
        const problem = `The temporary trigger ${String(name)} would not fire in later transactions. Nothing was changed`;
        throw new OperationError(
          'StatementRefused',
          'notApplied',
          `${problem}. Drop it before the transaction ends, or make it permanent.`,
        );
      }
      if (this.#droppedTempTables.size >= MAX_DROPPED_TEMP_TABLES) this.#droppedTempTables.clear();
      this.#droppedTempTables.add(String(name));
      this.isTainted = true;
    }
  }

  #rollBack(scope: ConnectionScope, error: unknown): RunResult {
    scope.end();
    if (this.database.isTransaction) this.database.exec('rollback');
    this.isTainted ||= scope.statementKinds.has('setting');
    const fields = toErrorFields(error);
    this.hasStorageError ||= isCorruption(fields) || getSqliteCode(fields) === SQLITE.ioError;
    return { threw: true, value: this.#explainMissingTable(scope, error) };
  }

  #explainMissingTable({ lastInvalidSql }: ConnectionScope, error: unknown): unknown {
    const fields = toErrorFields(error);
    if (lastInvalidSql === null || getSqliteCode(fields) !== SQLITE.error) return error;
    const table = [...tokenize(lastInvalidSql)].find(({ value }) => this.#droppedTempTables.has(value));
    if (table === undefined) return error;
    const explanation = `A temporary table such as ${table.value} ends with the transaction that created it`;
    const message = `${fields.message}. ${explanation}. Use a permanent table.`;
    const code = 'StatementRefused';
    return deserializeError({ ...fields, code, message }, code, { cause: error });
  }

  /**
   * Stores the batch's sequence number in the database. Must be called at the end of every batch that has changed
   * pages.
   */
  storeSequence(sequence: number): void {
    if (this.isTainted) this.database.exec('pragma query_only = off');
    this.#statements.storeSequence.run({ sequence });
  }
}

function copyResult(result: unknown): unknown {
  if (result === undefined) return result;
  const bytes = encodeValue(result, 'result');
  if (bytes.length <= MAX_RESULT_BYTES) return decodeValue(bytes);
  const problem = `The transaction's result has ${bytes.length} bytes, and at most 64 MiB are allowed. Nothing was changed`;
  throw new OperationError('ResultTooLarge', 'notApplied', `${problem}. Read large results with db.read or db.query.`);
}

/**
 * Awaits the promise, allowing microtasks and `process.nextTick` but not timers or I/O, so that the outcome never
 * depends on timing.
 */
async function settleWithoutEventLoop(promise: unknown): Promise<unknown> {
  const { promise: tickLimitExceeded, reject } = Promise.withResolvers<never>();
  let isSettled = false;
  const countDown = (remainingTicks: number): void => {
    if (isSettled) return;
    if (remainingTicks > 0) return afterMicrotasks(() => countDown(remainingTicks - 1));
    const problem = 'The transaction waited for something other than its own statements. Nothing was changed';
    reject(
      new OperationError(
        'NotSynchronous',
        'notApplied',
        `${problem}. Do other asynchronous work before or after the transaction.`,
      ),
    );
  };
  countDown(MAX_TICKS);
  try {
    return await Promise.race([promise, tickLimitExceeded]);
  } finally {
    isSettled = true;
  }
}

/** A `process.nextTick` callback that is scheduled from a microtask runs after all other microtasks. */
export function afterMicrotasks(callback: () => void): void {
  queueMicrotask(() => process.nextTick(callback));
}
