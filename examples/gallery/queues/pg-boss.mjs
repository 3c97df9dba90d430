/** Enqueues and processes jobs. The timeouts are short, so that a dead worker's jobs are requeued within a run. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PgBoss } from 'pg-boss';
import { serve } from './serve.mjs';

async function start() {
  const boss = new PgBoss({
    connectionString: process.env.DATABASE_URL,
    superviseIntervalSeconds: 2,
    monitorIntervalSeconds: 2,
  });
  boss.on('error', (error) => console.error(error.message));
  try {
    await boss.start();
    await boss.createQueue('mail', { expireInSeconds: 3, retryLimit: 20 });
    return boss;
  } catch {
    await boss.stop({ graceful: false }).catch(() => {});
    await sleep(200);
    return start();
  }
}

const boss = await start();
await boss.work('mail', { pollingIntervalSeconds: 0.5 }, async ([job]) => {
  await fetch(`http://ledger/done/${job.data.key}`);
});
serve((key) => boss.send('mail', { key }));
