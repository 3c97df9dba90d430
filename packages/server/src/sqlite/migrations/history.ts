/** Decides which migrations of a plan the database already has. */
import type { DatabaseSync } from 'node:sqlite';
import { OperationError } from '../../base/errors.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import { digestToName, hasTable, type MigrationRecord } from '../sql/internal-tables.ts';
import { checkFunctionNames } from './function-names.ts';
import type { MigrationPlan, MigrationWarning, PlannedMigration } from './migration.ts';

/**
 * Prefix of a record that marks an old name as renamed, so that it identifies no further migration. The old record
 * stays, for members that still run the application's previous release.
 */
const RENAMED_PREFIX = 'renamed:';
const SELECT_USER_TABLE = `select 1 from sqlite_schema where type = 'table'
  and name not glob 'polder_*' and name not glob 'sqlite_*' and name not glob 'kysely_migration*' and name <> '__drizzle_migrations'`;

export interface PendingWork {
  /** What to record without running anything. */
  readonly records: readonly MigrationRecord[];
  readonly migrations: readonly PlannedMigration[];
  readonly warnings: readonly MigrationWarning[];
}

/** Throws `MigrationRefused` if the database contradicts the plan. */
export function findPendingWork(machine: SqliteMachine, plan: MigrationPlan): PendingWork {
  const { database } = machine.reader;
  const isRecorded = (name: string): boolean => machine.findMigration(name) !== null;
  const elsewhere = plan.findAppliedElsewhere?.(database, isRecorded);
  const passedOver = plan.findPassedOver?.(isRecorded);
  const mayBeRenamed = plan.isList && elsewhere?.isSquashed !== true && machine.unconvertedDatabase === null;
  const vanished = mayBeRenamed ? findVanished(database, plan) : [];
  const vanishedByDigest = Map.groupBy(vanished, ({ digest }) => digest);
  const records: MigrationRecord[] = [];
  const migrations: PlannedMigration[] = [];
  const warnings: MigrationWarning[] = [...(plan.warnings ?? [])];
  const baseline = plan.migrations.findLast(({ source }) => source === null);
  const isBaselineOld = baseline !== undefined && findDigest(machine, baseline) !== null;
  for (const migration of plan.migrations) {
    const { name, digest, formerDigest, source } = migration;
    const subject = `The migration ${JSON.stringify(name)}`;
    const recordedDigest = findDigest(machine, migration);
    if (recordedDigest !== null) {
      if (source?.name !== name || migration.isUnread || ['', digest, formerDigest].includes(recordedDigest)) continue;
      const message = `${subject} was edited after it ran, and does not run again. Add a new one instead. If another list or folder has a migration of this name, rename this one.`;
      warnings.push({ code: 'MigrationEdited', message });
      continue;
    }
    if (passedOver?.has(name)) {
      const message = `${subject} cannot run, and an earlier version of Polder has skipped it. If the database needs it, add it as a new SQL migration. Then move it out of the folder.`;
      if (source !== null) warnings.push({ code: 'MigrationSkipped', message });
      continue;
    }
    const formerName = digest === '' ? undefined : vanishedByDigest.get(digest)?.shift()?.name;
    if (formerName !== undefined) {
      records.push({ name: `${RENAMED_PREFIX}${formerName}`, digest: '' });
      const message = `${subject} has the SQL of ${JSON.stringify(formerName)}, which is applied and no longer listed. It counts as renamed, and does not run.`;
      warnings.push({ code: 'MigrationRenamed', message });
    }
    if (source === null) checkBaseline(database);
    if (source === null && formerName === undefined && isBaselineOld && elsewhere?.applied.has(name) !== true) {
      const problem = `${subject} is new, but comes before the baseline, which was recorded earlier. Nothing was changed`;
      const remedy = 'To run it, remove the option baseline. To skip it, set baseline to its name';
      throw new OperationError('MigrationRefused', 'notApplied', `${problem}. ${remedy}.`);
    }
    if (source === null || formerName !== undefined || elsewhere?.applied.has(name))
      records.push(...toRecords(migration));
    else migrations.push(migration);
  }
  // Only a migration that is due counts, so that a database that already has it still starts.
  for (const { name, refusal, doubt } of migrations) {
    const subject = `The migration ${JSON.stringify(name)}`;
    if (refusal !== undefined)
      throw new OperationError(
        'MigrationRefused',
        'notApplied',
        `${subject} is refused: ${refusal} Nothing was changed.`,
      );
    if (doubt !== undefined) warnings.push({ code: 'MigrationUnclear', message: `${subject} runs, but ${doubt}` });
  }
  const vanishedFunctions = (vanishedByDigest.get('') ?? []).map(({ name }) => name);
  warnings.push(...checkFunctionNames(plan, migrations, vanishedFunctions, elsewhere?.applied ?? new Set()));
  return { records, migrations, warnings };
}

export function toRecords({ name, digest, extraRecords = [] }: PlannedMigration): MigrationRecord[] {
  return [{ name, digest }, ...extraRecords];
}

/** Returns the digest with which the migration is recorded, or null. */
export function findDigest(machine: SqliteMachine, { aliases }: PlannedMigration): string | null {
  return aliases.map((name) => machine.findMigration(name)).find((digest) => digest !== null) ?? null;
}

/** Returns the records of named migrations that the plan lacks. */
function findVanished(database: DatabaseSync, { migrations }: MigrationPlan): MigrationRecord[] {
  if (!hasTable(database, 'polder_migrations')) return [];
  const names = new Set(migrations.map(({ name }) => name));
  const select =
    'select name, digest from polder_migrations where ? || name not in (select name from polder_migrations)';
  const records = database.prepare(select).all(RENAMED_PREFIX) as unknown as MigrationRecord[];
  return records.filter(
    ({ name, digest }) => !names.has(name) && !name.startsWith(RENAMED_PREFIX) && name !== digestToName(digest),
  );
}

function checkBaseline(database: DatabaseSync): void {
  if (database.prepare(SELECT_USER_TABLE).get() !== undefined) return;
  const problem = 'The database has no tables, so it cannot be at the baseline. Nothing was changed';
  const remedy = 'Restore the existing database with restoreSqlite, or omit baseline to build a new one';
  throw new OperationError('MigrationRefused', 'notApplied', `${problem}. ${remedy}.`);
}
