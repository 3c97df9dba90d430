/** Measures the time and client memory needed to open one watch for each of many keys. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, put } from '@polder/client';
import type { Subject } from './commands.ts';
import { SubjectProcess } from './subject.ts';

const KEY_COUNT = 10_000;
const QUICK_KEY_COUNT = 1_000;
/** etcd's limit on the number of operations in one transaction. */
const MAX_OPERATIONS = 128;
/** Time limit per client, which keeps the whole benchmark below 3 minutes. */
const LIMIT_MS = 30_000;
const CLEANUP_TIMEOUT_MS = 5_000;
const POLL_MS = 20;

export interface WatchesRow {
  /** The client library under test. */
  readonly subject: Subject;
  readonly keys: number;
  /** Time until the server has registered all watches, or null after a timeout. */
  readonly watchedMs: number | null;
  readonly residentMb: number;
  /** Time from the first put until every watch has received its event, or null after a timeout. */
  readonly heardMs: number | null;
}

export async function benchWatches(
  endpoint: string,
  progress: (line: string) => void,
  isQuick: boolean,
): Promise<WatchesRow[]> {
  const rows: WatchesRow[] = [];
  for (const subject of ['polder', 'etcd3'] as const) {
    progress(`client: watches with ${subject}`);
    rows.push(await measureWatches(subject, endpoint, isQuick ? QUICK_KEY_COUNT : KEY_COUNT));
  }
  return rows;
}

async function measureWatches(subject: Subject, endpoint: string, keyCount: number): Promise<WatchesRow> {
  const client = await SubjectProcess.start(subject, endpoint);
  const residentBytesBefore = client.residentBytes();
  const prefix = `watched/${subject}/`;
  const startMs = performance.now();
  const deadlineMs = startMs + LIMIT_MS;
  const allEventsReceived = client.send('watch', { prefix, keys: keyCount });
  const watchedMs = (await waitForWatchCount(endpoint, keyCount, deadlineMs)) ? performance.now() - startMs : null;
  const residentMb = (client.residentBytes() - residentBytesBefore) / 1e6;
  const heardMs =
    watchedMs === null
      ? null
      : await measureUntilDone(allEventsReceived, deadlineMs, () => putAll(endpoint, prefix, keyCount));
  allEventsReceived.catch(() => undefined);
  await client.stop();
  // Waits until the server has dropped these watches, before the next client starts.
  await waitForWatchCount(endpoint, 0, performance.now() + CLEANUP_TIMEOUT_MS);
  return { subject, keys: keyCount, watchedMs, residentMb, heardMs };
}

async function measureUntilDone(
  completion: Promise<unknown>,
  deadlineMs: number,
  start: () => Promise<void>,
): Promise<number | null> {
  const startMs = performance.now();
  await start();
  const isDone = await Promise.race([
    completion,
    sleep(Math.max(0, deadlineMs - performance.now()), false, { ref: false }),
  ]);
  return isDone === false ? null : performance.now() - startMs;
}

async function putAll(endpoint: string, prefix: string, keyCount: number): Promise<void> {
  const store = await connect([endpoint], { timeout: '30s' });
  for (let first = 0; first < keyCount; first += MAX_OPERATIONS) {
    const count = Math.min(MAX_OPERATIONS, keyCount - first);
    await store.txn(
      [],
      Array.from({ length: count }, (_, i) => put(`${prefix}${first + i}`, 'changed')),
    );
  }
  await store.close();
}

/** Returns false if the server does not report the expected number of watches in time. */
async function waitForWatchCount(endpoint: string, expectedCount: number, deadlineMs: number): Promise<boolean> {
  while (performance.now() < deadlineMs) {
    const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
    if (Number(/^etcd_debugging_mvcc_watcher_total (\S+)/m.exec(metrics)?.[1]) === expectedCount) return true;
    await sleep(POLL_MS);
  }
  return false;
}
