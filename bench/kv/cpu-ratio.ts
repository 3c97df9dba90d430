/**
 * Compares the CPU time of three-member Polder and etcd clusters for the same work: putting large values, and creating
 * objects through `kube-apiserver`. The two stores alternate, so that background load affects both equally.
 */
import { loadavg } from 'node:os';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { formatInteger, markdownTable } from '../markdown.ts';
import { type BenchOptions, selectNames } from '../options.ts';
import { Cluster } from './cluster.ts';
import { hasKubeApiServer, KubeApiServer } from './kube-apiserver.ts';
import { LoadGenerator } from './load.ts';
import { createKvRequests } from './requests.ts';

const ROWS = ['16k', '64k', 'kubernetes'] as const;
const VALUE_BYTES = { '16k': 16_384, '64k': 65_536 } as const;
const CALLERS = 64;
const SLICE_MS = 500;
/** Bytes written per round, chosen so that the total stays below the default quota of both stores. */
const ROUND_BYTES = 64 * 1024 * 1024;
const OBJECTS = 4_400;
const OBJECT_ROUNDS = 4;

interface Workload {
  /** Resolves with the number of operations. */
  runRound(): Promise<number>;
  stop(): Promise<void>;
}

interface Plan {
  readonly title: string;
  /** Whether the same number of rounds is also measured before the warm-up. */
  readonly hasColdRow: boolean;
  readonly warmUpRounds: number;
  readonly rounds: number;
  start(cluster: Cluster): Promise<Workload>;
}

interface Row {
  readonly title: string;
  readonly polderUs: number;
  readonly etcdUs: number;
}

export interface CpuRatioReport {
  /** The version of etcd. */
  readonly etcd: string;
  /** User and system time of all members per operation. */
  readonly rows: readonly Row[];
  /** The machine's load average at the end of the run. */
  readonly load: number;
}

export async function benchCpuRatio(
  progress: (line: string) => void,
  quick: boolean,
  { rows, against }: BenchOptions,
): Promise<CpuRatioReport> {
  const etcd = etcdVersion();
  if (etcd === null) throw new Error('etcd is not on PATH. Install it (Debian: etcd-server).');
  const resultRows: Row[] = [];
  for (const row of selectNames(ROWS, rows, '--row')) {
    if (row === 'kubernetes' && !hasKubeApiServer()) {
      progress('skipping kubernetes: kube-apiserver is not on PATH (conda-forge: kubernetes-server)');
      continue;
    }
    progress(`measuring ${row}`);
    resultRows.push(
      ...(await compare(row === 'kubernetes' ? KUBERNETES_PLAN : createPutPlan(VALUE_BYTES[row], quick), against)),
    );
  }
  return { etcd, rows: resultRows, load: loadavg()[0] ?? 0 };
}

const KUBERNETES_PLAN: Plan = {
  title: `create ${formatInteger(OBJECTS)} objects through kube-apiserver`,
  hasColdRow: true,
  warmUpRounds: 2 * OBJECT_ROUNDS,
  rounds: OBJECT_ROUNDS,
  start: async (cluster) => {
    const server = await KubeApiServer.start(cluster);
    const count = OBJECTS / OBJECT_ROUNDS;
    return { runRound: () => server.createObjects(count).then(() => count), stop: () => server.stop() };
  },
};

function createPutPlan(valueBytes: number, quick: boolean): Plan {
  const start = async (cluster: Cluster): Promise<Workload> => {
    const loadGenerator = await LoadGenerator.start({
      cluster,
      createRequests: createKvRequests,
      keys: 1_000,
      valueBytes,
    });
    const runRound = async (): Promise<number> => {
      let puts = 0;
      while (puts * valueBytes < ROUND_BYTES)
        puts += (await loadGenerator.run('put', CALLERS, SLICE_MS)).latenciesMs.length;
      return puts;
    };
    return { runRound, stop: async () => loadGenerator.close() };
  };
  const title = `put, ${valueBytes / 1_024} KiB, ${CALLERS} in flight`;
  return { title, hasColdRow: false, warmUpRounds: quick ? 2 : 4, rounds: quick ? 3 : 6, start };
}

/**
 * Runs the plan on both stores in alternating rounds. Each cluster's CPU time is measured over the whole run, not just
 * its own rounds, because both stores defer work such as checkpoints.
 */
async function compare(plan: Plan, checkout: string | null): Promise<Row[]> {
  const sides: { cluster: Cluster; workload: Workload }[] = [];
  for (const name of ['polder', 'etcd'] as const) {
    const cluster = await Cluster.start({ name, members: 3, checkout: checkout ?? undefined });
    sides.push({ cluster, workload: await plan.start(cluster) });
  }
  const measure = async (title: string, rounds: number): Promise<Row> => {
    const totals = sides.map((side) => ({ ...side, startCpuMs: side.cluster.cpuMs(), operations: 0 }));
    for (let round = 0; round < rounds; round++) {
      for (const total of totals) total.operations += await total.workload.runRound();
    }
    const [polderUs = 0, etcdUs = 0] = totals.map(
      ({ cluster, startCpuMs, operations }) => (1_000 * (cluster.cpuMs() - startCpuMs)) / operations,
    );
    return { title, polderUs, etcdUs };
  };
  const cold = plan.hasColdRow ? [await measure(`${plan.title}, cold`, plan.rounds)] : [];
  await measure('warm-up', plan.warmUpRounds);
  const warm = await measure(plan.title, plan.rounds);
  for (const { cluster, workload } of sides) {
    await workload.stop();
    await cluster.stop();
  }
  return [warm, ...cold];
}

export function formatCpuRatioTable({ etcd, rows, load }: CpuRatioReport): string {
  const cells = rows.map(({ title, polderUs, etcdUs }) => [
    title,
    formatInteger(polderUs),
    formatInteger(etcdUs),
    (polderUs / etcdUs).toFixed(2),
  ]);
  const table = markdownTable(['processor time per operation', 'Polder µs', `etcd ${etcd} µs`, 'ratio'], cells);
  return `${table}\n\nFinal load average: ${load.toFixed(1)}`;
}
