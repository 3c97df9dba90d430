import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { numbersCte, queryColumn, SqliteCluster, startSingleMember } from '../../../test/sqlite/cluster.ts';
import { type Migration, type MigrationProgress, restoreSqlite } from '../index.ts';
import { Replica } from '../pages/replica.ts';

const SELECT_TABLES = "select name from sqlite_schema where type = 'table' and name not like 'polder%' order by name";
const PARENT_CHILD_SCHEMA = `create table parents (id integer primary key); insert into parents values (1), (2);
  create table children (parent references parents on delete cascade); insert into children values (1)`;
const ENDLESS_SQL = `create table half (a); ${numbersCte('9e18')} select count(*) from n`;

it('named migrations run once and in order, even if all members migrate concurrently', async () => {
  const members = await new SqliteCluster().startAll();
  const migrations: Migration[] = [
    { name: 'create', sql: 'create table log (text, value default (random() % 1000))' },
    { name: 'first', sql: "insert into log (text) values ('step')" },
    {
      name: 'function',
      run: async (execute) =>
        void (await execute('insert into log (text) values (?)', [
          `after ${(await execute('select * from log')).rows.length}`,
        ])),
    },
    { name: 'same SQL', sql: "insert into log (text) values ('step')" },
  ];
  await Promise.all(members.map((db) => db.migrate(migrations)));
  expect(await queryColumn(members[2], 'select text from log')).toEqual(['step', 'after 1', 'step']);
  expect(await queryColumn(members[1], 'select value from log')).toEqual(
    await queryColumn(members[2], 'select value from log'),
  );
});

it('an unnamed migration is recognized with either line ending', async () => {
  const db = await startSingleMember();
  for (const text of ['create table one (a);\r\nselect 1', 'create table one (a);\nselect 1']) await db.migrate(text);
  expect(await queryColumn(db, SELECT_TABLES)).toEqual(['one']);
});

it('the migrations up to the baseline are recorded without being run, but not in an empty database', async () => {
  const db = await startSingleMember();
  const migrations = ['a', 'b', 'c'].map((name) => ({ name, sql: `create table ${name} (id)` }));
  await expect(db.migrate(migrations, { baseline: 'x' })).rejects.toMatchObject({ code: 'InvalidOptions' });
  await expect(db.migrate(migrations, { baseline: 'b' })).rejects.toMatchObject({ code: 'MigrationRefused' });
  await db.execute('create table a (id)');
  await db.migrate(migrations, { baseline: 'b' });
  await db.migrate(migrations);
  expect(await queryColumn(db, SELECT_TABLES)).toEqual(['a', 'c']);
});

it('a file with an ambiguous down comment is refused, unless it is already applied', async () => {
  const db = await startSingleMember();
  const folder = temporaryDirectory();
  const sql = 'create table a (id);\n-- Down: remove it\ndrop table a;';
  writeFileSync(join(folder, '1.sql'), sql);
  await expect(db.migrateFolder(folder)).rejects.toMatchObject({ code: 'MigrationRefused' });
  await db.migrate({ name: '1', sql });
  await db.migrateFolder(folder);
});

describe('foreign keys', () => {
  const rebuildSql = (table: string, columns: string): string =>
    `create table rebuilt (${columns}); insert into rebuilt select * from ${table}; drop table ${table}; alter table rebuilt rename to ${table};`;

  it('rebuilding a table deletes no child rows, regardless of the migration’s pragmas', async () => {
    const db = await startSingleMember();
    await db.migrate(PARENT_CHILD_SCHEMA);
    const sql = `PRAGMA foreign_keys=ON; BEGIN; ${rebuildSql('parents', 'id integer primary key not null')} COMMIT;`;
    await db.migrate({ name: 'rebuild', sql });
    expect(await queryColumn(db, 'select parent from children')).toEqual([1]);
  });

  it('an existing violation is tolerated, but swapping it for a new violation is not', async () => {
    const [file, dataDirectory] = [join(temporaryDirectory(), 'old.db'), temporaryDirectory()];
    new DatabaseSync(file).exec(
      `pragma foreign_keys = off; ${PARENT_CHILD_SCHEMA}; delete from children; insert into children (rowid, parent) values (5, 7), (6, 1)`,
    );
    await restoreSqlite({ file, dataDirectory });
    const db = await startSingleMember(dataDirectory);
    await db.migrate({ name: 'rebuild', sql: rebuildSql('children', 'parent integer references parents') });
    await expect(
      db.migrate({ name: 'swap', sql: 'update children set parent = 8 where parent = 7' }),
    ).rejects.toMatchObject({
      code: 'MigrationFailed',
      errcode: 787,
    });
    await expect(db.migrate({ name: 'delete', sql: 'delete from parents' })).rejects.toThrow(
      /a row of children has no parent in parents/,
    );
  });
});

it.each([
  ['creat table one (id)', 'MigrationFailed', /syntax error, in "creat table/],
  ['create table one (id unique); insert or rollback into one values (1), (1)', 'MigrationFailed', /UNIQUE/],
  ['begin; create table one (id); commit; vacuum; select * from nowhere', 'MigrationFailed', /no such table/],
  ['create table one (id); begin', 'MigrationRefused', /does not commit/],
  ["attach 'other.db' as other", 'MigrationRefused', /ATTACH/],
  ['create table one (id); pragma wal_checkpoint', 'MigrationRefused', /wal_checkpoint/],
])('a migration that fails changes nothing: %s', async (sql, code, message) => {
  const db = await startSingleMember();
  await expect(db.migrate(sql)).rejects.toMatchObject({
    code,
    outcome: 'notApplied',
    message: expect.stringMatching(message),
  });
  await db.execute('create table next (id)');
  expect(await queryColumn(db, SELECT_TABLES)).toEqual(['next']);
});

it('a long migration does not block reads, reports progress, and leaves no changes if aborted', async () => {
  const [leader, follower] = await new SqliteCluster().startAll();
  const [controller, reports] = [new AbortController(), [] as MigrationProgress[]];
  const migration = follower.migrate(
    { name: 'endless', sql: ENDLESS_SQL },
    { signal: controller.signal, onProgress: (each) => reports.push(each) },
  );
  await expect
    .poll(() => reports.findLast(({ bytes }) => bytes > 0))
    .toMatchObject({ name: 'endless', stage: 'running' });
  const write = leader.execute('create table later (a)');
  for (const db of [leader, follower]) expect(await queryColumn(db, SELECT_TABLES)).not.toContain('half');
  controller.abort();
  await expect(migration).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
  await write;
  expect(await queryColumn(follower, SELECT_TABLES)).toEqual(['later']);
});

it('a timeout or closing the member cancels a migration and releases the write lock', async () => {
  const [leader, follower] = await new SqliteCluster().startAll();
  const hanging = { name: 'hanging', run: () => new Promise<void>(() => undefined) };
  await expect(follower.migrate(hanging, { timeoutMs: 500 })).rejects.toMatchObject({
    code: 'Timeout',
    outcome: 'notApplied',
  });
  const running = Promise.withResolvers<void>();
  const migration = follower.migrate(ENDLESS_SQL, {
    onProgress: ({ stage }) => stage === 'running' && running.resolve(),
  });
  const expectedRejection = expect(migration).rejects.toMatchObject({ code: 'Stopped' });
  await running.promise;
  await follower.close();
  await expectedRejection;
  await leader.execute('create table later (a)');
});

it('VACUUM shrinks the file', async () => {
  const db = await startSingleMember();
  await db.migrate(
    'create table blobs (bytes); insert into blobs values (zeroblob(3e6)), (1); delete from blobs where rowid = 1',
  );
  await db.execute('vacuum');
  expect(await queryColumn(db, 'select bytes from blobs')).toEqual([1]);
  const { file } = db;
  await db.close();
  expect(statSync(file).size).toBeLessThan(100_000);
});

it('a small migration of a large database is replicated without comparing all pages', async () => {
  const [leader, follower] = await new SqliteCluster().startAll();
  await leader.migrate('create table tags (name); create table archive as select zeroblob(8e6)');
  const { readSlice } = Replica.prototype;
  const { file } = leader;
  let comparedSlices = 0;
  const spy = vi.spyOn(Replica.prototype, 'readSlice').mockImplementation(function (this: Replica, firstPage) {
    // The scrub reads slices all the time.
    if (!new Error().stack?.includes('scrub') && this.path === file) comparedSlices++;
    return readSlice.call(this, firstPage);
  });
  onTestFinished(() => spy.mockRestore());
  const sql = `alter table tags add column colour; insert into tags values (zeroblob(1e5), 'red'), ('b', 'blue');
  delete from tags where colour = 'red'`;
  await leader.migrate({ name: 'colours', sql });
  expect(comparedSlices).toBe(0);
  expect(await queryColumn(follower, 'select colour from tags')).toEqual(['blue']);
  expect(await queryColumn(follower, 'pragma integrity_check')).toEqual(['ok']);
});
