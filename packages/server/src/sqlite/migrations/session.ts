/**
 * Runs one migration on the shadow database (a private copy), in the SQLite child process. The migration needs no
 * transaction: nothing is replicated until it ends, and the shadow is restored after a failure.
 */
import type { DatabaseSync } from 'node:sqlite';
import { openDatabase, openShadowDatabase, prepareWrite, quoteName } from '../sql/database.ts';
import { executeStatement } from '../sql/execute.ts';
import {
  createInternalTables,
  guardInternalTables,
  type MigrationRecord,
  recordMigration,
  UPDATE_SEQUENCE_SQL,
  unguardInternalTables,
} from '../sql/internal-tables.ts';
import { toBindings } from '../sql/parameters.ts';
import { parseTransactionControl } from '../sql/rules.ts';
import { leadingWords } from '../sql/tokens.ts';
import type { BoundStatement, SQLOutputValue, Statement, StatementResult } from '../sql/types.ts';
import { AdditiveGuard } from './additive-guard.ts';
import { AffectedTables } from './affected-tables.ts';

/** The `errcode` of a violated foreign key. */
const SQLITE_CONSTRAINT_FOREIGNKEY = 787;
const EXCERPT_LENGTH = 120;

export class MigrationSession {
  readonly #database: DatabaseSync;
  readonly #affectedTables: AffectedTables;
  /**
   * A migration whose first transaction control is COMMIT was written for a migrator that wraps it in a transaction,
   * such as Drizzle's. The session then supplies that migrator's BEGIN and its last COMMIT. It supplies no BEGIN for a
   * ROLLBACK, which therefore fails: the earlier statements cannot be undone any more.
   */
  #firstControl: ReturnType<typeof parseTransactionControl> = null;

  constructor(shadowPath: string) {
    // With foreign keys on, dropping a table in order to rebuild it would delete the rows that refer to it.
    this.#database = openShadowDatabase(shadowPath, { enableForeignKeyConstraints: false });
    // The member finds the changed pages in the WAL, and verifies their old contents in the file.
    this.#database.exec('pragma wal_autocheckpoint = 0');
    this.#affectedTables = new AffectedTables(this.#database);
    createInternalTables(this.#database);
    guardInternalTables(this.#database);
  }

  exec(statements: readonly string[], mayOnlyAdd: boolean): void {
    const target = mayOnlyAdd ? new AdditiveGuard(this.#database) : this.#database;
    for (const text of statements) {
      this.#beforeStatement(text);
      try {
        target.exec(text);
      } catch (error) {
        const excerpt = text
          .replace(/^(\s*--.*)*/, '')
          .trim()
          .replaceAll(/\s+/g, ' ')
          .slice(0, EXCERPT_LENGTH);
        throw Object.assign(error as Error, { message: `${(error as Error).message}, in ${JSON.stringify(excerpt)}` });
      }
      // A script has no values. This check comes second, because invalid SQL can look like a parameter.
      toBindings(text, []);
    }
  }

  execute(statement: BoundStatement): StatementResult {
    const prepare = (text: string, { readBigInts = false }): Pick<Statement<SQLOutputValue[]>, 'all' | 'columns'> => {
      const prepared = this.#database.prepare(text);
      prepared.setReadBigInts(readBigInts);
      prepared.setReturnArrays(true);
      return {
        all: (...values) => prepared.all(...toBindings(text, values)) as unknown as SQLOutputValue[][],
        columns: () => prepared.columns(),
      };
    };
    this.#beforeStatement(statement.text);
    return executeStatement({ prepare }, statement);
  }

  #beforeStatement(text: string): void {
    this.#affectedTables.onStatement(text);
    if (this.#firstControl !== null) return;
    this.#firstControl = parseTransactionControl(leadingWords(text, 5));
    if (this.#firstControl === 'commit' && !this.#database.isTransaction) this.#database.exec('begin');
  }

  /**
   * Throws if a transaction is still open, or if there is a foreign key violation that the database at `originalPath`
   * did not already have. The messages are fragments: the caller prefixes them with "The migration NAME failed".
   */
  check(originalPath: string): void {
    if (this.#firstControl === 'commit' && this.#database.isTransaction) this.#database.exec('commit');
    if (this.#database.isTransaction) {
      throw Object.assign(new Error('it begins a transaction, and does not commit it. Add COMMIT.'), {
        code: 'MigrationRefused',
      });
    }
    const violations = findViolations(this.#database, this.#affectedTables);
    if (violations.length === 0) return;
    const original = openDatabase(originalPath, { readOnly: true });
    const existingViolations = new Map<string, number>();
    for (const { key } of findViolations(original, this.#affectedTables))
      existingViolations.set(key, (existingViolations.get(key) ?? 0) + 1);
    original.close();
    for (const { table, parent, key } of violations) {
      const count = existingViolations.get(key) ?? 0;
      existingViolations.set(key, count - 1);
      if (count > 0) continue;
      const problem = `FOREIGN KEY constraint failed: a row of ${table} has no parent in ${parent}`;
      const message = `${problem} (foreign keys are off in migrations, so nothing cascades)`;
      throw Object.assign(new Error(message), { errcode: SQLITE_CONSTRAINT_FOREIGNKEY, errstr: 'constraint failed' });
    }
  }

  /** Makes the last commit, which records the migrations. */
  record(records: readonly MigrationRecord[], sequence: number): void {
    const database = this.#database;
    database.exec('pragma query_only = off');
    unguardInternalTables(database);
    for (const record of records) recordMigration(database, record, new Date());
    prepareWrite(database, UPDATE_SEQUENCE_SQL).run({ sequence });
  }

  /** Checkpoints all changes into the shadow's main file, and closes the database. */
  end(): void {
    const database = this.#database;
    // Unlike the implicit checkpoint on close, an explicit one reports failure.
    const { busy } = database.prepare('pragma main.wal_checkpoint(truncate)').get() ?? {};
    if (busy !== 0) throw new Error('SQLite could not checkpoint the WAL, because the database is busy');
    database.close();
  }
}

interface Violation {
  readonly table: string;
  readonly parent: string;
  /** The values of the dangling foreign key. Unlike names and rowids, these values survive a rebuild of the table. */
  readonly key: string;
}

function findViolations(database: DatabaseSync, affectedTables: AffectedTables): Violation[] {
  return affectedTables.listIn(database).flatMap((name) => {
    try {
      return findViolationsIn(database, name);
    } catch (error) {
      // SQLite cannot check a table if one of its foreign keys refers to columns without a unique index. Skip such a
      // table: SQLite rejects all writes to it anyway.
      if ((error as { errcode?: number }).errcode === 1) return [];
      throw error;
    }
  });
}

function findViolationsIn(database: DatabaseSync, table: string): Violation[] {
  const check = database.prepare('select "rowid", parent, fkid from pragma_foreign_key_check(?)');
  check.setReadBigInts(true);
  const rowsByForeignKey = Map.groupBy(check.all(table), ({ fkid }) => fkid ?? null);
  return [...rowsByForeignKey].flatMap(([fkid, rows]) => {
    const columns = database
      .prepare('select "from" as name from pragma_foreign_key_list(?) where id = ?')
      .all(table, fkid);
    const values = columns.map(({ name }) => `hex(${quoteName(String(name))})`).join(" || ',' || ");
    // For a WITHOUT ROWID table the check does not identify the row, so its violations are only counted.
    const select =
      rows[0]?.['rowid'] === null
        ? null
        : database.prepare(`select ${values} as key from ${quoteName(table)} where _rowid_ = ?`);
    return rows.map(({ rowid = null, parent }) => ({
      table,
      parent: String(parent),
      key: String(select?.get(rowid)?.['key'] ?? ''),
    }));
  });
}
