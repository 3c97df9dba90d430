/** The public types of migrations, and how each migration is identified. */
import type { DatabaseSync } from 'node:sqlite';
import { PolderError } from '@polder/core/internal';
import type { CallOptions } from '../../host/calls.ts';
import { digestToName, hashSql, type MigrationRecord } from '../sql/internal-tables.ts';
import type { SQLInputValue, StatementOptions, StatementResult } from '../sql/types.ts';
import type { UpSection } from './sections.ts';

export type ExecuteStatement = (
  text: string,
  values?: readonly SQLInputValue[],
  options?: StatementOptions,
) => Promise<StatementResult>;

export type Migration =
  | { readonly name: string; readonly sql: string }
  /** `run` may await anything except a write to this database, and may be called again after a leader change. */
  | { readonly name: string; readonly run: (execute: ExecuteStatement) => Promise<void> };

export interface MigrationProgress {
  readonly name: string;
  /**
   * The migration is `waiting` (for a leader or for another member's migration), `running` its statements, or
   * `replicating` the changed pages.
   */
  readonly stage: 'waiting' | 'running' | 'replicating';
  /** Size of the pages that were written or sent so far. */
  readonly bytes: number;
  readonly elapsedMs: number;
}

export interface MigrateOptions extends CallOptions {
  /**
   * The name of the last migration that has already been applied to an existing database. That migration and all
   * earlier ones are recorded without being run. A database without tables is refused. For a folder, the empty string
   * says that the database has none of its migrations.
   */
  readonly baseline?: string;
  /** Called when the stage changes, and twice a second. */
  readonly onProgress?: (progress: MigrationProgress) => void;
}

export interface PlannedMigration extends MigrationRecord, Pick<UpSection, 'refusal' | 'doubt'> {
  /** The names under which the migration may be recorded. */
  readonly aliases: readonly string[];
  /** The names under which its SQL is recorded if it has run as a migration without a name. */
  readonly unnamedAliases?: readonly string[];
  /** Other digests under which the same migration may be recorded. */
  readonly formerDigests?: readonly string[];
  /** The SQL as the user wrote it. It is absent for a function. */
  readonly sql?: string;
  /** True if the digest is not that of the migration's SQL. */
  readonly isUnread?: boolean;
  /** What to record together with the migration. */
  readonly extraRecords?: readonly MigrationRecord[];
  /** The migration to run, or null if it is recorded without being run. */
  readonly source: Migration | null;
}

export interface MigrationWarning {
  readonly code: string;
  readonly message: string;
}

export interface MigrationPlan {
  readonly migrations: readonly PlannedMigration[];
  /** Whether the caller has listed its migrations, so that a recorded name that is missing has vanished. */
  readonly isList: boolean;
  readonly warnings?: readonly MigrationWarning[];
  /** Returns the names of the migrations that cannot run, and that an earlier release has skipped without a record. */
  readonly findPassedOver?: (isRecorded: (name: string) => boolean) => ReadonlySet<string>;
  /** Returns the names of the migrations that another tool has applied, and whether the list was squashed since. */
  readonly findAppliedElsewhere?: (
    database: DatabaseSync,
    isRecorded: (name: string) => boolean,
  ) => { readonly applied: ReadonlySet<string>; readonly isSquashed: boolean };
}

/**
 * Determines the name and digest of each migration. Throws `InvalidOptions` for a duplicate name or an unknown
 * baseline.
 */
export function planMigrations(
  migrations: string | Migration | readonly Migration[],
  baseline?: string,
): PlannedMigration[] {
  const planned = typeof migrations === 'string' ? [planUnnamed(migrations)] : [migrations].flat().map(planNamed);
  const names = new Set<string>();
  for (const { name } of planned) {
    if (names.has(name))
      throw new PolderError('InvalidOptions', `Two migrations are named ${JSON.stringify(name)}. Rename one.`);
    names.add(name);
  }
  if (baseline === undefined) return planned;
  const baselineIndex = planned.findIndex(({ name }) => name === baseline);
  if (baselineIndex < 0)
    throw new PolderError(
      'InvalidOptions',
      `The baseline ${JSON.stringify(baseline)} does not match any migration. Pass the name of a migration.`,
    );
  return planned.map((migration, index) => (index <= baselineIndex ? { ...migration, source: null } : migration));
}

function normalizeLineEndings(text: string): string {
  return text.replaceAll('\r\n', '\n');
}

function planNamed(source: Migration): PlannedMigration {
  const { name } = source;
  if (!('sql' in source)) return { name, digest: '', aliases: [name], source };
  const { digest, aliases: unnamedAliases } = planUnnamed(source.sql);
  return { name, digest, aliases: [name], unnamedAliases, sql: source.sql, source };
}

/**
 * Plans a migration that is identified by its SQL. The legacy format hashed the SQL without normalizing line endings,
 * so the aliases cover both the LF and the CRLF form.
 */
function planUnnamed(sql: string): PlannedMigration {
  const normalized = normalizeLineEndings(sql);
  const aliases = [normalized, sql, normalized.replaceAll('\n', '\r\n')].map((text) => digestToName(hashSql(text)));
  const digest = hashSql(normalized);
  return { name: digestToName(digest), digest, aliases, source: { name: '', sql } };
}
