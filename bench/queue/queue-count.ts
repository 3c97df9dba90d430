/** `npm run bench -- queue-count`: what it costs to run many queues, each with a worker, in one process. */
import { Cluster } from '../kv/cluster.ts';
import { formatCompact, formatInteger, markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import { SubjectProcess } from './subject.ts';

const QUEUE_COUNTS = [100, 200, 1_000];
/** A multiple of the workers' lease renewal interval. */
const IDLE_MS = 10_000;

export interface QueueCountRow {
  readonly queues: number;
  /** Time until each worker has completed one job. */
  readonly startSeconds: number;
  readonly clientCpuMs: number;
  readonly memberCpuMs: number;
  /** Memory growth of the client process, which runs the workers. */
  readonly residentBytes: number;
  readonly retainedBytes: number;
  /** CPU use while all queues are empty, as a fraction of one core. */
  readonly idleClientShare: number;
  readonly idleMemberShare: number;
}

/** `--size` overrides the queue counts. Each row uses a fresh client process and a fresh member. */
export async function benchQueueCount(
  progress: (line: string) => void,
  _quick: boolean,
  { sizes }: Pick<BenchOptions, 'sizes'>,
): Promise<QueueCountRow[]> {
  const rows: QueueCountRow[] = [];
  for (const queues of sizes.length === 0 ? QUEUE_COUNTS : sizes) {
    progress(`queue-count: ${formatInteger(queues)} queues`);
    const cluster = await Cluster.start({ name: 'polder', members: 1 });
    const client = await SubjectProcess.startQueue('polder', cluster.addresses.join());
    const usageBefore = await client.send('usage', null);
    const cpuBeforeMs = cluster.cpuMs();
    const startTiming = await client.send('startQueues', queues);
    const cpuAfterStartMs = cluster.cpuMs();
    const usageAfter = await client.send('usage', null);
    const idleTiming = await client.send('idle', IDLE_MS);
    rows.push({
      queues,
      startSeconds: startTiming.seconds,
      clientCpuMs: startTiming.cpuMs,
      memberCpuMs: cpuAfterStartMs - cpuBeforeMs,
      residentBytes: usageAfter.residentBytes - usageBefore.residentBytes,
      retainedBytes: usageAfter.retainedBytes - usageBefore.retainedBytes,
      idleClientShare: idleTiming.cpuMs / IDLE_MS,
      idleMemberShare: (cluster.cpuMs() - cpuAfterStartMs) / IDLE_MS,
    });
    await client.stop();
    await cluster.stop();
  }
  return rows;
}

export function formatQueueCountTable(rows: readonly QueueCountRow[]): string {
  return markdownTable(
    [
      'queues',
      'start, s',
      'CPU s: workers',
      'member',
      'memory growth, MB',
      'heap, MB',
      'idle, % of a core: workers',
      'member',
    ],
    rows.map((row) => [
      formatInteger(row.queues),
      ...[row.startSeconds, row.clientCpuMs / 1_000, row.memberCpuMs / 1_000].map(formatCompact),
      ...[row.residentBytes, row.retainedBytes].map((bytes) => formatCompact(bytes / 1e6)),
      ...[row.idleClientShare, row.idleMemberShare].map((fraction) => formatCompact(fraction * 100)),
    ]),
  );
}
