/** Compares this checkout with another checkout (which must already be built), in alternating rounds. */
import { loadavg } from 'node:os';
import { startPolderQueue, stopComparedQueues } from '../client/compared-queues.ts';
import { benchWorkers, selectWorkerSetups } from '../client/workers.ts';
import { formatCompact, formatInteger, markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { measurePutsWithWatches, preparePutsWithWatches } from '../size/size.ts';
import { type Cost, StoreUnderTest } from '../size/subject.ts';
import { Cluster } from './cluster.ts';
import { type LoadSummary, measureWarm, median, summarize, warmUpByCount } from './kv.ts';
import { LoadGenerator, type Slice } from './load.ts';
import { createKvRequests, type Operation } from './requests.ts';

/** The values of `--row`. `waits` measures latencies, `queue` the time per job, and the others measure throughput by value size. */
const ROWS = ['small', '4k', '16k', '64k', 'waits', 'queue'] as const;
const LARGE_VALUE_BYTES = { '4k': 4_096, '16k': 16_384, '64k': 65_536 } as const;
const CALLERS = [1, 16, 64, 256];
const LARGE_VALUE_CALLERS = 64;
const LARGE_VALUE_ROUNDS = 3;
/**
 * Two clusters running the same code differ by up to 20%, because V8 optimizes each process differently. So the
 * measurement is repeated on `clusterCount` fresh clusters.
 */
const FULL_PLAN = { clusterCount: 3, rounds: 6, sliceMs: 700 } as const;
const QUICK_PLAN = { clusterCount: 1, rounds: 3, sliceMs: 700 } as const;
/** The checkouts also take turns during warm-up, because V8 shrinks the heap of a process that stays idle for long. */
const WARM_UP = { rounds: 4, sliceMs: 1_000 } as const;
const WATCHES = 1_000;
/** A large quota, because the history of large values is not compacted during a run. */
const QUOTA_FLAGS = ['--quota-bytes', String(16 * 1024 ** 3)];

type Plan = typeof FULL_PLAN | typeof QUICK_PLAN;
/** One value per checkout: this checkout first, then the other. */
type Pair<Value> = readonly [Value, Value];

export interface CheckoutComparison {
  /** The results of the throughput measurements. */
  readonly loads: readonly { readonly title: string; readonly pair: Pair<LoadSummary> }[];
  /** The results of the latency measurements: medians over all rounds. */
  readonly times: readonly { readonly title: string; readonly ms: Pair<number> }[];
  /** The system's load average at the end of the run. */
  readonly load: number;
}

export async function benchAgainstCheckout(
  progress: (line: string) => void,
  quick: boolean,
  options: BenchOptions,
): Promise<CheckoutComparison> {
  const { against, rows } = options;
  if (against === null) throw new Error('Specify the other checkout with --against CHECKOUT.');
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const checkouts = [undefined, against] as const;
  const [loads, times]: [CheckoutComparison['loads'][number][], CheckoutComparison['times'][number][]] = [[], []];
  for (const row of selectNames(ROWS, rows, '--row')) {
    progress(`measuring ${row}`);
    if (row === 'waits') times.push(...(await measureLatencies(checkouts, plan)));
    else if (row === 'queue') times.push(...(await measureQueues(against, progress, options)));
    else loads.push(...(await measureOnFreshClusters(checkouts, row, plan)));
  }
  return { loads, times, load: loadavg()[0] ?? 0 };
}

type Checkouts = Pair<string | undefined>;
/** Measurements by row title. A slice is the measurement of one checkout in one round. */
type Slices = ReadonlyMap<string, Pair<Slice[]>>;

async function measureOnFreshClusters(
  checkouts: Checkouts,
  row: 'small' | keyof typeof LARGE_VALUE_BYTES,
  plan: Plan,
): Promise<CheckoutComparison['loads']> {
  const runs: Slices[] = [];
  while (runs.length < plan.clusterCount) {
    runs.push(
      await (row === 'small'
        ? measureSmallValues(checkouts, plan)
        : measureLargeValues(checkouts, LARGE_VALUE_BYTES[row], plan)),
    );
  }
  const summarizeSide = (title: string, side: 0 | 1): LoadSummary =>
    summarize(runs.flatMap((each) => each.get(title)?.[side] ?? []));
  return [...(runs[0]?.keys() ?? [])].map((title) => ({
    title,
    pair: [summarizeSide(title, 0), summarizeSide(title, 1)],
  }));
}

function measureSmallValues(checkouts: Checkouts, plan: Plan): Promise<Slices> {
  return withLoadGenerators(checkouts, { keys: 10_000, valueBytes: 256 }, async (generators) => {
    const rows = new Map<string, Pair<Slice[]>>();
    for (const operation of ['put', 'read', 'serializable'] as const) {
      await measure(generators, operation, LARGE_VALUE_CALLERS, WARM_UP);
      for (const callers of CALLERS) {
        rows.set(`${operation}, 256 B, ${callers} in flight`, await measure(generators, operation, callers, plan));
      }
    }
    return rows;
  });
}

function measureLargeValues(checkouts: Checkouts, valueBytes: number, plan: Plan): Promise<Slices> {
  return withLoadGenerators(checkouts, { keys: 1_000, valueBytes }, async (generators) => {
    for (const generator of generators) {
      // Warm up with small values, because too few large puts complete per second to trigger V8's optimizer.
      const smallValueLoad = await LoadGenerator.start({
        cluster: generator.cluster,
        createRequests: createKvRequests,
        keys: 1_000,
        valueBytes: 256,
      });
      await warmUpByCount((ms) => smallValueLoad.run('put', LARGE_VALUE_CALLERS, ms));
      smallValueLoad.close();
    }
    await measure(generators, 'put', LARGE_VALUE_CALLERS, WARM_UP);
    const pair = await measure(generators, 'put', LARGE_VALUE_CALLERS, {
      rounds: LARGE_VALUE_ROUNDS,
      sliceMs: 3 * plan.sliceMs,
    });
    return new Map([[`put, ${valueBytes / 1_024} KiB, ${LARGE_VALUE_CALLERS} in flight`, pair]]);
  });
}

async function withLoadGenerators<Result>(
  checkouts: Checkouts,
  dataset: { readonly keys: number; readonly valueBytes: number },
  use: (generators: readonly LoadGenerator<Operation>[]) => Promise<Result>,
): Promise<Result> {
  const generators: LoadGenerator<Operation>[] = [];
  for (const checkout of checkouts) {
    const cluster = await Cluster.start({ name: 'polder', members: 3, checkout, getExtraFlags: () => QUOTA_FLAGS });
    const generator = await LoadGenerator.start({ cluster, createRequests: createKvRequests, ...dataset });
    await generator.preloadKeys('put');
    generators.push(generator);
  }
  const result = await use(generators);
  for (const generator of generators) {
    generator.close();
    await generator.cluster.stop();
  }
  return result;
}

async function measure(
  generators: readonly LoadGenerator<Operation>[],
  operation: Operation,
  callers: number,
  plan: { readonly rounds: number; readonly sliceMs: number },
): Promise<Pair<Slice[]>> {
  const sliceRunners = generators.map((generator) => (ms: number) => generator.run(operation, callers, ms));
  const [current = [], other = []] = await measureWarm(sliceRunners, callers, plan);
  return [current, other];
}

/**
 * Measures put latency on a one-member cluster in two situations: under load from other puts and watches, and after a
 * restart.
 */
async function measureLatencies(checkouts: Checkouts, { rounds }: Plan): Promise<CheckoutComparison['times']> {
  const subjects: StoreUnderTest[] = [];
  for (const checkout of checkouts) subjects.push(await StoreUnderTest.start('polder', checkout));
  for (const subject of subjects) await preparePutsWithWatches(subject, WATCHES);
  const measureMedianMs = async (
    count: number,
    run: (subject: StoreUnderTest) => Promise<Cost>,
  ): Promise<Pair<number>> => {
    const ms: Pair<number[]> = [[], []];
    for (let round = 0; round < count; round++) {
      for (const [i, subject] of subjects.entries()) ms[i]?.push((await run(subject)).putMs);
    }
    return [median(ms[0]), median(ms[1])];
  };
  const times = [
    {
      title: 'max put latency during 2,000 puts with 1,000 watches',
      ms: await measureMedianMs(3 * rounds, measurePutsWithWatches),
    },
    { title: 'restart of a single member', ms: await measureMedianMs(rounds, (subject) => subject.restart()) },
  ];
  for (const subject of subjects) await subject.stop();
  return times;
}

async function measureQueues(
  against: string,
  progress: (line: string) => void,
  options: BenchOptions,
): Promise<CheckoutComparison['times']> {
  const queues = [await startPolderQueue(), await startPolderQueue(against)];
  const rows = await benchWorkers(queues, selectWorkerSetups(options), progress, options.quick);
  await stopComparedQueues(queues);
  return rows.flatMap(({ workers, concurrency, groups, jobMs, measured: [current, other] }) => {
    if (current === undefined || other === undefined) return [];
    const title = `1,000 jobs of ${jobMs} ms, ${workers} × ${concurrency}, ${groups} keys`;
    return [
      { title, ms: [1e6 / current.donePerSecond, 1e6 / other.donePerSecond] },
      { title: `${title}: members' CPU`, ms: [current.serverCpuUs, other.serverCpuUs] },
    ];
  });
}

export function formatCheckoutComparison({ loads, times, load }: CheckoutComparison): string {
  const formatRatio = ([current, other]: Pair<LoadSummary>, figure: keyof LoadSummary): string =>
    (current[figure] / other[figure]).toFixed(2);
  const loadRows = loads.map(({ title, pair }) => [
    title,
    ...pair.map(({ opsPerSecond }) => formatInteger(opsPerSecond)),
    ...(['opsPerSecond', 'p99Ms', 'serverCpuUs'] as const).map((figure) => formatRatio(pair, figure)),
  ]);
  const timeRows = times.map(({ title, ms }) => [title, ...ms.map(formatCompact), (ms[0] / ms[1]).toFixed(2)]);
  return [
    ...(loads.length > 0 ? [markdownTable(['', 'this/s', 'other/s', 'throughput', 'p99', 'CPU'], loadRows)] : []),
    ...(times.length > 0 ? [markdownTable(['', 'this ms', 'other ms', 'ratio'], timeRows)] : []),
    `Final load average: ${load.toFixed(1)}`,
  ].join('\n\n');
}
