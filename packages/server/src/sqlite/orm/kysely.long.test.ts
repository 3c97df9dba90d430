import { join } from 'node:path';
import { DatabaseSync, type SQLInputValue } from 'node:sqlite';
import { setImmediate } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import * as fc from 'fast-check';
import { CamelCasePlugin, type Generated, Kysely, SqliteDialect, sql } from 'kysely';
import { jsonArrayFrom } from 'kysely/helpers/sqlite';
import { type Migration, type MigrationProvider, Migrator } from 'kysely/migration';
import { afterEach, describe, expect, it } from 'vitest';
import { captureOutcome, startMembers } from '../../../test/sqlite/orm/members.ts';
import { kysely, migrate } from './kysely.ts';

afterEach(closeMembers);

interface Tables {
  users: { id: Generated<number | bigint>; fullName: string; score: number | null };
  posts: { id: Generated<number>; userId: number; fullName: string };
}
type Orm = Kysely<Tables>;

const CONFIG = { plugins: [new CamelCasePlugin()] };
const CREATE_TABLES = `
  create table users (id integer primary key, full_name text not null unique, score real);
  create table posts (id integer primary key, user_id integer references users on delete cascade, full_name text);`;

/** The reference: Kysely's own dialect on plain SQLite. */
function plainKysely(database: DatabaseSync): Orm {
  const prepare = (text: string) => {
    const statement = database.prepare(text);
    return {
      reader: /^(select|with)| returning /.test(text),
      all: (values: readonly unknown[]) => statement.all(...(values as SQLInputValue[])).map((row) => ({ ...row })),
      run: (values: readonly unknown[]) => statement.run(...(values as SQLInputValue[])),
      iterate: (values: readonly unknown[]) => statement.all(...(values as SQLInputValue[])).values(),
    };
  };
  return new Kysely({
    ...CONFIG,
    dialect: new SqliteDialect({ database: { prepare, close: () => database.close() } }),
  });
}

async function startWithTables() {
  const orms = await startMembers((db) => kysely<Tables>(db, CONFIG));
  await orms[0].$client.migrate(CREATE_TABLES);
  return orms;
}

const VALUES = fc.record({
  id: fc.integer({ min: 1, max: 6 }),
  fullName: fc.constantFrom('ann', 'bob', "o'neil", '', '?', '名前'),
  score: fc.option(fc.integer().map((value) => value / 8)),
});
type Values = typeof VALUES extends fc.Arbitrary<infer Each> ? Each : never;

const OPERATIONS = {
  insert: (orm, values) => orm.insertInto('users').values(values).execute(),
  upsert: (orm, values) =>
    orm
      .insertInto('users')
      .values(values)
      .onConflict((conflict) => conflict.column('id').doUpdateSet(values))
      .returningAll()
      .execute(),
  post: (orm, { id, fullName }) =>
    orm
      .insertInto('posts')
      .values({ userId: id, fullName: `by ${fullName}` })
      .execute(),
  update: (orm, { id, score }) => orm.updateTable('users').set({ score }).where('id', '>', id).execute(),
  delete: (orm, { id }) => orm.deleteFrom('users').where('id', '=', id).execute(),
  first: (orm, { id }) => orm.selectFrom('users').selectAll().where('id', '=', id).executeTakeFirst(),
  join: (orm) =>
    orm
      .selectFrom('users')
      .leftJoin('posts', 'userId', 'users.id')
      .selectAll()
      .orderBy('users.id')
      .orderBy('posts.id')
      .execute(),
  nested: (orm) =>
    orm
      .selectFrom('users')
      .select((query) =>
        jsonArrayFrom(query.selectFrom('posts').select('posts.id').whereRef('userId', '=', 'users.id')).as('posts'),
      )
      .orderBy('id')
      .execute(),
  async stream(orm) {
    const rows = [];
    for await (const row of orm.selectFrom('posts').selectAll().stream()) rows.push(row);
    return rows;
  },
} satisfies Record<string, (orm: Orm, values: Values) => Promise<unknown>>;
type Operation = keyof typeof OPERATIONS;

it('random queries behave as on plain SQLite, both inside and outside named transactions', async () => {
  const orms = await startWithTables();
  const namedTransactions = orms.map((orm) =>
    orm.namedTransaction(
      'run',
      async (tx, operation: Operation, values: Values) => await OPERATIONS[operation](tx, values),
    ),
  );
  const database = new DatabaseSync(':memory:');
  database.exec(CREATE_TABLES);
  const referenceOrm = plainKysely(database);
  const operation = fc.constantFrom('insert', 'post', ...(Object.keys(OPERATIONS) as Operation[]));
  const property = fc.asyncProperty(
    operation,
    VALUES,
    fc.nat(2),
    fc.boolean(),
    async (name, values, member, isNamed) => {
      const expected = await captureOutcome(() => OPERATIONS[name](referenceOrm, values));
      const run = () =>
        isNamed ? namedTransactions[member]?.(name, values) : OPERATIONS[name](orms[member] as Orm, values);
      expect(await captureOutcome(async () => await run())).toEqual(expected);
    },
  );
  await fc.assert(property, { numRuns: 300, endOnFailure: true });
  const tables = await orms[1].introspection.getTables();
  expect(tables.filter(({ name }) => !name.startsWith('polder_'))).toEqual(
    await referenceOrm.introspection.getTables(),
  );
});

it('keeps 64-bit integers and blobs exact, and reports no id for an ignored insert', async () => {
  const [a, b] = await startWithTables();
  const id = 2n ** 63n - 1n;
  const insert = a.insertInto('users').orIgnore().values({ id, fullName: 'ann' });
  expect(await insert.execute()).toEqual([{ insertId: id, numInsertedOrUpdatedRows: 1n }]);
  expect(await insert.execute()).toEqual([{ insertId: undefined, numInsertedOrUpdatedRows: 0n }]);
  const query = sql`select id, 2 as two, ${Uint8Array.of(7)} as bytes from users`;
  expect((await query.execute(b)).rows).toEqual([{ id, two: 2, bytes: Buffer.of(7) }]);
  expect((await query.execute(kysely(b.$client, { readBigInts: true }))).rows).toMatchObject([{ id, two: 2n }]);
});

it('concurrent inserts get distinct ids, and destroy() leaves the member running', async () => {
  const [a, b] = await startWithTables();
  const names = Array.from({ length: 30 }, (_, index) => `user ${index}`);
  const results = await Promise.all(
    names.map((fullName) => a.insertInto('users').values({ fullName }).executeTakeFirstOrThrow()),
  );
  await a.destroy();
  const rows = await kysely<Tables>(a.$client, CONFIG).selectFrom('users').selectAll().execute();
  const nameById = new Map(rows.map(({ id, fullName }) => [BigInt(id), fullName]));
  expect(results.map(({ insertId = 0n }) => nameById.get(insertId))).toEqual(names);
  expect(await readNames(b)).toHaveLength(30);
});

const addUser = (orm: Orm, fullName: string) => orm.insertInto('users').values({ fullName }).execute();

async function readNames(orm: Orm): Promise<string[]> {
  return (await orm.selectFrom('users').select('fullName').orderBy('id').execute()).map(({ fullName }) => fullName);
}

describe('transactions', () => {
  it("runs Kysely's transactions and savepoints inside a named transaction", async () => {
    const [a, b] = await startWithTables();
    const run = a.namedTransaction('run', async (tx, prefix: string, shouldFail: boolean) => {
      await tx.transaction().execute((nested) => addUser(nested, `${prefix} kept`));
      const insertTwice = async (nested: Orm) => [await addUser(nested, 'twice'), await addUser(nested, 'twice')];
      await tx
        .transaction()
        .execute(insertTwice)
        .catch(() => addUser(tx, `${prefix} after`));
      const controlledTx = await (await tx.startTransaction().execute()).savepoint('a "b"').execute();
      await addUser(controlledTx, 'undone');
      await controlledTx.rollbackToSavepoint('a "b"').execute();
      await controlledTx.releaseSavepoint('a "b"').execute();
      await addUser(controlledTx, `${prefix} controlled`);
      await controlledTx.commit().execute();
      if (shouldFail) throw new Error('changed my mind');
    });
    await run('first', false);
    await expect(run('second', true)).rejects.toThrow('changed my mind');
    expect(await readNames(b)).toEqual(['first kept', 'first after', 'first controlled']);
  });

  it('keeps nested transactions apart that are started together, with a callback or without', async () => {
    const [a] = await startWithTables();
    const run = a.namedTransaction('run', async (tx) => {
      const withCallback = (orm: Orm, name: string, shouldFail: boolean) =>
        orm.transaction().execute(async (nested) => {
          await addUser(nested, name);
          if (shouldFail) throw new Error('refused');
        });
      const controlled = async (name: string, end: 'commit' | 'rollback') => {
        const nested = await tx.startTransaction().execute();
        await addUser(nested, name);
        await nested[end]().execute();
      };
      await Promise.allSettled([
        withCallback(tx, 'undone 1', true),
        withCallback(tx.withSchema('main'), 'kept 1', false),
        controlled('undone 2', 'rollback'),
        addUser(tx, 'kept 2'),
        controlled('kept 3', 'commit'),
        tx.connection().execute((connection) => withCallback(connection, 'undone 3', true)),
        tx.connection().execute((connection) => withCallback(connection, 'kept 4', false)),
      ]);
    });
    await run();
    expect((await readNames(a)).toSorted()).toEqual(['kept 1', 'kept 2', 'kept 3', 'kept 4']);
  });

  it('fails as a whole if a nested transaction is never committed, also in a migration', async () => {
    const [a] = await startWithTables();
    const abandon = async (orm: Orm) => {
      await addUser(orm, 'before');
      await addUser(await orm.startTransaction().execute(), 'draft');
    };
    await expect(a.namedTransaction('abandon', abandon)()).rejects.toMatchObject({ code: 'TransactionEnded' });
    const provider = { getMigrations: async () => ({ abandon: { up: abandon } }) };
    await expect(migrate(a, { provider })).rejects.toMatchObject({ code: 'MigrationRefused' });
    expect(await readNames(a)).toEqual([]);
  });

  it('allows queries inside the loop over a stream, in every kind of transaction and migration', async () => {
    const [a] = await startWithTables();
    await a.$client.execute("insert into users (full_name, score) values ('ann', 0), ('bob', 0)");
    const addPoint = async (orm: Orm) => {
      for await (const { id, score } of orm.selectFrom('users').selectAll().stream(1)) {
        await orm
          .updateTable('users')
          .set({ score: Number(score) + 1 })
          .where('id', '=', id)
          .execute();
      }
    };
    const inCallback = (orm: Orm) => orm.transaction().execute(addPoint);
    const onConnection = (orm: Orm) => orm.withSchema('main').connection().execute(addPoint);
    const controlled = async (orm: Orm) => {
      const nested = await orm.startTransaction().execute();
      await addPoint(nested);
      await nested.commit().execute();
    };
    for (const run of [addPoint, inCallback, onConnection]) await run(a);
    const ups = Object.entries({ addPoint, inCallback, onConnection, controlled });
    for (const [name, up] of ups) await a.namedTransaction(name, up)();
    const migrations = Object.fromEntries(ups.map(([name, up]) => [name, { up }]));
    await migrate(a, { provider: { getMigrations: async () => migrations } });
    expect(await a.selectFrom('users').select('score').execute()).toEqual([{ score: 11 }, { score: 11 }]);
  });

  it('counts a query on the enclosing instance as part of the nested transaction whose callback runs it', async () => {
    const [a] = await startWithTables();
    const up = async (orm: Orm) => {
      await orm.transaction().execute(() => addUser(orm, 'kept'));
      const fail = () => addUser(orm, 'undone').then(() => Promise.reject(new Error('refused')));
      await orm
        .transaction()
        .execute(fail)
        .catch(() => undefined);
    };
    await migrate(a, { provider: { getMigrations: async () => ({ first: { up } }) } });
    expect(await readNames(a)).toEqual(['kept']);
  });

  it('reports the original error if a nested statement rolls back the whole transaction', async () => {
    const [a] = await startWithTables();
    const duplicateRows = [{ fullName: 'ann' }, { fullName: 'ann' }];
    const run = a.namedTransaction('run', (tx) =>
      tx.transaction().execute((nested) => nested.insertInto('users').orRollback().values(duplicateRows).execute()),
    );
    await expect(run()).rejects.toMatchObject({ errcode: 2067 });
  });

  it('a transaction is rolled back if it awaits anything but a query, or uses the outer instance', async () => {
    const [a] = await startWithTables();
    const run = a.namedTransaction('run', async (tx, shouldWait: boolean) => {
      await addUser(tx, 'inner');
      await (shouldWait ? setImmediate() : addUser(a, 'outer'));
    });
    await expect(run(true)).rejects.toMatchObject({ code: 'NotSynchronous' });
    await expect(run(false)).rejects.toMatchObject({ code: 'StatementRefused' });
    await addUser(a, 'later');
    expect(await readNames(a)).toEqual(['later']);
  });

  it('returning before all queries have run fails the call, and the late queries', async () => {
    const [a] = await startWithTables();
    const lateErrors: Promise<unknown>[] = [];
    const run = a.namedTransaction('run', async (tx) => {
      await addUser(tx, 'awaited');
      for (const name of ['x', 'y']) lateErrors.push(addUser(tx, name).catch((error: unknown) => error));
    });
    await expect(run()).rejects.toMatchObject({ code: 'TransactionEnded' });
    expect(await Promise.all(lateErrors)).toMatchObject(Array(2).fill({ code: 'TransactionEnded' }));
    expect(await readNames(a)).toEqual([]);
  });

  it('commits nothing of forEach(async …), even if its late queries catch their errors', async () => {
    const [a] = await startWithTables();
    const run = a.transaction().execute(async (tx) => {
      void ['x', 'y'].map(async (name) => {
        for (const step of [1, 2, 3]) await addUser(tx, name + step).catch(() => {});
      });
    });
    await expect(run).rejects.toMatchObject({ code: 'TransactionEnded' });
    expect(await readNames(a)).toEqual([]);
  });

  it('commits if the callback handles a `Promise.all` that rejects while other queries wait', async () => {
    const [a] = await startWithTables();
    const run = a.transaction().execute(async (tx) => {
      await addUser(tx, 'ann');
      const load = (name: string) =>
        tx.selectFrom('users').selectAll().where('fullName', '=', name).executeTakeFirstOrThrow();
      return Promise.all(['nobody', ...Array<string>(9).fill('ann')].map(load)).catch(({ message }: Error) => message);
    });
    expect([await run, await readNames(a)]).toEqual(['no result', ['ann']]);
  });

  it('`orm.transaction` passes on the very result or error, and commits only with a result', async () => {
    const [a, b] = await startWithTables();
    const addAnd = (name: string, finish: () => unknown) =>
      a
        .transaction()
        .setIsolationLevel('serializable')
        .execute((tx) => addUser(tx, name).then(finish));
    const url = new URL('https://example.com/');
    const error = new RangeError('too many');
    expect(await addAnd('kept', () => url)).toBe(url);
    await expect(addAnd('thrown', () => Promise.reject(error))).rejects.toBe(error);
    await expect(addAnd('waited', () => setImmediate())).rejects.toMatchObject({ code: 'NotSynchronous' });
    expect(await readNames(b)).toEqual(['kept']);
  });

  it('a transaction of a derived instance has the plugins of that instance', async () => {
    const [a] = await startWithTables();
    await a
      .withSchema('main')
      .transaction()
      .execute((tx) => addUser(tx, 'ann'));
    const readAll = (tx: Orm) => tx.selectFrom('users').selectAll().execute();
    expect(await a.withSchema('main').withoutPlugins().transaction().execute(readAll)).toMatchObject([
      { full_name: 'ann' },
    ]);
  });

  it('rejects a transaction without a callback', async () => {
    const [a] = await startWithTables();
    await expect(a.startTransaction().execute()).rejects.toMatchObject({ code: 'InteractiveTransaction' });
  });

  it("a named transaction always runs the calling member's version of the function", async () => {
    const orms = await startMembers((db) => kysely(db));
    const memberFunctions = [() => 0, () => 1, () => 2];
    const calls = orms.map((orm, index) => orm.namedTransaction('which', memberFunctions[index] as () => number));
    expect(await Promise.all(calls.map((call) => call()))).toEqual([0, 1, 2]);
  });
});

describe('migrate', () => {
  /**
   * Creates one migration per name. Each migration awaits a non-database promise, then inserts a user with that name.
   */
  function createProvider(...names: string[]): MigrationProvider {
    const createMigration = (name: string): Migration => ({
      async up(orm: Orm) {
        const table = orm.schema
          .createTable('users')
          .ifNotExists()
          .addColumn('id', 'integer', (id) => id.primaryKey());
        await table.addColumn('fullName', 'text').execute();
        await setImmediate();
        await orm.transaction().execute((tx) => addUser(tx, name));
        if (name.endsWith('broken')) await sql`insert into missing values (1)`.execute(orm);
      },
    });
    return { getMigrations: async () => Object.fromEntries(names.map((name) => [name, createMigration(name)])) };
  }

  async function migratePlain(file: string, provider: MigrationProvider): Promise<string[]> {
    const db = plainKysely(new DatabaseSync(file));
    expect((await new Migrator({ db, provider }).migrateToLatest()).error).toBeUndefined();
    const names = await readNames(db);
    await db.destroy();
    return names;
  }

  it('runs each migration once, in name order, when all members start together', async () => {
    const orms = await startMembers((db) => kysely<Tables>(db, CONFIG));
    for (const names of [
      ['b', 'a'],
      ['b', 'a'],
      ['c', 'b', 'a'],
    ]) {
      await Promise.all(orms.map((orm) => migrate(orm, { provider: createProvider(...names) })));
      expect(await readNames(orms[0])).toEqual(names.toSorted());
    }
    await expect(migrate(orms[1], { provider: createProvider('a', 'b', 'c', 'd broken') })).rejects.toMatchObject({
      code: 'MigrationFailed',
    });
    expect(await readNames(orms[2])).toEqual(['a', 'b', 'c']);
  });

  it('refuses a migration that was renumbered or retitled, and a new one in a pruned list', async () => {
    // The second member stands for a release that never passes the first migration.
    const [orm, pruned] = await startMembers((db) => kysely<Tables>(db, CONFIG));
    await migrate(orm, { provider: createProvider('3_cents') });
    const refusal = { code: 'MigrationRefused' };
    for (const name of ['4_cents', '3_to_cents', '004'])
      await expect(migrate(pruned, { provider: createProvider(name) })).rejects.toMatchObject(refusal);
    await migrate(orm, { provider: createProvider('3_cents', '4_tags') });
    await migrate(pruned, { provider: createProvider('4_tags') });
    await expect(migrate(pruned, { provider: createProvider('4_tags', '5_notes') })).rejects.toMatchObject(refusal);
    await migrate(orm, { provider: createProvider('3_cents', '4_tags', '5_notes') });
    expect(await readNames(orm)).toEqual(['3_cents', '4_tags', '5_notes']);
    const merged = createProvider('3_cents', '3_merged', '4_tags', '5_notes');
    await expect(migrate(orm, { provider: merged, baseline: '4_tags' })).rejects.toThrow('comes before the baseline');
  });

  it('skips migrations that Kysely’s own migrator applied, and vice versa on a backup', async () => {
    const [originalFile, backupFile] = [
      join(temporaryDirectory(), 'before.db'),
      join(temporaryDirectory(), 'after.db'),
    ];
    await migratePlain(originalFile, createProvider('a', 'b'));
    const orms = await startMembers((db) => kysely<Tables>(db, CONFIG), originalFile);
    await Promise.all(orms.map((orm) => migrate(orm, { provider: createProvider('a', 'b', 'c') })));
    expect(await readNames(orms[2])).toEqual(['a', 'b', 'c']);
    await orms[0].$client.backup(backupFile);
    expect(await migratePlain(backupFile, createProvider('a', 'b', 'c', 'd'))).toEqual(['a', 'b', 'c', 'd']);
  });

  it("rejects Kysely's own migrator before any migration runs, and suggests migrate() instead", async () => {
    const [db] = await startWithTables();
    const { error } = await new Migrator({ db, provider: createProvider('a') }).migrateToLatest();
    expect(error).toMatchObject({ code: 'MigrationRefused', message: expect.stringContaining('migrate(orm') });
    expect(await readNames(db)).toEqual([]);
  });
});
