/** Reads everything in a database, for comparisons. */
import type { Sql } from '../../../src/sqlite/index.ts';
import { canonicalize } from './script.ts';
import { NONDETERMINISTIC_COLUMN } from './special-objects.ts';

/** The table in which concurrent calls record their order. It exists in the cluster, but not in plain SQLite. */
export const JOURNAL_TABLE = 'journal';

export interface Contents {
  /** One line per row and per schema object. These lines must match those of plain SQLite. */
  readonly logical: readonly string[];
  /**
   * Lines that must match across replicas, but may differ from plain SQLite. They hold random values and the shadow
   * tables behind virtual tables. The layout of those tables depends on how transactions were batched.
   */
  readonly physical: readonly string[];
  readonly integrity: string;
}

const IS_SCENARIO_OBJECT = `name not glob 'polder_*' and name not glob 'sqlite_*' and name <> '${JOURNAL_TABLE}'`;
const SELECT_SCHEMA = `select type, name, tbl_name, sql from sqlite_schema where ${IS_SCENARIO_OBJECT} order by name`;
const SELECT_TABLES = `select name, type, wr from pragma_table_list
  where schema = 'main' and type <> 'view' and (${IS_SCENARIO_OBJECT} or name in ('sqlite_sequence', 'sqlite_stat1')) order by name`;

export function readContents(sql: Sql): Contents {
  const queryAll = (text: string) => sql.prepare(text, { readBigInts: true }).all();
  const logical = [...queryAll(SELECT_SCHEMA), ...queryAll('select * from pragma_user_version')].map(canonicalize);
  const physical: string[] = [];
  for (const { name, type, wr: withoutRowid } of queryAll(SELECT_TABLES)) {
    const table = String(name);
    for (const { [NONDETERMINISTIC_COLUMN]: randomValue, ...row } of queryAll(selectAll(table, withoutRowid === 0n))) {
      (type === 'shadow' ? physical : logical).push(`${table} ${canonicalize(row)}`);
      if (randomValue !== undefined) physical.push(`${table} ${canonicalize(randomValue)}`);
    }
  }
  const problems = queryAll('select * from pragma_integrity_check').map((row) => row['integrity_check']);
  return { logical, physical, integrity: problems.join('\n') };
}

function selectAll(table: string, hasRowid: boolean): string {
  // Omit the rowids of SQLite's own tables, because they depend on the cluster's earlier scenarios.
  if (table.startsWith('sqlite_')) return `select * from ${table} order by 1, 2`;
  return hasRowid ? `select rowid as "(rowid)", * from ${table} order by rowid` : `select * from ${table}`;
}

/** Returns the statements that remove what a scenario has created. They work whether or not foreign keys are enforced. */
export function buildCleanupStatements(sql: Sql): string[] {
  const queryNames = (text: string) =>
    sql
      .prepare(text)
      .all()
      .map(({ name }) => String(name));
  const namesOfType = (type: string) =>
    queryNames(`select name from sqlite_schema where type = '${type}' and ${IS_SCENARIO_OBJECT}`);
  const tables = queryNames(
    `select name from (${SELECT_TABLES}) where type <> 'shadow' and name <> 'sqlite_sequence' order by name desc`,
  );
  return [
    ...namesOfType('trigger').map((name) => `drop trigger ${name}`),
    ...namesOfType('view').map((name) => `drop view ${name}`),
    // Dropping a table deletes its rows first, which `on delete restrict` would reject.
    'pragma defer_foreign_keys = on',
    ...tables.map((name) => `drop table ${name}`),
    'pragma user_version = 0',
  ];
}

/** Describes the first difference between two lists of lines, or returns null if they are equal. */
export function findDifference(expected: readonly string[], actual: readonly string[]): string | null {
  for (let index = 0; index < Math.max(expected.length, actual.length); index++) {
    if (expected[index] !== actual[index]) return `expected: ${expected[index]}\nactual:   ${actual[index]}`;
  }
  return null;
}
