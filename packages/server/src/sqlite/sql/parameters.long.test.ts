import { sql as drizzleSql } from 'drizzle-orm';
import { sql as kyselySql } from 'kysely';
import { expect, it } from 'vitest';
import { queryColumn, startSingleMember } from '../../../test/sqlite/cluster.ts';
import type { ExecuteStatement } from '../migrations/migration.ts';
import { drizzle } from '../orm/drizzle.ts';
import { kysely } from '../orm/kysely.ts';

const UPDATE = 'update users set city = ?';
const SELECT = 'select * from users where city is ?';

it.each([[[]], [[undefined]], [[Number.NaN]]])(
  'the values %o fail in every kind of call, and change nothing',
  async (missing) => {
    const db = await startSingleMember();
    await db.migrate("create table users (city); insert into users values ('Delft')");
    const values = missing as [];
    const parameter = drizzleSql.param(missing[0]);
    const calls = {
      execute: () => db.execute(UPDATE, values),
      select: () => db.execute(SELECT, values),
      batch: () => db.batch([{ text: 'delete from users' }, { text: UPDATE, values }]),
      query: () => db.query(SELECT, values),
      read: () => db.read((sql) => sql.prepare(SELECT).iterate(...values)),
      transaction: db.transaction('run', (sql) => sql.prepare(UPDATE).run(...values)),
      exec: db.transaction('exec', (sql) => sql.exec(UPDATE)),
      drizzle: () =>
        drizzle(db).transaction(async (tx) => await tx.run(drizzleSql`update users set city = ${parameter}`)),
      kysely: () => kyselySql`update users set city = ${missing[0]}`.execute(kysely(db)),
    };
    const error = { code: 'MissingParameter' };
    for (const [name, call] of Object.entries(calls)) {
      const failure = await call().catch((thrown) => (thrown.code === undefined ? thrown.cause : thrown));
      expect(failure, name).toMatchObject(error);
    }
    for (const source of [
      { sql: UPDATE },
      { run: async (execute: ExecuteStatement) => void (await execute(UPDATE, values)) },
    ])
      await expect(db.migrate({ name: 'erase', ...source })).rejects.toMatchObject({ cause: error });
    expect(await queryColumn(db, 'select city from users')).toEqual(['Delft']);
  },
);
