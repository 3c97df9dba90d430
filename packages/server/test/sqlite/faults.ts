/**
 * A member that runs in its own process. It transfers money between accounts, and reports each acknowledged transfer to
 * the parent process. Its options come from argv. It starts only on its first message, so that the parent can keep
 * spare processes ready.
 */
import { createHash, randomBytes, randomInt, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { flushCompileCache } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Sql, SqliteOptions } from '../../src/sqlite/index.ts';
import { reportsDamage } from './member-log.ts';
import { recordSyncs } from './power-loss.ts';

export interface Audit {
  /** The IDs of all stored transfers, in insertion order. */
  readonly ids: readonly string[];
  readonly duplicates: number;
  /** The number of accounts whose balance is not the sum of their transfers. */
  readonly wrongBalances: number;
  readonly wrongAttachments: number;
  /** The output of SQLite's `integrity_check`. */
  readonly integrity: string;
}

export type MemberMessage =
  | { readonly type: 'started' | 'idle' }
  | { readonly type: 'acknowledged'; readonly id: string; readonly attachmentBytes: number }
  | { readonly type: 'audit'; readonly audit: Audit };

/** `stop` ends the transfers, after which the member responds with `idle`. */
export type ParentCommand = 'start' | 'stop' | 'audit';

const CALLER_COUNT = 4;
const ACCOUNT_COUNT = 20;
const ATTACHMENT_SLOTS = 6;
/** An attachment of this size does not fit in one log entry. */
const MIN_ATTACHMENT_BYTES = 1_100_000;
const MAX_BACKOFF_MS = 20_000;
const LONG_TIMEOUT = { timeoutMs: 120_000 };
/** Keeps the log short, so that the database file soon holds the only copy of a transaction. */
const SIZES = { segmentBytes: 256 * 1024, snapshotEntries: 100, trailingEntries: 100, trailingBytes: 4 * 1024 * 1024 };
const SCHEMA = `
  create table accounts (id integer primary key, balance integer not null);
  create table transfers (id text not null, source integer not null, target integer not null);
  create table attachments (slot integer primary key, hash text not null, content blob not null);
  insert into accounts select key, 0 from json_each('${JSON.stringify(Array(ACCOUNT_COUNT).fill(0))}');`;

const send = (message: MemberMessage): void => void process.send?.(message);
const hashOf = (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex');

process.once('disconnect', () => process.exit());
const startMessage = once(process, 'message');
const options = JSON.parse(process.argv[2] ?? '') as SqliteOptions;
await recordSyncs(options.dataDirectory);
// Import dynamically. With a static import, modules would get the real fsync before `recordSyncs` replaces it.
const { replicatedSqlite } = await import('../../src/sqlite/index.ts');
// Write Node's compile cache now. By default it is written only on a normal exit, and this process will be killed.
flushCompileCache();
await startMessage;

// Exit as soon as the member logs corruption. This test injects no corruption, so such a log line reveals a bug. If the
// member kept running, it would repair itself from the leader and hide that bug.
const write = (line: string): void => {
  process.stdout.write(line);
  if (reportsDamage(line)) process.exit(1);
};
const db = await replicatedSqlite({ ...options, slowRequestMs: null, logTo: { write } }, { sizes: SIZES });
void db.stopped.then((error) => {
  throw error ?? new Error('The member was closed.');
});

const transfer = db.transaction('transfer', (sql, id: string, attachmentBytes: number) => {
  const [source, target] = [randomInt(ACCOUNT_COUNT), randomInt(ACCOUNT_COUNT)];
  sql.prepare('update accounts set balance = balance - 1 where id = ?').run(source);
  sql.prepare('insert into transfers values (?, ?, ?)').run(id, source, target);
  if (attachmentBytes > 0) {
    const content = randomBytes(attachmentBytes);
    sql.prepare('replace into attachments values (?, ?, ?)').run(randomInt(ATTACHMENT_SLOTS), hashOf(content), content);
  }
  sql.prepare('update accounts set balance = balance + 1 where id = ?').run(target);
});

let isStopping = false;

async function transferUntilStopped(maxPauseMs: number, nextAttachmentBytes: () => number): Promise<void> {
  const prefix = randomUUID().slice(-12);
  for (let count = 0; !isStopping; count++) {
    await sleep(randomInt(maxPauseMs));
    const [id, attachmentBytes] = [`${prefix}/${count}`, nextAttachmentBytes()];
    const startMs = performance.now();
    try {
      await transfer(id, attachmentBytes);
      send({ type: 'acknowledged', id, attachmentBytes });
      // Pause in proportion to the latency of a large write. On a busy machine, a lagging member could otherwise never
      // catch up.
      if (attachmentBytes > 0) await sleep(Math.min(3 * (performance.now() - startMs), MAX_BACKOFF_MS));
    } catch (error) {
      // A fault may leave the outcome unknown, but must not make the transaction itself fail.
      const { outcome, code } = error as { outcome?: string; code?: string };
      if (outcome !== 'unknown' && code !== 'NoLeader') throw error;
    }
  }
}

function audit(sql: Sql): Audit {
  const queryColumn = (text: string): unknown[] => sql.prepare(text).all().flatMap(Object.values);
  const ids = queryColumn('select id from transfers order by rowid') as string[];
  const attachments = sql.prepare('select hash, content from attachments').all();
  const wrongBalances = queryColumn(`select id from accounts where balance <>
    (select total((target = accounts.id) - (source = accounts.id)) from transfers)`);
  return {
    ids,
    duplicates: ids.length - new Set(ids).size,
    wrongBalances: wrongBalances.length,
    wrongAttachments: attachments.filter(({ hash, content }) => hash !== hashOf(content as Uint8Array)).length,
    integrity: queryColumn('select * from pragma_integrity_check').join('\n'),
  };
}

const transferLoops = db
  .migrate(SCHEMA, LONG_TIMEOUT)
  .then(() =>
    Promise.all([
      ...Array.from({ length: CALLER_COUNT }, () => transferUntilStopped(40, () => 0)),
      transferUntilStopped(1_500, () => randomInt(MIN_ATTACHMENT_BYTES, 2 * MIN_ATTACHMENT_BYTES)),
    ]),
  );

async function respond(request: ParentCommand): Promise<void> {
  if (request === 'audit') return send({ type: 'audit', audit: await db.read(audit, LONG_TIMEOUT) });
  isStopping = true;
  await transferLoops;
  send({ type: 'idle' });
}
process.on('message', (request: ParentCommand) => void respond(request));
send({ type: 'started' });
