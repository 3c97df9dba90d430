/** Analyses SQL text. The simulator needs some facts about a statement before the engine (PGlite) responds to it. */
import { hasBody, maskSql, maskStatements, parseIdentifier, splitStatements, tokenize } from './sql-script.ts';

/**
 * Features that cannot be simulated, because all client connections share PGlite's single session. For example, the
 * system views do not list the individual connections, so only queries about running transactions get accurate results.
 */
const UNSUPPORTED: Readonly<Record<string, (code: string, sql: string) => boolean>> = {
  '`COPY FROM STDIN`': (code) => /^copy\b.*\bfrom stdin\b/.test(code),
  '`LISTEN` inside of a function or block': (code) => bodyRuns(code, 'listen '),
  '`pg_prepared_statements`': (code) => /\bpg_prepared_statements\b/.test(code),
  '`pg_locks` for advisory locks': (code, sql) => /\bpg_locks\b/.test(code) && sql.includes("'advisory'"),
  '`pg_stat_activity` for idle connections': (code, sql) =>
    /\bpg_stat_activity\b/.test(code) && !/xact_start|backend_xmin/.test(code) && !sql.includes("'active'"),
};

/** Whether a masked statement has a body in which a command begins with this pattern. */
function bodyRuns(code: string, commandPattern: string): boolean {
  return hasBody(code) && new RegExp(String.raw`(?:\b(?:begin|then|else|loop)|;) ?${commandPattern}`).test(code);
}

/** Whether the pattern matches one of the masked statements (see `maskStatements`). */
export function hasStatement(sql: string, pattern: RegExp): boolean {
  return maskStatements(sql).some((code) => pattern.test(code));
}

/**
 * Returns the name of the unsupported feature that these statements use, if any. The simulator suspends an open
 * transaction with `PREPARE TRANSACTION`, so `hasPreparedTransactions` means that another transaction is open.
 */
export function findUnsupportedFeature(sql: string, hasPreparedTransactions: boolean): string | undefined {
  // A DEFERRABLE transaction would block until it gets a safe snapshot. The simulator detects only lock waits, so it
  // could not tell that the transaction is blocked.
  if (hasPreparedTransactions && hasStatement(sql, /^(?:begin|start|set)\b.*(?<!not )\bdeferrable\b/)) {
    return 'A `DEFERRABLE` transaction while another transaction stays open';
  }
  const statements = maskStatements(sql);
  return Object.entries(UNSUPPORTED).find(([, isUsedBy]) => statements.some((code) => isUsedBy(code, sql)))?.[0];
}

/** Whether the statements end with a commit, or write outside a transaction. */
export function willCommit(sql: string, isInTransaction: boolean): boolean {
  const code = maskSql(sql);
  const isWrite = /^(?:insert|update|delete|merge|call|with\b.*\b(?:insert|update|delete))\b/.test(code);
  return /(?:^|;) ?(?:commit|end)(?: \w+)?[ ;]*$/.test(code) || (isWrite && !isInTransaction);
}

/**
 * Whether the SQL contains a non-local `SET` inside a routine or a `DO` block. The engine's responses do not reveal
 * such a `SET`.
 */
export function containsSetInRoutine(sql: string): boolean {
  return maskStatements(sql).some((code) => bodyRuns(code, 'set (?!local )'));
}

/** Returns the custom settings (names containing a dot) that the SQL may set. `pg_settings` does not list them. */
export function findCustomSettingNames(sql: string): string[] {
  return [...sql.matchAll(/\bset\s+(?:session\s+)?("?\w+"?(?:\."?\w+"?)+)/gi)].map(([, name = '']) =>
    name.replaceAll('"', ''),
  );
}

/** Returns the channels on which a connection listens after it has run these statements. */
export function applyListenStatements(previousChannels: ReadonlySet<string>, sql: string): ReadonlySet<string> {
  const channels = new Set(previousChannels);
  for (const { text } of splitStatements(sql)) {
    if (!/^(?:un)?listen\b/i.test(text)) continue;
    const name = tokenize(text).at(-1) ?? '';
    const channel = parseIdentifier(name).slice(0, 63);
    if (/^listen/i.test(text)) channels.add(channel);
    else if (name === '*') channels.clear();
    else channels.delete(channel);
  }
  return channels;
}

const READ =
  /^[\s(]*(?:select|with|values|table|show|begin|start|set|reset|savepoint|release|rollback|fetch|close|declare)\b/i;
const WRITE = /\b(?:insert|update|delete|merge|into|for (?:key )?share|nextval|setval)\b/i;
const DML = /^[\s(]*(?:insert|update|delete|merge|commit|end|notify|listen|unlisten)\b/i;
/** A CTE, an upsert whose `WHERE` is false, or a locking read whose rows an outer query or `OFFSET` discards. */
const AFFECTS_UNCOUNTED_ROWS =
  /^\(*with\b|\bdo update\b|\bfor (?:(?:no )?key )?(?:update|share)\b(?:.*(?:\)|\boffset\b)|(?<=\boffset\b.*))/;
/** The usual claim of a job, `… WHERE id IN (SELECT … SKIP LOCKED)`, which counts each row that it locks. */
const CLAIM =
  /^(?:update|delete)\b(?!.*\boffset\b).*?\bwhere [\w.]+ ?(?:=|in) ?\(select\b.* skip locked(?: limit \S+)?\)(?: returning .*)?$/;
const BEFORE_TRIGGER = /^create (?:or replace )?trigger \S+ before .*? on (?:\S+\.)?(\S+)/;
const ROUTINE_NAME = /^create (?:or replace )?(?:function|procedure) (?:[^ (]+\.)?([^ (]+)/;

/** Whether the statements may take a table lock that conflicts with reads or writes. */
export function mayLockTables(sql: string): boolean {
  return splitStatements(sql).some(({ text }) => !READ.test(text) && !DML.test(text));
}

/** Whether the first of these statements takes a snapshot. Assumes that all statements except `LOCK` take one. */
export function takesSnapshot(sql: string): boolean {
  return !/^lock\b/.test(maskSql(sql));
}

export function beginsTransaction(sql: string): boolean {
  return hasStatement(sql, /^(?:begin|start transaction)\b/);
}

/** Returns the kind of a lone commit or rollback statement, or null for any other SQL. */
export function parseTransactionEnd(sql: string): 'commit' | 'rollback' | null {
  const [, word] = /^\s*(commit|end|rollback|abort)(?:\s+(?:work|transaction))?[\s;]*$/i.exec(maskSql(sql)) ?? [];
  if (word === undefined) return null;
  return /^(?:commit|end)$/i.test(word) ? 'commit' : 'rollback';
}

/** Parses a `SAVEPOINT`, `RELEASE` or `ROLLBACK TO` statement. Returns null for any other statement. */
export function parseSavepointCommand(sql: string): { readonly verb: string; readonly name: string } | null {
  const [verb] = /^(?:savepoint|release|rollback(?=.* to ))\b/.exec(maskSql(sql)) ?? [];
  return verb === undefined ? null : { verb, name: parseIdentifier(tokenize(sql).at(-1) ?? '') };
}

/**
 * Tracks the functions and procedures that the schema and the program create, because a `SELECT` can write by calling a
 * routine.
 */
export class Routines {
  /** The masked definitions by name. Overloads are concatenated. */
  readonly #definitions = new Map<string, string>();
  /** The masked definitions of the `BEFORE` triggers. */
  readonly #triggers: { readonly table: string; readonly code: string }[] = [];

  addDefinitions(sql: string): void {
    if (!/\b(?:function|procedure)\b/i.test(sql)) return;
    for (const code of maskStatements(sql)) {
      const table = BEFORE_TRIGGER.exec(code)?.[1];
      if (table !== undefined) this.#triggers.push({ table, code });
      const name = ROUTINE_NAME.exec(code)?.[1];
      if (name !== undefined) this.#definitions.set(name, `${code} ${this.#definitions.get(name) ?? ''}`);
    }
  }

  copy(): Routines {
    const copy = new Routines();
    for (const [name, text] of this.#definitions) copy.#definitions.set(name, text);
    copy.#triggers.push(...this.#triggers);
    return copy;
  }

  isCalledBy(sql: string): boolean {
    return this.#findReachableRoutines(sql).length > 0;
  }

  /** Whether a statement may lock or write rows even though its command tag counts none. */
  mayAffectUncountedRows(sql: string): boolean {
    const [code = ''] = maskStatements(sql);
    if ((AFFECTS_UNCOUNTED_ROWS.test(code) && !CLAIM.test(code)) || this.isCalledBy(sql)) return true;
    // PostgreSQL locks a row before it calls a trigger, which may then cancel the change.
    const table = /^(?:update|delete from) (?:only )?(?:\S+\.)?(\S+)/.exec(code)?.[1];
    return this.#triggers
      .filter((trigger) => trigger.table === table)
      .flatMap((trigger) => [trigger.code, ...this.#findCalledRoutines(trigger.code)])
      .some((definition) => /\breturn null\b|\bsuppress_redundant_updates_trigger\b/.test(definition));
  }

  /** Whether the statements may write or lock rows. Returns true when in doubt. */
  mayWrite(sql: string): boolean {
    const isWrite = ({ text }: { text: string }): boolean =>
      parseTransactionEnd(text) === null && (!READ.test(text) || WRITE.test(maskSql(text)));
    return splitStatements(sql).some(isWrite) || this.isCalledBy(sql);
  }

  /**
   * Whether the statements call a routine that runs `SET` or `NOTIFY`. These commands take no locks and write no rows,
   * so they would otherwise go unnoticed.
   */
  hasHiddenEffects(sql: string): boolean {
    return this.#findReachableRoutines(sql).some((code) => bodyRuns(code, '(?:set|notify) '));
  }

  /** Detects `NOWAIT`, `SKIP LOCKED` and `pg_try_advisory_*`, including in called routines. */
  usesNonBlockingLocks(sql: string): boolean {
    return [...maskStatements(sql), ...this.#findReachableRoutines(sql)].some((text) =>
      /\b(?:nowait\b|skip\s+locked\b|pg_try_advisory_)/i.test(text),
    );
  }

  /** Returns the definitions of the routines that the statements call, directly or not. */
  #findReachableRoutines(sql: string): string[] {
    if (this.#definitions.size === 0) return [];
    const reachable = new Set(this.#findCalledRoutines(maskStatements(sql).join(';')));
    for (const definition of reachable) for (const next of this.#findCalledRoutines(definition)) reachable.add(next);
    return [...reachable];
  }

  #findCalledRoutines(code: string): string[] {
    return [...code.matchAll(/([\p{L}\w$]+) ?\(/gu)].flatMap(([, name = '']) => this.#definitions.get(name) ?? []);
  }
}
