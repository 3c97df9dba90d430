import { closeSync, openSync, statSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { numbersCte } from '../../../test/sqlite/cluster.ts';
import { loadMachine, write } from '../../../test/sqlite/machine/machine.ts';
import { SeededRandom } from '../../../test/sqlite/seeded-random.ts';
import { writeAt } from '../../storage/disk/file-io.ts';
import { FRAME_SALTS_OFFSET, SALTS_BYTES, WAL_HEADER_BYTES } from './format.ts';

const SCHEMA = 'create table items (key integer primary key, body blob); create table orders (id)';

async function connectToShadow() {
  const machine = await loadMachine();
  await write(machine, SCHEMA);
  await machine.shadow.catchUp();
  return { shadow: machine.shadow, database: machine.shadow.connect() };
}

it.each([1, 2, 3])(
  'B6: savepoints that exceed the cache give the same rows as in plain SQLite (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed);
    const machine = await loadMachine();
    const oracle = new DatabaseSync(':memory:');
    const transactions = random.list(
      4,
      4,
      (id) => `
    begin; pragma cache_size = 10; pragma cache_spill = on; savepoint attempt;
    ${numbersCte(random.intBetween(900, 1_200))} insert into items (body) select zeroblob(400) from n;
    -- Overwrite late frames only, so that the rollback truncates the WAL before the first of them.
    update items set body = randomblob(400) where key > (select max(key) - 300 from items);
    ${random.chance(0.75) ? 'rollback to attempt;' : ''}
    insert into orders values (${id}); commit`,
    );
    const summary = 'select count(*), total(length(body)), (select group_concat(id) from orders) from items';
    for (const sql of [SCHEMA, ...transactions]) {
      oracle.exec(sql);
      await write(machine, sql);
      expect(machine.reader.database.prepare(summary).get()).toEqual(oracle.prepare(summary).get());
    }
  },
);

it.each([0, 1])('B6: an unreadable commit after %i readable ones is an error, and is undone', async (readableCount) => {
  const { shadow, database } = await connectToShadow();
  if (readableCount > 0) database.exec('insert into items values (1, null)');
  shadow.collectChanges();
  const walEnd = Math.max(WAL_HEADER_BYTES, statSync(`${shadow.path}-wal`).size);
  database.exec('insert into orders values (1)');
  const wal = openSync(`${shadow.path}-wal`, 'r+');
  writeAt(wal, new Uint8Array(SALTS_BYTES), walEnd + FRAME_SALTS_OFFSET);
  closeSync(wal);
  expect(() => shadow.collectChanges()).toThrow(expect.objectContaining({ code: 'ShadowDamaged' }));
  await shadow.catchUp();
  expect(shadow.connect().prepare('select * from orders').all()).toEqual([]);
});

it('keeps collected changes through a checkpoint, until they are discarded', async () => {
  const { shadow, database } = await connectToShadow();
  const collectPages = (): Uint8Array[] => {
    const changes = shadow.collectChanges();
    return changes.pageNumbers.map((pageNumber) => changes.read(pageNumber));
  };
  database.exec('begin; insert into orders values (1); rollback');
  expect(collectPages()).toEqual([]);
  database.exec('insert into orders values (1)');
  const pages = collectPages();
  expect(collectPages()).toEqual(pages);
  database.exec('insert into items values (1, null)');
  expect(collectPages()).toEqual([...pages, expect.anything()]);
  await shadow.catchUp();
  expect(shadow.connect().prepare('select * from orders').all()).toEqual([]);
});

it('B1, B5: refuses to run SQL on an unverified or stale shadow', async () => {
  const { shadow } = await loadMachine();
  expect(() => shadow.connect()).toThrow(/B5/);
  await shadow.catchUp();
  shadow.markStale([1]);
  expect(() => shadow.connect()).toThrow(/B1/);
});
