/** The oracle of the differential tests: an unreplicated in-memory database that runs each call in a transaction. */
import { DatabaseSync, type StatementSync } from 'node:sqlite';
import type { Sql, StatementOptions } from '../../../src/sqlite/index.ts';
import type { Call } from './scenario.ts';
import {
  canonicalize,
  type Failure,
  type GeneratedStatement,
  type Outcome,
  pickDefinedCounters,
  runScript,
  toFailure,
} from './script.ts';

/** The expected result. If `errors` is set, any of those errors is correct, and omitted fields may have any value. */
export type ExpectedOutcome = { readonly value: unknown } | { readonly errors: readonly Partial<Failure>[] };

export class PlainSqlite {
  #database = new DatabaseSync(':memory:');
  /** The operations that have committed, for `undo`. */
  #history: (() => unknown)[] = [];

  readonly sql = {
    prepare: (text: string, options?: StatementOptions) => this.#prepare(text, options),
    exec: (text: string) => this.#database.exec(text),
  } as unknown as Sql;

  #prepare(text: string, { readBigInts = false }: StatementOptions = {}): StatementSync {
    const statement = this.#database.prepare(text);
    statement.setReadBigInts(readBigInts);
    return statement;
  }

  call(call: Call): ExpectedOutcome {
    try {
      return this.#transact(() => this.#runCall(call));
    } catch (error) {
      const failure = toFailure(error);
      const expected = failure.code === undefined ? { code: 'TransactionFailed', message: failure.message } : failure;
      return { errors: (error as { alternatives?: Partial<Failure>[] }).alternatives ?? [expected] };
    } finally {
      this.#resetConnection();
    }
  }

  /**
   * Resets the connection. No call may depend on state left by an earlier call, because in a cluster a new leader would
   * not have that state.
   */
  #resetConnection(): void {
    this.#database.exec('pragma recursive_triggers = off; drop table if exists temp.picked');
  }

  #runCall({ api, script }: Call): unknown {
    if (api === 'query') return script.statements.map(({ text }) => this.#prepare(text, { readBigInts: true }).all());
    if (api !== 'transaction') return script.statements.map((statement) => this.#execute(statement));
    const results = script.statements.flatMap((statement) => {
      const [result] = runScript(this.sql, { statements: [statement], ending: 'return', isAsync: false });
      if (this.#database.isTransaction) return [result];
      // The script caught an error that rolled back the whole transaction. SQLite itself would autocommit the remaining
      // statements, but replicated SQLite must fail the call.
      const errorsByEnding = {
        throw: [{ code: 'TransactionFailed' }],
        await: [{ code: 'NotSynchronous' }],
        return: [],
        leak: [],
      };
      throw expectedFailure(
        (result as { error: Failure }).error,
        { code: 'TransactionEnded' },
        ...errorsByEnding[script.ending],
      );
    });
    if (script.ending === 'await') throw expectedFailure({ code: 'NotSynchronous' });
    return [...results, ...runScript(this.sql, { ...script, statements: [] })];
  }

  #execute(statement: GeneratedStatement): unknown {
    const prepared = this.#prepare(statement.text, { readBigInts: true });
    prepared.setReturnArrays(true);
    const rows = prepared.all(...(statement.values ?? []));
    const columns = prepared.columns().map(({ name }) => name);
    const counters = this.#prepare('select changes() as changes, last_insert_rowid() as lastInsertRowid', {
      readBigInts: true,
    });
    return {
      columns,
      rows,
      ...pickDefinedCounters(statement, counters.get() as { changes: bigint; lastInsertRowid: bigint }),
    };
  }

  /** Returns SQLite's error, an empty object if the migration breaks a foreign key, or null if it succeeds. */
  migrate(statements: readonly string[]): Partial<Failure> | null {
    const listViolations = (): string[] =>
      this.#prepare('pragma foreign_key_check', { readBigInts: true }).all().map(canonicalize);
    const run = (): void => {
      const existingViolations = new Set(listViolations());
      for (const text of statements) this.#database.exec(text);
      if (listViolations().some((violation) => !existingViolations.has(violation))) throw expectedFailure({});
    };
    try {
      this.#transact(run, 'off');
      return null;
    } catch (error) {
      return (error as { alternatives?: Partial<Failure>[] }).alternatives?.[0] ?? toFailure(error);
    }
  }

  vacuum(): void {
    this.#database.exec('vacuum');
    this.#history.push(() => this.vacuum());
  }

  /**
   * Reverts the last committed operation by replaying all earlier operations. The operation cannot be left uncommitted
   * and rolled back instead, because only a commit checks deferred foreign keys.
   */
  undo(): void {
    const history = this.#history.slice(0, -1);
    this.close();
    this.#database = new DatabaseSync(':memory:');
    this.#history = [];
    for (const replay of history) {
      replay();
      this.#resetConnection();
    }
  }

  close(): void {
    this.#database.close();
  }

  #transact(run: () => unknown, foreignKeys: 'on' | 'off' = 'on'): { readonly value: unknown } {
    this.#database.exec(`pragma foreign_keys = ${foreignKeys}; begin`);
    try {
      const value = run();
      this.#database.exec('commit');
      this.#history.push(() => this.#transact(run, foreignKeys));
      return { value };
    } finally {
      if (this.#database.isTransaction) this.#database.exec('rollback');
    }
  }
}

function expectedFailure(...alternatives: Partial<Failure>[]): Error {
  return Object.assign(new Error('The call must fail.'), { alternatives });
}

export function isExpected(outcome: Outcome, expected: ExpectedOutcome): boolean {
  if ('value' in expected) return 'value' in outcome && canonicalize(outcome.value) === canonicalize(expected.value);
  if ('value' in outcome) return false;
  return expected.errors.some((error) =>
    Object.entries(error).every(([field, value]) => outcome.error[field as keyof Failure] === value),
  );
}
