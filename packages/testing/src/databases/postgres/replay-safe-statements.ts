/**
 * The simulated PostgreSQL runs one transaction at a time, so it may pre-empt a transaction and replay it later.
 *
 * This file recognizes replay-safe statements: those whose replay has the same effect no matter what other
 * transactions have committed meanwhile. These are reads, `INSERT … VALUES`, and an `UPDATE` or locking `SELECT` that
 * finds one row by a unique key. When in doubt, a statement counts as unsafe.
 */
import { maskSql, splitStatements } from './sql-script.ts';
import type { Routines } from './sql-text.ts';

const TABLE = String.raw`(?:\w+\.)?(\w+)(?: (?:as )?\w+)?`;
const VALUE = String.raw`(?:\$?\d+|'')`;
const WHERE_KEY_EQUALS = String.raw`where \(?(?:\w+\.){0,2}(\w+) ?= ?${VALUE}\)?`;
const LOCK_STRENGTH = '(?:update|no key update|share|key share)';
const INSERT = /^insert into [\w.]+(?: as \w+)? ?(?:\([^()]*\) ?)?(?:default )?values\b(.*)$/;
const UPDATE = new RegExp(`^update ${TABLE} set (.*) ${WHERE_KEY_EQUALS}( returning .*)?$`);
const SELECT = new RegExp(`^select (.*?) ?from ${TABLE} ${WHERE_KEY_EQUALS}(?: limit ${VALUE})? for ${LOCK_STRENGTH}$`);
/** Matches SQL that reads other rows or calls a function that a replay may not reproduce. */
const IMPURE = /\b(?:select|from|table|conflict)\b|\b(?!(?:now|gen_random_uuid|coalesce|lower|upper)\()\w+ ?\(/;
/** Matches SQL that exposes transaction IDs or row locations, which differ on replay. */
const EXPOSES_TRANSACTION_ID = /\b(?:txid_\w+|pg_current_\w+|xmin|xmax|ctid)\b/i;

/**
 * Returns the columns, as `table.column`, that must be unique keys for these statements to be replay-safe. Returns null
 * if no unique key would make the statements safe.
 */
export function getRequiredKeys(sql: string, routines: Routines): string[] | null {
  if (EXPOSES_TRANSACTION_ID.test(maskSql(sql)) || routines.isCalledBy(sql)) return null;
  const keys = splitStatements(sql)
    .filter(({ text }) => routines.mayWrite(text))
    .map(({ text }) => getKeysForWrite(maskSql(text)));
  return keys.every((each) => each !== null) ? keys.flat() : null;
}

function getKeysForWrite(sql: string): string[] | null {
  const [, values] = INSERT.exec(sql) ?? [];
  if (values !== undefined) return IMPURE.test(values) ? null : [];
  const [, updatedTable, assignments, updateKey, returning = ''] = UPDATE.exec(sql) ?? [];
  if (updatedTable !== undefined) return IMPURE.test(assignments + returning) ? null : [`${updatedTable}.${updateKey}`];
  const [, columns = '', lockedTable, lockKey] = SELECT.exec(sql) ?? [];
  return lockedTable === undefined || IMPURE.test(columns) ? null : [`${lockedTable}.${lockKey}`];
}
