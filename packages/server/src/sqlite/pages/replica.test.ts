import fs from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import type { DatabaseSync } from 'node:sqlite';
import { expect, it, onTestFinished, vi } from 'vitest';
import { apply, createCrashImage, loadMachine, makeBatch, write } from '../../../test/sqlite/machine/machine.ts';
import { openDatabase } from '../sql/database.ts';
import { WalIndex } from './wal-index.ts';

const OtherDatabase = createRequire(import.meta.url)('libsql') as typeof DatabaseSync;

// Windows locks belong to a handle, so they keep a second library out.
it.skipIf(process.platform === 'win32').each<[string, (other: DatabaseSync) => void]>([
  ['deletes', (other) => other.close()],
  ['empties', (other) => other.exec('pragma wal_checkpoint(truncate)')],
])('B3: if a second SQLite library %s the WAL, writing stops and a restart loses nothing', async (_, removeWal) => {
  const machine = await loadMachine();
  const first = await write(machine, 'create table orders (id); insert into orders values (1)');
  const second = await makeBatch(machine, 'insert into orders values (2)');
  const other = new OtherDatabase(machine.path);
  onTestFinished(() => other.close());
  other.exec('select * from orders');
  removeWal(other);
  expect(() => apply(machine, second)).toThrow(expect.objectContaining({ code: 'WalRemoved' }));
  await expect(machine.sync()).rejects.toMatchObject({ code: 'WalRemoved' });
  expect(machine.damage).toBeNull();
  const restarted = await loadMachine(createCrashImage(machine));
  apply(restarted, [...first, ...second]);
  expect(restarted.reader.database.prepare('select id from orders').all()).toEqual([{ id: 1 }, { id: 2 }]);
});

it('loads the WAL index without reading its lock bytes', async () => {
  const machine = await loadMachine();
  await write(machine, 'create table orders (id)');
  const fd = fs.openSync(`${machine.path}-shm`, 'r');
  const readSpy = vi.spyOn(fs, 'readSync');
  syncBuiltinESMExports();
  onTestFinished(() => {
    readSpy.mockRestore();
    syncBuiltinESMExports();
    fs.closeSync(fd);
  });
  expect(new WalIndex(fd).load().pageNumbers).toEqual([1, 2, 3, 4]);
  const reads = readSpy.mock.calls as unknown as [number, Buffer, number, number, number][];
  expect(reads).not.toEqual([]);
  expect(reads.filter(([, , , length, position]) => position < 128 && position + length > 120)).toEqual([]);
});

it("asks for checkpoints that flush the drive's cache", () => {
  expect(openDatabase(':memory:').prepare('pragma checkpoint_fullfsync').get()).toEqual({ checkpoint_fullfsync: 1 });
});
