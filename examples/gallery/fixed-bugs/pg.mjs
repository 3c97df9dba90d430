/** Opens a connection for each report, and closes it afterwards. `end` must return. */
import { setTimeout as sleep } from 'node:timers/promises';
import { mustSettle, serve, subject } from './service.mjs';

serve({
  async report() {
    const client = new subject.Client('postgres://postgres@db/postgres').on('error', () => {});
    await client.connect();
    try {
      await client.query('select 1');
      await sleep(50);
      await client.query('select 2');
    } finally {
      await mustSettle('client.end()', client.end());
    }
  },
});
