/** Decides which migrations of a plan the database already has. */
import type { DatabaseSync } from 'node:sqlite';
import { OperationError } from '../../base/errors.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import { digestToName, hasTable, type MigrationRecord } from '../sql/internal-tables.ts';
import { assertUnedited } from './edits.ts';
import { FunctionList } from './function-lists.ts';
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
  const digests = readDigests(machine);
  const list = new FunctionList(plan, digests);
  const vanished = plan.isList && elsewhere?.isSquashed !== true ? findVanished(digests, plan) : [];
  const newlyNamed = findNewlyNamed(machine, digests, plan);
  const vanishedByDigest = Map.groupBy(vanished, ({ digest }) => digest);
  const records: MigrationRecord[] = [];
  const migrations: PlannedMigration[] = [];
  const warnings: MigrationWarning[] = [...(plan.warnings ?? [])];
  const baseline = plan.migrations.findLast(({ source }) => source === null);
  const isBaselineOld = baseline !== undefined && findDigest(machine, baseline) !== null;
  for (const migration of plan.migrations) {
    const { name, digest, source } = migration;
    const subject = `The migration ${JSON.stringify(name)}`;
    const recordedDigest = findDigest(machine, migration);
    if (recordedDigest !== null) {
      assertUnedited(migration, recordedDigest);
      records.push(...list.listMissingRecords(migration));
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
    const isApplied = formerName !== undefined || newlyNamed.has(name) || elsewhere?.applied.has(name) === true;
    if (source === null) checkBaseline(database);
    if (source === null && isBaselineOld && !isApplied) {
      const problem = `${subject} is new, but comes before the baseline, which was recorded earlier. Nothing was changed`;
      const remedy = 'To run it, remove the option baseline. To skip it, set baseline to its name';
      throw new OperationError('MigrationRefused', 'notApplied', `${problem}. ${remedy}.`);
    }
    const extraRecords = [...(migration.extraRecords ?? []), ...list.listMissingRecords(migration)];
    if (source === null || isApplied) records.push(...toRecords({ ...migration, extraRecords }));
    else migrations.push({ ...migration, extraRecords });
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
  list.assertNoneRenamed(migrations, vanishedFunctions, elsewhere?.applied ?? []);
  return { records, migrations, warnings };
}

export function toRecords({ name, digest, extraRecords = [] }: PlannedMigration): MigrationRecord[] {
  return [{ name, digest }, ...extraRecords];
}

/** Returns the digest with which the migration is recorded, or null. */
export function findDigest(machine: SqliteMachine, { aliases }: Pick<PlannedMigration, 'aliases'>): string | null {
  return aliases.map((name) => machine.findMigration(name)).find((digest) => digest !== null) ?? null;
}

/** Returns the recorded digests by name. An unconverted database has no named migrations, and yields none. */
function readDigests({ reader: { database }, unconvertedDatabase }: SqliteMachine): Map<string, string> {
  if (unconvertedDatabase !== null || !hasTable(database, 'polder_migrations')) return new Map();
  const rows = database.prepare('select name, digest from polder_migrations').all();
  return new Map(rows.map(({ name, digest }) => [String(name), String(digest)]));
}

function listNamedRecords(digests: ReadonlyMap<string, string>): MigrationRecord[] {
  return [...digests]
    .map(([name, digest]) => ({ name, digest }))
    .filter(({ name, digest }) => !name.startsWith(RENAMED_PREFIX) && name !== digestToName(digest));
}

/** Returns the records of named migrations that the plan lacks. */
function findVanished(digests: ReadonlyMap<string, string>, { migrations }: MigrationPlan): MigrationRecord[] {
  const names = new Set(migrations.map(({ name }) => name));
  return listNamedRecords(digests).filter(({ name }) => !names.has(name) && !digests.has(RENAMED_PREFIX + name));
}

/** Returns the new names of SQL that has run without a name. It has run once, so only its first name counts. */
function findNewlyNamed(
  machine: SqliteMachine,
  digests: ReadonlyMap<string, string>,
  { migrations }: MigrationPlan,
): Set<string> {
  const namedDigests = new Set(listNamedRecords(digests).map(({ digest }) => digest));
  const names = new Set<string>();
  for (const { name, digest, unnamedAliases = [] } of migrations) {
    if (namedDigests.has(digest) || findDigest(machine, { aliases: unnamedAliases }) === null) continue;
    namedDigests.add(digest);
    names.add(name);
  }
  return names;
}

function checkBaseline(database: DatabaseSync): void {
  if (database.prepare(SELECT_USER_TABLE).get() !== undefined) return;
  const problem = 'The database has no tables, so it cannot be at the baseline. Nothing was changed';
  const remedy = 'Restore the existing database with restoreSqlite, or omit baseline to build a new one';
  throw new OperationError('MigrationRefused', 'notApplied', `${problem}. ${remedy}.`);
}
