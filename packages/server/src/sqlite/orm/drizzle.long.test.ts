import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync, type SQLInputValue } from 'node:sqlite';
import { setImmediate } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import { eq, gt, relations, sql, TransactionRollbackError } from 'drizzle-orm';
import { type BaseSQLiteDatabase, blob, integer, numeric, real, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { drizzle as proxy } from 'drizzle-orm/sqlite-proxy';
import { migrate as migrateProxy } from 'drizzle-orm/sqlite-proxy/migrator';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { captureOutcome, startMembers } from '../../../test/sqlite/orm/members.ts';
import { drizzle, migrate } from './drizzle.ts';

afterEach(closeMembers);

const users = sqliteTable('users', {
  id: integer().primaryKey(),
  name: text().notNull(),
  isAdmin: integer({ mode: 'boolean' }),
  joinedAt: integer({ mode: 'timestamp_ms' }),
  avatar: blob({ mode: 'buffer' }),
  settings: text({ mode: 'json' }),
  balance: numeric({ mode: 'bigint' }),
});
const posts = sqliteTable('posts', { id: integer().primaryKey(), userId: integer(), name: text(), score: real() });
const schema = {
  users,
  posts,
  usersRelations: relations(users, ({ many }) => ({ posts: many(posts) })),
  postsRelations: relations(posts, ({ one }) => ({
    user: one(users, { fields: [posts.userId], references: [users.id] }),
  })),
};
const CONFIG = { schema, casing: 'snake_case' } as const;
const CREATE_TABLES = `
  create table users (id integer primary key, name text not null unique, is_admin integer, joined_at integer, avatar blob, settings text, balance numeric);
  create table posts (id integer primary key, user_id integer references users on delete cascade, name text, score real);`;

type Orm = BaseSQLiteDatabase<'async', unknown, typeof schema>;

/** The reference: Drizzle's own proxy driver on plain SQLite. */
function plainDrizzle(database: DatabaseSync) {
  return proxy(
    async (query, values: SQLInputValue[], method) => {
      const statement = database.prepare(query);
      if (method === 'run') return { rows: [], changes: statement.run(...values).changes };
      statement.setReturnArrays(true);
      const rows = statement.all(...values) as unknown as unknown[][];
      return { rows: method === 'get' ? (rows[0] as unknown[]) : rows };
    },
    // Without a batch callback, the driver ignores part of its configuration.
    async () => [],
    CONFIG,
  );
}

async function startWithTables() {
  const orms = await startMembers((db) => drizzle(db, CONFIG));
  await orms[0].$client.migrate(CREATE_TABLES);
  return orms;
}

const VALUES = fc.record({
  id: fc.integer({ min: 1, max: 6 }),
  name: fc.constantFrom('ann', 'bob', "o'neil", '', '?', '名前'),
  isAdmin: fc.option(fc.boolean()),
  joinedAt: fc.option(fc.date({ noInvalidDate: true })),
  avatar: fc.option(fc.uint8Array({ minLength: 1 }).map((bytes) => Buffer.from(bytes))),
  settings: fc.option(fc.record({ theme: fc.string() }, { noNullPrototype: true })),
});
type Values = typeof VALUES extends fc.Arbitrary<infer Each> ? Each : never;

const getChanges = (result: unknown) => (result as { changes: number }).changes;
const USER_JOIN_CONDITION = eq(posts.userId, users.id);
const OPERATIONS = {
  insert: (orm, values) => orm.insert(users).values(values).returning(),
  upsert: (orm, values) =>
    orm.insert(users).values(values).onConflictDoUpdate({ target: users.id, set: values }).returning().get(),
  post: (orm, { id, name }) =>
    orm
      .insert(posts)
      .values({ userId: id, name: `by ${name}`, score: id / 4 })
      .returning({ id: posts.id }),
  update: (orm, { id, isAdmin }) => orm.update(users).set({ isAdmin }).where(gt(users.id, id)).then(getChanges),
  delete: (orm, { id }) => orm.delete(users).where(eq(users.id, id)).then(getChanges),
  get: (orm, { id }) => orm.select().from(users).where(eq(users.id, id)).get(),
  join: (orm) => orm.select().from(users).leftJoin(posts, USER_JOIN_CONDITION).orderBy(users.id, posts.id),
  count: (orm, { id }) => orm.$count(posts, gt(posts.id, id)),
  findMany: (orm) => orm.query.users.findMany({ with: { posts: true } }),
  findFirst: (orm, { id }) =>
    orm.query.posts.findFirst({ where: eq(posts.id, id), with: { user: { columns: { avatar: false } } } }),
  prepared: (orm, { name }) =>
    orm
      .select()
      .from(users)
      .where(eq(users.name, sql.placeholder('name')))
      .prepare()
      .all({ name }),
} satisfies Record<string, (orm: Orm, values: Values) => PromiseLike<unknown>>;
type Operation = keyof typeof OPERATIONS;

it('random queries match plain SQLite’s results and errors, inside and outside named transactions', async () => {
  const orms = await startWithTables();
  const namedTransactions = orms.map((orm) =>
    orm.namedTransaction(
      'run',
      async (tx, operation: Operation, values: Values) => await OPERATIONS[operation](tx, values),
    ),
  );
  const database = new DatabaseSync(':memory:');
  database.exec(CREATE_TABLES);
  const plain = plainDrizzle(database);
  const operation = fc.constantFrom('insert', 'post', ...(Object.keys(OPERATIONS) as Operation[]));
  const property = fc.asyncProperty(
    operation,
    VALUES,
    fc.nat(2),
    fc.boolean(),
    async (name, values, member, isNamed) => {
      const expected = await captureOutcome(() => OPERATIONS[name](plain, values));
      const run = () =>
        isNamed ? namedTransactions[member]?.(name, values) : OPERATIONS[name](orms[member] as Orm, values);
      expect(await captureOutcome(async () => await run())).toEqual(expected);
    },
  );
  await fc.assert(property, { numRuns: 300, endOnFailure: true });
});

it('keeps 64-bit integers exact, and returns raw rows as objects', async () => {
  const [a, b] = await startWithTables();
  const big = 2n ** 63n - 1n;
  expect(await a.insert(users).values({ name: 'ann', balance: big })).toEqual({ changes: 1, lastInsertRowid: 1 });
  expect(await a.run(sql`insert into posts (id) values (${big})`)).toEqual({ changes: 1, lastInsertRowid: big });
  expect(await b.select({ balance: users.balance }).from(users)).toEqual([{ balance: big }]);
  expect(await b.all(sql`select id, 2 as two, x'07' as bytes from posts`)).toEqual([
    { id: big, two: 2, bytes: Buffer.of(7) },
  ]);
  expect(await b.get(sql`select 1 where false`)).toBeUndefined();
  expect(await b.values(sql`select 1 as a, 2 as a`)).toEqual([[1, 2]]);
});

it('runs a batch as one transaction, with a result for each query', async () => {
  const [a, b] = await startWithTables();
  const addAnn = a.insert(users).values({ name: 'ann' });
  await expect(a.batch([addAnn, addAnn])).rejects.toMatchObject({ errcode: 2067 });
  expect(await b.$count(users)).toBe(0);
  expect(
    await a.batch([
      addAnn,
      a.insert(posts).values({ userId: 1, name: 'hello' }).returning({ id: posts.id }),
      a.select({ user: users.name, post: posts.name }).from(users).innerJoin(posts, USER_JOIN_CONDITION),
      a.query.users.findFirst({ columns: { name: true }, with: { posts: { columns: { name: true } } } }),
      a.query.users.findFirst({ where: eq(users.id, 2) }),
      a.all(sql`select name from users`),
      a.get(sql`select name from users`),
      a.values(sql`select name from users`),
      a.run(sql`delete from posts`),
    ]),
  ).toMatchObject([
    { changes: 1, lastInsertRowid: 1 },
    [{ id: 1 }],
    [{ user: 'ann', post: 'hello' }],
    { name: 'ann', posts: [{ name: 'hello' }] },
    undefined,
    [{ name: 'ann' }],
    { name: 'ann' },
    [['ann']],
    { changes: 1 },
  ]);
});

describe('transactions', () => {
  const readNames = async (orm: Orm) => (await orm.select().from(users).orderBy(users.id)).map(({ name }) => name);

  it('isolates concurrent read-modify-write transactions started on different members', async () => {
    const orms = await startWithTables();
    await orms[0].insert(posts).values({ score: 0 });
    const increments = orms.map(
      (orm) => () =>
        orm.transaction(async (tx) => {
          const score = ((await tx.query.posts.findFirst())?.score ?? 0) + 1;
          await tx.update(posts).set({ score });
          return score;
        }),
    );
    const scores = await Promise.all(increments.flatMap((increment) => Array.from({ length: 20 }, () => increment())));
    expect(scores.sort((a, b) => a - b)).toEqual(Array.from({ length: 60 }, (_, index) => index + 1));
  });

  it('a failed nested transaction rolls back only itself; a failed outer one rolls back everything', async () => {
    const [a, b] = await startWithTables();
    const add = a.namedTransaction('add', async (tx, prefix: string, shouldRollBack: boolean) => {
      await tx.transaction(async (outer) => {
        await outer.insert(users).values({ name: `${prefix} kept` });
        const failing = outer.transaction(async (middle) => {
          await middle.transaction(async (inner) => await inner.insert(users).values({ name: `${prefix} undone` }));
          middle.rollback();
        });
        await failing.catch(() => outer.insert(users).values({ name: `${prefix} after` }));
      });
      if (shouldRollBack) tx.rollback();
    });
    await add('first', false);
    await expect(add('second', true)).rejects.toThrow('Rollback');
    expect(await readNames(b)).toEqual(['first kept', 'first after']);
  });

  it('does not roll back concurrent statements when a nested transaction fails', async () => {
    const [a] = await startWithTables();
    const add = a.namedTransaction('add', async (tx, failingIndex: number) => {
      const insert = async (name: string) => await tx.insert(users).values({ name: `${failingIndex} ${name}` });
      const runNested = (index: number) =>
        tx.transaction(async (nested) => {
          await Promise.all([nested.transaction(() => insert(`${index}a`)), insert(`${index}b`)]);
          if (index === failingIndex) nested.rollback();
        });
      await Promise.allSettled([runNested(0), insert('plain'), runNested(1)]);
    });
    await add(0);
    await add(1);
    expect((await readNames(a)).toSorted()).toEqual(['0 1a', '0 1b', '0 plain', '1 0a', '1 0b', '1 plain']);
  });

  it('reports the original error if a nested statement rolls back the whole transaction', async () => {
    const [a] = await startWithTables();
    const add = a.namedTransaction('add', (tx) =>
      tx.transaction(
        async (nested) => await nested.run(sql`insert or rollback into users (name) values ('ann'), ('ann')`),
      ),
    );
    await expect(add()).rejects.toMatchObject({ errcode: 2067 });
  });

  it('a transaction is rolled back if it awaits anything but a query, or uses `orm` instead of `tx`', async () => {
    const [a] = await startWithTables();
    const mistakes = {
      wait: () => setImmediate(),
      outer: () => a.insert(users).values({ name: 'outer' }),
      batch: () => a.batch([a.insert(users).values({ name: 'outer' })]),
    };
    const add = a.namedTransaction('add', async (tx, mistake: keyof typeof mistakes) => {
      await tx.insert(users).values({ name: 'inner' });
      await mistakes[mistake]();
    });
    await expect(add('wait')).rejects.toMatchObject({ code: 'NotSynchronous' });
    await expect(add('outer')).rejects.toMatchObject({ code: 'StatementRefused' });
    await expect(add('batch')).rejects.toMatchObject({ code: 'StatementRefused' });
    await a.insert(users).values({ name: 'later' });
    expect(await readNames(a)).toEqual(['later']);
  });

  it('a transaction rejects, without crashing the process, if an unawaited query fails or runs too late', async () => {
    const [a] = await startWithTables();
    // Code ported from Drizzle's synchronous drivers omits `await`, like this.
    const insertWithoutAwait = a.namedTransaction('ported', async (tx, ...names: string[]) => {
      for (const name of names) void tx.insert(users).values({ name }).run();
    });
    const nestWithoutAwait = a.namedTransaction('stray', async (tx) => {
      void tx.transaction(async (nested) => {
        for (const name of ['x', 'y', 'z']) await nested.insert(users).values({ name });
      });
    });
    await a.insert(users).values({ name: 'ann' });
    await expect(insertWithoutAwait('bob')).rejects.toMatchObject({ code: 'MissingAwait' });
    await expect(insertWithoutAwait('ann', 'cy')).rejects.toMatchObject({ errcode: 2067 });
    await expect(nestWithoutAwait()).rejects.toMatchObject({ code: 'TransactionEnded' });
    expect(await readNames(a)).toEqual(['ann']);
  });

  it('`orm.transaction` passes on the very result or error, and commits only with a result', async () => {
    const [a, b] = await startWithTables();
    const addAnd = (name: string, finish: (tx: { rollback(): never }) => unknown) =>
      a.transaction(async (tx) => {
        await tx.insert(users).values({ name });
        return finish(tx);
      });
    const url = new URL('https://example.com/');
    const error = new RangeError('too many');
    expect(await addAnd('kept', () => url)).toBe(url);
    await expect(addAnd('thrown', () => Promise.reject(error))).rejects.toBe(error);
    await expect(addAnd('rolled back', (tx) => tx.rollback())).rejects.toBeInstanceOf(TransactionRollbackError);
    await expect(addAnd('waited', () => setImmediate())).rejects.toMatchObject({
      code: 'NotSynchronous',
      outcome: 'notApplied',
    });
    const callFromHere = async () => void (await addAnd('waited', () => setImmediate()));
    await expect(callFromHere()).rejects.toMatchObject({ stack: expect.stringContaining('callFromHere') });
    expect(await readNames(b)).toEqual(['kept']);
  });

  it('takes the values of libsql, and answers under the names of libsql and D1 too', async () => {
    const [a] = await startWithTables();
    const { rowsAffected, meta } = await a.insert(users).values({ id: 7, name: 'ann' });
    expect([rowsAffected, meta]).toEqual([1, { changes: 1, last_row_id: 7 }]);
    expect((await a.run(sql`select ${new Date(5)} as at, ${true} as yes`)).rows).toEqual([{ at: 5, yes: 1 }]);
  });

  it("a named transaction never runs with another member's function or schema", async () => {
    const dbs = await startMembers((db) => db);
    await dbs[0].migrate('create table counters (id integer primary key, c0, c1, c2)');
    const memberFunctions = [async () => 0, async () => 1, async () => 2];
    const calls = dbs.map((db, index) => {
      const counters = sqliteTable('counters', { [`c${index}`]: integer() });
      const orm = drizzle(db, { schema: { counters } });
      const insert = orm.namedTransaction('insert', (tx) =>
        tx.insert(counters).values({ c0: 1, c1: 1, c2: 1 }).returning(),
      );
      return {
        insert,
        getIndex: drizzle(db).namedTransaction('which', memberFunctions[index] as () => Promise<number>),
      };
    });
    for (const [index, { insert, getIndex }] of calls.entries()) {
      expect([await getIndex(), await insert()]).toEqual([index, [{ [`c${index}`]: 1 }]]);
    }
  });
});

describe('migrate', () => {
  /** Writes a drizzle-kit migrations folder. Each migration inserts its journal timestamp into the table `log`. */
  function writeFolder(...times: number[]): { migrationsFolder: string } {
    const migrationsFolder = temporaryDirectory();
    mkdirSync(join(migrationsFolder, 'meta'));
    const entries = times.map((when) => ({ tag: `at_${when}`, when }));
    writeFileSync(join(migrationsFolder, 'meta', '_journal.json'), JSON.stringify({ entries }));
    for (const { tag, when } of entries) {
      const statements = `create table if not exists log (time);--> statement-breakpoint\ninsert into log values (${when}) -- end`;
      writeFileSync(join(migrationsFolder, `${tag}.sql`), statements);
    }
    return { migrationsFolder };
  }

  async function migratePlain(file: string, folder: { migrationsFolder: string }): Promise<unknown[]> {
    const database = new DatabaseSync(file);
    await migrateProxy(plainDrizzle(database), async (queries) => database.exec(queries.join('\n;')), folder);
    const rows = database.prepare('select time from log').all();
    database.close();
    return rows.map((row) => row['time']);
  }

  const readLog = async (orm: Orm) => (await orm.values(sql`select time from log`)).flat();

  it('runs each migration once when all members start together, even with out-of-order timestamps', async () => {
    const orms = await startMembers((db) => drizzle(db, CONFIG));
    for (const times of [
      [10, 30],
      [10, 30],
      [10, 30, 20],
      [10, 30, 20, 40],
    ]) {
      const folder = writeFolder(...times);
      await Promise.all(orms.map((orm) => migrate(orm, folder)));
      expect(await readLog(orms[0])).toEqual(times);
    }
    // Simulate a member that restarts during a deployment, still with the application's previous release.
    await migrate(orms[1], writeFolder(10, 30));
    expect(await readLog(orms[1])).toEqual([10, 30, 20, 40]);
  });

  it('continues where Drizzle’s own migrator left off, and vice versa on a backup', async () => {
    const [originalFile, backupFile] = [
      join(temporaryDirectory(), 'before.db'),
      join(temporaryDirectory(), 'after.db'),
    ];
    await migratePlain(originalFile, writeFolder(10, 20));
    const orms = await startMembers((db) => drizzle(db, CONFIG), originalFile);
    const folder = writeFolder(10, 20, 30);
    await Promise.all(orms.map((orm) => migrate(orm, folder)));
    expect(await readLog(orms[2])).toEqual([10, 20, 30]);
    await orms[0].$client.backup(backupFile);
    expect(await migratePlain(backupFile, writeFolder(10, 20, 30, 40))).toEqual([10, 20, 30, 40]);
  });

  it('does not record a migration that failed, and rejects a folder without a journal', async () => {
    const [a] = await startMembers((db) => drizzle(db, CONFIG));
    const brokenFolder = writeFolder(10, 20);
    writeFileSync(
      join(brokenFolder.migrationsFolder, 'at_20.sql'),
      'insert into log values (99); insert into missing values (1)',
    );
    await expect(migrate(a, brokenFolder)).rejects.toMatchObject({ code: 'MigrationFailed' });
    await migrate(a, writeFolder(10, 20));
    expect(await readLog(a)).toEqual([10, 20]);
    const migrationsFolder = temporaryDirectory();
    writeFileSync(join(migrationsFolder, '1.sql'), 'select 1');
    await expect(migrate(a, { migrationsFolder })).rejects.toMatchObject({ code: 'InvalidMigrationFolder' });
  });
});

it('logs queries, and rejects the `cache` option and a promise passed as the database', async () => {
  const [db] = await startMembers((each) => each);
  const logged: unknown[] = [];
  const orm = drizzle(db, { logger: { logQuery: (...query) => logged.push(query) } });
  await orm.get(sql`select ${1}`);
  await orm.batch([orm.get(sql`select ${2}`)]);
  expect(logged).toEqual([
    ['select ?', [1]],
    ['select ?', [2]],
  ]);
  expect(() => drizzle(Promise.resolve(db) as never)).toThrow(/await replicatedSqlite/);
  expect(() => drizzle(db, { cache: {} } as never)).toThrow(/cache/);
});

it("a named transaction uses its caller's column definitions, whichever member is the leader", async () => {
  const [first, second] = await startMembers((db) => db);
  await first.migrate('create table events (at integer, source text)');
  const defineAddEvent = (db: typeof first, mode: 'timestamp' | 'timestamp_ms') => {
    const events = sqliteTable('events', { at: integer({ mode: mode as 'timestamp' }), source: text().default(mode) });
    return drizzle(db, { schema: { events } }).namedTransaction('add', (tx) =>
      tx.insert(events).values({ at: new Date(5_000) }),
    );
  };
  for (const add of [defineAddEvent(first, 'timestamp'), defineAddEvent(second, 'timestamp_ms')]) await add();
  expect((await first.execute('select * from events')).rows).toEqual([
    [5, 'timestamp'],
    [5_000, 'timestamp_ms'],
  ]);
});
