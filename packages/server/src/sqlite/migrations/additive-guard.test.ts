import { expect, it } from 'vitest';
import { openDatabase } from '../sql/database.ts';
import { splitStatements } from '../sql/tokens.ts';
import { AdditiveGuard } from './additive-guard.ts';

const SCHEMA = `create table prices (id integer primary key autoincrement, amount, note);
  insert into prices values (1, 3, 'a'); create table empty (a); create index by_amount on prices (amount);
  create view cheap as select id from prices;
  create trigger removed instead of delete on cheap begin delete from prices; end;
  create virtual table notes using fts5(text); create virtual table boxes using rtree(id, low, high); analyze`;

function migrate(sql: string, isGuarded: boolean): object[] {
  const database = openDatabase(':memory:');
  database.exec(SCHEMA);
  const target = isGuarded ? new AdditiveGuard(database) : database;
  for (const text of splitStatements(sql)) target.exec(text);
  const objects = database.prepare('select name, type, sql from sqlite_schema').all();
  const tables = objects.filter(({ type }) => type === 'table');
  return [objects, ...tables.map(({ name }) => database.prepare(`select * from "${name}"`).all())];
}

it.each([
  'create table a (id integer primary key autoincrement, n); insert into a (n) select amount from prices; update a set n = 1',
  'create table a (id integer primary key autoincrement); alter table a rename to b; drop table b',
  'create table a as select * from prices; create index i on a (id); drop index i; delete from a',
  'drop table if exists a; create table if not exists prices (id); create table a (price references prices)',
  'alter table PRICES add column b not null default 1 check (b > 0); alter table prices add c as (b + 1)',
  'create unique index i on prices (note); create view v as select 1; analyze; reindex; vacuum; pragma user_version',
  'create trigger t after insert on prices begin delete from empty; end',
  "create virtual table f using fts5(note, content = 'prices'); insert into f (f) values ('rebuild')",
  'alter table empty add b; create table a (n); insert into a select id from boxes union select text from notes',
  'begin; create temp table prices (a); insert into prices values (1); alter table prices rename a to b; commit',
])('runs as on plain SQLite: %s', (sql) => {
  expect(migrate(sql, true)).toEqual(migrate(sql, false));
});

it.each([
  'update PRICES set amount = amount * 100',
  'with n as (select 1) insert into empty select * from n',
  'delete from empty',
  'delete from cheap',
  "insert into notes values ('a')",
  'update sqlite_sequence set seq = seq + 1',
  'create table if not exists empty (a); insert into empty values (1)',
  'alter table prices add column b; update prices set b = 1',
  'create table a (n); create trigger t after insert on a begin delete from prices; end; insert into a values (1)',
  'drop table empty',
  'drop table notes',
  'drop view cheap',
  'drop index by_amount',
  'drop trigger removed',
  'alter table empty rename to other',
  'alter table notes rename to other',
  'alter table prices rename note to other',
  'alter table prices drop column note',
  'alter table prices alter column note set not null',
  'pragma USER_VERSION = 2',
])('refuses %s', (sql) => {
  expect(() => migrate(sql, true)).toThrow(expect.objectContaining({ code: 'MigrationRefused' }));
});
