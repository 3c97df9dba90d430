/**
 * Compares puts and reads of Polder and its peer, on clusters of equal size and under equal load. The peer is etcd, or
 * the checkout in `--against`. In each round, the stores are measured one after the other, each for one short period
 * (a slice). `callers` is the number of concurrent clients.
 */

import { statfsSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { formatInteger, formatQuotient, markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import { quantile } from '../statistics.ts';
import { Cluster, listContenders } from './cluster.ts';
import { LoadGenerator, type Slice } from './load.ts';
import { startOwnClient } from './own-client.ts';
import { createKvRequests, type Operation } from './requests.ts';

const MEMBERS = 3;
const VALUE_BYTES = 256;
const KEYS = 10_000;
const OPERATIONS = ['put', 'read', 'serializable'] as const;
const FULL_PLAN = { callers: [1, 16, 64, 256], rounds: 3, sliceMs: 1_500 } as const;
const QUICK_PLAN = { callers: [1, 64], rounds: 3, sliceMs: 700 } as const;
/** Limits of the JIT warm-up. The cost of a put levels off only after 100,000 to 150,000 of them. */
const WARM_UP = { requests: 150_000, sliceMs: 1_000, maxSlices: 30 } as const;
const WARM_UP_CALLERS = 64;
/** Each row first runs its own workload, because V8 compiles other paths for small batches than for large ones. */
const ROW_WARM_UP = { rounds: 1, sliceMs: 1_000 } as const;
const SINGLE_CALLER_WARM_UP = { rounds: 6, sliceMs: 1_000 } as const;
/**
 * A single caller uses another connection in each round. A connection to the leader is much faster than one to a
 * follower, so every connection gets the same number of rounds.
 */
const SINGLE_CALLER = { rounds: 32, sliceMs: 100 } as const;
/** The `statfs` magic number of tmpfs. On tmpfs, fsync is free, so write benchmarks mean little. */
const TMPFS = 0x01021994;

export interface LoadSummary {
  readonly opsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time of all members per request. */
  readonly serverCpuUs: number;
  /** CPU time of the load generator per request. */
  readonly loaderCpuUs: number;
  /** The load generator's fraction of all CPU time. */
  readonly loaderShare: number;
}

export interface Row {
  readonly operation: Operation;
  readonly callers: number;
  /** The members are `cold` if they have just started, so that V8 has not optimized them. */
  readonly variant: 'cold' | "Polder's client" | null;
  readonly polder: LoadSummary;
  readonly peer: LoadSummary | null;
}

export interface KvReport {
  readonly members: number;
  readonly valueBytes: number;
  readonly keys: number;
  readonly rounds: number;
  readonly sliceMs: number;
  /** The machine's load average at the end of the run. */
  readonly load: number;
  /** Whether the data was on tmpfs. */
  readonly memoryFileSystem: boolean;
  readonly etcdVersion: string | null;
  /** The checkout that was the peer instead of etcd, if any. */
  readonly against: string | null;
  readonly rows: readonly Row[];
}

export async function benchKv(
  progress: (line: string) => void,
  quick: boolean,
  { against }: BenchOptions,
): Promise<KvReport> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const generators: LoadGenerator<Operation>[] = [];
  const contenders = listContenders(against);
  for (const contender of contenders) {
    const cluster = await Cluster.start({ ...contender, members: MEMBERS });
    generators.push(
      await LoadGenerator.start({ cluster, createRequests: createKvRequests, keys: KEYS, valueBytes: VALUE_BYTES }),
    );
  }
  const measureRow = async (
    operation: Operation,
    callers: number,
    variant: Row['variant'] = null,
    measureFns: MeasureSlice[] = generators.map((generator) => (ms) => generator.run(operation, callers, ms)),
  ): Promise<Row> => {
    progress(`measuring ${operation}, callers: ${callers}`);
    const slices = await (variant === 'cold'
      ? measureSingleCaller(measureFns)
      : measureWarm(measureFns, callers, plan));
    const [polder, peer] = slices.map(summarize);
    if (polder === undefined) throw new Error('Polder has no measurements');
    return { operation, callers, variant, polder, peer: peer ?? null };
  };
  const coldRow = await measureRow('put', 1, 'cold');
  await warmUp(generators);
  const rows: Row[] = [];
  for (const operation of OPERATIONS)
    for (const callers of plan.callers) rows.push(await measureRow(operation, callers));
  const clients = new AsyncDisposableStack();
  const ownClients = await Promise.all(
    generators.map(({ cluster }, index) => startOwnClient(clients, cluster, VALUE_BYTES, contenders[index]?.checkout)),
  );
  rows.push(await measureRow('put', 1, "Polder's client", ownClients), coldRow);
  await clients.disposeAsync();
  for (const generator of generators) {
    generator.close();
    await generator.cluster.stop();
  }
  const common = { members: MEMBERS, valueBytes: VALUE_BYTES, keys: KEYS, rounds: plan.rounds, sliceMs: plan.sliceMs };
  return { ...common, ...describeMachine(), against, rows };
}

/** Returns the load average, file system type and etcd version. Call it at the end of a run. */
export function describeMachine(): Pick<KvReport, 'load' | 'memoryFileSystem' | 'etcdVersion'> {
  const memoryFileSystem = statfsSync(tmpdir()).type === TMPFS;
  return { load: loadavg()[0] ?? 0, memoryFileSystem, etcdVersion: etcdVersion() };
}

/** Preloads the keys that the read benchmarks use, and warms up the JIT compiler. */
async function warmUp(generators: readonly LoadGenerator<Operation>[]): Promise<void> {
  for (const generator of generators) await generator.preloadKeys('put');
  for (const operation of OPERATIONS) {
    for (const generator of generators)
      await warmUpByCount((durationMs) => generator.run(operation, WARM_UP_CALLERS, durationMs));
  }
}

/** Warms up by request count. A fixed duration would give the slower store less warm-up. */
export async function warmUpByCount(
  measure: MeasureSlice,
  requests: number = WARM_UP.requests,
  maxSlices: number = WARM_UP.maxSlices,
): Promise<void> {
  for (let completedCount = 0, slices = 0; completedCount < requests && slices < maxSlices; slices++) {
    completedCount += (await measure(WARM_UP.sliceMs)).latenciesMs.length;
  }
}

/** Runs the load for about the given duration, and returns the measurements. */
export type MeasureSlice = (durationMs: number) => Promise<Slice>;

/**
 * Calls each of `measureFns` once per round. Their order is reversed after every round, so that background load affects
 * all of them equally. Returns one list of slices per function.
 */
export async function measureAlternating(
  measureFns: readonly MeasureSlice[],
  plan: { readonly rounds: number; readonly sliceMs: number },
): Promise<Slice[][]> {
  const slices = measureFns.map((): Slice[] => []);
  for (let round = 0; round < plan.rounds; round++) {
    const order = round % 2 === 0 ? [...measureFns.entries()] : [...measureFns.entries()].reverse();
    for (const [i, measure] of order) slices[i]?.push(await measure(plan.sliceMs));
  }
  return slices;
}

/** Like `measureAlternating`, after a warm-up with the same workload. */
export async function measureWarm(
  measureFns: readonly MeasureSlice[],
  callers: number,
  plan: Parameters<typeof measureAlternating>[1],
): Promise<Slice[][]> {
  await measureAlternating(measureFns, callers === 1 ? SINGLE_CALLER_WARM_UP : ROW_WARM_UP);
  return callers === 1 ? measureSingleCaller(measureFns) : measureAlternating(measureFns, plan);
}

/** Merges each store's short slices into one, because their median would hide the checkpoints. */
async function measureSingleCaller(measureFns: readonly MeasureSlice[]): Promise<Slice[][]> {
  return (await measureAlternating(measureFns, SINGLE_CALLER)).map((slices) => [mergeSlices(slices)]);
}

function mergeSlices(slices: readonly Slice[]): Slice {
  const sum = (field: Exclude<keyof Slice, 'latenciesMs'>): number =>
    slices.reduce((total, slice) => total + slice[field], 0);
  const latenciesMs = Float64Array.from(slices.flatMap((slice) => [...slice.latenciesMs]));
  return { seconds: sum('seconds'), latenciesMs, serverCpuMs: sum('serverCpuMs'), loaderCpuMs: sum('loaderCpuMs') };
}

/** Throughput and CPU are medians over the slices. Latency percentiles are computed over all requests. */
export function summarize(slices: readonly Slice[]): LoadSummary {
  const { latenciesMs } = mergeSlices(slices);
  const medianOverSlices = (measure: (slice: Slice) => number): number => median(slices.map(measure));
  return {
    opsPerSecond: medianOverSlices(({ latenciesMs: { length }, seconds }) => length / seconds),
    p50Ms: quantile(latenciesMs, 0.5),
    p99Ms: quantile(latenciesMs, 0.99),
    serverCpuUs: medianOverSlices((slice) => (slice.serverCpuMs * 1_000) / slice.latenciesMs.length),
    loaderCpuUs: medianOverSlices((slice) => (slice.loaderCpuMs * 1_000) / slice.latenciesMs.length),
    loaderShare: medianOverSlices(({ loaderCpuMs, serverCpuMs }) => loaderCpuMs / (loaderCpuMs + serverCpuMs)),
  };
}

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

/** Returns the footnote for a table that compares with etcd. */
export function formatEtcdNote(report: Pick<KvReport, 'load' | 'etcdVersion'>): string {
  return report.etcdVersion === null
    ? 'NO BASELINE: etcd is not on PATH, so there is nothing to compare with. Install etcd and run again.'
    : `etcd ${report.etcdVersion}; both: default settings, loopback, the same disk, the same load generator; final load average ${report.load.toFixed(1)}.`;
}

const OPERATION_LABELS: Readonly<Record<Operation, string>> = {
  put: 'put',
  read: 'linearizable read',
  serializable: 'serializable read',
};

/** Formats a table with one row per store: the median, minimum and maximum time over all rounds, and the ratio to etcd's median. */
export function formatTimesTable(
  stores: readonly (readonly [store: string, timesMs: readonly number[], etcdMs: readonly number[] | undefined])[],
): string {
  const lines = stores.map(([store, timesMs, etcdMs]) => {
    const figures = [median(timesMs), Math.min(...timesMs), Math.max(...timesMs)].map(
      (ms) => `${formatInteger(ms)} ms`,
    );
    return [
      store === 'polder' ? 'Polder' : store,
      ...figures,
      String(timesMs.length),
      formatQuotient(median(timesMs), etcdMs && median(etcdMs)),
    ];
  });
  const table = markdownTable(['', 'median', 'min', 'max', 'rounds', 'ratio'], lines);
  return `${table}\n\nFinal load average: ${describeMachine().load.toFixed(1)}`;
}

/** Formats the Markdown table for docs/reference/benchmarks.md: throughput and CPU of both stores, and their ratios. */
export function formatKvTable(report: KvReport): string {
  const peerName = report.against === null ? 'etcd' : 'other';
  const columns = ['throughput', 'p99 latency', 'CPU', 'Polder/s', `${peerName}/s`, 'Polder µs', `${peerName} µs`];
  const lines = report.rows.map(({ operation, callers, variant, polder, peer }) => [
    `${OPERATION_LABELS[operation]}${variant === null ? '' : `, ${variant}`}`,
    String(callers),
    ...(['opsPerSecond', 'p99Ms', 'serverCpuUs'] as const).map((metric) =>
      formatQuotient(polder[metric], peer?.[metric]),
    ),
    ...(['opsPerSecond', 'serverCpuUs'] as const).flatMap((metric) => [
      formatInteger(polder[metric]),
      peer === null ? '' : formatInteger(peer[metric]),
    ]),
  ]);
  const note = report.against === null ? formatEtcdNote(report) : `Final load average: ${report.load.toFixed(1)}`;
  return `${markdownTable([`Polder / ${peerName}`, 'callers', ...columns], lines)}\n\n${note}`;
}
