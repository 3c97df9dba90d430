/** The features that run inside a program, with one member in the benchmark's process. */
import { join } from 'node:path';
import type { ReplicatedSqlite } from '@polder/server/sqlite';
import {
  drawText,
  type Feature,
  type Features,
  fill,
  inParallel,
  PATIENT,
  type Trial,
  times,
  type Work,
} from './feature.ts';

const LONG = { timeoutMs: 300_000 };
const INSERT = 'insert into items values (?, ?, ?)';
const SELECT = 'select "id", "name", "price" from "items" where "items"."id" = ? limit 1';

class Catalogue {
  items = new Map<number, { name: string; tags: string[] }>();

  apply(items: readonly [number, string][]): void {
    for (const [id, name] of items) this.items.set(id, { name, tags: ['new'] });
  }

  snapshot(): Catalogue['items'] {
    return this.items;
  }

  restore(items: Catalogue['items']): void {
    this.items = items;
  }

  view(): number {
    return this.items.size;
  }
}

async function startCatalogue({ load, directory, resources }: Trial, folder = 'data') {
  const options = { stateMachine: () => new Catalogue(), dataDirectory: join(directory, folder) };
  return resources.use(await load('@polder/server').startReplicated(options));
}

async function fillCatalogue(trial: Trial): ReturnType<typeof startCatalogue> {
  const member = await startCatalogue(trial);
  await inParallel(trial.size / 500, 1, (part) =>
    member.propose(
      times(500, (index): [number, string] => [500 * part + index, drawText(trial)]),
      LONG,
    ),
  );
  return member;
}

async function openDatabase({ load, directory, resources }: Trial): Promise<ReplicatedSqlite> {
  const db = resources.use(
    await load('@polder/server/sqlite').replicatedSqlite({ dataDirectory: join(directory, 'data') }),
  );
  await db.migrate('create table items (id integer primary key, name text, price real)');
  return db;
}

function insertRows(db: ReplicatedSqlite, trial: Trial): Promise<unknown> {
  return db.batch(
    times(trial.size, (id) => ({ text: INSERT, values: [id, drawText(trial), trial.below(1e4) / 100] })),
    LONG,
  );
}

const onEmptyTable = (
  size: number,
  unit: string,
  run: (db: ReplicatedSqlite, trial: Trial) => Promise<unknown>,
): Feature => ({
  size,
  unit,
  prepare: (trial) => openDatabase(trial).then((db) => () => run(db, trial)),
});

const onRows = (
  size: number,
  unit: string,
  run: (db: ReplicatedSqlite, trial: Trial) => Promise<unknown>,
): Feature => ({
  size,
  unit,
  async prepare(trial): Promise<Work> {
    const db = await openDatabase(trial);
    await insertRows(db, trial);
    return () => run(db, trial);
  },
});

async function startStore({ load, directory, resources }: Trial) {
  const member = resources.use(await load('@polder/server').startMember({ dataDirectory: join(directory, 'data') }));
  return resources.use(load('@polder/client').inProcess(member));
}

export const EMBEDDED_FEATURES: Features = {
  put: {
    size: 100,
    unit: 'key',
    prepare: (trial) =>
      startStore(trial).then(
        (store) => () => inParallel(trial.size, 64, () => store.put(`${trial.below(1e9)}`, drawText(trial))),
      ),
  },
  range: {
    size: 500,
    unit: 'key',
    async prepare(trial) {
      const store = await startStore(trial);
      const span = await fill(trial, store);
      return () => store.range(span, PATIENT);
    },
  },
  'class-propose': {
    size: 200,
    unit: 'command',
    prepare: (trial) =>
      startCatalogue(trial).then(
        (member) => () => inParallel(trial.size, 64, (id) => member.propose([[id, drawText(trial)]], LONG)),
      ),
  },
  'class-sessions': {
    size: 30,
    unit: 'session',
    prepare: (trial) =>
      startCatalogue(trial).then(
        (member) => () => inParallel(trial.size, 32, async (id) => (await member.session()).propose([[id, '']], LONG)),
      ),
  },
  'class-snapshot': {
    size: 1_000,
    unit: 'record',
    prepare: (trial) => fillCatalogue(trial).then((member) => () => member.snapshot(LONG)),
  },
  'class-restart': {
    size: 1_000,
    unit: 'record',
    async prepare(trial) {
      const member = await fillCatalogue(trial);
      await member.snapshot(LONG);
      await member.close();
      return async () => (await startCatalogue(trial)).read((count) => count, LONG);
    },
  },
  'sqlite-transactions': onEmptyTable(10, 'call', (db, trial) =>
    inParallel(trial.size, 1, (id) => db.execute(INSERT, [id, drawText(trial), 1], LONG)),
  ),
  'sqlite-batch': onEmptyTable(500, 'row', insertRows),
  'sqlite-migrations': onEmptyTable(2, 'migration', (db, { size }) =>
    db.migrate(
      times(size, (index) => ({ name: `table-${index}`, sql: `create table t${index} (id integer primary key)` })),
      LONG,
    ),
  ),
  'sqlite-point-reads': onRows(500, 'call', (db, { size, below }) =>
    inParallel(size, 64, () => db.execute(SELECT, [below(size)])),
  ),
  'sqlite-scan': onRows(500, 'row', (db) => db.execute('select * from items', [], LONG)),
  'sqlite-restore': onRows(500, 'row', async (db, { load, directory }) => {
    const file = join(directory, 'backup');
    await db.backup(file);
    await load('@polder/server/sqlite').restoreSqlite({ file, dataDirectory: join(directory, 'restored') });
  }),
};
