import { DatabaseSync } from 'node:sqlite';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { isSelect, splitStatements } from './tokens.ts';

const STATEMENTS = [
  "select ';', 'it''s; end;'",
  'select 1 as [;], 2 as "a;""", 3 as `;`',
  'select /* ; */ 1 -- ;\n',
  'create temp trigger if not exists t after insert on notes begin select case when 1 then 2 end; select 1 as "end"; end',
  'CREATE TRIGGER IF NOT EXISTS u after delete on notes BEGIN select 1; /* ; */ END',
  'create table if not exists "trigger" (a)',
  'with "insert"(a) as (select replace(1, 1, 2)) select * from "insert"',
  'with recursive n(i) as materialized (select 1), m as (values (1)) insert into notes select i from n',
  'values (1)',
];
const FILLER = fc.constantFrom('', ' ', '\r\n', ';', ' \ufeff', '/* ; */', '--> statement-breakpoint\n');

function openDatabase(): DatabaseSync {
  const database = new DatabaseSync(':memory:');
  database.exec('create table notes (a)');
  return database;
}

it('splits statements at the same boundaries as SQLite', async () => {
  const database = openDatabase();
  const property = fc.property(fc.array(fc.tuple(FILLER, fc.constantFrom(...STATEMENTS), FILLER)), (parts) => {
    const statements = splitStatements(parts.map((part) => part.join('')).join(';'));
    expect(statements).toHaveLength(parts.length);
    for (const text of statements) expect(database.prepare(text).sourceSQL).toBe(text);
  });
  await fc.assert(property);
});

it.each(STATEMENTS)('isSelect is true exactly when SQLite runs the statement without writing: %s', (text) => {
  const database = openDatabase();
  database.exec('pragma query_only = on');
  if (isSelect(text)) expect(database.prepare(text).all()).toHaveLength(1);
  else expect(() => database.prepare(text).all()).toThrow(/readonly/);
});
