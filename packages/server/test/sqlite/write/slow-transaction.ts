/** A member that writes all the time. On request, it also runs a transaction that blocks for 6 s. */
import { replicatedSqlite } from '../../../src/sqlite/index.ts';

const db = await replicatedSqlite(JSON.parse(process.argv[2] ?? ''));
process.on('disconnect', () => process.exit());
await db.migrate('create table counters (quick, slow); insert into counters values (0, 0)');
const runSlowly = db.transaction('slow', (sql) => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6_000);
  return sql.prepare('update counters set slow = slow + 1 returning slow').get()?.['slow'];
});
const timeout = { timeoutMs: 90_000 };
const COMMANDS = { role: () => db.read(() => db.status().role), slow: runSlowly.within(timeout) };
process.on('message', (command: keyof typeof COMMANDS) => {
  void COMMANDS[command]()
    .catch(String)
    .then((answer) => process.send?.(answer));
});
process.send?.('ready');
for (;;) await db.execute('update counters set quick = quick + 1', [], timeout);
