/**
 * Tests conversion from the legacy format. The fixture was written by commit ed9b8186 and holds the data of two
 * clusters. In the cluster `diverged`, only member b has a row in the table `strays`, and the note "cherry" exists only
 * in the members' consensus logs. In the cluster `stopped`, the members halted while updating a `collate nocase`
 * primary key.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { unpackPart } from '@polder/test-support/release-archives';
import { expect, it } from 'vitest';
import { NAMES, queryColumn, SHORT_LOG, SqliteCluster } from '../../../test/sqlite/cluster.ts';
import { type ReplicatedSqlite, restoreSqlite } from '../index.ts';

/** The fixture's databases have already run this migration, although with different line endings. */
const SCHEMA = `create table notes (id integer primary key autoincrement, text text);
create table strays (id integer primary key, text text);
create table users (mail text primary key collate nocase);
create virtual table search using fts5(text, content = 'notes', content_rowid = 'id');
create trigger noted after insert on notes begin insert into search (rowid, text) values (new.id, new.text); end;
`;
const SELECT_NOTES = 'select text from notes order by id';

function unpackFixture(name: string): string {
  return join(unpackPart('ed9b8186', 'sqlite-changesets'), name);
}

async function expectWritesWork(db: ReplicatedSqlite, nextId: number): Promise<void> {
  await db.migrate(SCHEMA);
  await db.execute("insert into notes (text) values ('date')");
  expect(await queryColumn(db, "select rowid from search('apple OR date')")).toEqual([1, nextId]);
}

it('a cluster is read-only until all members are upgraded, then converts and reports divergence', async () => {
  const cluster = new SqliteCluster({}, unpackFixture('diverged'));
  const [a, b] = await Promise.all([cluster.start('a'), cluster.start('b')]);
  await a.migrate(SCHEMA);
  expect(await queryColumn(b, SELECT_NOTES)).toEqual(['apple', 'berry', 'cherry']);
  await expect(a.execute('delete from nowhere', [], { timeoutMs: 500 })).rejects.toMatchObject({ code: 'Timeout' });

  const divergedMembers: string[] = [];
  const databases = [a, b, await cluster.start('c')];
  for (const db of databases) db.events.on('diverged', ({ members }) => divergedMembers.push(...members));
  await expectWritesWork(a, 4);
  const memberFile = (name: string, file: string): string => join(cluster.directoryOf(name), file);
  await expect.poll(() => NAMES.every((name) => existsSync(memberFile(name, 'before-conversion.db')))).toBe(true);
  const strays = await Promise.all(databases.map((db) => queryColumn(db, 'select text from strays')));
  expect(strays).toEqual([strays[0], strays[0], strays[0]]);
  expect(divergedMembers.toSorted()).toEqual(strays[0]?.length === 0 ? ['b'] : ['a', 'c']);
  expect(readFileSync(memberFile(divergedMembers[0] ?? '', 'conversion-differences.json'), 'utf8')).toContain(
    "1, 'only at the leader'",
  );
  expect(new DatabaseSync(memberFile('b', 'before-conversion.db')).prepare('select id from strays').all()).toEqual([
    { id: 1 },
  ]);

  await b.close();
  expect(await queryColumn(await cluster.start('b'), SELECT_NOTES)).toEqual(['apple', 'berry', 'cherry', 'date']);
});

it('a member that misses the conversion and installs a snapshot keeps its legacy file', async () => {
  const cluster = new SqliteCluster(SHORT_LOG, unpackFixture('diverged'));
  const [a, c] = await Promise.all([cluster.start('a'), cluster.start('c')]);
  await queryColumn(a, SELECT_NOTES);
  const b = await cluster.start('b');
  await expectWritesWork(a, 4);
  await b.close();
  for (let row = 0; row < 30; row++) await a.execute('insert into users values (?)', [`user ${row}`]);
  await Promise.all([a.snapshot(), c.snapshot()]);

  // The conversion waits until all members are running. To make b miss it, restart b from a pre-conversion directory.
  const dataDirectory = join(unpackFixture('diverged'), 'b');
  const laggingMember = await cluster.start('b', { dataDirectory });
  expect(await queryColumn(laggingMember, "select count(*) from users where mail like 'user %'")).toEqual([30]);
  const oldDatabase = new DatabaseSync(join(dataDirectory, 'before-conversion.db'));
  expect(oldDatabase.prepare('select id from strays').all()).toEqual([{ id: 1 }]);
});

it('a cluster that was halted by a log entry restarts and skips that entry', async () => {
  const [db] = await new SqliteCluster({}, unpackFixture('stopped')).startAll();
  await expectWritesWork(db, 2);
  expect(await queryColumn(db, 'select mail from users')).toEqual(['Ann']);
  expect((await db.execute('update users set mail = lower(mail) returning mail')).rows).toEqual([['ann']]);
});

it('restoring a legacy backup recreates its triggers, and gives each member the same file', async () => {
  const [file, cluster] = [unpackFixture('backup.sqlite'), new SqliteCluster()];
  for (const name of NAMES) await restoreSqlite({ file, name, dataDirectory: cluster.directoryOf(name) });
  const databases = await cluster.startAll();
  expect(
    new Set(
      await Promise.all(databases.map(async (db) => JSON.stringify(await db.query('select * from polder_migrations')))),
    ).size,
  ).toBe(1);
  await expectWritesWork(databases[0], 3);
});
