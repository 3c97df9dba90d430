/** Analyses SQL text. The simulator needs some facts about a statement before the engine (PGlite) responds to it. */
import { splitStatements } from './sql-script.ts';

const COMMENTS = /--.*|\/\*[\s\S]*?\*\//g;
const LISTEN = /(?:^|;)\s*(un)?listen\s+(?:"((?:[^"]|"")+)"|([^\s;]+))/gi;

/**
 * Features that cannot be simulated, because all client connections share PGlite's single session. For example, the
 * system views do not list the individual connections, so only queries about running transactions get accurate results.
 */
const UNSUPPORTED: Readonly<Record<string, RegExp>> = {
  '`COPY FROM STDIN`': /(?:^|;)\s*copy\b[^;]*\bfrom\s+stdin\b/i,
  '`LISTEN` inside of a function or block':
    /^\s*(?:do|create)\b.*(?:begin|then|else|loop|execute\s+(?:format\()?')\s*listen\s/is,
  '`pg_prepared_statements`': /\bpg_prepared_statements\b/i,
  '`pg_locks` for advisory locks': /^(?=.*\bpg_locks\b).*'advisory'/is,
  '`pg_stat_activity` for idle connections': /^(?!.*(?:'active'|xact_start|backend_xmin)).*\bpg_stat_activity\b/is,
};

/**
 * Returns the name of the unsupported feature that these statements use, if any. The simulator suspends an open
 * transaction with `PREPARE TRANSACTION`, so `hasPreparedTransactions` means that another transaction is open.
 */
export function findUnsupportedFeature(sql: string, hasPreparedTransactions: boolean): string | undefined {
  const withoutComments = sql.replace(COMMENTS, ' ');
  // A DEFERRABLE transaction would block until it gets a safe snapshot. The simulator detects only lock waits, so it
  // could not tell that the transaction is blocked.
  if (hasPreparedTransactions && /^\s*(?:begin|start|set)\b[^;]*(?<!not\s+)\bdeferrable\b/i.test(withoutComments)) {
    return 'A `DEFERRABLE` transaction while another transaction stays open';
  }
  return Object.entries(UNSUPPORTED).find(([, pattern]) => pattern.test(withoutComments))?.[0];
}

/** Whether the statements end with a commit, or write outside a transaction. */
export function willCommit(sql: string, isInTransaction: boolean): boolean {
  const withoutComments = sql.replace(COMMENTS, ' ');
  const isWrite = /^\s*(?:insert|update|delete|merge|call|with\b.*\b(?:insert|update|delete))\b/is.test(
    withoutComments,
  );
  return /(?:^|;)\s*(?:commit|end)(?:\s+\w+)?[\s;]*$/i.test(withoutComments) || (isWrite && !isInTransaction);
}

/**
 * Whether the SQL contains a non-local `SET` inside a routine or a `DO` block. The engine's responses do not reveal
 * such a `SET`.
 */
export function containsSetInRoutine(sql: string): boolean {
  return (
    /\b(?:do|function|procedure)\b/i.test(sql) && /(?:\b(?:begin|then|else|loop)|[;$'])\s*set\s+(?!local\b)/i.test(sql)
  );
}

/** Returns the custom settings (names containing a dot) that the SQL sets. `pg_settings` does not list them. */
export function findCustomSettingNames(sql: string): string[] {
  return [...sql.matchAll(/\bset\s+(?:session\s+)?("?\w+"?(?:\."?\w+"?)+)/gi)].map(([, name = '']) =>
    name.replaceAll('"', ''),
  );
}

/** Returns the channels on which a connection listens after it has run these statements. */
export function applyListenStatements(previousChannels: ReadonlySet<string>, sql: string): ReadonlySet<string> {
  const channels = new Set(previousChannels);
  for (const [, unlistenPrefix, quoted, unquoted = ''] of sql.replace(COMMENTS, ' ').matchAll(LISTEN)) {
    const channel = (quoted?.replaceAll('""', '"') ?? unquoted.toLowerCase()).slice(0, 63);
    if (unlistenPrefix === undefined) channels.add(channel);
    else if (unquoted === '*') channels.clear();
    else channels.delete(channel);
  }
  return channels;
}

const READ =
  /^[\s(]*(?:select|with|values|table|show|begin|start|set|reset|savepoint|release|rollback|fetch|close|declare)\b/i;
const WRITE = /\b(?:insert|update|delete|merge|into|share|nextval|setval)\b/i;
const DML = /^[\s(]*(?:insert|update|delete|merge|commit|end|notify|listen|unlisten)\b/i;
const ROUTINE_NAME = /^create\s+(?:or\s+replace\s+)?(?:function|procedure)\s+(?:[^\s(]+\.)?"?([^\s("]+)/i;

/** Whether the statements may take a table lock that conflicts with reads or writes. */
export function mayLockTables(sql: string): boolean {
  return splitStatements(sql).some(({ text }) => !READ.test(text) && !DML.test(text));
}

/** Whether the first of these statements takes a snapshot. Assumes that all statements except `LOCK` take one. */
export function takesSnapshot(sql: string): boolean {
  return !/^\s*lock\b/i.test(sql.replace(COMMENTS, ' '));
}

export function beginsTransaction(sql: string): boolean {
  return /\b(?:begin|start\s+transaction)\b/i.test(sql);
}

/** Returns the kind of a lone commit or rollback statement, or null for any other SQL. */
export function parseTransactionEnd(sql: string): 'commit' | 'rollback' | null {
  const [, word] =
    /^\s*(commit|end|rollback|abort)(?:\s+(?:work|transaction))?[\s;]*$/i.exec(sql.replace(COMMENTS, ' ')) ?? [];
  if (word === undefined) return null;
  return /^(?:commit|end)$/i.test(word) ? 'commit' : 'rollback';
}

/** Parses a `SAVEPOINT`, `RELEASE` or `ROLLBACK TO` statement. Returns null for any other statement. */
export function parseSavepointCommand(sql: string): { readonly verb: string; readonly name: string } | null {
  const [, verb, quoted, unquoted = ''] =
    /^(savepoint|release|rollback(?=.*\sto\s))\b.*?(?:"([^"]+)"|([^\s"]+))$/is.exec(sql) ?? [];
  return verb === undefined ? null : { verb: verb.toLowerCase(), name: quoted ?? unquoted.toLowerCase() };
}

/**
 * Tracks the functions and procedures that the schema and the program create, because a `SELECT` can write by calling a
 * routine.
 */
export class Routines {
  readonly #definitions = new Map<string, string>();

  addDefinitions(sql: string): void {
    if (!/\b(?:function|procedure)\b/i.test(sql)) return;
    for (const { text } of splitStatements(sql)) {
      const name = ROUTINE_NAME.exec(text)?.[1]?.toLowerCase();
      if (name !== undefined) this.#definitions.set(name, `${this.#definitions.get(name) ?? ''} ${text}`);
    }
  }

  copy(): Routines {
    const copy = new Routines();
    for (const [name, text] of this.#definitions) copy.#definitions.set(name, text);
    return copy;
  }

  isCalledBy(sql: string): boolean {
    return this.#findCalledRoutines(sql).length > 0;
  }

  /** Whether the statements may write or lock rows. Returns true when in doubt. */
  mayWrite(sql: string): boolean {
    const isWrite = ({ text }: { text: string }): boolean =>
      parseTransactionEnd(text) === null && (!READ.test(text) || WRITE.test(text));
    return splitStatements(sql).some(isWrite) || this.isCalledBy(sql);
  }

  /**
   * Whether the statements call a routine that runs `SET` or `NOTIFY`. These commands take no locks and write no rows,
   * so they would otherwise go unnoticed.
   */
  hasHiddenEffects(sql: string): boolean {
    return this.#findReachableRoutines(sql).some((text) =>
      /(?:\b(?:begin|then|else|loop)|[;$'])\s*(?:set|notify)\s/i.test(text),
    );
  }

  /** Detects `NOWAIT`, `SKIP LOCKED` and `pg_try_advisory_*`, including in called routines. */
  usesNonBlockingLocks(sql: string): boolean {
    return [sql, ...this.#findReachableRoutines(sql)].some((text) =>
      /\b(?:nowait\b|skip\s+locked\b|pg_try_advisory_)/i.test(text),
    );
  }

  /** Returns the definitions of the routines that the statements call, directly or not. */
  #findReachableRoutines(sql: string): string[] {
    const reachable = new Set(this.#findCalledRoutines(sql));
    for (const definition of reachable) for (const next of this.#findCalledRoutines(definition)) reachable.add(next);
    return [...reachable];
  }

  #findCalledRoutines(sql: string): string[] {
    if (this.#definitions.size === 0) return [];
    return [...sql.matchAll(/([\w$]+)"?\s*\(/g)].flatMap(
      ([, name = '']) => this.#definitions.get(name.toLowerCase()) ?? [],
    );
  }
}
