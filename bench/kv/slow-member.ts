/** Makes one of three members slow, and measures the puts of each member's clients while that lasts. */
import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { connect, type RemoteStore } from '@polder/client';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { type ComparedStore, installedStores } from './cluster.ts';
import { median } from './kv.ts';
import {
  clientUrl,
  findLeader,
  limitBandwidth,
  pauseRepeatedly,
  runInNamespace,
  setLinkBroken,
  setUpNetwork,
  withMembers,
} from './namespaces.ts';
import { limitCpu } from './quota.ts';

const SCRIPT = fileURLToPath(import.meta.url);
const IDS = [1, 2, 3];
const VALUE = new Uint8Array(4_000);
const MEAN_INTERVAL_MS = 100;
const ADAPTATION_MS = 15_000;
const FAILOVER_MS = 3_000;
const MEASURED_MS = 5_000;

interface Row {
  readonly title: string;
  readonly slowDown: (id: number, pid: number) => void;
}

function delaySyncs(_: number, pid: number): void {
  const injection = ['-e', 'trace=fsync,fdatasync', '-e', 'inject=fsync,fdatasync:delay_exit=300ms'];
  const tracer = spawn(...withParentDeathSignal('strace', ['-f', ...injection, '-p', String(pid)]), {
    stdio: 'ignore',
  });
  tracer.once('exit', (code) => {
    if (code) throw new Error('strace could not delay the syncs. Install it, and allow ptrace.');
  });
}

function narrowLinks(id: number): void {
  for (const direction of ['in', 'out'] as const) limitBandwidth(id, '800kbit', direction);
}

const ROWS: Readonly<Record<string, Row>> = {
  pauses: { title: 'pauses for 300 ms of every 400', slowDown: (_, pid) => pauseRepeatedly(pid, 300, 100) },
  cpu: { title: 'runs for 5 ms of every 100', slowDown: (_, pid) => limitCpu([pid], 0.05) },
  disk: { title: 'syncs take 300 ms', slowDown: delaySyncs },
  links: { title: 'links of 100 kB/s', slowDown: narrowLinks },
};

/** The lists have the median put of each client, beginning with that of the slow member. Null if most puts failed. */
interface Measurement {
  readonly slowMs: readonly (number | null)[];
  readonly stoppedMs: readonly (number | null)[];
  readonly lostLocks: number;
}

export interface SlowMemberReport extends Measurement {
  readonly store: ComparedStore;
  readonly title: string;
}

export async function benchSlowMember(
  progress: (line: string) => void,
  _quick: boolean,
  options: BenchOptions,
): Promise<SlowMemberReport[]> {
  const reports: SlowMemberReport[] = [];
  for (const role of ['leader', 'follower']) {
    for (const name of selectNames(Object.keys(ROWS), options.rows, '--row')) {
      const title = `${role}: ${ROWS[name]?.title}`;
      for (const store of installedStores()) {
        progress(`${store}, ${title}`);
        reports.push({ store, title, ...(await runInNamespace<Measurement>(SCRIPT, store, name, role)) });
      }
    }
  }
  return reports;
}

/** Puts begin at random times, whether or not earlier ones have ended, so that a pause gets its share of them. */
async function measureMedianMs(store: RemoteStore, skippedMs: number): Promise<number | null> {
  const fromMs = performance.now() + skippedMs;
  const durations: Promise<number>[] = [];
  for (let startMs = performance.now(); startMs < fromMs + MEASURED_MS; startMs = performance.now()) {
    const duration = store.put('key', VALUE).then(
      () => performance.now() - startMs,
      () => Infinity,
    );
    if (startMs >= fromMs) durations.push(duration);
    await sleep(2 * Math.random() * MEAN_INTERVAL_MS);
  }
  const medianMs = median(await Promise.all(durations));
  return Number.isFinite(medianMs) ? medianMs : null;
}

async function measure(row: Row, isLeader: boolean, pids: readonly number[]): Promise<Measurement> {
  const leader = await findLeader(IDS);
  const slow = isLeader ? leader : 1 + (leader % IDS.length);
  const pid = pids[slow - 1] as number;
  const stores = await Promise.all([...new Set([slow, leader, ...IDS])].map((id) => connect([clientUrl(id)])));
  const locks = await Promise.all(stores.map((store, index) => store.lock(`lock/${index}`)));
  row.slowDown(slow, pid);
  const slowMs = await Promise.all(stores.map((store) => measureMedianMs(store, ADAPTATION_MS)));
  const lostLocks = locks.filter(({ signal }) => signal.aborted).length;
  process.kill(pid, 'SIGKILL');
  // The kernel still sends what a dead leader has written. Over a narrow link, that would delay the election for long.
  for (const id of IDS) if (id !== slow) setLinkBroken(slow, id, true);
  const stoppedMs = await Promise.all(stores.map((store) => measureMedianMs(store, FAILOVER_MS)));
  await Promise.allSettled(stores.map((store) => store.close()));
  return { slowMs, stoppedMs, lostLocks };
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatSlowMemberTable(reports: readonly SlowMemberReport[]): string {
  const format = (ms?: number | null): string => ms?.toFixed(ms < 20 ? 1 : 0) ?? 'fails';
  const rows = reports.map(({ title, store, slowMs, stoppedMs, lostLocks }) => [
    title,
    store === 'polder' ? 'Polder' : `etcd ${etcdVersion()}`,
    ...slowMs.map((ms, index) => `${format(ms)} (${format(stoppedMs[index])})`),
    String(lostLocks),
  ]);
  return markdownTable(['slow member', 'store', 'its own client', 'second client', 'third client', 'lost locks'], rows);
}

const [, program, store, row = '', role] = process.argv;
if (program === SCRIPT) {
  setUpNetwork(IDS);
  const run = (pids: readonly number[]) => measure(ROWS[row] as Row, role === 'leader', pids);
  process.stdout.write(JSON.stringify(await withMembers(store as ComparedStore, IDS, run)));
}
