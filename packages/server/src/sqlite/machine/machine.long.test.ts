/**
 * Tests `SqliteMachine` with plain SQLite as the oracle. One machine creates batches of changed pages by running SQL on
 * its shadow (a private copy of the database). Other machines then apply those batches. A large batch is split into
 * *parts*, one per log entry. B1 to B4 in the titles are invariants in sqlite/SPEC.md.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { findUnsyncedAfter } from '@polder/test-support/written-files';
import * as fc from 'fast-check';
import { expect, it, onTestFinished } from 'vitest';
import { numbersCte } from '../../../test/sqlite/cluster.ts';
import { apply, createCrashImage, loadMachine, makeBatch, write } from '../../../test/sqlite/machine/machine.ts';
import { interceptFiles } from '../../../test/storage/fault-sweep/intercept.ts';
import { restoreSqlite } from '../restore.ts';
import { SqliteMachine } from './machine.ts';

const CREATE_TABLE = 'create table if not exists texts (id integer primary key, text text)';
const SUMMARY_QUERY = 'select count(*) as rows, total(id) as ids, total(length(text)) as bytes from texts';
const insertSql = (rows: number): string =>
  `${CREATE_TABLE}; ${numbersCte(rows)} insert into texts (text) select printf('%.*c', 2 * i, 'x') from n`;
const CHANGES = {
  few: insertSql(3),
  many: insertSql(1_500),
  delete: `${CREATE_TABLE}; delete from texts where id % 3 > 0`,
  'grow and shrink': `begin; ${CREATE_TABLE}; insert into texts values (-1, zeroblob(1e5)); delete from texts where id = -1; commit`,
  vacuum: `${CREATE_TABLE}; vacuum`,
};

function dump(database: DatabaseSync): unknown {
  return [database.prepare(SUMMARY_QUERY).get(), database.prepare('pragma integrity_check').get()];
}

function expectedDumpAfter(...statements: string[]): unknown {
  const oracle = new DatabaseSync(':memory:');
  for (const text of statements) oracle.exec(text);
  return dump(oracle);
}

async function restore(chunks: Iterable<Uint8Array>, directory = temporaryDirectory()): Promise<string> {
  await new SqliteMachine({ onBatch: () => undefined, onDamage: () => undefined }).restore(
    directory,
    ReadableStream.from(chunks),
  );
  return directory;
}

it.each([512, 4096, 65_536])(
  'SQLite can read the applied batches, even after a crash (page size %i)',
  async (pageSize) => {
    const STEP = fc.constantFrom(...Object.values(CHANGES), 'discard', 'crash');
    const property = fc.asyncProperty(fc.array(STEP, { maxLength: 8 }), async (steps) => {
      const [file, dataDirectory] = [join(temporaryDirectory(), 'first.db'), temporaryDirectory()];
      const oracle = new DatabaseSync(file);
      oracle.exec(
        `pragma page_size = ${pageSize}; pragma synchronous = off; pragma auto_vacuum = ${steps.length % 2}; ${CREATE_TABLE}`,
      );
      await restoreSqlite({ file, dataDirectory });
      let machine = await loadMachine(
        join(dataDirectory, readdirSync(dataDirectory).find((name) => name.startsWith('store-')) ?? ''),
      );
      for (const step of [CHANGES.many, ...steps]) {
        if (step === 'discard') await makeBatch(machine, 'delete from texts; vacuum');
        else if (step === 'crash') machine = await machine.sync().then(() => loadMachine(createCrashImage(machine)));
        else {
          oracle.exec(step);
          await write(machine, step);
        }
        expect(dump(machine.reader.database)).toEqual(dump(oracle));
      }
    });
    await fc.assert(property, { numRuns: 3 });
  },
);

it('a checkpoint empties the WAL, but is deferred while a snapshot is being streamed', async () => {
  const machine = await loadMachine();
  const largeInsert = `${CREATE_TABLE}; insert into texts (text) values (zeroblob(2e7))`;
  await write(machine, largeInsert);
  const copy = machine.copy();
  const chunks = [copy.next().value as Uint8Array];
  await write(machine, `delete from texts; ${CHANGES.few}`);
  expect(machine.replica.isCheckpointDue).toBe(false);
  expect(dump((await loadMachine(await restore([...chunks, ...copy]))).reader.database)).toEqual(
    expectedDumpAfter(largeInsert),
  );
  await machine.replica.checkpoint(async () => undefined);
  expect(statSync(`${machine.path}-wal`).size).toBe(0);
  await write(machine, CHANGES.few);
  expect(dump(machine.reader.database)).toEqual(expectedDumpAfter(CHANGES.few, CHANGES.few));
});

it('only the first complete batch for each sequence number is applied (B1)', async () => {
  const machine = await loadMachine();
  const [abandonedBatch, winningBatch, losingBatch] = [
    await makeBatch(machine, CHANGES.many),
    await makeBatch(machine, CHANGES.few),
    await makeBatch(machine, insertSql(9)),
  ];
  expect(abandonedBatch.length).toBeGreaterThan(2);
  expect(apply(machine, [abandonedBatch[0] as Uint8Array, ...abandonedBatch.slice(2)])).toEqual(
    abandonedBatch.slice(1).map((_, index) => index === 0),
  );
  expect(apply(machine, [...winningBatch, ...losingBatch, ...abandonedBatch.slice(1)]).filter(Boolean)).toHaveLength(1);
  expect(dump(machine.reader.database)).toEqual(expectedDumpAfter(CHANGES.few));
});

it('a replay skips the batches that the file already has (B3)', async () => {
  const machine = await loadMachine();
  await write(machine, CHANGES.few);
  await machine.sync();
  const log = [...(await write(machine, CHANGES.many)), ...(await write(machine, CHANGES.delete))];
  const restartedMachine = await loadMachine(createCrashImage(machine));
  expect(restartedMachine.batches.isReplaying).toBe(true);
  apply(restartedMachine, [...log, ...(await write(machine, CHANGES.few))]);
  expect(dump(restartedMachine.reader.database)).toEqual(
    expectedDumpAfter(CHANGES.few, CHANGES.many, CHANGES.delete, CHANGES.few),
  );
});

it('a large batch is invisible until complete; its parts survive a restart or snapshot (B4)', async () => {
  const machine = await loadMachine();
  await write(machine, CHANGES.few);
  const parts = await makeBatch(machine, CHANGES.many);
  apply(machine, parts.slice(0, 1));
  await machine.sync();
  const restoredMachine = await loadMachine(await restore(machine.copy()));
  apply(machine, parts.slice(1, -1));
  expect(dump(machine.reader.database)).toEqual(expectedDumpAfter(CHANGES.few));
  for (const other of [restoredMachine, await loadMachine(createCrashImage(machine))]) {
    apply(other, parts.slice(1));
    expect(dump(other.reader.database)).toEqual(expectedDumpAfter(CHANGES.few, CHANGES.many));
    await other.sync();
    expect(readdirSync(join(other.path, '..')).filter((name) => name.endsWith('.spool'))).toEqual([]);
  }
});

it('a batch that was built on different database contents is reported as corruption (B2)', async () => {
  const [machine, other] = [await loadMachine(), await loadMachine()];
  await write(machine, CHANGES.few);
  await write(other, insertSql(4));
  const commands = await write(machine, CHANGES.few);
  expect(() => apply(other, commands)).toThrow(expect.objectContaining({ code: 'CorruptStore' }));
  expect(other.damage?.code).toBe('CorruptStore');
});

it('a commit is durable once sync() resolves, and a snapshot once restore() resolves', async () => {
  const [directory, copyDirectory] = [temporaryDirectory(), temporaryDirectory()];
  const machine = await loadMachine(directory);
  await write(machine, CHANGES.few);
  apply(machine, (await makeBatch(machine, CHANGES.many)).slice(0, 1));
  // The main database file needs no sync, because it has not changed since it was created.
  expect(await findUnsyncedAfter(directory, () => machine.sync(), /shadow|-shm$|sqlite$/)).toEqual([]);
  expect(await findUnsyncedAfter(copyDirectory, () => restore(machine.copy(), copyDirectory))).toEqual([]);
});

it('a start writes the same WAL again before it syncs, because an earlier sync may have failed (B3)', async () => {
  const first = await loadMachine();
  await write(first, CHANGES.many);
  await first.sync();
  const directory = createCrashImage(first);
  const wal = join(directory, `${basename(first.path)}-wal`);
  const before = readFileSync(wal);
  const operations: string[] = [];
  onTestFinished(interceptFiles((operation, path) => path === wal && operations.push(operation)));
  await loadMachine(directory);
  expect(operations.join()).toMatch(/write.*fsync/);
  expect(readFileSync(wal).equals(before)).toBe(true);
});
