/**
 * Keeps a migration without a name from changing what the database already has. Such a migration runs again whenever
 * its text is reformatted, so a second run must either fail or change nothing.
 */
import type { DatabaseSync } from 'node:sqlite';
import { OperationError } from '../../base/errors.ts';
import { isRowWrite } from '../sql/tokens.ts';

/** The authorizer's action codes (https://www.sqlite.org/c3ref/c_alter_table.html). */
const ACTION = { delete: 9, dropIndex: 10, dropTrigger: 16, insert: 18, pragma: 19, update: 23, alterTable: 26 };
/** To drop a table or a view counts as a `delete` too. */
const CHANGES = new Set([ACTION.insert, ACTION.update, ACTION.delete, ACTION.dropIndex, ACTION.dropTrigger]);
const SQLITE_OK = 0;
const STORED_PRAGMA = /^(?:application_id|user_version)$/i;
/** Leaves out shadow tables, because a virtual table prepares writes to them even when it is only read. */
const SELECT_OBJECTS = `select name from main.sqlite_schema
  except select name from pragma_table_list where schema = 'main' and type = 'shadow'`;

export class AdditiveGuard {
  readonly #database: DatabaseSync;
  /** The tables, indexes, views and triggers from before the migration. */
  readonly #existing: ReadonlySet<unknown>;

  constructor(database: DatabaseSync) {
    this.#database = database;
    const objects = database.prepare(SELECT_OBJECTS).all();
    this.#existing = new Set(objects.map(({ name }) => name));
  }

  /** Runs one statement. Throws `MigrationRefused` if it could do more than add, whichever rows the database has. */
  exec(text: string): void {
    const table = this.#authorize(text);
    const countBefore = table === null ? 0 : this.#countColumns(table);
    this.#database.exec(text);
    // The authorizer does not tell ADD COLUMN from the other forms of ALTER TABLE.
    if (table !== null && this.#countColumns(table) <= countBefore) throw notAdditiveError(table);
  }

  /** Compiles the statement with the triggers that it fires. Returns the existing table that it alters, if any. */
  #authorize(text: string): string | null {
    let alteredTable: string | null = null;
    this.#database.setAuthorizer((action, first, second, schema) => {
      if (action === ACTION.alterTable && first === 'main' && this.#existing.has(second)) alteredTable = second;
      const setsPragma = action === ACTION.pragma && second !== null && STORED_PRAGMA.test(String(first));
      const changesExisting = CHANGES.has(action) && schema === 'main' && this.#existing.has(first);
      // SQLite updates its own tables, such as `sqlite_sequence`, in the course of schema changes and ANALYZE.
      if (setsPragma || (changesExisting && (!first?.startsWith('sqlite_') || isRowWrite(text))))
        throw notAdditiveError(String(first));
      return SQLITE_OK;
    });
    try {
      this.#database.prepare(text);
    } finally {
      this.#database.setAuthorizer(null);
    }
    return alteredTable;
  }

  #countColumns(table: string): number {
    return this.#database.prepare("select 1 from pragma_table_xinfo(?, 'main')").all(table).length;
  }
}

function notAdditiveError(name: string): OperationError {
  const rule = 'a migration without a name may only create things, add columns, and fill the tables that it creates';
  const remedy = 'If it has run before with another text, restore that text. Otherwise pass it as { name, sql }';
  return new OperationError('MigrationRefused', 'notApplied', `${rule}. ${remedy}. It changes ${JSON.stringify(name)}`);
}
