/** Measures the CPU and memory of an idle cluster, and whether it keeps its leader. */

import { spawn } from 'node:child_process';
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { formatQuotient, markdownTable } from '../markdown.ts';
import { Cluster, listContenders, type StoreName } from './cluster.ts';
import { track, untrack } from './tracked-resources.ts';

const MEMBERS = 3;
const MINUTES = 10;
const QUICK_MINUTES = 3.5;
/** Until then, V8 still compiles the path of the heartbeats. */
const WARM_FROM_MS = 180_000;
const SETTLE_MS = 3_000;
const SAMPLE_INTERVAL_MS = 30_000;

export interface IdleOptions {
  /** Duration of the run. Null means ten minutes, or three and a half with `--quick`. */
  readonly minutes: number | null;
  /** Number of busy-loop processes that compete for CPU. */
  readonly busy: number;
  /** Another built checkout, which takes the place of etcd. */
  readonly against: string | null;
}

export interface IdleReport {
  readonly store: StoreName;
  readonly idleMs: number;
  /** Load average at the end. */
  readonly load: number;
  /** CPU use of each member, as a fraction of one core. */
  readonly coreShares: readonly number[];
  /** CPU use of all members in the first half minute, as a fraction of one core. */
  readonly coldCoreShare: number;
  /** The same from the fourth minute on, or null if the run was shorter. */
  readonly warmCoreShare: number | null;
  /** Peak resident memory of each member. */
  readonly residentBytes: readonly number[];
  /** The number of term or leader changes, as seen by the member that saw the most. */
  readonly elections: number;
}

/** Measures an idle Polder cluster and, if etcd is installed, an idle etcd cluster, concurrently. */
export async function benchIdle(
  progress: (line: string) => void,
  quick: boolean,
  { minutes, busy, against }: IdleOptions,
): Promise<IdleReport[]> {
  const idleMs = (minutes ?? (quick ? QUICK_MINUTES : MINUTES)) * 60_000;
  const samplers: IdleSampler[] = [];
  for (const store of listContenders(against))
    samplers.push(new IdleSampler(await Cluster.start({ ...store, members: MEMBERS })));
  const stopBusyLoops = spawnBusyLoops(busy, idleMs + 10 * SETTLE_MS);
  await sleep(SETTLE_MS);
  for (const sampler of samplers) await sampler.start();
  const endMs = performance.now() + idleMs;
  for (let remainingMs = idleMs; remainingMs > 0; remainingMs = endMs - performance.now()) {
    progress(`idle for ${(remainingMs / 1_000).toFixed(0)} s more, load ${loadavg()[0]?.toFixed(1)}`);
    await sleep(Math.min(SAMPLE_INTERVAL_MS, remainingMs));
    for (const sampler of samplers) await sampler.sample();
  }
  const reports = samplers.map((sampler) => sampler.report());
  stopBusyLoops();
  for (const { cluster } of samplers) await cluster.stop();
  return reports;
}

/** Spawns busy-loop processes that exit after `maxMs` at the latest. */
function spawnBusyLoops(count: number, maxMs: number): () => void {
  const busyLoopScript = `for (const end = Date.now() + ${maxMs}; Date.now() < end; );`;
  const [command, args] = withParentDeathSignal(process.execPath, ['-e', busyLoopScript]);
  const children = Array.from({ length: count }, () => spawn(command, args, { stdio: 'ignore' }));
  const kill = (): void => {
    for (const child of children) child.kill('SIGKILL');
    untrack(handle);
  };
  const handle = { stop: async () => kill(), kill };
  track(handle);
  return kill;
}

interface CpuReading {
  readonly atMs: number;
  readonly cpuMs: number;
}

class IdleSampler {
  readonly cluster: Cluster;
  #startMs = 0;
  #initialCpuMs: readonly number[] = [];
  #initialElectionCounts: readonly number[] = [];
  #elections = 0;
  /** The total CPU time of the members, at the start and at each sample. */
  readonly #readings: CpuReading[] = [];
  #peakResidentBytes: readonly number[];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.#peakResidentBytes = cluster.members.map(() => 0);
  }

  async start(): Promise<void> {
    this.#initialElectionCounts = await readElectionCounts(this.cluster);
    this.#startMs = performance.now();
    this.#initialCpuMs = this.cluster.cpuMsByMember();
    this.#readings.push({ atMs: 0, cpuMs: this.cluster.cpuMs() });
  }

  async sample(): Promise<void> {
    this.#readings.push({ atMs: performance.now() - this.#startMs, cpuMs: this.cluster.cpuMs() });
    const bytes = this.cluster.residentBytes();
    this.#peakResidentBytes = this.#peakResidentBytes.map((highest, i) => Math.max(highest, bytes[i] ?? 0));
    const counts = await readElectionCounts(this.cluster);
    this.#elections = Math.max(...counts.map((count, i) => count - (this.#initialElectionCounts[i] ?? 0)));
  }

  report(): IdleReport {
    const idleMs = performance.now() - this.#startMs;
    const coreShares = this.cluster.cpuMsByMember().map((cpuMs, i) => (cpuMs - (this.#initialCpuMs[i] ?? 0)) / idleMs);
    const { name: store } = this.cluster;
    const load = loadavg()[0] ?? 0;
    const coldCoreShare = computeCoreShare(this.#readings.slice(0, 2)) ?? 0;
    const warmCoreShare = computeCoreShare(this.#readings.filter(({ atMs }) => atMs >= WARM_FROM_MS));
    const residentBytes = this.#peakResidentBytes;
    return { store, idleMs, load, coreShares, coldCoreShare, warmCoreShare, residentBytes, elections: this.#elections };
  }
}

function computeCoreShare([first, ...rest]: readonly CpuReading[]): number | null {
  const last = rest.at(-1);
  return first === undefined || last === undefined ? null : (last.cpuMs - first.cpuMs) / (last.atMs - first.atMs);
}

/**
 * Returns an election counter for each member. The term is preferred, because it also counts failed elections. If a
 * member has no term metric, the number of leader changes is used.
 */
function readElectionCounts(cluster: Cluster): Promise<number[]> {
  return Promise.all(
    cluster.members.map(async ({ name, host, clientPort }) => {
      const text = await (await fetch(`http://${host}:${clientPort}/metrics`)).text();
      const [changes, term] = ['etcd_server_leader_changes_seen_total', 'polder_raft_term'].map((metric) =>
        new RegExp(`^${metric} (\\d+)$`, 'm').exec(text),
      );
      const count = term?.[1] ?? changes?.[1];
      if (count === undefined) throw new Error(`${cluster.name}'s ${name} exports no election metric`);
      return Number(count);
    }),
  );
}

/** Whether Polder held an election even though nothing failed. If so, the benchmark has missed its target. */
export function hadSpuriousElection(reports: readonly IdleReport[]): boolean {
  return reports.some(({ store, elections }) => store === 'polder' && elections > 0);
}

export function formatIdleTable(reports: readonly IdleReport[]): string {
  const toPercent = (share: number | null): number | undefined =>
    share === null ? undefined : (100 * share) / MEMBERS;
  const metrics: Record<string, (report: IdleReport) => number | undefined> = {
    '% of a core, cold': ({ coldCoreShare }) => toPercent(coldCoreShare),
    '% of a core, warm': ({ warmCoreShare }) => toPercent(warmCoreShare),
    'resident MB': ({ residentBytes }) => Math.max(...residentBytes) / 1e6,
  };
  const rows = Object.entries(metrics).map(([title, metric]) => {
    const values = reports.map(metric);
    return [title, ...values.map((value) => value?.toFixed(2) ?? ''), formatQuotient(values[0], values[1])];
  });
  const electionsRow = ['elections', ...reports.map(({ elections }) => String(elections)), ''];
  return markdownTable(['an idle member', ...reports.map(({ store }) => store), 'ratio'], [...rows, electionsRow]);
}
