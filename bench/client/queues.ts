/** Compares Polder's queue on three members with BullMQ on one Redis, in alternating rounds. */
import { median } from '../kv/kv.ts';
import type { BenchOptions } from '../options.ts';
import type { JobBatch, QueueSubject } from './commands.ts';
import { type QueueUnderTest, startComparedQueues, stopComparedQueues } from './compared-queues.ts';
import { redisVersion } from './redis.ts';
import { benchWorkers, selectWorkerSetups, type WorkersRow } from './workers.ts';

const FULL_PLAN = { rounds: 3, jobCountScale: 1, backlog: 1_000_000 } as const;
const QUICK_PLAN = { rounds: 1, jobCountScale: 0.2, backlog: 50_000 } as const;
/** Jobs per round by concurrency, chosen so that a round takes a few seconds. */
const JOBS_BY_CONCURRENCY = new Map([
  [1, 2_000],
  [16, 10_000],
  [64, 20_000],
]);
const MAX_CONCURRENCY = 64;
const FILL_CONCURRENCY = 1_000;

export interface QueueMetrics {
  readonly addedPerSecond: number;
  readonly donePerSecond: number;
  /** CPU time of client and servers to add and process one job. */
  readonly cpuUs: number;
}

interface QueueRow {
  /** The concurrency: how many jobs are added or processed at the same time. */
  readonly atOnce: number;
  /** Number of other jobs that wait in the same queue during the measurement. */
  readonly waiting: number;
  /** One result per queue library, in the order of `subjects`. */
  readonly measured: readonly QueueMetrics[];
}

interface BacklogRow {
  readonly subject: QueueSubject;
  readonly jobs: number;
  readonly seconds: number;
  /** Resident memory of the largest server. */
  readonly residentMb: number;
  /** Disk usage, averaged over the servers. */
  readonly diskMb: number;
}

export interface QueuesReport {
  /** Null if Redis is not installed, in which case BullMQ is skipped. */
  readonly redisVersion: string | null;
  readonly subjects: readonly QueueSubject[];
  readonly workers: readonly WorkersRow[];
  readonly rows: readonly QueueRow[];
  readonly backlog: readonly BacklogRow[];
}

/** Runs the queue benchmarks. With `--shape` or `--job-ms`, only the matching worker rows are measured. */
export async function benchQueues(
  progress: (line: string) => void,
  quick: boolean,
  options: Pick<BenchOptions, 'shapes' | 'jobMs'>,
): Promise<QueuesReport> {
  const selection = selectWorkerSetups(options);
  const version = redisVersion();
  if (version === null) progress('client: redis-server is not on PATH, so BullMQ is skipped (Debian: redis-server)');
  const contenders = await startComparedQueues(version !== null);
  const workers = await benchWorkers(contenders, selection, progress, quick);
  const isFiltered = options.shapes.length + options.jobMs.length > 0;
  const oneWorker = isFiltered ? { rows: [], backlog: [] } : await benchOneWorker(contenders, progress, quick);
  await stopComparedQueues(contenders);
  return { redisVersion: version, subjects: contenders.map(({ subject }) => subject), workers, ...oneWorker };
}

async function benchOneWorker(
  contenders: readonly QueueUnderTest[],
  progress: (line: string) => void,
  quick: boolean,
): Promise<Pick<QueuesReport, 'rows' | 'backlog'>> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const measureRow = async (
    queue: string,
    concurrency: number,
    backlogSize: number,
    rounds: number,
  ): Promise<QueueRow> => {
    const batch = { queue, concurrency, jobs: (JOBS_BY_CONCURRENCY.get(concurrency) ?? 0) * plan.jobCountScale };
    return { atOnce: concurrency, waiting: backlogSize, measured: await measureAlternating(contenders, batch, rounds) };
  };
  progress('client: queue, warming up');
  await measureRow('warm', MAX_CONCURRENCY, 0, 1);
  const rows: QueueRow[] = [];
  for (const concurrency of JOBS_BY_CONCURRENCY.keys()) {
    progress(`client: queue, concurrency: ${concurrency}`);
    rows.push(await measureRow(`at-once-${concurrency}`, concurrency, 0, plan.rounds));
  }
  const backlog: BacklogRow[] = [];
  for (const contender of contenders) {
    progress(`client: queue, ${contender.subject} adds ${plan.backlog} jobs`);
    backlog.push(await fillBacklog(contender, { queue: 'long', jobs: plan.backlog, concurrency: FILL_CONCURRENCY }));
  }
  rows.push(await measureRow('long', MAX_CONCURRENCY, plan.backlog, plan.rounds));
  return { rows, backlog };
}

/** Measures every contender once per round, and returns each contender's median results. */
async function measureAlternating(
  contenders: readonly QueueUnderTest[],
  batch: JobBatch,
  rounds: number,
): Promise<QueueMetrics[]> {
  const results = contenders.map((): QueueMetrics[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [index, contender] of contenders.entries()) results[index]?.push(await measureRound(contender, batch));
  }
  return results.map((samples) => ({
    addedPerSecond: median(samples.map(({ addedPerSecond }) => addedPerSecond)),
    donePerSecond: median(samples.map(({ donePerSecond }) => donePerSecond)),
    cpuUs: median(samples.map(({ cpuUs }) => cpuUs)),
  }));
}

async function measureRound({ client, servers }: QueueUnderTest, batch: JobBatch): Promise<QueueMetrics> {
  const serverCpuBeforeMs = servers.cpuMs();
  const addTiming = await client.send('add', batch);
  const workTiming = await client.send('work', batch);
  const cpuMs = servers.cpuMs() - serverCpuBeforeMs + addTiming.cpuMs + workTiming.cpuMs;
  return {
    addedPerSecond: batch.jobs / addTiming.seconds,
    donePerSecond: batch.jobs / workTiming.seconds,
    cpuUs: (cpuMs * 1_000) / batch.jobs,
  };
}

async function fillBacklog({ subject, client, servers }: QueueUnderTest, batch: JobBatch): Promise<BacklogRow> {
  const { seconds } = await client.send('fill', batch);
  const resident = servers.residentBytes();
  const diskMb = servers.diskBytes() / resident.length / 1e6;
  return { subject, jobs: batch.jobs, seconds, residentMb: Math.max(...resident) / 1e6, diskMb };
}
