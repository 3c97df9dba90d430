import { describe, expect, it } from 'vitest';
import { getRequiredKeys } from './replay-safe-statements.ts';
import {
  applyListenStatements,
  beginsTransaction,
  containsSetInRoutine,
  findUnsupportedFeature,
  Routines,
  willCommit,
} from './sql-text.ts';

const routines = new Routines();
routines.addDefinitions(`create function "Pay"() returns void language sql as 'select from t for update nowait'`);

function analyse(sql: string): unknown[] {
  return [
    willCommit(`${sql}; commit`, true),
    beginsTransaction(sql),
    containsSetInRoutine(sql),
    findUnsupportedFeature(sql, true),
    applyListenStatements(new Set(), sql),
    routines.mayWrite(sql),
    routines.usesNonBlockingLocks(sql),
    getRequiredKeys(sql, routines),
  ];
}

describe.each(["'?'", "'it''s ?'", String.raw`E'\' ?'`, "$a$'?$a$", '"?"', '1 /* /* */ ? */', '1 -- ?\n'])(
  'quoted as %j',
  (quoting) => {
    it.each([
      'a--b',
      'update',
      'for share',
      'begin',
      'nowait',
      '; listen a',
      'do; set a',
      'pay()',
      'a pg_stat_activity',
    ])('%j is not taken for SQL', (text) => {
      for (const sql of [`select ${quoting} from t`, `update t set a = ${quoting} where id = 1`])
        expect(analyse(sql.replace('?', text))).toEqual(analyse(sql.replace('?', 'x')));
    });
  },
);

it('reads the body of a routine as code, and the strings in it as data unless it executes them', () => {
  expect(routines.usesNonBlockingLocks('select public."Pay"()')).toBe(true);
  expect(containsSetInRoutine(`do $$ begin raise notice 'set a'; end $$`)).toBe(false);
  expect(containsSetInRoutine(`do $$ begin execute 'set a.b = 1'; end $$`)).toBe(true);
});

it('finds the key of an update with quoted names', () => {
  expect(getRequiredKeys('update "s"."t" set "from"=$1 where ("t"."id"=$2)', routines)).toEqual(['t.id']);
});
