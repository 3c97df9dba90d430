/** Measures how the throughput and CPU cost of puts scale with the number of members and the value size. */
import { statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { formatInteger, formatQuotient, markdownTable } from '../markdown.ts';
import { selectNames } from '../options.ts';
import { Cluster, listContenders, type StoreName } from './cluster.ts';
import { type LoadSummary, measureAlternating, summarize, warmUpByCount } from './kv.ts';
import { LoadGenerator, type Slice } from './load.ts';
import { createKvRequests, type Operation } from './requests.ts';

const CALLERS = 64;
const BASE_CONFIG = { members: 3, valueBytes: 256 } as const;
const KEYS = 1_000;
const FULL_PLAN = { rounds: 5, sliceMs: 1_000, warmUpRounds: 3, warmUpPuts: 150_000 } as const;
const QUICK_PLAN = { rounds: 1, sliceMs: 500, warmUpRounds: 1, warmUpPuts: 5_000 } as const;
/** Time budget for the whole run. Data points that have not started by then are skipped. */
const BUDGET_MS = 15 * 60_000;
/** A data point is skipped if it would leave less free disk space than this. */
const MIN_FREE_BYTES = 2e9;
/**
 * Estimated disk bytes per byte of data. It covers the log, snapshot, database and free pages of both Polder and etcd,
 * with a margin.
 */
const DISK_AMPLIFICATION = 12;

const AXES = [
  { name: 'members', title: 'members', values: [1, 5, 7] },
  { name: 'valueBytes', title: 'bytes per value', values: [4_096, 16_384, 65_536] },
] as const;

type Plan = Readonly<Record<keyof typeof FULL_PLAN, number>>;
type Axis = (typeof AXES)[number]['name'];
type PointConfig = Readonly<Record<Axis, number>>;

interface StorePoint {
  readonly store: StoreName;
  readonly put: LoadSummary;
  /** The first small puts after the start. */
  readonly coldPut: LoadSummary;
}

export interface Point {
  readonly axis: Axis;
  readonly value: number;
  readonly measured: readonly StorePoint[];
  /** Why the point was skipped, or null. */
  readonly missing: string | null;
}

export interface GrowthReport {
  readonly points: readonly Point[];
}

export interface GrowthOptions {
  /** The axes to measure; all if empty. */
  readonly axes: readonly string[];
  /** Another checkout, to compare with instead of etcd. */
  readonly against: string | null;
}

export async function benchGrowth(
  progress: (line: string) => void,
  quick: boolean,
  { axes, against }: GrowthOptions,
): Promise<GrowthReport> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const selectedAxes = selectNames(
    AXES.map(({ name }) => name),
    axes,
    '--axis',
  );
  const plannedPoints = AXES.filter(({ name }) => selectedAxes.includes(name)).flatMap(({ name: axis, values }) =>
    values.map((value) => ({ axis, value })),
  );
  const startMs = performance.now();
  const points: Point[] = [];
  for (const [i, { axis, value }] of plannedPoints.entries()) {
    const elapsedMs = performance.now() - startMs;
    progress(
      `${i + 1} of ${plannedPoints.length}, after ${(elapsedMs / 1_000).toFixed(0)} s: measuring puts, ${axis}: ${value}`,
    );
    points.push({ ...(await measurePoint({ ...BASE_CONFIG, [axis]: value }, plan, elapsedMs, against)), axis, value });
  }
  return { points };
}

/** Measures one data point. If that fails, the point is marked as skipped and the run continues. */
async function measurePoint(
  config: PointConfig,
  plan: Plan,
  elapsedMs: number,
  against: string | null,
): Promise<Pick<Point, 'measured' | 'missing'>> {
  if (elapsedMs > BUDGET_MS) return { measured: [], missing: 'the time budget was exhausted' };
  const { bavail, bsize } = statfsSync(tmpdir());
  const requiredBytes = MIN_FREE_BYTES + KEYS * config.valueBytes * config.members * DISK_AMPLIFICATION;
  if (bavail * bsize < requiredBytes)
    return { measured: [], missing: `free disk space is below ${(requiredBytes / 1e9).toFixed(0)} GB` };
  const clusters: Cluster[] = [];
  try {
    for (const contender of listContenders(against))
      clusters.push(await Cluster.start({ ...contender, members: config.members }));
    const coldSlices = await runPuts(clusters, BASE_CONFIG.valueBytes, { ...plan, warmUpRounds: 0 });
    for (const cluster of clusters) if (cluster.name === 'polder') await warmUp(cluster, plan.warmUpPuts);
    const slices = await runPuts(clusters, config.valueBytes, plan);
    return {
      measured: clusters.map(({ name }, i) => ({
        store: name,
        put: summarize(slices[i] ?? []),
        coldPut: summarize(coldSlices[i] ?? []),
      })),
      missing: null,
    };
  } catch (error) {
    return { measured: [], missing: error instanceof Error ? error.message : String(error) };
  } finally {
    for (const cluster of clusters) await cluster.stop();
  }
}

/**
 * Each member compiles the same code on the shared cores, so a fixed time would leave a larger cluster colder. The puts
 * are small, because large ones are too slow to make the code hot.
 */
async function warmUp(cluster: Cluster, puts: number): Promise<void> {
  const { valueBytes } = BASE_CONFIG;
  const load = await LoadGenerator.start({ cluster, createRequests: createKvRequests, keys: KEYS, valueBytes });
  try {
    await warmUpByCount((durationMs) => load.run('put', CALLERS, durationMs), puts, Infinity);
  } finally {
    load.close();
  }
}

/** The clusters take turns in the warm-up too, so that neither begins its measurement after a long idle time. */
async function runPuts(clusters: readonly Cluster[], valueBytes: number, plan: Plan): Promise<Slice[][]> {
  const loads: LoadGenerator<Operation>[] = [];
  try {
    for (const cluster of clusters)
      loads.push(await LoadGenerator.start({ cluster, createRequests: createKvRequests, keys: KEYS, valueBytes }));
    for (const load of loads) await load.preloadKeys('put');
    const sliceRunners = loads.map((load) => (durationMs: number) => load.run('put', CALLERS, durationMs));
    await measureAlternating(sliceRunners, { rounds: plan.warmUpRounds, sliceMs: 1_000 });
    return await measureAlternating(sliceRunners, plan);
  } finally {
    for (const load of loads) load.close();
  }
}

/** Formats the Markdown table for docs/reference/benchmarks.md, with ratios to the peer. */
export function formatGrowthTable({ points }: GrowthReport): string {
  const metrics = { throughput: 'opsPerSecond', 'p99 latency': 'p99Ms', CPU: 'serverCpuUs' } as const;
  const formatTitle = ({ axis, value }: Point): string =>
    `${AXES.find(({ name }) => name === axis)?.title}: ${formatInteger(value)}`;
  const formatRow = (point: Point, phase: 'put' | 'coldPut'): string[] => {
    const [polder, peer] = point.measured.map((each) => each[phase]);
    return [
      `${formatTitle(point)}${phase === 'coldPut' ? ', cold' : ''}`,
      ...Object.values(metrics).map((metric) => formatQuotient(polder?.[metric], peer?.[metric])),
    ];
  };
  const rows = [
    ...points.map((point) => formatRow(point, 'put')),
    ...points.filter(({ axis }) => axis === 'members').map((point) => formatRow(point, 'coldPut')),
  ];
  const notes = points.flatMap((point) =>
    point.missing === null ? [] : `Skipped ${formatTitle(point)}: ${point.missing}`,
  );
  const peerName = points.some(({ measured }) => measured[1]?.store === 'polder') ? 'other' : 'etcd';
  return [markdownTable([`Polder / ${peerName}`, ...Object.keys(metrics)], rows), ...notes].join('\n\n');
}
