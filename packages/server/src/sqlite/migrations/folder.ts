/** Reads a folder of SQL migrations as drizzle-kit, Prisma or a person writes it. */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { decodeText, PolderError } from '@polder/core';

export interface FolderMigration {
  /** The file's name without `.sql` or `.up.sql`, or the name of the migration's own folder. */
  readonly name: string;
  readonly sql: string;
}

/** An entry of drizzle-kit's journal. */
export interface JournalEntry {
  readonly tag: string;
  /** When the migration was generated, in milliseconds since 1970. */
  readonly when?: number;
}

interface MigrationFile {
  readonly name: string;
  readonly path: string;
}

const JOURNAL = join('meta', '_journal.json');
const UP_SUFFIX = /(?:\.up)?\.sql$/i;
/** Files that undo a migration: `NAME.down.sql`, yoyo's `NAME.rollback.sql`, Postgrator's `1.undo.NAME.sql` and Flyway's `U1__NAME.sql`. */
const DOWN_FILE = /(?:^|\.)(?:down|rollback)\.sql$|\.undo\.|^U[\d._]+__/i;
/**
 * This suffix can be part of an ordinary name (`3_scale_down.sql`), so it counts only if the matching up file exists.
 */
const PAIRED_DOWN_SUFFIX = /([-_])(?:down|rollback|undo|revert)\.sql$/i;
/** The line with which dbmate, goose and sql-migrate begin the statements that undo a migration. */
const DOWN_SECTION = /^--\s*(?:migrate:|\+goose\s+|\+migrate\s+)down\b/im;
/**
 * The down marker of the `sqlite` package. It could be an ordinary comment, so it counts only in a file with `-- Up`.
 */
const BARE_DOWN_SECTION = /^--\s*down\s*$/im;
const BARE_UP_SECTION = /^--\s*up\s*$/im;
const NATURAL_ORDER = new Intl.Collator('en', { numeric: true });

/**
 * Returns the migrations of a folder, in the order in which they run:
 * - with `meta/_journal.json`, the files that it lists, in its order;
 * - with a `NAME/migration.sql` for each migration, these in the order of their names, as Prisma and drizzle-kit sort them;
 * - otherwise the `.sql` files in natural order (2 before 10), without down migrations.
 *
 * Throws `InvalidMigrationFolder` if the folder is missing or empty, or if one of its migrations cannot be read.
 */
export async function readMigrations(path: string | URL): Promise<FolderMigration[]> {
  const folder = toPath(path);
  const files = await listMigrations(folder);
  if (files.length === 0) {
    throw invalidFolderError(
      `The folder ${folder} has no migrations. Pass the one with the .sql files or NAME/migration.sql.`,
    );
  }
  const migrations = new Map<string, FolderMigration>();
  for (const { name, path: file } of files) {
    if (migrations.has(name))
      throw invalidFolderError(`The folder ${folder} has two migrations named "${name}". Rename one.`);
    migrations.set(name, { name, sql: withoutDownSection(await readText(file)) });
  }
  return [...migrations.values()];
}

/** Returns the entries of drizzle-kit's journal, or null if the folder has no journal. */
export async function readJournal(path: string | URL): Promise<JournalEntry[] | null> {
  const file = join(toPath(path), JOURNAL);
  if (!existsSync(file)) return null;
  const text = await readText(file);
  const remedy = 'Restore it from version control, or resolve its merge conflict.';
  let entries: unknown;
  try {
    entries = (JSON.parse(text) as { entries?: unknown } | null)?.entries;
  } catch (cause) {
    throw invalidFolderError(`The journal ${file} is not JSON: ${(cause as Error).message}. ${remedy}`, cause);
  }
  if (Array.isArray(entries) && entries.every(isJournalEntry)) return entries;
  throw invalidFolderError(`The journal ${file} needs a list "entries", each with a "tag". ${remedy}`);
}

function isJournalEntry(entry: unknown): entry is JournalEntry {
  return typeof (entry as Partial<JournalEntry> | null)?.tag === 'string';
}

async function listMigrations(folder: string): Promise<MigrationFile[]> {
  const names = await listFolder(folder);
  const journal = await readJournal(folder);
  if (journal !== null) return journal.map(({ tag }) => ({ name: tag, path: join(folder, `${tag}.sql`) }));

  const nested = names
    .map((name) => ({ name, path: join(folder, name, 'migration.sql') }))
    .filter(({ path }) => existsSync(path));
  const plain = names
    .filter((name) => UP_SUFFIX.test(name) && !isDownFile(name, names))
    .map((name) => ({ name: name.replace(UP_SUFFIX, ''), path: join(folder, name) }))
    .sort((a, b) => NATURAL_ORDER.compare(a.name, b.name));
  if (nested.length === 0) return plain;
  // Prisma ignores files beside its folders. Without its lock file, skipping them would be a guess.
  if (plain[0] === undefined || names.includes('migration_lock.toml')) return nested;
  throw invalidFolderError(
    `The folder ${folder} has both NAME/migration.sql and files such as ${plain[0].path}. Use one layout.`,
  );
}

function isDownFile(name: string, names: readonly string[]): boolean {
  if (DOWN_FILE.test(name)) return true;
  if (!PAIRED_DOWN_SUFFIX.test(name)) return false;
  return ['$1up.sql', '.sql'].some((suffix) => names.includes(name.replace(PAIRED_DOWN_SUFFIX, suffix)));
}

/** Returns the sorted names, without hidden ones such as the `._NAME.sql` that macOS puts into archives. */
async function listFolder(folder: string): Promise<string[]> {
  try {
    return (await readdir(folder)).filter((name) => !name.startsWith('.')).sort();
  } catch (cause) {
    const remedy = 'Check the path, which is relative to the working directory, and that the folder is deployed.';
    throw invalidFolderError(
      `Cannot read the migration folder ${folder} (${(cause as NodeJS.ErrnoException).code}). ${remedy}`,
      cause,
    );
  }
}

async function readText(file: string): Promise<string> {
  try {
    return decodeText(await readFile(file));
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? 'The file is missing. Restore it from version control.' : message;
    throw invalidFolderError(`Cannot read ${file}. ${reason}`, cause);
  }
}

function withoutDownSection(sql: string): string {
  const marker = BARE_UP_SECTION.test(sql) ? BARE_DOWN_SECTION : DOWN_SECTION;
  return sql.slice(0, marker.exec(sql)?.index);
}

function toPath(path: string | URL): string {
  if (typeof path === 'string' && !path.startsWith('file:')) return path;
  try {
    return fileURLToPath(path);
  } catch (cause) {
    throw invalidFolderError(`Invalid migration folder ${String(path)}. Pass a path or a file URL.`, cause);
  }
}

function invalidFolderError(message: string, cause?: unknown): PolderError {
  return new PolderError('InvalidMigrationFolder', message, cause === undefined ? undefined : { cause });
}
