/**
 * Measures how the queue scales with the number of workers and job groups. In each worker setup (selected with
 * `--shape`), Polder and its peer take turns draining a backlog of 1 kB jobs. The peer is BullMQ, or the checkout in
 * `--against`.
 */
import { describeMachine, median } from '../kv/kv.ts';
import { formatInteger, formatQuotient, markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import type { Backlog } from './commands.ts';
import { type QueueUnderTest, startComparedQueues, stopComparedQueues } from './compared-queues.ts';
import { redisVersion } from './redis.ts';

/** BullMQ runs every setup without job groups. */
const WORKER_SETUPS = {
  '1x16': { workers: 1, concurrency: 16, groups: 0 },
  '4x4': { workers: 4, concurrency: 4, groups: 0 },
  '16x1': { workers: 16, concurrency: 1, groups: 0 },
  '50x1': { workers: 50, concurrency: 1, groups: 0 },
  keys: { workers: 4, concurrency: 4, groups: 100 },
} as const;
const JOB_MS = ['0', '10'] as const;
const FULL_PLAN = { rounds: 3, jobs: 5_000, limitMs: 15_000 } as const;
const QUICK_PLAN = { rounds: 1, jobs: 3_000, limitMs: 6_000 } as const;
/** Fresh members need this many rounds until V8 has optimized them. Each later setup gets one. */
const FIRST_WARM_UP_ROUNDS = 4;

type SetupName = keyof typeof WORKER_SETUPS;
type WorkerSetup = (typeof WORKER_SETUPS)[SetupName];

export interface DrainFigures {
  /** The rate of running workers. */
  readonly donePerSecond: number;
  /** The time until every worker had handled a job. */
  readonly startMs: number;
  /** Processor time per job, from its claim to its completion. */
  readonly clientCpuUs: number;
  readonly serverCpuUs: number;
  /** Bytes per job that the workers received on their sockets. */
  readonly bytesRead: number;
  /** Storage quota that one job uses up over its lifetime, in bytes. Null for BullMQ, or if the round timed out. */
  readonly historyBytes: number | null;
}

export type WorkersRow = WorkerSetup & {
  readonly jobMs: number;
  /** Medians of the rounds, with one element per compared queue: Polder first, then its peer. */
  readonly measured: readonly DrainFigures[];
  /** Polder's throughput as a ratio to its peer's, in each round. Empty without a peer. */
  readonly ratios: readonly number[];
};

interface SetupSelection {
  readonly setupNames: readonly SetupName[];
  readonly jobMs: readonly number[];
}

/** Throws if `--shape` or `--job-ms` has an unknown value. */
function selectWorkerSetups({ shapes, jobMs }: Pick<BenchOptions, 'shapes' | 'jobMs'>): SetupSelection {
  return {
    setupNames: selectNames(Object.keys(WORKER_SETUPS) as SetupName[], shapes, '--shape'),
    jobMs: selectNames(JOB_MS, jobMs, '--job-ms').map(Number),
  };
}

export interface QueueReport {
  /** Null if there is neither another checkout nor a Redis for BullMQ. */
  readonly peer: 'BullMQ' | 'other' | null;
  readonly redisVersion: string | null;
  readonly rows: readonly WorkersRow[];
  /** The machine's load average at the end of the run. */
  readonly load: number;
}

export async function benchQueue(
  progress: (line: string) => void,
  quick: boolean,
  options: BenchOptions,
): Promise<QueueReport> {
  const selection = selectWorkerSetups(options);
  const version = options.against === null ? redisVersion() : null;
  const contenders = await startComparedQueues(options.against, version !== null, options.members);
  const rows = await benchWorkers(contenders, selection, progress, quick);
  await stopComparedQueues(contenders);
  const peer = options.against === null ? 'BullMQ' : 'other';
  return { peer: contenders.length > 1 ? peer : null, redisVersion: version, rows, load: describeMachine().load };
}

async function benchWorkers(
  contenders: readonly QueueUnderTest[],
  selection: SetupSelection,
  progress: (line: string) => void,
  quick: boolean,
): Promise<WorkersRow[]> {
  const { rounds, jobs, limitMs } = quick ? QUICK_PLAN : FULL_PLAN;
  let queueCount = 0;
  const runRound = async ({ workers, concurrency, groups }: WorkerSetup, jobMs: number): Promise<DrainFigures[]> => {
    const backlog = { queue: `q${++queueCount}`, jobs, workers, concurrency, groups, jobMs, limitMs };
    const figures: DrainFigures[] = [];
    // The order alternates, so that neither queue always runs during the other's deferred work.
    const order = queueCount % 2 === 0 ? [...contenders.entries()].reverse() : contenders.entries();
    for (const [index, contender] of order) figures[index] = await drain(contender, backlog);
    return figures;
  };
  const rows: WorkersRow[] = [];
  for (const name of selection.setupNames) {
    const setup = WORKER_SETUPS[name];
    progress(`queue: shape ${name}`);
    const warmUpRounds = rows.length === 0 ? FIRST_WARM_UP_ROUNDS : 1;
    for (let round = 0; round < warmUpRounds; round++) await runRound(setup, 0);
    for (const jobMs of selection.jobMs) {
      const results: DrainFigures[][] = [];
      for (let round = 0; round < rounds; round++) results.push(await runRound(setup, jobMs));
      const measured = contenders.map((_, index) => computeMedians(results.flatMap((figures) => figures[index] ?? [])));
      const ratios = results.flatMap(([polder, peer]) =>
        polder === undefined || peer === undefined ? [] : polder.donePerSecond / peer.donePerSecond,
      );
      rows.push({ ...setup, jobMs, measured, ratios });
    }
  }
  return rows;
}

async function drain({ client, servers }: QueueUnderTest, backlog: Backlog): Promise<DrainFigures> {
  const bytesBefore = await client.send('storedBytes', null);
  await client.send('prepare', backlog);
  const start = await client.send('start', null);
  const cpuBeforeMs = servers.cpuMs();
  const { done, seconds, cpuMs, bytesRead, isEmpty } = await client.send('drain', null);
  const serverCpuMs = servers.cpuMs() - cpuBeforeMs;
  await client.send('disconnect', null);
  const bytesAfter = await client.send('storedBytes', null);
  const canMeasureStorage = bytesBefore !== null && bytesAfter !== null && isEmpty;
  return {
    donePerSecond: done / seconds,
    startMs: start.seconds * 1_000,
    clientCpuUs: (cpuMs * 1_000) / done,
    serverCpuUs: (serverCpuMs * 1_000) / done,
    bytesRead: bytesRead / done,
    historyBytes: canMeasureStorage ? (bytesAfter - bytesBefore) / backlog.jobs : null,
  };
}

function computeMedians(rounds: readonly DrainFigures[]): DrainFigures {
  const historySizes = rounds.flatMap(({ historyBytes }) => historyBytes ?? []);
  return {
    donePerSecond: median(rounds.map(({ donePerSecond }) => donePerSecond)),
    startMs: median(rounds.map(({ startMs }) => startMs)),
    clientCpuUs: median(rounds.map(({ clientCpuUs }) => clientCpuUs)),
    serverCpuUs: median(rounds.map(({ serverCpuUs }) => serverCpuUs)),
    bytesRead: median(rounds.map(({ bytesRead }) => bytesRead)),
    historyBytes: historySizes.length === 0 ? null : median(historySizes),
  };
}

/** Formats the throughput ratios for docs/reference/benchmarks.md, and then each row's rates and costs per job. */
export function formatQueueTables({ peer, redisVersion: version, rows, load }: QueueReport): string {
  const durations = [...new Set(rows.map(({ jobMs }) => `jobs of ${jobMs} ms`))];
  const ratioRows = [...new Set(rows.map(formatSetup))].map((setup) => [
    setup,
    ...rows.filter((row) => formatSetup(row) === setup).map(({ ratios }) => formatRatios(ratios)),
  ]);
  const costHeader = [
    'job, ms',
    'Polder/s',
    'peer/s',
    'start, ms',
    'peer',
    'CPU µs: workers',
    'members',
    'CPU / peer: workers',
    'servers',
    'kB read',
    'kB of history',
  ];
  return [
    peer === null
      ? 'NO BASELINE: redis-server is not on PATH, so BullMQ is skipped. Install it (Debian: redis-server) and run again.'
      : markdownTable([`workers × concurrency, Polder / ${peer}`, ...durations], ratioRows),
    markdownTable(['workers × concurrency', ...costHeader], rows.map(formatCosts)),
    `${version === null ? '' : `Redis ${version}. `}Final load average: ${load.toFixed(1)}`,
  ].join('\n\n');
}

function formatSetup({ workers, concurrency, groups }: WorkerSetup): string {
  return `${workers} × ${concurrency}${groups === 0 ? '' : `, ${groups} keys`}`;
}

function formatRatios(ratios: readonly number[]): string {
  const range = ratios.length > 1 ? ` (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})` : '';
  return `${median(ratios).toFixed(2)}${range}`;
}

function formatCosts(row: WorkersRow): string[] {
  const [polder, peer] = row.measured as readonly [DrainFigures, DrainFigures?];
  return [
    formatSetup(row),
    String(row.jobMs),
    formatInteger(polder.donePerSecond),
    peer === undefined ? '' : formatInteger(peer.donePerSecond),
    formatInteger(polder.startMs),
    peer === undefined ? '' : formatInteger(peer.startMs),
    formatInteger(polder.clientCpuUs),
    formatInteger(polder.serverCpuUs),
    formatQuotient(polder.clientCpuUs, peer?.clientCpuUs),
    formatQuotient(polder.serverCpuUs, peer?.serverCpuUs),
    ...[polder.bytesRead, polder.historyBytes].map((bytes) => (bytes === null ? '' : (bytes / 1_000).toFixed(2))),
  ];
}
