import { describe, expect, it } from 'vitest';
import { PlainDatabase } from '../../../test/sqlite/migrations/plain-database.ts';
import { hashSql } from '../sql/internal-tables.ts';
import { type ListOptions, type Migration, planMigrations } from './migration.ts';

const REFUSED = { code: 'MigrationRefused', outcome: 'notApplied' };
const log = (name: string): string => `insert into log values ('${name}')`;
const toSql = (name: string, sql = log(name)): Migration => ({ name, sql });
const toFunction = (name: string, sql = log(name)): Migration => ({
  name,
  run: async (execute) => void (await execute(sql)),
});

function open(sql = '') {
  const database = new PlainDatabase(`create table log (name); ${sql}`);
  return { database, readLog: () => database.column('select name from log').join(' ') };
}

describe.each([
  ['SQL', toSql],
  ['functions', toFunction],
])('a list of %s', (_, create) => {
  const list = (names: string, options: ListOptions = {}) =>
    planMigrations(
      names.split(' ').map((name) => create(name)),
      options,
    );

  it('is refused with the options that rename or delete a missing migration', async () => {
    const { database, readLog } = open();
    await database.start(list('a b'));
    await database.start(list('a'));
    await expect(database.start(list('a c'))).rejects.toThrow(
      /later call.*must run.*\{"b":null\}.*must NOT run.*\{"b":"NEW NAME"\}/s,
    );
    await database.start(list('a c', { replaced: { b: 'c' } }));
    await database.start(list('a d', { replaced: { c: null } }));
    await database.start(list('a d e'));
    expect(readLog()).toBe('a b d e');
  });

  it('is refused after a rename, although the same member has been given its former version', async () => {
    const { database, readLog } = open();
    await expect(database.start(list('a b'), list('x'), list('a c'))).rejects.toThrow(
      'the applied ["b"] are not listed',
    );
    await database.start(list('x'), list('a b'), list('a b d'));
    expect(readLog()).toBe('a b x d');
  });

  it('is told that a squash must also name the parts that the database lacks', async () => {
    const { database } = open();
    await database.start(list('a'));
    await expect(database.start(list('s'))).rejects.toThrow('ALL of its parts, also those that this database lacks');
  });

  it('records a squash after all its parts, runs it after none, and refuses it after some', async () => {
    const squash = list('s', { replaced: { a: 's', b: 's' } });
    const [whole, empty, lagging] = [open(), open(), open()];
    await whole.database.start(list('a b'));
    await lagging.database.start(list('a'));
    for (const { database } of [whole, empty]) for (const plan of [squash, list('a b')]) await database.start(plan);
    await expect(lagging.database.start(squash)).rejects.toThrow('replaces ["b"]');
    expect([whole, empty, lagging].map(({ readLog }) => readLog())).toEqual(['a b', 's', 'a']);
  });

  it('refuses a database that recorded a squash without one of its parts, once that part is named', async () => {
    const squash = (options: ListOptions = {}) => list('s', { replaced: { a: 's', b: 's' }, ...options });
    const { database, readLog } = open();
    await database.start(list('a'));
    await database.start(list('s', { replaced: { a: 's' } }));
    await expect(database.start(squash())).rejects.toThrow(/replaces \["b"\].*Run their statements.*baseline: "s"/);
    await database.start(squash({ baseline: 's' }));
    await database.start(squash());
    expect(readLog()).toBe('a');
  });

  it('refuses a squash under the name of its first part if the other parts are lacking', async () => {
    const { database } = open();
    await database.start(list('a'));
    const squash = (options: ListOptions) =>
      planMigrations([create('a', log('a b'))], { replaced: { b: 'a' }, ...options });
    await expect(database.start(squash({}))).rejects.toThrow('baseline: "a"');
    await database.start(squash({ baseline: 'a' }));
  });

  it('grows beside other lists only once all of them have been passed', async () => {
    const { database, readLog } = open();
    await database.start(list('a'), list('x'));
    await database.start(list('a'), list('x y'));
    await expect(database.start(list('a b'), list('x y'))).rejects.toThrow(
      /\["x","y"\] are not listed.*db\.migrate\(\[/s,
    );
    await database.start([list('n'), list('a b'), list('x y')]);
    await database.start(list('a'), list('x'));
    expect(readLog()).toBe('a x y n b');
  });

  it('refuses a migration that has moved to another list under a new name, in any order of calls', async () => {
    const { database, readLog } = open();
    await database.start(list('a b'), list('x'));
    const shop = list('a');
    const billing = list('x moved');
    for (const calls of [[shop, billing], [billing, shop], [[shop, billing]]])
      await expect(database.start(...calls)).rejects.toMatchObject(REFUSED);
    await database.start([shop, list('x moved', { replaced: { b: 'moved' } })]);
    expect(readLog()).toBe('a b x');
  });

  it('runs nothing in a call whose later list is refused', async () => {
    const { database, readLog } = open();
    await database.start(list('a'), list('x'));
    const partialSquash = list('s', { replaced: { x: 's', y: 's' } });
    await expect(database.start([list('a b'), partialSquash])).rejects.toMatchObject(REFUSED);
    expect(readLog()).toBe('a x');
  });

  it('ignores the records in which earlier releases stored its members', async () => {
    const { database, readLog } = open(
      "insert into polder_migrations values ('a', '', null), ('list:a', 'list:a', null)",
    );
    await database.start(list('a b'));
    expect(readLog()).toBe('b');
  });

  it('runs a late migration, unless it drops a table', async () => {
    const { database, readLog } = open('create table old (id)');
    const drop = create('drop', '/* rebuild */ DROP TABLE old');
    await database.start(list('c'));
    await database.start(list('b c'));
    await expect(database.start(planMigrations([create('b'), drop, create('c')], {}))).rejects.toMatchObject(REFUSED);
    await database.start(planMigrations([create('b'), create('c'), drop], {}));
    expect(readLog()).toBe('c b');
  });

  it('notices the renaming of a migration whose name looks like bookkeeping', async () => {
    const { database } = open();
    await database.start(list('a list:create'));
    await expect(database.start(list('a lists'))).rejects.toMatchObject(REFUSED);
  });

  it('refuses a name that one call lists and another replaces, in either order', async () => {
    const squash = list('s', { replaced: { a: 's', x: 's' } });
    const message = 'One list has the migration "x", and another replaces it';
    await expect(open().database.start(squash, list('x'))).rejects.toThrow(message);
    await expect(open().database.start(list('x'), squash)).rejects.toThrow(message);
    await open().database.start(squash, squash);
  });

  it('refuses a name that another call has given to another function', async () => {
    const other = planMigrations({ name: 'a', run: async () => undefined }, {});
    await expect(open().database.start(other, list('a'))).rejects.toThrow('Rename the newer one');
    await open().database.start(list('a'), list('a'));
  });
});

it('a database that has run a squash accepts a release that names more of its parts', async () => {
  const { database, readLog } = open();
  for (const replaced of [{ b: 's' }, { a: 's', b: 's' }])
    await database.start(planMigrations(toSql('s'), { replaced }));
  expect(readLog()).toBe('s');
});

it('nothing runs before late SQL that drops a table', async () => {
  const { database, readLog } = open();
  await database.start(planMigrations([toSql('c')], {}));
  const merged = planMigrations([toSql('a'), toSql('b', 'drop table log'), toSql('c')], {});
  await expect(database.start(merged)).rejects.toMatchObject(REFUSED);
  expect(readLog()).toBe('c');
});

it('an edited string is refused until the old one is declared deleted', async () => {
  const { database, readLog } = open();
  await database.start(planMigrations(log('a'), {}));
  await expect(database.start(planMigrations(log('b'), {}))).rejects.toMatchObject(REFUSED);
  await database.start(planMigrations(log('b'), { replaced: { [`sha256:${hashSql(log('a'))}`]: null } }));
  expect(readLog()).toBe('a b');
});

it('a migration that is made at run time is refused with the advice to use a transaction', async () => {
  const { database } = open();
  const createMonth = (month: string) => planMigrations(`create table if not exists events_${month} (id)`, {});
  await database.start(createMonth('01'));
  await expect(database.start(createMonth('02'))).rejects.toThrow('"create table if not exists" in db.transaction');
});

it('a function that has failed may be corrected without a restart', async () => {
  const migrate = open().database.restart();
  await expect(migrate(planMigrations({ name: 'a', run: () => Promise.reject(new Error('bug')) }, {}))).rejects.toThrow(
    'bug',
  );
  await migrate(planMigrations(toFunction('a'), {}));
});

it.each([{ a: null }, { old: 'unknown' }])('the option replaced: %j is invalid for the list [a]', (replaced) => {
  expect(() => planMigrations([toSql('a')], { replaced })).toThrow(expect.objectContaining({ code: 'InvalidOptions' }));
});

it('a chain of renamings is refused with the entry that works', async () => {
  const { database, readLog } = open();
  const plan = (name: string, replaced = {}) => planMigrations([toSql(name)], { replaced });
  await database.start(plan('b1'));
  await database.start(plan('b2', { b1: 'b2' }));
  expect(() => plan('b3', { b1: 'b2', b2: 'b3' })).toThrow('map "b1" to "b3"');
  await database.start(plan('b3', { b1: 'b3', b2: 'b3' }));
  expect(readLog()).toBe('b1');
});

it.each([
  'pragma user_version = 1',
  "create table knex_migrations (name); insert into knex_migrations values ('x.js')",
])('an array needs a baseline after %s, but a string does not', async (sql) => {
  const { database } = open(sql);
  await expect(database.start(planMigrations([toSql('a')], {}))).rejects.toThrow('baseline: ""');
  await database.start(planMigrations([toSql('a')], { baseline: '' }));
  await open(sql).database.start(planMigrations(log('a'), {}));
});

it("an array runs beside an ORM's table that a later call takes over", async () => {
  const { database, readLog } = open(
    "create table kysely_migration (name); insert into kysely_migration values ('1_a')",
  );
  await database.start(planMigrations(toSql('outbox'), {}));
  expect(readLog()).toBe('outbox');
});
