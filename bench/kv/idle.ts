/** Measures the CPU and memory of an idle cluster, and whether it keeps its leader. */

import { spawn } from 'node:child_process';
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { markdownTable } from '../markdown.ts';
import { Cluster, installedStores, type StoreName } from './cluster.ts';
import { track, untrack } from './tracked-resources.ts';

const MEMBERS = 3;
const MINUTES = 10;
const QUICK_MINUTES = 1 / 3;
const SETTLE_MS = 3_000;
const SAMPLE_INTERVAL_MS = 30_000;

export interface IdleOptions {
  /** Duration of the run. Null means ten minutes, or twenty seconds with `--quick`. */
  readonly minutes: number | null;
  /** Number of busy-loop processes that compete for CPU. */
  readonly busy: number;
}

export interface IdleReport {
  readonly store: StoreName;
  readonly idleMs: number;
  /** Load average at the end. */
  readonly load: number;
  /** CPU use of each member, as a fraction of one core. */
  readonly coreShares: readonly number[];
  /** Peak resident memory of each member. */
  readonly residentBytes: readonly number[];
  /** The number of term or leader changes, as seen by the member that saw the most. */
  readonly elections: number;
}

/** Measures an idle Polder cluster and, if etcd is installed, an idle etcd cluster, concurrently. */
export async function benchIdle(
  progress: (line: string) => void,
  quick: boolean,
  { minutes, busy }: IdleOptions,
): Promise<IdleReport[]> {
  const idleMs = (minutes ?? (quick ? QUICK_MINUTES : MINUTES)) * 60_000;
  const samplers: IdleSampler[] = [];
  for (const name of installedStores()) samplers.push(new IdleSampler(await Cluster.start({ name, members: MEMBERS })));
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

class IdleSampler {
  readonly cluster: Cluster;
  #startMs = 0;
  #initialCpuMs: readonly number[] = [];
  #initialElectionCounts: readonly number[] = [];
  #elections = 0;
  #peakResidentBytes: readonly number[];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.#peakResidentBytes = cluster.members.map(() => 0);
  }

  async start(): Promise<void> {
    this.#initialElectionCounts = await readElectionCounts(this.cluster);
    this.#startMs = performance.now();
    this.#initialCpuMs = this.cluster.cpuMsByMember();
  }

  async sample(): Promise<void> {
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
    return { store, idleMs, load, coreShares, residentBytes: this.#peakResidentBytes, elections: this.#elections };
  }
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

export function formatIdle(reports: readonly IdleReport[]): string {
  const lines = ['store   idle s    load  % of a core, each member  resident MB, each member  elections'];
  for (const { store, idleMs, load, coreShares, residentBytes, elections } of reports) {
    lines.push(
      [
        store.padEnd(6),
        (idleMs / 1_000).toFixed(0).padStart(6),
        load.toFixed(1).padStart(6),
        coreShares
          .map((share) => (share * 100).toFixed(2))
          .join('  ')
          .padStart(24),
        residentBytes
          .map((bytes) => (bytes / 1e6).toFixed(0))
          .join('  ')
          .padStart(24),
        String(elections).padStart(9),
      ].join('  '),
    );
  }
  if (hadSpuriousElection(reports)) lines.push('MISSED: Polder held an election while nothing failed.');
  return lines.join('\n');
}

/** Formats the Markdown table for docs/BENCHMARKS.md. */
export function formatIdleTable(reports: readonly IdleReport[]): string {
  const formatRange = (values: readonly number[], digits: number): string =>
    [Math.min(...values), Math.max(...values)].map((value) => value.toFixed(digits)).join('–');
  const rows = reports.map(({ store, coreShares, residentBytes, elections }) => {
    const percent = coreShares.map((share) => share * 100);
    const megabytes = residentBytes.map((bytes) => bytes / 1e6);
    return [
      store === 'polder' ? 'Polder' : store,
      formatRange(percent, 1),
      formatRange(megabytes, 0),
      String(elections),
    ];
  });
  return markdownTable(['', '% of a core', 'resident MB', 'elections'], rows);
}
