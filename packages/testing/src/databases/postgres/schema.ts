/** Loads the `schema` option: plain SQL, migration files, or the output of `pg_dump`. */
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { PolderError } from '@polder/core/base/internal';
import type { Engine } from './engine.ts';
import { quoteIdentifier } from './messages.ts';
import { queryRows, SqlError } from './settings.ts';
import { maskSql, type ScriptStatement, splitStatements } from './sql-script.ts';

export type SchemaSource = string | URL;

export interface Script {
  /** The script's name in error messages. */
  readonly name: string;
  readonly sql: string;
  readonly statements: readonly ScriptStatement[];
}

const COPY_FILE = '/tmp/copy';
const IDENTIFIER = String.raw`(?:"(?:[^"]|"")+"|[\w$]+)`;
const CREATE_EXTENSION = /^create\s+extension\s+(?:if\s+not\s+exists\s+)?"?([\w-]+)/i;
/**
 * Statements to skip: `psql` meta-commands, and statements that create or drop a database or create the superuser.
 * The simulated server has a single database, and its superuser already exists.
 */
const SKIPPED_STATEMENT =
  /^(?:\\(?:restrict|unrestrict|connect|c|echo)\b|(?:create|drop)\s+database\b|create\s+role\s+postgres$)/i;
const DATABASE_NAME = new RegExp(
  String.raw`^((?:alter|(?:comment|grant|revoke|alter)\b[^']*?\s[io]n)\s+database\s+)${IDENTIFIER}`,
  'i',
);

export async function readScripts(schema: SchemaSource | readonly SchemaSource[]): Promise<Script[]> {
  const scripts: Script[] = [];
  for (const source of [schema].flat()) {
    const isFile = source instanceof URL;
    const name = isFile ? fileURLToPath(source) : 'the string';
    const sql = (isFile ? await readFile(source, 'utf8') : source).replace(/^\uFEFF/, '');
    if (sql.startsWith('PGDMP')) {
      const advice = 'Convert it to SQL with `pg_restore --file schema.sql`.';
      throw new PolderError('InvalidArgument', `The \`schema\` ${name} is an archive of pg_dump. ${advice}`);
    }
    scripts.push({ name, sql, statements: splitStatements(sql) });
  }
  return scripts;
}

/** Returns the extensions that the scripts create. */
export function findCreatedExtensions(scripts: readonly Script[]): string[] {
  const statements = scripts.flatMap((script) => script.statements);
  return statements.flatMap(({ text }) => CREATE_EXTENSION.exec(text)?.[1]?.toLowerCase() ?? []);
}

/** Runs a script in a fresh session. Throws `InvalidArgument` with the line number if a statement fails. */
export function runScript(engine: Engine, script: Script): void {
  if (!tryAsOneTransaction(engine, script)) {
    for (const statement of script.statements.filter(({ text }) => !SKIPPED_STATEMENT.test(text))) {
      try {
        runStatement(engine, statement);
      } catch (cause) {
        if (!(cause instanceof SqlError)) throw cause;
        const line = script.sql.slice(0, statement.offset).split('\n').length;
        const problem = `PostgreSQL rejects the \`schema\` at line ${line} of ${script.name}: ${cause.message} (${cause.code})`;
        const advice = 'Correct it; it must be plain SQL or the output of pg_dump.';
        throw new PolderError('InvalidArgument', `${problem}. ${advice}`, { cause });
      }
    }
  }
  queryRows(engine, 'commit');
  queryRows(engine, 'discard all');
}

/**
 * Tries to run the script as one transaction, which a migration may rely on for deferred constraints or `SET LOCAL`.
 * Returns false if that fails, since some scripts cannot run in a transaction.
 */
function tryAsOneTransaction(engine: Engine, { sql, statements }: Script): boolean {
  if (statements.some(({ text, copyData }) => copyData !== undefined || /^(?:\\|commit\b|end\b)/i.test(text)))
    return false;
  try {
    queryRows(engine, sql);
    return true;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    queryRows(engine, 'rollback');
    return false;
  }
}

/** Runs a statement, creating missing roles on demand, because a dump refers to roles without creating them. */
function runStatement(engine: Engine, statement: ScriptStatement): void {
  const { text, copyData } = statement;
  if (copyData !== undefined) engine.writeFile(COPY_FILE, copyData);
  const sql = copyData === undefined ? text : text.replace(/\bfrom\s+stdin\b/i, `from '${COPY_FILE}'`);
  try {
    queryRows(engine, sql.replace(DATABASE_NAME, '$1postgres'));
  } catch (error) {
    const [, role] = (error instanceof SqlError && /^role "(.*)" does not exist$/.exec(error.message)) || [];
    if (role === undefined) throw error;
    // A role that owns objects must be able to create tables and extensions. It must not be a superuser, because
    // superusers bypass row-level security.
    const isOwner = /\bowner\s+to\b|\bauthorization\b/.test(maskSql(text));
    try {
      const user = queryRows(engine, 'select session_user')[0]?.[0] as string;
      const createRoleSql = `create role ${quoteIdentifier(role)} login ${isOwner ? 'in role postgres' : ''}`;
      queryRows(
        engine,
        `set session authorization postgres; ${createRoleSql}; set session authorization ${quoteIdentifier(user)}`,
      );
    } catch {
      throw error;
    }
    runStatement(engine, statement);
  }
}
