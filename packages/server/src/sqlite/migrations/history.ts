/** Decides which migrations of a plan the database already has. */
import type { DatabaseSync } from 'node:sqlite';
import { OperationError } from '../../base/errors.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import { digestToName, hasTable, type MigrationRecord } from '../sql/internal-tables.ts';
import type { MigrationPlan, PlannedMigration } from './migration.ts';

/**
 * Prefix of a record that marks an old name as renamed, so that it identifies no further migration. The old record
 * stays, for members that still run the application's previous release.
 */
const RENAMED_PREFIX = 'renamed:';
/** The two parts of a name such as `003_add_cents`. */
const NAME_NUMBER = /^\d[\d_-]*/;
const NAME_TITLE = /\p{L}{2}.*/u;
const SELECT_USER_TABLE = `select 1 from sqlite_schema where type = 'table'
  and name not glob 'polder_*' and name not glob 'sqlite_*' and name not glob 'kysely_migration*' and name <> '__drizzle_migrations'`;

export interface PendingWork {
  /** What to record without running anything. */
  readonly records: readonly MigrationRecord[];
  readonly migrations: readonly PlannedMigration[];
  readonly warnings: readonly { readonly code: string; readonly message: string }[];
}

/** Throws `MigrationRefused` if the database contradicts the plan. */
export function findPendingWork(machine: SqliteMachine, plan: MigrationPlan): PendingWork {
  const { database } = machine.reader;
  const elsewhere = plan.findAppliedElsewhere?.(database, (name) => machine.findMigration(name) !== null);
  const mayBeRenamed = plan.isList && elsewhere?.isSquashed !== true && machine.unconvertedDatabase === null;
  const vanished = mayBeRenamed ? findVanished(database, plan) : [];
  const vanishedByDigest = Map.groupBy(vanished, ({ digest }) => digest);
  const records: MigrationRecord[] = [];
  const migrations: PlannedMigration[] = [];
  const warnings: PendingWork['warnings'][number][] = [];
  for (const migration of plan.migrations) {
    const { name, digest, formerDigest, source } = migration;
    const subject = `The migration ${JSON.stringify(name)}`;
    const recordedDigest = findDigest(machine, migration);
    if (recordedDigest !== null) {
      if (source?.name !== name || ['', digest, formerDigest].includes(recordedDigest)) continue;
      const message = `${subject} was edited after it ran, and does not run again. Add a new one instead.`;
      warnings.push({ code: 'MigrationEdited', message });
      continue;
    }
    const formerName = digest === '' ? undefined : vanishedByDigest.get(digest)?.shift()?.name;
    if (formerName !== undefined) {
      records.push({ name: `${RENAMED_PREFIX}${formerName}`, digest: '' });
      const message = `${subject} has the SQL of ${JSON.stringify(formerName)}, which is applied and no longer listed. It counts as renamed, and does not run.`;
      warnings.push({ code: 'MigrationRenamed', message });
    }
    if (source === null) checkBaseline(database);
    if (source === null || formerName !== undefined || elsewhere?.applied.has(name)) records.push({ name, digest });
    else migrations.push(migration);
  }
  const listed = new Set(plan.migrations.map(({ name }) => name));
  const vanishedElsewhere = [...(elsewhere?.applied ?? [])].filter((name) => !listed.has(name));
  const vanishedFunctions = (vanishedByDigest.get('') ?? []).map(({ name }) => name);
  for (const { name } of migrations.filter(({ digest }) => digest === '')) {
    checkNotRenamed(name, [...vanishedFunctions, ...vanishedElsewhere], NAME_TITLE);
    // Several lists may use the same numbers, but another tool's table belongs to one list.
    checkNotRenamed(name, vanishedElsewhere, NAME_NUMBER);
  }
  return { records, migrations, warnings };
}

/** A function has no SQL that would prove a renaming, so a name that shares a part with a vanished one is refused. */
function checkNotRenamed(name: string, vanishedNames: readonly string[], part: RegExp): void {
  const ownPart = part.exec(name)?.[0];
  const formerName = ownPart && vanishedNames.find((vanished) => part.exec(vanished)?.[0] === ownPart);
  if (formerName === undefined) return;
  const problem = `The migration ${JSON.stringify(name)} may be a new name of ${JSON.stringify(formerName)}, which is applied and no longer listed`;
  const remedy = 'If so, restore the old name. If not, list the old name too, with an empty function';
  throw new OperationError('MigrationRefused', 'notApplied', `${problem}. Nothing was changed. ${remedy}.`);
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
