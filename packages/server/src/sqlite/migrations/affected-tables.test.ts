import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { splitStatements } from '../sql/tokens.ts';
import { AffectedTables } from './affected-tables.ts';

const SCHEMA = `create table Users (id integer primary key); insert into users values (1);
  create table posts (author references USERS); insert into posts values (1);
  create table bans (id); create table tags (id); insert into tags values (1);
  create view reports as select 1 as id;
  create trigger ban after insert on main.bans begin delete from users; end;
  create trigger report instead of insert on reports begin insert into bans values (1); end`;

it.each([
  'alter table users add column name',
  'create index by_author on posts (author); update tags set id = 2',
  'with gone as (select 1) delete from "users"',
  'update [POSTS] set author = 2',
  'drop table users',
  'alter table users rename to people; delete from people',
  'alter table tags add column owner default 9 references bans; alter table tags drop owner; replace into posts values (3)',
  'insert into reports values (1); drop trigger ban',
  'create temp trigger "on" after delete on tags begin update posts set author = 5; end; delete from tags',
  'create table "a""b" (author references users); insert into "a""b" values (7)',
])('lists the tables in which a full check finds orphans, after: %s', (migration) => {
  const database = new DatabaseSync(':memory:', { enableForeignKeyConstraints: false });
  database.exec(SCHEMA);
  const affected = new AffectedTables(database);
  for (const text of splitStatements(migration)) affected.onStatement(text);
  database.exec(migration);
  const violations = database.prepare('pragma foreign_key_check').all();
  expect(affected.listIn(database)).toEqual(violations.map(({ table }) => table));
});
