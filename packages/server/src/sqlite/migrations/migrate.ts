/**
 * Defines the rewrites: migrations, VACUUM and the conversion of a legacy database. A rewrite changes a private copy of
 * the database (the shadow), and replicates the result as one batch (see rewrite.ts).
 */
import { OperationError } from '../../base/errors.ts';
import { toErrorFields } from '../sql/error-fields.ts';
import { lateStatementError, returnedEarlyError } from '../sql/misuse.ts';
import { checkStatement } from '../sql/rules.ts';
import { splitStatements } from '../sql/tokens.ts';
import type { StatementResult } from '../sql/types.ts';
import { findDigest, findPendingWork, toRecords } from './history.ts';
import type { ExecuteStatement, Migration, MigrationPlan, PlannedMigration } from './migration.ts';
import type { Rewrite, Rewriter, RunJob } from './rewrite.ts';

const NO_RESULT: StatementResult = { columns: [], rows: [], changes: 0, lastInsertRowid: 0 };

interface SourceProgress {
  /** Whether a migration's function has issued a statement after it returned. */
  hasLateStatement: boolean;
}

/** Runs the migrations that are not recorded yet, each in a separate batch. */
export async function migrate(rewriter: Rewriter, plan: MigrationPlan): Promise<void> {
  const { records, migrations, warnings } = await rewriter.read((machine) => findPendingWork(machine, plan));
  for (const { code, message } of warnings) process.emitWarning(message, { code });
  if (records.length > 0) {
    await rewriter.perform({
      name: '',
      isAlreadyApplied: (machine) => records.every(({ name }) => machine.findMigration(name) !== null),
      records,
      applyChanges: (run, { shadow }) => run({ type: 'beginMigration', shadowPath: shadow.path }),
    });
  }
  for (const migration of migrations) await rewriter.perform(createRewrite(migration, migration.source as Migration));
}

function createRewrite(migration: PlannedMigration, source: Migration): Rewrite {
  return {
    name: source.name,
    isAlreadyApplied: (machine) => findDigest(machine, migration) !== null,
    records: toRecords(migration),
    applyChanges: async (run, { shadow, replica }) => {
      await run({ type: 'beginMigration', shadowPath: shadow.path });
      try {
        const progress: SourceProgress = { hasLateStatement: false };
        await runSource(source, run, progress);
        // Jobs are answered in order, so code that waits for an unawaited statement continues before this returns.
        await run({ type: 'checkMigration', path: replica.path });
        if (progress.hasLateStatement) throw returnedEarlyError();
      } catch (error) {
        throw migrationFailedError(source.name, error);
      }
    },
  };
}

/**
 * Filters out `pragma foreign_keys`. Foreign keys must stay off during a migration, or rebuilding a table would delete
 * the rows that refer to it. Migrations that ORMs generate may turn them back on between two tables.
 */
function shouldRun(text: string): boolean {
  return checkStatement(text, 'migration') !== 'foreignKeys';
}

async function runSource(source: Migration, run: RunJob, progress: SourceProgress): Promise<void> {
  // SQLite takes that character for the end of the text.
  if ('sql' in source && source.sql.includes('\0')) throw new Error('its SQL has a NUL character');
  if ('sql' in source)
    return run({
      type: 'exec',
      statements: splitStatements(source.sql).filter(shouldRun),
      mayOnlyAdd: source.name === '',
    });
  let hasEnded = false;
  const execute: ExecuteStatement = async (text, values = [], { readBigInts = false } = {}) => {
    progress.hasLateStatement = hasEnded;
    if (hasEnded) throw lateStatementError('migration');
    return shouldRun(text) ? run({ type: 'execute', text, values, readBigInts }) : NO_RESULT;
  };
  try {
    await source.run(execute);
  } finally {
    hasEnded = true;
  }
}

function migrationFailedError(name: string, cause: unknown): OperationError {
  const { message, code, ...sqliteFields } = toErrorFields(cause);
  const description = `The migration${name === '' ? '' : ` ${JSON.stringify(name)}`} failed, and changed nothing: ${message}`;
  if (code === 'MigrationRefused' || code === 'SubprocessFailed')
    return new OperationError(code, 'notApplied', description, { cause });
  return Object.assign(
    new OperationError('MigrationFailed', 'notApplied', `${description.replace(/\.$/, '')}. Correct the migration.`, {
      cause,
    }),
    sqliteFields,
  );
}

export const VACUUM: Rewrite = {
  name: '',
  isAlreadyApplied: () => false,
  rebuildsFile: true,
  records: [],
  applyChanges: async (run, { shadow }) => {
    await run({ type: 'vacuum', shadowPath: shadow.path });
    await run({ type: 'beginMigration', shadowPath: shadow.path });
  },
};

/** Converts this member's legacy database, and replicates it as the first batch. */
export const CONVERSION: Rewrite = {
  name: '',
  isAlreadyApplied: (machine) => machine.unconvertedDatabase === null,
  isConversion: true,
  rebuildsFile: true,
  records: [],
  applyChanges: async (run, { path, shadow }) => {
    await run({ type: 'convert', oldPath: path, shadowPath: shadow.path });
    await run({ type: 'beginMigration', shadowPath: shadow.path });
  },
};
