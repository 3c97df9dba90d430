/**
 * The client workload of `year.long.test.ts`. `write` writes new keys until SIGTERM, and logs each acknowledged key to a
 * file. `check` verifies that all logged keys exist. `fill` writes large values until the quota is exhausted.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import { ClientError, connect } from '@polder/client';

const WRITERS = 4;
const PAUSE_MS = 25;
const PAGE_SIZE = 1_000;
const CA = '/etc/polder/client-ca.crt';
const [task, file = ''] = process.argv.slice(2);

const store = await connect(
  [1, 2, 3, 5].map((host) => `https://10.0.0.${host}:2379`),
  { user: { name: 'jobs', password: 'work' }, tls: { ca: readFileSync(CA, 'utf8') } },
);
await { write, check, fill }[task as 'write' | 'check' | 'fill']();
await store.close();

async function write(): Promise<void> {
  const stopController = new AbortController();
  process.once('SIGTERM', () => stopController.abort());
  const counts = { acknowledged: 0, refused: 0, unknown: 0, longestPauseMs: 0 };
  let lastAckMs = performance.now();
  const runWriter = async (id: number): Promise<void> => {
    for (let n = 1; !stopController.signal.aborted; n++) {
      const key = `jobs/${process.pid}-${Date.now()}-${id}-${n}`;
      try {
        await store.put(key, String(n));
        appendFileSync(file, `${key}\n`);
        counts.acknowledged++;
        counts.longestPauseMs = Math.max(counts.longestPauseMs, Math.round(performance.now() - lastAckMs));
        lastAckMs = performance.now();
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        counts[error.outcome === 'unknown' ? 'unknown' : 'refused']++;
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, id) => runWriter(id)));
  console.log(`results of the continuous writes: ${JSON.stringify(counts)}`);
}

async function check(): Promise<void> {
  const missingKeys = new Set(readFileSync(file, 'utf8').split('\n').filter(Boolean));
  const acknowledgedCount = missingKeys.size;
  for (let from = 'jobs/'; ;) {
    const { entries, more } = await store.range({ from, to: 'jobs0' }, { limit: PAGE_SIZE });
    for (const { key } of entries) missingKeys.delete(key);
    if (!more) break;
    from = `${entries.at(-1)?.key}\0`;
  }
  if (acknowledgedCount === 0 || missingKeys.size > 0)
    throw new Error(
      `${missingKeys.size} of ${acknowledgedCount} acknowledged writes are lost: ${[...missingKeys].slice(0, 5)}`,
    );
  console.log(`all ${acknowledgedCount} acknowledged writes are there`);
}

async function fill(): Promise<void> {
  const value = 'x'.repeat(1_000_000);
  for (let n = 0; ; n++) {
    try {
      await store.put(`old/${n}`, value, { timeout: '60s' });
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== 'NoSpace') throw error;
      console.log(`no space after ${n} MB`);
      return;
    }
  }
}
