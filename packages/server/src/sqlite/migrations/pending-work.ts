/** Compares a list with the database's history, by the rules in docs/guides/sqlite.md#migrations. */
import type { DatabaseSync } from 'node:sqlite';
import { digestToName, type MigrationRecord } from '../sql/internal-tables.ts';
import { assertUnedited } from './edits.ts';
import {
  findListId,
  type History,
  isBookkeeping,
  isRetired,
  toListId,
  toListRecord,
  toRetiredRecord,
} from './history.ts';
import { listNames, type MigrationPlan, type PlannedMigration, refusedError } from './migration.ts';
import { assertNoOtherHistory } from './other-tools-history.ts';

const SELECT_USER_TABLE = `select 1 from sqlite_schema where type = 'table'
  and name not glob 'polder_*' and name not glob 'sqlite_*' and name not glob 'kysely_migration*' and name <> '__drizzle_migrations'`;

export interface PendingWork {
  /** The migrations that must run, in order. */
  readonly due: readonly PlannedMigration[];
  /** The records of the next batch, which runs the first due migration, if there is one. */
  readonly records: readonly MigrationRecord[];
}

/**
 * Throws `MigrationRefused` if the history contradicts the plan. `passedNames` has the names in all calls that this
 * member has received.
 */
export function findPendingWork(
  database: DatabaseSync,
  history: History,
  plan: MigrationPlan,
  passedNames: ReadonlySet<string>,
): PendingWork {
  const { migrations, replaced, hasBaseline } = plan;
  const listed = new Set(listNames(plan));
  const inOrm = new Set(plan.readOrmTable?.(database, history));
  const onlyInOrm = inOrm.difference(history);
  const unlistedInOrm = [...onlyInOrm].filter((name) => !listed.has(name) && !isRetired(history, name));
  const recordedNames = migrations
    .flatMap(({ aliases, formerNames }) => [...aliases, ...formerNames])
    .filter((name) => history.has(name));
  const isNewList = recordedNames.length === 0;
  const listIds = new Set(recordedNames.flatMap((name) => findListId(history, name) ?? []));
  const added = findAdded(migrations, history, onlyInOrm);
  const due = added.filter(({ source }) => source !== null);

  const isMissing = ({ name, digest }: MigrationRecord): boolean => {
    if (listed.has(name) || isRetired(history, name) || isBookkeeping({ name, digest })) return false;
    const listId = findListId(history, name);
    if (inOrm.has(name) || (listId !== undefined && listIds.has(listId))) return true;
    if (passedNames.has(name)) return false;
    // A later call may pass another list, unless this list or one of its migrations could be that one in disguise.
    return listId === undefined || isNewList || (digest !== '' && added.some((each) => each.digest === digest));
  };
  if (added.length > 0) {
    const missing = [...history].map(([name, digest]) => ({ name, digest })).filter(isMissing);
    if (!isNewList) missing.push(...unlistedInOrm.map((name) => ({ name, digest: '' })));
    if (missing.length > 0) throw missingError(plan, added, missing);
    if (isNewList && !hasBaseline && onlyInOrm.size > 0) checkTakeover(migrations, added, unlistedInOrm);
    if (isNewList && !hasBaseline && added.length === migrations.length) assertNoOtherHistory(database, plan);
    checkBaseline(database, history, migrations, added);
  }
  for (const { name, refusal } of due)
    if (refusal !== undefined) throw refusedError(`The migration ${JSON.stringify(name)} is refused`, refusal);

  const [listId = toListId(migrations[0]?.name ?? ''), ...absorbedIds] = listIds;
  const postponed = new Set(due.slice(1));
  const deletedNames = [...replaced.keys()].filter((name) => replaced.get(name) === null);
  const records = [
    ...migrations.filter((each) => !postponed.has(each)).flatMap((each) => toRecords(each, history, listId)),
    ...absorbedIds.map((id) => toListRecord(id, listId)),
    ...deletedNames.filter((name) => history.has(name) || onlyInOrm.has(name)).map(toRetiredRecord),
    ...(isNewList && hasBaseline ? unlistedInOrm : []).map(toRetiredRecord),
  ];
  return { due, records: records.filter(({ name }) => !history.has(name)) };
}

/** Returns the migrations that the database lacks. Refuses an edited one, and a squash of which it has only a part. */
function findAdded(
  migrations: readonly PlannedMigration[],
  history: History,
  onlyInOrm: ReadonlySet<string>,
): PlannedMigration[] {
  const isApplied = (name: string): boolean => history.has(name) || onlyInOrm.has(name);
  const namedDigests = new Set([...history].flatMap(([name, digest]) => (name === digestToName(digest) ? [] : digest)));
  return migrations.filter((migration) => {
    const { name, digest, aliases, unnamedAliases = [], formerNames, source } = migration;
    const recordedDigest = aliases.map((alias) => history.get(alias)).find((each) => each !== undefined);
    // A string has run once, so only the first migration with its text is that string under a name.
    const isNamedString = !namedDigests.has(digest) && unnamedAliases.some(isApplied);
    namedDigests.add(digest);
    const hasItself = isNamedString || aliases.some(isApplied);
    if (!hasItself && !formerNames.some(isApplied)) return true;
    // A squash may keep the name of its first part, so the name alone does not show that the other parts have run.
    const hasSameSql = digest !== '' && (recordedDigest ?? digest) === digest;
    const isWhole = hasItself && (hasSameSql || source === null || isRetired(history, name));
    const lacking = formerNames.filter((formerName) => !isApplied(formerName));
    if (lacking.length > 0 && !isWhole) {
      const shortcut = `, or add the option baseline: ${JSON.stringify(name)} for one start if the database has their effects`;
      throw refusedError(
        `The migration ${JSON.stringify(name)} replaces ${JSON.stringify(lacking)}, which never ran in this database`,
        `First start a release that lists them${hasItself ? shortcut : ''}.`,
      );
    }
    if (recordedDigest !== undefined) assertUnedited(migration, recordedDigest);
    return false;
  });
}

/** The former names are recorded even if they never ran, so that the previous release does not run them. */
function toRecords(migration: PlannedMigration, history: History, listId: string): MigrationRecord[] {
  const { digest, aliases, unnamedAliases = [], formerNames } = migration;
  const name = aliases.find((alias) => history.has(alias)) ?? migration.name;
  return [
    { name, digest },
    ...formerNames.map((formerName) => ({ name: formerName, digest: '' })),
    ...[name, ...formerNames].map((each) => toListRecord(each, listId)),
    ...[...formerNames, ...unnamedAliases.filter((alias) => history.has(alias))].map(toRetiredRecord),
  ];
}

function missingError(
  { migrations, replaced }: MigrationPlan,
  added: readonly PlannedMigration[],
  missing: readonly MigrationRecord[],
): Error {
  const formatOption = (findSuccessor: (digest: string) => string | null): string => {
    const entries = missing.map(({ name, digest }) => [name, findSuccessor(digest)] as const);
    return `replaced: ${JSON.stringify(Object.fromEntries([...replaced, ...entries]))}`;
  };
  const suggestSuccessor = (digest: string): string =>
    [...added, ...migrations].find((each) => digest !== '' && each.digest === digest)?.name ??
    (added.length === 1 ? added[0]?.name : undefined) ??
    'NEW NAME';
  const formatNames = (records: readonly MigrationRecord[]): string => JSON.stringify(records.map(({ name }) => name));
  return refusedError(
    `The new migrations ${formatNames(added)} cannot run, because the applied ${formatNames(missing)} are not listed`,
    `If those were renamed or squashed, so that their successors must not run, add the option ${formatOption(suggestSuccessor)}. ` +
      `If they were deleted, add ${formatOption(() => null)}. Otherwise list them again. ` +
      'If a later call lists them, make this call the last one, or first start once without the new migrations.',
  );
}

/** Polder continues where the ORM's own migrator has stopped, if that has run exactly the beginning of the list. */
function checkTakeover(
  migrations: readonly PlannedMigration[],
  added: readonly PlannedMigration[],
  unlisted: readonly string[],
): void {
  const lastIndex = migrations.findLastIndex((migration) => !added.includes(migration));
  const skipped = added.filter((migration) => migrations.indexOf(migration) < lastIndex).map(({ name }) => name);
  if (skipped.length === 0 && unlisted.length === 0) return;
  const baseline = unlisted.length === 0 ? skipped.at(-1) : 'NAME';
  throw refusedError(
    `The ORM's table is not the beginning of this list: it skips ${JSON.stringify(skipped)}, and has the unlisted ${JSON.stringify(unlisted)}`,
    `Add the option baseline: ${JSON.stringify(baseline)}, which names the last migration that must not run. ` +
      'To run all that the table lacks, add baseline: "".',
  );
}

function checkBaseline(
  database: DatabaseSync,
  history: History,
  migrations: readonly PlannedMigration[],
  added: readonly PlannedMigration[],
): void {
  const skipped = added.findLast(({ source }) => source === null);
  if (skipped === undefined) return;
  if (database.prepare(SELECT_USER_TABLE).get() === undefined) {
    const remedy = 'Restore the existing database with restoreSqlite, or omit baseline to build a new one.';
    throw refusedError('The database has no tables, so it cannot be at the baseline', remedy);
  }
  const baseline = migrations.findLast(({ source }) => source === null);
  if (baseline?.aliases.some((alias) => history.has(alias)) !== true) return;
  throw refusedError(
    `The migration ${JSON.stringify(skipped.name)} is new, but comes before the baseline, which was recorded earlier`,
    `To run it, remove the option baseline. To skip it, set baseline: ${JSON.stringify(skipped.name)}.`,
  );
}
