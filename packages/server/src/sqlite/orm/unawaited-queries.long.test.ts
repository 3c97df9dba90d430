import { setImmediate } from 'node:timers/promises';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import Database from 'better-sqlite3';
import { eq, sql } from 'drizzle-orm';
import { drizzle as plainDrizzle } from 'drizzle-orm/better-sqlite3';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import fc from 'fast-check';
import { afterEach, expect, it } from 'vitest';
import { drizzle } from './drizzle.ts';
import { startMembers } from './members.test-support.ts';

afterEach(closeMembers);

const log = sqliteTable('log', { id: integer().primaryKey(), name: text() });
const CREATE_TABLE = 'create table log (id integer primary key, name text unique)';
const MISSING_AWAIT = { code: 'MissingAwait', outcome: 'notApplied', message: expect.stringContaining('await') };

async function start() {
  const [orm] = await startMembers((db) => drizzle(db, { schema: { log } }));
  await orm.$client.migrate(CREATE_TABLE);
  return orm;
}

const readNames = async (orm) => (await orm.select().from(log).orderBy(log.id)).map(({ name }) => name);
const insert = (tx, name) => tx.insert(log).values({ name });
const insertRaw = (tx, name) => tx.run(sql`insert into log (name) values (${name})`);
const find = (tx, name) => tx.select().from(log).where(eq(log.name, name));

/** Steps that need no result, and must therefore do what they do on a synchronous driver. */
const WRITES = {
  builder: (tx, name) => void insert(tx, name).run(),
  raw: (tx, name) => void insertRaw(tx, name),
  prepared: (tx, name) => void insert(tx, sql.placeholder('name')).prepare().run({ name }),
  returning: (tx, name) => void insert(tx, name).returning().get(),
  rawReturning: (tx, name) => void tx.all(sql`insert into log (name) values (${name}) returning id`),
  rename: (tx, name) => void tx.run(sql`update log set name = name || '+' where name < ${name}`),
  delete: (tx, name) => void tx.delete(log).where(eq(log.name, name)).run(),
};

/** Steps whose next statement depends on a result or on an error. */
const DECISIONS = {
  ifRow: (tx, name) => find(tx, name).get() || WRITES.raw(tx, name),
  ifRawRow: (tx, name) => tx.get(sql`select 1 from log where name = ${name}`) || WRITES.builder(tx, name),
  changes: (tx, name) => tx.delete(log).where(eq(log.name, name)).run().changes > 0 || WRITES.raw(tx, name),
  rawId: (tx, name) => WRITES.raw(tx, `${name} ${insertRaw(tx, name).lastInsertRowid}`),
  length: (tx, name) => WRITES.raw(tx, `${name} ${find(tx, name).all().length}`),
  spread: (tx, name) => WRITES.raw(tx, `${name} ${Object.keys({ ...find(tx, name).get() })}`),
  relational: (tx, name) => WRITES.raw(tx, `${name} ${tx.query.log.findMany().sync().length}`),
  ifNested: (tx, name) => tx.transaction(() => false) || WRITES.raw(tx, name),
  caught(tx, name) {
    try {
      WRITES.raw(tx, name);
    } catch {
      WRITES.builder(tx, `${name} again`);
    }
  },
  caughtNested(tx, name) {
    try {
      tx.transaction((nested) => {
        WRITES.builder(nested, `${name} undone`);
        nested.rollback();
      });
    } catch {
      WRITES.builder(tx, name);
    }
  },
};

function arbitraryProgram(steps) {
  const step = fc.tuple(fc.constantFrom(...Object.keys(steps)), fc.constantFrom(...'abcdefghijkl'.split('')));
  const nest = (inner) => fc.array(fc.oneof(step, step, fc.record({ nested: inner })), { maxLength: 4 });
  return nest(nest(fc.array(step, { maxLength: 3 })));
}

function runProgram(tx, program) {
  for (const step of program) {
    if (step.nested === undefined) ({ ...WRITES, ...DECISIONS })[step[0]](tx, step[1]);
    else tx.transaction((nested) => runProgram(nested, step.nested));
  }
}

/** Runs random synchronous programs on both databases, each time from the same rows. */
async function compareWithBetterSqlite(steps, mayRefuse) {
  const orm = await start();
  const plain = plainDrizzle(new Database(':memory:').exec(CREATE_TABLE), { schema: { log } });
  const run = async (database, program) => {
    await database.delete(log);
    await insert(database, 'c');
    const error = await (async () => database.transaction((tx) => runProgram(tx, program)))().catch((thrown) => thrown);
    return { error, names: await readNames(database) };
  };
  const property = fc.asyncProperty(arbitraryProgram(steps), async (program) => {
    const expected = await run(plain, program);
    const { error, names } = await run(orm, program);
    expect({ error, names }).toEqual(error === undefined ? expected : { error, names: ['c'] });
    if (error === undefined || expected.error !== undefined) return;
    expect([mayRefuse, error.message]).toEqual([true, expect.stringContaining('await')]);
  });
  await fc.assert(property, { numRuns: 300 });
}

it('synchronous code that needs no result does what it does on better-sqlite3', () =>
  compareWithBetterSqlite(WRITES, false));

it('synchronous code that needs a result does the same, or changes nothing and names the missing await', () =>
  compareWithBetterSqlite({ ...WRITES, ...DECISIONS }, true));

it('synchronous code may return a query, but not inside another value', async () => {
  const orm = await start();
  const row = await orm.transaction((tx) => {
    insertRaw(tx, 'first');
    return tx.get(sql`select name from log`);
  });
  expect(row).toEqual({ name: 'first' });
  const returnInside = (tx) => ({ rows: [insert(tx, 'second').returning().get()] });
  await expect(orm.transaction(returnInside)).rejects.toMatchObject(MISSING_AWAIT);
  await expect(orm.namedTransaction('named', returnInside)()).rejects.toMatchObject(MISSING_AWAIT);
  expect(await readNames(orm)).toEqual(['first']);
});

it.each([
  ['builder', (tx, name) => find(tx, name).get()],
  ['raw', (tx, name) => tx.get(sql`select * from log where name = ${name}`)],
])('synchronous code may return a row if it exists, and otherwise create it: %s', async (_, get) => {
  const orm = await start();
  const getOrCreate = (tx, names) => {
    const name = names.pop();
    insertRaw(tx, null);
    return get(tx, name) || get(tx, name.toUpperCase()) || insert(tx, name).returning().get();
  };
  const named = orm.namedTransaction('getOrCreate', getOrCreate);
  expect([await named(['a']), await named(['a'])]).toEqual(Array(2).fill({ id: 2, name: 'a' }));
  expect(await orm.transaction((tx) => get(tx, 'b'))).toBeUndefined();
  const nested = orm.transaction(async (tx) => await tx.transaction((inner) => getOrCreate(inner, ['b'])));
  await expect(nested).rejects.toMatchObject(MISSING_AWAIT);
  expect(await readNames(orm)).toEqual([null, 'a', null]);
});

it('a nested synchronous transaction has run before the code that follows it', async () => {
  const orm = await start();
  await orm.transaction((tx) => {
    let count = 0;
    for (const name of ['a', 'b']) void tx.transaction((nested) => void (count++, insertRaw(nested, name)));
    insertRaw(tx, `after ${count}`);
  });
  expect(await readNames(orm)).toEqual(['a', 'b', 'after 2']);
});

it.each([
  ['throws because a missing row looks true', (tx) => find(tx, 'x').get() && tx.rollback(), 'MissingAwait'],
  ['leaves raw SQL unawaited in an async function', async (tx) => void insertRaw(tx, 'x'), 'MissingAwait'],
  [
    'awaits raw SQL only after a statement that it would precede in synchronous code',
    (tx) => Promise.all([insert(tx, 'x'), insertRaw(tx, 'y')].map((query) => query.execute())),
    'MissingAwait',
  ],
  ['runs raw SQL on the outer instance', (_, orm) => void insertRaw(orm, 'x'), 'StatementRefused'],
  ['runs a builder of the outer instance', (_, orm) => void insert(orm, 'x').run(), 'StatementRefused'],
  ['leaves a nested transaction open', (tx) => void tx.transaction(() => setImmediate()), 'TransactionEnded'],
])('a transaction changes nothing if it %s', async (_, mistake, code) => {
  const orm = await start();
  const isAsync = mistake.constructor !== Function;
  const run = (tx) => (insert(tx, 'before').run(), mistake(tx, orm));
  await expect(orm.transaction(isAsync ? async (tx) => run(tx) : run)).rejects.toMatchObject({ code });
  expect(await readNames(orm)).toEqual([]);
});

it.each([
  [
    'awaits in another order than it creates',
    async (tx) => {
      const second = insertRaw(tx, 'b');
      await insert(tx, 'a').run();
      await second;
    },
  ],
  ['passes a builder and raw SQL to Promise.all', (tx) => Promise.all([insert(tx, 'a'), insertRaw(tx, 'b')])],
  ['passes raw SQL and a started builder', (tx) => Promise.all([insertRaw(tx, 'a'), insert(tx, 'b').run()])],
  ['chains each of a list', (tx) => Promise.all([insertRaw(tx, 'a'), insertRaw(tx, 'b')].map((each) => each.then()))],
  [
    'chains after a missing row',
    (tx) =>
      find(tx, 'a')
        .get()
        .then(() => insert(tx, 'a'))
        .then(() => insertRaw(tx, 'b')),
  ],
  [
    'uses a raw query as a subquery',
    async (tx) => {
      await insert(tx, 'a');
      await tx.run(sql`insert into log (name) values (${tx.get(sql`select 'b'`)})`);
    },
  ],
])('asynchronous code runs each query once, when it is awaited, if it %s', async (_, run) => {
  const orm = await start();
  await orm.transaction(run);
  expect(await readNames(orm)).toEqual(['a', 'b']);
});
