/**
 * Runs the same programs against Debian's PostgreSQL on loopback and against the simulated server, and compares their
 * output.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CONVERSATIONS_FIXTURE, createConversationRunner } from '../../../test/databases/postgres/conversations.ts';
import { hasRealServer, type RealServer, startRealServer } from '../../../test/databases/postgres/real-server.ts';
import { postgres } from './postgres.ts';

const { differentialScripts } = (await import(CONVERSATIONS_FIXTURE.href)) as {
  readonly differentialScripts: object;
};
const RESET_SCHEMA = 'drop schema public cascade; create schema public; grant usage on schema public to public';
const SCHEMA_TO_DUMP = String.raw`
  create extension hstore; create extension pg_trgm; create extension "uuid-ossp";
  create type mood as enum ('ok', 'a;b');
  create table notes (id serial primary key, body text, mood mood, tags hstore, key uuid default uuid_generate_v4());
  create table "Empty ; one" (n int generated always as identity);
  create index on notes using gin (body gin_trgm_ops);
  create function sign_of(n int) returns int begin atomic select 1; select case when n < 0 then -1 else 1 end; end;
  create function shout() returns trigger language plpgsql as $$ begin new.body = new.body || '!'; return new; end $$;
  insert into notes (body, mood, tags) values (E'it''s\n\\.\n\\restrict; -- ä\t', 'a;b', 'a=>1'), (null, 'ok', null);
  create trigger shout before insert on notes for each row execute function shout();
  comment on table notes is 'from stdin; /*';
  alter table notes owner to "Shop owner", enable row level security;
  create policy few on notes to reader using (id = 2);
  grant select on notes to reader;
  alter default privileges for role "Shop owner" grant select on tables to reader;
  alter database shop set work_mem = '7MB'`;

describe.skipIf(!hasRealServer)('the simulated server matches the real server (apt-get install postgresql)', () => {
  let realServer: RealServer;
  let runSimulated: Awaited<ReturnType<typeof createConversationRunner>>;

  beforeAll(async () => {
    realServer = await startRealServer();
    runSimulated = await createConversationRunner(postgres());
  });
  afterAll(() => realServer?.stop());

  async function runOnRealServer(title: string, env: object = {}): Promise<string> {
    const options = { env: { ...realServer.env, CONVERSATION: title, ...env }, timeout: 60_000 };
    const { stdout } = await promisify(execFile)(process.execPath, [fileURLToPath(CONVERSATIONS_FIXTURE)], options);
    expect(stdout).toMatch(/\["done"\]\n$/);
    return stdout.trimEnd();
  }

  it.each(Object.keys(differentialScripts))('%s', async (title) => {
    await realServer.runClient('psql', '-Xc', RESET_SCHEMA);
    expect((await runSimulated(title)).join('\n')).toBe(await runOnRealServer(title));
  });

  it('the simulated server loads its schema from the output of pg_dump', async () => {
    await realServer.runClient(
      'psql',
      '-X',
      '-c',
      'create role "Shop owner"; create role reader',
      '-c',
      'create database shop',
    );
    await realServer.runClient('psql', '-Xc', SCHEMA_TO_DUMP, 'shop');
    const dumps = [
      await realServer.runClient('pg_dump', '--create', 'shop'),
      await realServer.runClient(
        'pg_dump',
        '--clean',
        '--if-exists',
        '--inserts',
        '--use-set-session-authorization',
        'shop',
      ),
    ];
    const sql = [
      `insert into notes (body) values ('new') returning id, body, sign_of(-id)`,
      'select body, mood, tags, key from notes where id < 3 order by id',
      `select tableowner, obj_description('notes'::regclass) from pg_tables where tablename = 'notes'`,
      'set role reader; select id from notes; delete from notes',
    ].join('\n');
    const expected = await runOnRealServer('statements', { SQL: sql, PGDATABASE: 'shop' });
    for (const schema of dumps) {
      const runOnRestoredSchema = await createConversationRunner(postgres({ schema }));
      expect((await runOnRestoredSchema('statements', { sql })).join('\n')).toBe(expected);
    }
  });
});
