/**
 * Measures the performance of the registers (the leaderless keyspace) at each consistency level, for both writes and
 * reads. The baselines are puts to the Raft key-value store on the same members, and puts to etcd, or else
 * the same requests to another checkout.
 */
import { Cluster, installedStores, listContenders } from '../kv/cluster.ts';
import {
  describeMachine,
  formatEtcdNote,
  type KvReport,
  type LoadSummary,
  type MeasureSlice,
  measureAlternating,
  measureWarm,
  summarize,
  warmUpByCount,
} from '../kv/kv.ts';
import { LoadGenerator } from '../kv/load.ts';
import { createKvRequests } from '../kv/requests.ts';
import { formatInteger, formatQuotient, markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import { createPolderRequests, REGISTER_OPERATIONS, REGISTER_WRITES, type RegisterOperation } from './requests.ts';

const MEMBERS = 3;
const VALUE_BYTES = 256;
const MAX_KEYS = 10_000;
/** Large values get fewer keys, so that the values of one level fit in this size. */
const MAX_LEVEL_BYTES = 16 * 1_024 * 1_024;
const FULL_PLAN = { callers: [1, 16, 64], rounds: 3, sliceMs: 1_500, warmUpRequests: 100_000 } as const;
const QUICK_PLAN = { callers: [1, 64], rounds: 1, sliceMs: 700, warmUpRequests: 2_000 } as const;
const WARM_UP_CALLERS = 64;
/** Two checkouts differ by a few percent, which only many short rounds can show. */
const FULL_COMPARISON = { callers: [1, 64], rounds: 9, sliceMs: 700, warmUpRequests: 100_000 } as const;
const QUICK_COMPARISON = { callers: [64], rounds: 3, sliceMs: 300, warmUpRequests: 2_000 } as const;

export interface RegisterRow {
  readonly operation: RegisterOperation | 'KV put' | 'etcd put';
  readonly callers: number;
  readonly measured: LoadSummary;
  /** Quorum round trips per strong read; null for other operations. */
  readonly roundsPerRead: number | null;
}

export interface RegistersReport
  extends Pick<KvReport, 'members' | 'valueBytes' | 'keys' | 'rounds' | 'sliceMs' | 'load' | 'memoryFileSystem'> {
  readonly etcdVersion: string | null;
  readonly rows: readonly RegisterRow[];
}

export interface LevelsComparison extends Dataset, Pick<KvReport, 'load' | 'memoryFileSystem'> {
  readonly rows: readonly {
    readonly operation: RegisterOperation;
    readonly callers: number;
    readonly own: LoadSummary;
    readonly other: LoadSummary;
  }[];
}

type Dataset = Pick<KvReport, 'valueBytes' | 'keys'>;

interface LoadGenerators {
  /** Generates the load on Polder, for both the registers and the key-value store. */
  readonly polder: LoadGenerator<RegisterOperation | 'put'>;
  /** Null if etcd is not installed. */
  readonly etcd: LoadGenerator<'put'> | null;
}

/** An operation to benchmark. `createMeasure` returns a function that measures it for one time slice. */
interface Subject {
  readonly operation: RegisterRow['operation'];
  readonly createMeasure: (callers: number) => MeasureSlice;
}

export async function benchRegisters(
  progress: (line: string) => void,
  options: BenchOptions,
): Promise<RegistersReport> {
  const plan = options.quick ? QUICK_PLAN : FULL_PLAN;
  const dataset = chooseDataset(options);
  const generators = await start(dataset);
  const subjects = createSubjects(generators);
  progress('filling and warming up');
  await warmUp(generators, subjects, plan.warmUpRequests);
  const rows: RegisterRow[] = [];
  for (const callers of plan.callers) {
    progress(`measuring ${subjects.length} request types in alternating rounds, callers: ${callers}`);
    // Otherwise the first request type would pay for the change of load.
    await measureAlternating(
      subjects.map(({ createMeasure }) => createMeasure(callers)),
      { rounds: 1, sliceMs: 300 },
    );
    const readRepairs = new ReadRepairCounter(generators.polder.cluster);
    const measures = subjects.map(({ operation, createMeasure }) =>
      operation === 'strong read' ? readRepairs.wrap(createMeasure(callers)) : createMeasure(callers),
    );
    const slices = await measureAlternating(measures, plan);
    for (const [i, { operation }] of subjects.entries()) {
      const subjectSlices = slices[i] ?? [];
      const reads = subjectSlices.reduce((sum, { latenciesMs }) => sum + latenciesMs.length, 0);
      const roundsPerRead = operation === 'strong read' ? 1 + readRepairs.total / reads : null;
      rows.push({ operation, callers, measured: summarize(subjectSlices), roundsPerRead });
    }
  }
  await stop(generators);
  const { rounds, sliceMs } = plan;
  return { members: MEMBERS, ...dataset, rounds, sliceMs, ...describeMachine(), rows };
}

/** Runs each operation on this checkout and on the checkout `against`, in alternating rounds. */
export async function compareLevels(
  progress: (line: string) => void,
  options: BenchOptions,
  against: string,
): Promise<LevelsComparison> {
  const plan = options.quick ? QUICK_COMPARISON : FULL_COMPARISON;
  const dataset = chooseDataset(options);
  const generators: LoadGenerator<RegisterOperation>[] = [];
  progress('filling and warming up');
  for (const contender of listContenders(against)) {
    const cluster = await Cluster.start({ ...contender, members: MEMBERS });
    const generator = await LoadGenerator.start<RegisterOperation>({
      ...dataset,
      cluster,
      createRequests: createPolderRequests,
    });
    generators.push(generator);
    for (const write of REGISTER_WRITES) await generator.preloadKeys(write);
    for (const operation of REGISTER_OPERATIONS)
      await warmUpByCount((durationMs) => generator.run(operation, WARM_UP_CALLERS, durationMs), plan.warmUpRequests);
  }
  const rows: LevelsComparison['rows'][number][] = [];
  for (const callers of plan.callers) {
    for (const operation of REGISTER_OPERATIONS) {
      progress(`measuring ${operation} in alternating rounds, callers: ${callers}`);
      const measures = generators.map((generator) => (ms: number) => generator.run(operation, callers, ms));
      const [own = [], other = []] = await measureWarm(measures, callers, plan);
      rows.push({ operation, callers, own: summarize(own), other: summarize(other) });
    }
  }
  for (const generator of generators) {
    generator.close();
    await generator.cluster.stop();
  }
  return { ...dataset, ...describeMachine(), rows };
}

function chooseDataset(options: BenchOptions): Dataset {
  const valueBytes = options.valueBytes ?? VALUE_BYTES;
  return { valueBytes, keys: Math.min(MAX_KEYS, Math.floor(MAX_LEVEL_BYTES / valueBytes)) };
}

async function start(dataset: Dataset): Promise<LoadGenerators> {
  const cluster = await Cluster.start({ name: 'polder', members: MEMBERS });
  const polder = await LoadGenerator.start<RegisterOperation | 'put'>({
    ...dataset,
    cluster,
    createRequests: createPolderRequests,
  });
  if (!installedStores().includes('etcd')) return { polder, etcd: null };
  const etcdCluster = await Cluster.start({ name: 'etcd', members: MEMBERS });
  return {
    polder,
    etcd: await LoadGenerator.start<'put'>({ ...dataset, cluster: etcdCluster, createRequests: createKvRequests }),
  };
}

function createSubjects({ polder, etcd }: LoadGenerators): Subject[] {
  const createSubject = <OperationName extends string>(
    label: RegisterRow['operation'],
    generator: LoadGenerator<OperationName>,
    operationName: OperationName,
  ): Subject => ({
    operation: label,
    createMeasure: (callers) => (durationMs) => generator.run(operationName, callers, durationMs),
  });
  return [
    ...REGISTER_OPERATIONS.map((operation) => createSubject(operation, polder, operation)),
    createSubject('KV put', polder, 'put'),
    ...(etcd === null ? [] : [createSubject('etcd put', etcd, 'put')]),
  ];
}

/** Preloads the keys that will be read, and warms up the JIT compiler. */
async function warmUp({ polder, etcd }: LoadGenerators, subjects: readonly Subject[], requests: number): Promise<void> {
  for (const write of [...REGISTER_WRITES, 'put'] as const) await polder.preloadKeys(write);
  await etcd?.preloadKeys('put');
  for (const { createMeasure } of subjects) await warmUpByCount(createMeasure(WARM_UP_CALLERS), requests);
}

async function stop({ polder, etcd }: LoadGenerators): Promise<void> {
  for (const generator of [polder, etcd]) {
    generator?.close();
    await generator?.cluster.stop();
  }
}

/**
 * Counts read repairs, using the members' own counters. If the replicas return different versions, a read needs a
 * second round trip to write back the newest one.
 */
class ReadRepairCounter {
  readonly #cluster: Cluster;
  #total = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  get total(): number {
    return this.#total;
  }

  wrap(measure: MeasureSlice): MeasureSlice {
    return async (durationMs) => {
      const countBefore = await this.#fetchCount();
      const slice = await measure(durationMs);
      this.#total += (await this.#fetchCount()) - countBefore;
      return slice;
    };
  }

  async #fetchCount(): Promise<number> {
    let count = 0;
    for (const { host, clientPort } of this.#cluster.members) {
      const response = await fetch(`http://${host}:${clientPort}/polder/registers/status`);
      const { counters } = (await response.json()) as { counters: { readRepairs: number } };
      count += counters.readRepairs;
    }
    return count;
  }
}

/** Formats the table for docs/reference/benchmarks.md, with one row per operation and one column per caller count. */
export function formatRegistersTable(report: RegistersReport): string {
  const { rows } = report;
  const callerCounts = [...new Set(rows.map(({ callers }) => String(callers)))];
  const etcdRows = rows.filter(({ operation }) => operation === 'etcd put');
  const header = [
    'operation',
    ...['ratio to etcd put', 'requests/s', 'p99 ms', 'CPU µs'].flatMap((metric) =>
      callerCounts.map((count) => `${metric} (${count})`),
    ),
  ];
  const lines = [...new Set(rows.map(({ operation }) => operation))].map((operation) => {
    const summaries = rows.filter((row) => row.operation === operation).map((row) => row.measured);
    return [
      operation,
      ...summaries.map(({ opsPerSecond }, i) => formatQuotient(opsPerSecond, etcdRows[i]?.measured.opsPerSecond)),
      ...summaries.map(({ opsPerSecond }) => formatInteger(opsPerSecond)),
      ...summaries.map(({ p99Ms }) => p99Ms.toFixed(2)),
      ...summaries.map(({ serverCpuUs }) => formatInteger(serverCpuUs)),
    ];
  });
  return `${markdownTable(header, lines)}\n\n${formatEtcdNote(report)}`;
}

export function formatLevelsComparison({ rows, keys, valueBytes, load }: LevelsComparison): string {
  const table = markdownTable(
    ['Polder / other', 'callers', 'throughput', 'CPU', 'Polder/s', 'other/s', 'Polder µs', 'other µs'],
    rows.map(({ operation, callers, own, other }) => [
      operation,
      String(callers),
      formatQuotient(own.opsPerSecond, other.opsPerSecond),
      formatQuotient(own.serverCpuUs, other.serverCpuUs),
      ...[own.opsPerSecond, other.opsPerSecond, own.serverCpuUs, other.serverCpuUs].map((each) => formatInteger(each)),
    ]),
  );
  const dataset = `${formatInteger(keys)} keys per level, with values of ${formatInteger(valueBytes)} bytes`;
  return `${table}\n\n${dataset}. Final load average: ${load.toFixed(1)}`;
}
