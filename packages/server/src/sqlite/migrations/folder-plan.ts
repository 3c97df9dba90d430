/** Plans the migrations of a folder, taking into account the table in which Drizzle's own migrator records its work. */
import type { DatabaseSync } from 'node:sqlite';
import { PolderError } from '@polder/core/internal';
import { OperationError } from '../../base/errors.ts';
import { quoteName } from '../sql/database.ts';
import { hashSql, hasTable, type MigrationRecord } from '../sql/internal-tables.ts';
import { leadingWords, splitStatements } from '../sql/tokens.ts';
import { type FolderMigration, readFolder, type Unsupported } from './folder.ts';
import { type MigrationPlan, type MigrationWarning, planMigrations } from './migration.ts';
import { assertNoOtherHistory } from './other-tools-history.ts';
import { assertOwnHistory } from './second-history.ts';
import { listPossibleUpSections } from './sections.ts';

export const DRIZZLE_TABLE = '__drizzle_migrations';
/** Releases up to 0.4.0 passed over numbered files in silence, and those up to 0.5.0 over stray SQL files. */
const CHECKED_PREFIXES: Readonly<Record<Unsupported, string>> = { numbered: 'checked:', stray: 'checked-sql:' };
/** The stray files that those releases skipped. They ran the others. */
const FORMERLY_SKIPPED = /\/|(?:^|\.)(?:down|rollback)\.sql$|\.undo\.|^U[\d._]+__/i;
const UNSUPPORTED_KINDS = Object.keys(CHECKED_PREFIXES) as Unsupported[];

interface DrizzleRow {
  readonly hash: string;
  readonly when: number;
}

/** With `drizzleTable`, the folder must have a journal, and each migration records itself in that table too. */
export async function planFolder(
  folder: string | URL,
  baseline?: string,
  drizzleTable?: string,
): Promise<MigrationPlan> {
  const { migrations: files, ignored, texts } = await readFolder(folder);
  baseline &&= files.find(({ formerName }) => formerName === baseline)?.name ?? baseline;
  const isDrizzle = drizzleTable !== undefined;
  const table = drizzleTable ?? DRIZZLE_TABLE;
  if (isDrizzle && !files.every(({ when }) => Number.isSafeInteger(when))) {
    const problem = `The folder ${String(folder)} has no meta/_journal.json with a time for each migration`;
    throw new PolderError('InvalidMigrationFolder', `${problem}. Use db.migrateFolder for other layouts.`);
  }
  const migrations = planMigrations(files, baseline || undefined).map((planned, index) => {
    const file = files[index] as FolderMigration;
    const recordingSql = prependRecord(file, table);
    const source = planned.source && { name: file.name, sql: isDrizzle ? recordingSql : file.sql };
    // A journal lists its files, so none is unsupported.
    const extraRecords =
      file.when === undefined ? UNSUPPORTED_KINDS.map((kind) => toCheckedRecord(kind, file.name)) : [];
    // An earlier release may have run a stray file, under the name without its suffix.
    const aliases = [file.name, ...(file.unsupported === 'stray' ? [file.name.replace(/(?:\.up)?\.sql$/i, '')] : [])];
    if (file.formerName !== undefined) aliases.push(file.formerName);
    return {
      ...planned,
      aliases,
      isUnread: file.unsupported !== undefined,
      refusal: file.refusal,
      doubt: file.doubt,
      source,
      extraRecords,
      formerDigests: listFormerDigests(file, recordingSql, texts.get(file.name)),
    };
  });
  return {
    // A skipped file was listed only because a baseline may name it.
    migrations: migrations.filter(({ isUnread, refusal }) => !isUnread || refusal !== undefined),
    isList: true,
    warnings: ignored.length === 0 ? [] : [toSkippedWarning(ignored)],
    findPassedOver: (isRecorded) =>
      new Set(UNSUPPORTED_KINDS.flatMap((kind) => findPassedOver(kind, files, isRecorded))),
    findAppliedElsewhere(database, isRecorded) {
      const { applied, orphanRows, isSquashed } = matchRows(files, readRows(database, table));
      if (baseline === undefined && isDrizzle)
        for (const name of findSquashed(files, orphanRows, applied, isRecorded)) applied.add(name);
      const baselineIndex = files.findIndex(({ name }) => name === baseline);
      const names = files.map(({ name }) => name);
      const isKnown = applied.size > 0 || (isDrizzle && orphanRows.length > 0) || names.some(isRecorded);
      if (baseline === undefined && !isKnown) assertNoOtherHistory(database, names);
      if (isDrizzle)
        assertOwnHistory(
          database,
          'drizzle',
          table,
          migrations.slice(baselineIndex + 1).filter(({ name }) => !applied.has(name)),
        );
      const doubtful = findOvertaken(files, applied, isRecorded).filter((file) => files.indexOf(file) > baselineIndex);
      const isConfirmed = baseline !== undefined && doubtful[0] === files[baselineIndex + 1];
      if (doubtful.length > 0 && !isConfirmed)
        throw needsBaselineError(
          doubtful.map(({ name }) => name),
          'later ones are',
        );
      return { applied, isSquashed };
    },
  };
}

/** Returns what earlier releases may have recorded for an unedited file. 0.3.0 recorded the digest of `recordingSql`. */
function listFormerDigests({ sql, formerName }: FolderMigration, recordingSql: string, text = sql): string[] {
  return [formerName === undefined ? recordingSql : `-- ${formerName}`, ...listPossibleUpSections(text)].map(hashSql);
}

function toSkippedWarning(paths: readonly string[]): MigrationWarning {
  const problem = `These files do not run, because the layout of their folder leaves them out: ${JSON.stringify(paths)}`;
  return { code: 'MigrationSkipped', message: `${problem}. Make them migrations, or move them out of the folder.` };
}

/**
 * The record that no unsupported file was passed over on the way to a migration. It has a digest of its own, so that
 * no release mistakes it for a vanished function or a renamed migration.
 */
function toCheckedRecord(kind: Unsupported, migrationName: string): MigrationRecord {
  const name = CHECKED_PREFIXES[kind] + migrationName;
  return { name, digest: hashSql(name) };
}

/**
 * Returns the unsupported files that an earlier release has passed over, so that its database still starts: those
 * before a migration that it applied, and those at the end until the folder gets a new migration.
 */
function findPassedOver(
  kind: Unsupported,
  files: readonly FolderMigration[],
  isRecorded: (name: string) => boolean,
): string[] {
  const isUnchecked = ({ name }: FolderMigration): boolean =>
    isRecorded(name) && !isRecorded(toCheckedRecord(kind, name).name);
  const isUnchanged = files.every((file) => file.unsupported || isUnchecked(file));
  const lastIndex = files.findLastIndex(isUnchecked);
  // A file without a number, as in a subfolder of seeds, has no place in the order.
  const isPassed = ({ name }: FolderMigration, index: number): boolean =>
    isUnchanged || index < lastIndex || (lastIndex >= 0 && /\/\D*$/.test(name));
  return files
    .filter((file, index) => file.unsupported === kind && isPassed(file, index))
    .map(({ name }) => name)
    .filter((name) => kind !== 'stray' || FORMERLY_SKIPPED.test(name));
}

/** The record comes first, because a comment at the end of the file could swallow it. */
function prependRecord({ sql, when }: FolderMigration, tableName: string): string {
  const table = quoteName(tableName);
  const create = `create table if not exists ${table} (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric);`;
  return `${create} insert into ${table} (hash, created_at) values ('${hashSql(sql)}', ${Number(when)}); ${sql}`;
}

function readRows(database: DatabaseSync, table: string): DrizzleRow[] {
  if (!hasTable(database, table)) return [];
  const rows = database.prepare(`select hash, created_at from ${quoteName(table)}`).all();
  return rows.map(({ hash, created_at }) => ({ hash: String(hash), when: Number(created_at) }));
}

/** Assigns each row to at most one file, best matches first, because two migrations may have the same SQL. */
function matchRows(
  files: readonly FolderMigration[],
  rows: readonly DrizzleRow[],
): { applied: Set<string>; orphanRows: DrizzleRow[]; isSquashed: boolean } {
  const applied = new Set<string>();
  // Concurrent migrators can record a migration twice.
  let orphanRows = [...new Map(rows.map((row) => [`${row.when}/${row.hash}`, row])).values()];
  const [first] = files;
  const firstHashes = hashesOf(first?.sql ?? '');
  const isSquashed =
    first?.when !== undefined && rows.length > 0 && !rows.some(({ hash }) => firstHashes.includes(hash));
  for (const fields of [['when', 'hash'], ['when'], ['hash']] as const) {
    // The rows that a squash has replaced say nothing about a later migration with the same SQL.
    if (isSquashed && fields[0] === 'hash') break;
    const keyOf = (row: DrizzleRow): string => fields.map((field) => row[field]).join();
    const rowsByKey = Map.groupBy(orphanRows, keyOf);
    for (const { name, sql, when = -1 } of files.filter((file) => !applied.has(file.name))) {
      if (hashesOf(sql).some((hash) => rowsByKey.get(keyOf({ when, hash }))?.shift() !== undefined)) applied.add(name);
    }
    orphanRows = [...rowsByKey.values()].flat();
  }
  return { applied, orphanRows, isSquashed };
}

/** Drizzle hashes a file with the line endings of its checkout. */
function hashesOf(sql: string): string[] {
  return [sql, sql.replaceAll('\n', '\r\n')].map(hashSql);
}

/**
 * Returns the pending migrations that are unsafe now that later ones are applied. A table rebuild would drop the later
 * columns. Any other change of data that Drizzle has skipped may since have been repeated by its authors.
 */
function findOvertaken(
  files: readonly FolderMigration[],
  applied: ReadonlySet<string>,
  isRecorded: (name: string) => boolean,
): FolderMigration[] {
  const isDone = ({ name }: FolderMigration): boolean => applied.has(name) || isRecorded(name);
  const lastByDrizzle = files.findLastIndex(({ name }) => applied.has(name) && !isRecorded(name));
  const newestMs = Math.max(...files.filter(isDone).map(({ when = 0 }) => when));
  return files.filter((file, index) => {
    if (isDone(file)) return false;
    const statements = splitStatements(file.sql).map((text) => leadingWords(text, 4).join(' '));
    if (index < lastByDrizzle) return !statements.every((words) => /^create |^alter table \S+ add$/.test(words));
    const isRebuild = [/^drop table /, /^insert /].every((step) => statements.some((words) => step.test(words)));
    return isRebuild && (file.when ?? newestMs) < newestMs;
  });
}

function needsBaselineError(names: readonly string[], doubt: string): OperationError {
  const problem = `These migrations are not recorded as applied, but ${doubt}: ${JSON.stringify(names)}. Nothing was changed`;
  const remedy =
    'To skip them, set baseline to the last of them. To run them, set it to the migration before the first, ' +
    'after checking that a rebuilt table keeps all its columns';
  return new OperationError('MigrationRefused', 'notApplied', `${problem}. ${remedy}.`);
}

/**
 * Returns the entries at the head of a squashed journal: they replace applied migrations that have vanished, and are
 * dated back so that Drizzle skips them. Elsewhere in the journal, such an entry may as well come from a merged branch.
 */
function findSquashed(
  files: readonly FolderMigration[],
  orphanRows: readonly DrizzleRow[],
  applied: ReadonlySet<string>,
  isRecorded: (name: string) => boolean,
): string[] {
  if (orphanRows.length === 0) return [];
  const newestOrphanMs = Math.max(...orphanRows.map(({ when }) => when));
  const newestMs = Math.max(newestOrphanMs, ...files.map(({ name, when = 0 }) => (applied.has(name) ? when : 0)));
  const squashed: string[] = [];
  for (const [index, { name, when = 0 }] of files.entries()) {
    if (applied.has(name) || isRecorded(name)) continue;
    if (index === squashed.length && when <= newestMs) squashed.push(name);
    else if (when <= newestOrphanMs)
      throw needsBaselineError([name], 'they may replace applied ones that the journal no longer has');
  }
  return squashed;
}
