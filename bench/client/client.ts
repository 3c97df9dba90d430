/**
 * `npm run bench -- client`: compares `@polder/client` with other clients on the same etcd, and its queue with BullMQ.
 */
import { Cluster } from '../kv/cluster.ts';
import { describeMachine } from '../kv/kv.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { benchCalls, type CallsRow } from './calls.ts';
import { benchLocks, type LocksRow } from './locks.ts';
import { benchQueues, type QueuesReport } from './queues.ts';
import { benchWatches, type WatchesRow } from './watches.ts';

const ROWS = ['calls', 'locks', 'watches', 'queue'] as const;

export interface ClientReport {
  /** Null if only the queue benchmark ran, because that benchmark does not use etcd. */
  readonly etcdVersion: string | null;
  /** The machine's load average at the end of the run. */
  readonly load: number;
  readonly seconds: number;
  readonly calls: readonly CallsRow[];
  readonly watches: readonly WatchesRow[];
  readonly locks: readonly LocksRow[];
  readonly queues: QueuesReport | null;
}

export async function benchClient(
  progress: (line: string) => void,
  quick: boolean,
  options: Pick<BenchOptions, 'rows' | 'shapes' | 'jobMs'>,
): Promise<ClientReport> {
  const startMs = performance.now();
  const rows: readonly string[] = selectNames(ROWS, options.rows, '--row');
  const etcdResults = rows.some((row) => row !== 'queue')
    ? await benchOnEtcd(rows, progress, quick)
    : { etcdVersion: null, calls: [], locks: [], watches: [] };
  const queues = rows.includes('queue') ? await benchQueues(progress, quick, options) : null;
  const seconds = (performance.now() - startMs) / 1_000;
  return { ...etcdResults, queues, load: describeMachine().load, seconds };
}

async function benchOnEtcd(
  rows: readonly string[],
  progress: (line: string) => void,
  quick: boolean,
): Promise<Pick<ClientReport, 'etcdVersion' | 'calls' | 'locks' | 'watches'>> {
  const { etcdVersion } = describeMachine();
  if (etcdVersion === null) {
    throw new Error(
      'This benchmark needs etcd, which is not on PATH. Install it (Debian: etcd-server), or add --row queue.',
    );
  }
  const etcd = await Cluster.start({ name: 'etcd', members: 1 });
  const [member] = etcd.members;
  const endpoint = `${member?.host}:${member?.clientPort}`;
  const calls = rows.includes('calls') ? await benchCalls(endpoint, progress, quick) : [];
  const locks = rows.includes('locks') ? await benchLocks(endpoint, progress, quick) : [];
  const watches = rows.includes('watches') ? await benchWatches(endpoint, progress, quick) : [];
  await etcd.stop();
  return { etcdVersion, calls, locks, watches };
}
