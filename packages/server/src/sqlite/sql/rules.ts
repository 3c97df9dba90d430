/**
 * Decides which statements are allowed in which context. Check a statement before compiling it, because SQLite executes
 * some pragmas at compile time.
 */
import { OperationError } from '../../base/errors.ts';
import { isReservedName } from './internal-tables.ts';
import { leadingWords, tokenize } from './tokens.ts';

export type SqlContext = 'read' | 'transaction' | 'migration';

/**
 * A `data` statement reads or writes rows, and may be cached. A `schema` statement changes the schema. The other kinds
 * are pragmas: `foreignKeys` sets `pragma foreign_keys`, `setting` changes any other setting of the connection, and
 * `pragma` covers the rest.
 */
export type StatementKind = 'data' | 'schema' | 'setting' | 'pragma' | 'foreignKeys';

const wordSet = (list: string): ReadonlySet<string> => new Set(list.split(/\s+/));

const DATA_VERBS = wordSet('select values with insert replace update delete');
const SCHEMA_VERBS = wordSet('create drop alter');
/** Pragmas that would change the files without Polder's knowledge, or affect the whole process. */
const STORAGE_PRAGMAS =
  wordSet(`auto_vacuum checkpoint_fullfsync data_store_directory default_cache_size encoding fullfsync
  hard_heap_limit journal_mode journal_size_limit locking_mode max_page_count mmap_size page_size schema_version
  soft_heap_limit synchronous temp_store temp_store_directory wal_autocheckpoint writable_schema`);
/** Pragmas that are read-only even with an argument. */
const READ_ONLY_PRAGMAS = wordSet(`foreign_key_check foreign_key_list index_info index_list index_xinfo integrity_check
  quick_check table_info table_list table_xinfo`);
/** Pragmas whose effect is stored in the database, or ends with the transaction. */
const TRANSACTIONAL_PRAGMAS = wordSet('application_id defer_foreign_keys incremental_vacuum optimize user_version');
/** Pragmas that have side effects even without an argument. */
const SIDE_EFFECT_PRAGMAS = wordSet('incremental_vacuum optimize wal_checkpoint');

/**
 * Returns the kind of the statement. If it is not allowed, throws `StatementRefused`, or `MigrationRefused` in a
 * migration.
 */
export function checkStatement(text: string, context: SqlContext): StatementKind {
  const head = leadingWords(text, 5);
  const [verb = ''] = head;
  const reject = (problem: string): never => {
    throw new OperationError(context === 'migration' ? 'MigrationRefused' : 'StatementRefused', 'notApplied', problem);
  };
  if (DATA_VERBS.has(verb)) return 'data';
  if (verb === 'pragma') return checkPragma(head, context, reject);
  if (verb === 'attach' || verb === 'detach') {
    reject(
      `${verb.toUpperCase()} is not supported, because only the main database is replicated. Copy the rows in a transaction.`,
    );
  }
  if (verb === 'vacuum' && head.includes('into')) reject('VACUUM INTO is not supported. Use db.backup().');
  const isTransactionControl = parseTransactionControl(head) !== null;
  const isWrite =
    SCHEMA_VERBS.has(verb) || ['savepoint', 'release', 'rollback', 'analyze', 'reindex', 'vacuum'].includes(verb);
  if (context === 'read' && (isWrite || isTransactionControl)) {
    reject(`${verb.toUpperCase()} is not allowed in a read. Use a transaction or a migration.`);
  }
  if (context === 'transaction' && isTransactionControl) {
    const remedy = 'Put the statements into a function for db.transaction(name, run), and throw to roll back';
    reject(`${verb.toUpperCase()} is not allowed, because transactions begin and end automatically. ${remedy}.`);
  }
  if (context === 'transaction' && verb === 'vacuum')
    reject('VACUUM cannot run inside a transaction. Use db.vacuum().');
  if (!SCHEMA_VERBS.has(verb)) return 'data';
  for (const { value } of tokenize(text)) {
    if (isReservedName(value))
      reject(`${verb.toUpperCase()} must not name ${value}: the tables of Polder cannot be changed.`);
  }
  return 'schema';
}

/** `head` has the leading words of a statement. Savepoints do not count as transaction control. */
export function parseTransactionControl(head: readonly string[]): 'begin' | 'commit' | 'rollback' | null {
  const [verb] = head;
  if (verb === 'begin') return 'begin';
  if (verb === 'commit' || verb === 'end') return 'commit';
  return verb === 'rollback' && !head.includes('to') ? 'rollback' : null;
}

export function isReadOnlyPragma(text: string): boolean {
  const head = leadingWords(text, 5);
  return head[0] === 'pragma' && parsePragma(head).isReadOnly;
}

function parsePragma(head: readonly string[]): { name: string; isReadOnly: boolean } {
  const [name = '', argument] = head.slice(head[2] === '.' ? 3 : 1);
  return { name, isReadOnly: argument === undefined ? !SIDE_EFFECT_PRAGMAS.has(name) : READ_ONLY_PRAGMAS.has(name) };
}

function checkPragma(head: readonly string[], context: SqlContext, reject: (problem: string) => never): StatementKind {
  const { name, isReadOnly } = parsePragma(head);
  if (isReadOnly) return 'pragma';
  if (STORAGE_PRAGMAS.has(name) || name === 'wal_checkpoint') {
    reject(`PRAGMA ${name} is not allowed, because Polder manages the database's storage. Remove the statement.`);
  }
  if (context === 'read')
    reject(`PRAGMA ${name} is not allowed in a read, because it has side effects. Use a transaction.`);
  if (name === 'foreign_keys') return 'foreignKeys';
  return TRANSACTIONAL_PRAGMAS.has(name) ? 'pragma' : 'setting';
}
