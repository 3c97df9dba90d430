/** Detects the service's databases from package.json, and finds out how their tables are created. */
import { readDocumentedVariables, type Servers } from './environment.ts';
import { toLiteral } from './literal.ts';
import type { Project } from './project.ts';

/** SQL files that create the tables, sorted by name. */
export interface SqlFiles {
  readonly glob: string;
  readonly files: readonly string[];
  /** Whether the files also contain down migrations. */
  readonly hasDownSections: boolean;
}

export interface Databases extends Servers {
  readonly usesSqlite: boolean;
  /** The PostgreSQL extensions that JavaScript migrations create. */
  readonly extensions: readonly string[];
  readonly sqlFiles: SqlFiles | null;
  /** A human-readable description of the migration tool or SQL files, or null if there are no migrations. */
  readonly migratorDescription: string | null;
  /**
   * Returns the source of a module that runs the migrations before the service starts. `toSpecifier` turns a project
   * path into an import specifier.
   */
  readonly generateSetupCode: ((toSpecifier: (path: string) => string) => string) | null;
  /** Returns the manual steps that are left for the user. `setupFile` is the module that runs before the service. */
  readonly listManualSteps: (setupFile: string) => string[];
}

type Migrator = Pick<Databases, 'migratorDescription' | 'generateSetupCode'>;

/** Matches the down-migration markers of dbmate, goose and node-pg-migrate. */
export const DOWN_SECTION = /^-- *(?:migrate:down|\+goose down|down migration)/im;
const POSTGRES_PACKAGES = [
  'pg',
  'postgres',
  'pg-promise',
  'slonik',
  'pg-boss',
  'graphile-worker',
  '@prisma/adapter-pg',
  '@fastify/postgres',
];
const REDIS_PACKAGES = ['redis', 'ioredis', '@redis/client', 'bull', 'bullmq', 'bee-queue', '@fastify/redis'];
const SQLITE_PACKAGES = [
  'better-sqlite3',
  'sqlite3',
  'libsql',
  '@libsql/client',
  '@prisma/adapter-better-sqlite3',
  '@prisma/adapter-libsql',
];
const UNSUPPORTED_PACKAGES = ['mysql', 'mysql2', 'mariadb', 'mongodb', 'mongoose', 'mssql'];
const MIGRATION_FOLDER = /^(.*?\b(?:migrations?|drizzle))\//i;
const SCHEMA_FILE = /(?:^|\/)(?:\w+[-_.])?(?:schema|structure|dump|init|database|db|tables)\.sql$/i;
const SQLITE_FILE = /^(?:file:|sqlite:(?:\/\/)?)?(.+\.(?:db|sqlite3?))$/;

export function findDatabases(project: Project): Databases {
  const variables = readDocumentedVariables(project);
  const sqliteVariable = Object.keys(variables).find((name) => SQLITE_FILE.test(variables[name] ?? ''));
  const usesPostgres = project.dependsOn(...POSTGRES_PACKAGES) && sqliteVariable === undefined;
  const usesSqlite = project.dependsOn(...SQLITE_PACKAGES) || sqliteVariable !== undefined;
  const codeMigrator = findKnexMigrator(project) ?? findTypeormMigrator(project) ?? findSequelizeMigrator(project);
  const sqlFiles = codeMigrator === null && (usesPostgres || usesSqlite) ? findSqlFiles(project) : null;
  const sqlMigrator =
    sqlFiles !== null && usesPostgres
      ? { migratorDescription: sqlFiles.glob, generateSetupCode: null }
      : createSqliteMigrator(sqlFiles, sqliteVariable);
  const { migratorDescription, generateSetupCode } = codeMigrator ??
    sqlMigrator ?? { migratorDescription: null, generateSetupCode: null };
  const unsupportedPackages =
    usesPostgres || usesSqlite ? [] : UNSUPPORTED_PACKAGES.filter((name) => project.dependsOn(name));
  const seedScripts = Object.keys(project.scripts).filter((name) => /(?:^|:)seed(?!.*create)/.test(name));
  const listManualSteps = (setupFile: string): string[] => [
    ...unsupportedPackages.map((name) => `The database of the package ${name} is not simulated.`),
    ...(migratorDescription === null && (usesPostgres || usesSqlite)
      ? [adviceWithoutMigrations(project, usesPostgres, setupFile)]
      : []),
    ...(seedScripts.length > 0
      ? [
          `The script "${seedScripts[0]}" is not run. If the service needs the seed data, import the script in ${setupFile}.`,
        ]
      : []),
  ];
  const extensions = usesPostgres ? findExtensions(project) : [];
  return {
    postgres: usesPostgres,
    redis: project.dependsOn(...REDIS_PACKAGES),
    usesSqlite,
    extensions,
    sqlFiles: usesPostgres ? sqlFiles : null,
    migratorDescription,
    generateSetupCode,
    listManualSteps,
  };
}

/** Reads the SQL files without their down migrations, just as the generated scenario does. */
export function readSchema(project: Project, { files }: SqlFiles): string[] {
  return files.map((file) => project.read(file).split(DOWN_SECTION)[0] ?? '');
}

function adviceWithoutMigrations(project: Project, isPostgres: boolean, setupFile: string): string {
  const remedy = isPostgres
    ? 'save the output of `pg_dump --schema-only` as schema.sql'
    : `create them in ${setupFile}`;
  const problem = project.dependsOn('prisma') ? 'Prisma has no migrations here' : 'No migrations were found';
  return `${problem}. Unless the service creates its own tables, ${remedy}, delete the scenario, and run --init again.`;
}

function findSqlFiles(project: Project): SqlFiles | null {
  const sqlFiles = project.files.filter(
    (file) => file.endsWith('.sql') && !/\b(?:down|undo|seeds?)\.sql$|\bseeds?\//i.test(file),
  );
  const firstMigration = sqlFiles.find((file) => MIGRATION_FOLDER.test(file));
  const schemaFile = sqlFiles.filter((file) => SCHEMA_FILE.test(file)).sort((a, b) => a.length - b.length)[0];
  if (firstMigration === undefined)
    return schemaFile === undefined ? null : { glob: schemaFile, files: [schemaFile], hasDownSections: false };
  const [, folder = ''] = MIGRATION_FOLDER.exec(firstMigration) ?? [];
  const name = firstMigration.slice(folder.length + 1);
  // Prisma has one folder per migration. Other tools have one file per migration, or separate up and down files.
  const suffix = /(?:\/[a-z]+|[._-](?:up|do))?\.sql$/.exec(name)?.[0] ?? '.sql';
  const prefix = `${folder}/${name.slice(0, -suffix.length).replace(/[^/]*$/, '')}`;
  const files = sqlFiles.filter(
    (file) =>
      file.startsWith(prefix) && file.endsWith(suffix) && !file.slice(prefix.length, -suffix.length).includes('/'),
  );
  files.sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  return {
    glob: `${prefix}*${suffix}`,
    files,
    hasDownSections: files.some((file) => DOWN_SECTION.test(project.read(file))),
  };
}

/**
 * Returns the PostgreSQL extensions that JavaScript migrations create. SQL files are not searched, because the
 * simulated server detects their extensions itself.
 */
function findExtensions(project: Project): string[] {
  const files = project.files.filter((file) => MIGRATION_FOLDER.test(file) && /\.[cm]?[jt]s$/.test(file));
  const matches = files.flatMap((file) => [
    ...project.read(file).matchAll(/create extension (?:if not exists )?\\?"?([\w-]+)/gi),
  ]);
  return [...new Set(matches.map(([, name = '']) => name.toLowerCase()))].filter((name) => name !== 'plpgsql');
}

function findKnexMigrator(project: Project): Migrator | null {
  const file = project.files.find((each) => /(?:^|\/)knexfile\.[cm]?[jt]s$/.test(each));
  if (file === undefined || !project.dependsOn('knex')) return null;
  return {
    migratorDescription: `Knex, with ${file}`,
    generateSetupCode: (toSpecifier) => `import knex from 'knex';
import * as knexfile from ${toSpecifier(file)};

const exported = knexfile.default ?? knexfile;
const config = typeof exported === 'function' ? await exported() : exported;
const database = knex(config[process.env.NODE_ENV ?? 'development'] ?? config);
// A crash during an earlier start may have left the lock behind.
await database.migrate.forceFreeMigrationsLock();
await database.migrate.latest();
await database.destroy();
`,
  };
}

function findTypeormMigrator(project: Project): Migrator | null {
  if (!project.dependsOn('typeorm') || !project.files.some((file) => MIGRATION_FOLDER.test(file))) return null;
  const pathsFromScripts = Object.values(project.scripts).flatMap(
    (script) => /(?:--dataSource|\s-d)[= ](\S+)/.exec(script)?.[1] ?? [],
  );
  const defaultFiles = project.files.filter((file) => /(?:data-?source|ormconfig)\.[cm]?[jt]s$/i.test(file));
  const [file] = [...pathsFromScripts, ...defaultFiles].flatMap((path) => project.findSourceAndCompiled(path));
  if (file === undefined) return null;
  return {
    migratorDescription: `TypeORM, with ${file}`,
    generateSetupCode: (toSpecifier) => `import * as exported from ${toSpecifier(file)};

const candidates = await Promise.all([...Object.values(exported), ...Object.values(exported.default ?? {})]);
const source = candidates.find((each) => each?.runMigrations);
await source.initialize();
await source.runMigrations();
await source.destroy();
`,
  };
}

function findSequelizeMigrator(project: Project): Migrator | null {
  const models = project.files.find((file) => /(?:^|\/)models\/index\.c?js$/.test(file));
  const [, folder] = project.files.map((file) => /^(.*\bmigrations)\/[^/]+\.c?js$/.exec(file)).find(Boolean) ?? [];
  if (!project.dependsOn('sequelize') || models === undefined || folder === undefined) return null;
  return {
    migratorDescription: `Sequelize, with ${folder}`,
    generateSetupCode: (toSpecifier) => `import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import Sequelize from 'sequelize';
import models from ${toSpecifier(models)};

const { sequelize } = models;
const applied = sequelize.define('SequelizeMeta', { name: { type: Sequelize.STRING, primaryKey: true } }, { timestamps: false });
await applied.sync();
for (const name of readdirSync(${toLiteral(folder)}).filter((each) => /\\.c?js$/.test(each)).sort()) {
  if (await applied.findByPk(name)) continue;
  await createRequire(import.meta.url)(resolve(${toLiteral(folder)}, name)).up(sequelize.getQueryInterface(), Sequelize);
  await applied.create({ name });
}
`,
  };
}

function createSqliteMigrator(sqlFiles: SqlFiles | null, pathVariable: string | undefined): Migrator | null {
  if (sqlFiles === null || pathVariable === undefined) return null;
  const statements = `readFileSync(file, 'utf8')${sqlFiles.hasDownSections ? `.split(${DOWN_SECTION})[0]` : ''}`;
  return {
    migratorDescription: sqlFiles.glob,
    generateSetupCode: () => `import { mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { DatabaseSync } from 'node:sqlite';

const migrations = [
${sqlFiles.files.map((file) => `  ${toLiteral(file)},`).join('\n')}
];
const path = process.env[${toLiteral(pathVariable)}].replace(/^(?:file:|sqlite:(?:\\/\\/)?)/, '');
mkdirSync(dirname(path), { recursive: true });
const database = new DatabaseSync(path);
if (database.prepare('select 1 from sqlite_master').get() === undefined) {
  database.exec('begin');
  for (const file of migrations) database.exec(${statements});
  database.exec('commit');
}
database.close();
`,
  };
}
