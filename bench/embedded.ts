/**
 * Measures in-process proposals: the proposer and the leader share this process, and two followers run in separate
 * processes. Each acknowledgement follows fdatasync on a majority. The baseline is etcd's best put rate over gRPC.
 */

import { etcdVersion } from '@polder/test-support/etcd-process';
import { type EmbeddedCluster, startEmbeddedCluster } from './embedded-cluster.ts';
import type { EmbeddedKind } from './embedded-member.ts';
import { Cluster } from './kv/cluster.ts';
import { describeMachine, median } from './kv/kv.ts';
import { LoadGenerator } from './kv/load.ts';
import { createKvRequests } from './kv/requests.ts';
import { formatCompact, formatInteger, markdownTable } from './markdown.ts';
import { quantile } from './statistics.ts';

const VALUE = new Uint8Array(256).fill(0x61);
const WARM_UP_CONCURRENCY = 1024;
const ETCD_CALLERS = [256, 1024] as const;
const FULL_PLAN = { concurrency: [1, 16, 64, 256, 1024], rounds: 3, sliceMs: 2_000, warmUpMs: 5_000 } as const;
const QUICK_PLAN = { concurrency: [1, 64, 1024], rounds: 1, sliceMs: 1_000, warmUpMs: 1_000 } as const;

type Plan = typeof FULL_PLAN | typeof QUICK_PLAN;

export interface EmbeddedRow {
  readonly kind: EmbeddedKind;
  readonly concurrency: number;
  readonly opsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time of this process: proposer and leader. */
  readonly leaderCpuUs: number;
  /** CPU time of both followers together. */
  readonly followersCpuUs: number;
}

export interface EmbeddedReport {
  readonly valueBytes: number;
  readonly rounds: number;
  readonly sliceMs: number;
  readonly memoryFileSystem: boolean;
  /** Load average at the end. */
  readonly load: number;
  readonly etcdVersion: string | null;
  /** etcd's highest rate, or null without etcd. */
  readonly etcdPutsPerSecond: number | null;
  readonly rows: readonly EmbeddedRow[];
}

interface Slice {
  readonly seconds: number;
  readonly latenciesMs: readonly number[];
  readonly leaderCpuMs: number;
  readonly followersCpuMs: number;
}

export async function benchEmbedded(progress: (line: string) => void, quick: boolean): Promise<EmbeddedReport> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const rows: EmbeddedRow[] = [];
  const version = etcdVersion();
  const etcd = version === null ? null : await EtcdBaseline.start();
  for (const kind of ['machine', 'store'] as const) rows.push(...(await measureRows(kind, plan, etcd, progress)));
  const etcdPutsPerSecond = etcd?.bestPutsPerSecond() ?? null;
  await etcd?.stop();
  const { memoryFileSystem, load } = describeMachine();
  const { rounds, sliceMs } = plan;
  const conditions = { valueBytes: VALUE.length, rounds, sliceMs, memoryFileSystem, load };
  return { ...conditions, etcdVersion: version, etcdPutsPerSecond, rows };
}

async function measureRows(
  kind: EmbeddedKind,
  plan: Plan,
  etcd: EtcdBaseline | null,
  progress: (line: string) => void,
): Promise<EmbeddedRow[]> {
  const cluster = await startEmbeddedCluster(kind);
  try {
    await measureSlice(cluster, WARM_UP_CONCURRENCY, plan.warmUpMs);
    const rows: EmbeddedRow[] = [];
    for (const concurrency of plan.concurrency) {
      progress(`measuring ${kind}, concurrency: ${concurrency}`);
      const slices: Slice[] = [];
      for (let round = 0; round < plan.rounds; round++) {
        slices.push(await measureSlice(cluster, concurrency, plan.sliceMs));
      }
      if (cluster.leader.status().role !== 'leader')
        throw new Error('leadership moved: the machine is too busy to measure');
      rows.push(toRow(kind, concurrency, slices));
      await etcd?.measure(plan.sliceMs);
    }
    return rows;
  } finally {
    await cluster.stop();
  }
}

/** Measures one time slice. A failed proposal ends the benchmark, so that errors never count as throughput. */
export async function measureSlice(
  { leader, followersCpuMs }: EmbeddedCluster,
  concurrency: number,
  durationMs: number,
): Promise<Slice> {
  const latenciesMs: number[] = [];
  const followersBefore = followersCpuMs();
  const leaderBefore = process.cpuUsage();
  const startMs = performance.now();
  const endMs = startMs + durationMs;
  const runProposer = async (): Promise<void> => {
    for (let sentMs = performance.now(); sentMs < endMs;) {
      await leader.write(VALUE);
      const nowMs = performance.now();
      latenciesMs.push(nowMs - sentMs);
      sentMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: concurrency }, runProposer));
  const seconds = (performance.now() - startMs) / 1_000;
  const { user, system } = process.cpuUsage(leaderBefore);
  const followersSpentMs = followersCpuMs() - followersBefore;
  return { seconds, latenciesMs, leaderCpuMs: (user + system) / 1_000, followersCpuMs: followersSpentMs };
}

/** Throughput and CPU are medians over the slices. Latency percentiles are computed over all proposals. */
function toRow(kind: EmbeddedKind, concurrency: number, slices: readonly Slice[]): EmbeddedRow {
  const latenciesMs = slices.flatMap((each) => each.latenciesMs);
  const medianOverSlices = (measure: (each: Slice) => number): number => median(slices.map(measure));
  return {
    kind,
    concurrency,
    opsPerSecond: medianOverSlices((each) => each.latenciesMs.length / each.seconds),
    p50Ms: quantile(latenciesMs, 0.5),
    p99Ms: quantile(latenciesMs, 0.99),
    leaderCpuUs: medianOverSlices((each) => (each.leaderCpuMs * 1_000) / each.latenciesMs.length),
    followersCpuUs: medianOverSlices((each) => (each.followersCpuMs * 1_000) / each.latenciesMs.length),
  };
}

/** Measures etcd after each row, so that temporary load on the machine affects both stores. */
class EtcdBaseline {
  readonly #loadGenerator: LoadGenerator<'put'>;
  readonly #rates = new Map<number, number[]>(ETCD_CALLERS.map((callers) => [callers, []]));

  private constructor(loadGenerator: LoadGenerator<'put'>) {
    this.#loadGenerator = loadGenerator;
  }

  static async start(): Promise<EtcdBaseline> {
    const cluster = await Cluster.start({ name: 'etcd', members: 3 });
    const loadGenerator = await LoadGenerator.start<'put'>({
      cluster,
      createRequests: createKvRequests,
      keys: 10_000,
      valueBytes: VALUE.length,
    });
    await loadGenerator.preloadKeys('put');
    return new EtcdBaseline(loadGenerator);
  }

  async measure(durationMs: number): Promise<void> {
    for (const [callers, rates] of this.#rates) {
      const { latenciesMs, seconds } = await this.#loadGenerator.run('put', callers, durationMs);
      rates.push(latenciesMs.length / seconds);
    }
  }

  /** Returns the best median put rate among the concurrency levels. */
  bestPutsPerSecond(): number {
    return Math.max(...[...this.#rates.values()].map(median));
  }

  async stop(): Promise<void> {
    this.#loadGenerator.close();
    await this.#loadGenerator.cluster.stop();
  }
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatEmbeddedTable({ rows, etcdPutsPerSecond, load }: EmbeddedReport): string {
  const columns = ['minimal', 'store'];
  const header = [
    'concurrency',
    ...columns.map((kind) => `proposals/s: ${kind}`),
    ...columns.map((kind) => `ratio to etcd: ${kind}`),
    ...columns.map((kind) => `p99 ms: ${kind}`),
    ...columns.map((kind) => `leader’s CPU µs: ${kind}`),
  ];
  const lines = [...new Set(rows.map(({ concurrency }) => concurrency))].map((concurrency) => {
    const matchingRows = rows.filter((row) => row.concurrency === concurrency);
    return [
      formatInteger(concurrency),
      ...matchingRows.map(({ opsPerSecond }) => formatInteger(opsPerSecond)),
      ...matchingRows.map(({ opsPerSecond }) =>
        etcdPutsPerSecond === null ? '' : (opsPerSecond / etcdPutsPerSecond).toFixed(2),
      ),
      ...matchingRows.map(({ p99Ms }) => formatCompact(p99Ms)),
      ...matchingRows.map(({ leaderCpuUs }) => formatCompact(leaderCpuUs)),
    ];
  });
  const baselineNote =
    etcdPutsPerSecond === null ? 'etcd was not measured' : `etcd's best: ${formatInteger(etcdPutsPerSecond)} puts/s`;
  return `${markdownTable(header, lines)}\n\n${baselineNote}. Final load average: ${load.toFixed(1)}`;
}
