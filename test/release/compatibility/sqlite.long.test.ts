import { join } from 'node:path';
import { type ReplicatedSqlite, restoreSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { expect, test } from 'vitest';
import { migrateFiles, migrateFunctions, NAMES, readRows, SQLITE_CLUSTER, startSqlite } from './embedded-clusters.ts';
import type { ExpectedMigrationFolder, ExpectedMigrationList, ExpectedSqlite, ExpectedSquash } from './expected.ts';
import { PATIENT } from './members.ts';

async function expectDatabase(directory: string, { migrations, rows, insert, nextId }: ExpectedSqlite): Promise<void> {
  expect(rows).not.toEqual({});
  {
    await using members = await startSqlite(directory);
    // A migration that ran a second time would fail or change the rows.
    for (const migration of migrations) await members[0].migrate(migration, PATIENT);
    // So would one that is given a name, here in a list that the database records for the first time.
    const named = migrations.map((sql, index) => ({ name: `named ${index}`, sql }));
    const toList = (name: string) => [...named, { name, run: async () => undefined }];
    await members[0].migrate(toList('function'), PATIENT);
    // The next release runs in another member, which has not passed the old name.
    await expect((members[1] as ReplicatedSqlite).migrate(toList('renamed'), PATIENT)).rejects.toMatchObject({
      code: 'MigrationRefused',
    });
    for (const db of members) {
      for (const [query, expected] of Object.entries(rows))
        expect(await readRows(db, query), `${query} at ${db.name}`).toEqual(expected);
    }
    await members[0].execute(insert, [], PATIENT);
  }
  await using restarted = await startSqlite(directory);
  for (const db of restarted) {
    expect(await readRows(db, 'select max(id) from orders'), db.name).toEqual([`[${nextId}]`]);
    expect(await readRows(db, 'select * from pragma_integrity_check'), db.name).toEqual(['["ok"]']);
  }
}

test.concurrent.each(casesOf('sqlite', 'sqlite-killed'))(
  'the database $part of $commit keeps its rows and migrations, and accepts writes',
  ({ commit, part }) => expectDatabase(unpackPart(commit, part), readExpected(commit, part)),
);

test.concurrent.each(casesOf('sqlite.backup'))(
  'a backup of $commit restores the rows and migrations into a new cluster',
  async ({ commit, part }) => {
    const directory = temporaryDirectory();
    const options = { file: unpackPart(commit, part), cluster: SQLITE_CLUSTER };
    for (const name of NAMES) await restoreSqlite({ ...options, name, dataDirectory: join(directory, name) });
    await expectDatabase(directory, readExpected(commit, part));
  },
);

test.concurrent.each(casesOf('sqlite-folder'))(
  'the migrations that $commit applied from a folder stay applied and checked',
  async ({ commit, part }) => {
    const { files, steps } = readExpected<ExpectedMigrationFolder>(commit, part);
    await using members = await startSqlite(unpackPart(commit, part));
    const renamed = Object.fromEntries(Object.entries(files).map(([name, sql]) => [`0${name}`, `${sql}\n`]));
    await expect(migrateFiles(members[0], renamed)).rejects.toMatchObject({ code: 'MigrationRefused' });
    // The `checked:` and `checked-sql:` records do not count as missing migrations.
    await migrateFiles(members[0], { ...files, '99_new.sql': 'insert into steps values (99);' });
    for (const db of members) expect(await readRows(db, 'select * from steps'), db.name).toEqual([...steps, '[99]']);
  },
);

test.concurrent.each(casesOf('sqlite-list'))(
  'a function that $commit applied does not run again',
  async ({ commit, part }) => {
    const { names } = readExpected<ExpectedMigrationList>(commit, part);
    await using members = await startSqlite(unpackPart(commit, part));
    await expect(migrateFunctions(members[0], ['renamed', ...names.slice(1)])).rejects.toMatchObject({
      code: 'MigrationRefused',
    });
    await migrateFunctions(members[0], [...names, 'new']);
    const squash = { name: 'squash', sql: "insert into runs values ('squash')" };
    const replaced = Object.fromEntries(['runs', ...names, 'new'].map((name) => [name, squash.name]));
    // The next release runs in another member, because one member may not both list and replace a name.
    const other = members[1] as ReplicatedSqlite;
    await other.migrate([squash], { ...PATIENT, replaced });
    expect(await readRows(other, 'select * from runs')).toEqual([...names, 'new'].map((name) => `["${name}"]`));
  },
);

test.concurrent.each(casesOf('sqlite-squash'))(
  'a successor that $commit recorded without running stays applied, but does not stand for a further part',
  async ({ commit, part }) => {
    const { squash } = readExpected<ExpectedSquash>(commit, part);
    await using members = await startSqlite(unpackPart(commit, part));
    const replaced = { first: squash.name, second: squash.name };
    await expect(members[0].migrate([squash], { ...PATIENT, replaced })).rejects.toMatchObject({
      code: 'MigrationRefused',
    });
    await members[0].migrate([squash], PATIENT);
    const query = "select name from sqlite_schema where name in ('first', 'second')";
    expect(await readRows(members[0], query)).toEqual(['["first"]']);
  },
);
