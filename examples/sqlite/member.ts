/**
 * One member of a document archive that is stored in replicated SQLite. `archive.ts` starts this program in several
 * processes. The command-line arguments are the member's options and the program version. Each new version adds a schema migration.
 */
import { replicatedSqlite, type Sql } from '@polder/server/sqlite';

const [options = '{}', version = '1'] = process.argv.slice(2);
const db = await replicatedSqlite(JSON.parse(options));

const MIGRATIONS = [
  'create table documents (id integer primary key, text blob not null)',
  'alter table documents add column bytes integer',
  'create table totals (what text not null primary key, value integer not null)',
];
// A new member must first download all documents, which can take a long time.
await db.migrate(MIGRATIONS.slice(0, Number(version)), { timeoutMs: 3_600_000 });

/** Old and new versions run side by side during a deployment, so writes must stay readable by all versions. */
const add = db.transaction('add', (sql, id: number, text: Uint8Array) => {
  sql.prepare('insert into documents (id, text) values (?, ?)').run(id, text);
  if (hasBytesColumn(sql)) sql.prepare('update documents set bytes = length(text) where id = ?').run(id);
});

function hasBytesColumn(sql: Sql): boolean {
  return sql.prepare("select 1 from pragma_table_info('documents') where name = 'bytes'").get() !== undefined;
}

const HANDLERS = {
  /** Adds the documents with ids in [from, to). They are durable once this resolves. */
  async fill(from: number, to: number, bytes: number): Promise<number> {
    let next = from;
    const runWriter = async (): Promise<void> => {
      for (let id = next++; id < to; id = next++) await add(id, new Uint8Array(bytes).fill(id));
    };
    await Promise.all(Array.from({ length: 8 }, runWriter));
    return to - from;
  },
  count: () => db.query('select count(*) as documents, sum(length(text)) as bytes from documents'),
  backup: (file: string) => db.backup(file),
  async replace(
    lostMember: string,
    replacement: { readonly peerHost: string; readonly peerPort: number },
  ): Promise<void> {
    await db.membership.add(replacement);
    await db.membership.replace(lostMember, 'd');
  },
  heap: async () => process.memoryUsage().heapUsed,
  stop: () => db.close(),
};

async function handleCall([id, name, ...values]: [number, keyof typeof HANDLERS, ...never[]]): Promise<void> {
  try {
    const result = await (HANDLERS[name] as (...args: never[]) => Promise<unknown>)(...values);
    process.send?.([id, result]);
  } catch (error) {
    if (process.connected) process.send?.([id, null, String(error)]);
  }
  if (name === 'stop') process.disconnect?.();
}

process.on('message', (call: Parameters<typeof handleCall>[0]) => void handleCall(call));
process.once('disconnect', () => void db.close());
process.send?.([0, 'ready']);
