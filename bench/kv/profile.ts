/** Profiles Polder's processes. Each workload (`--row`) produces a merged flame graph and a table of self times. */

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import { measureSlice } from '../embedded.ts';
import { startEmbeddedCluster } from '../embedded-cluster.ts';
import { selectNames } from '../options.ts';
import { createPolderRequests, type RegisterOperation } from '../registers/requests.ts';
import { Cluster } from './cluster.ts';
import { drawFlameGraphWithin, type Frame, readProfiles, selfTimes } from './flame-graph.ts';
import { LoadGenerator } from './load.ts';
import { startCpuProfiler } from './recording.ts';
import type { Operation } from './requests.ts';
import { measurePolderStart } from './up.ts';

const WORKLOADS = [
  'puts-256',
  'puts-64',
  'reads-64',
  'serializable-64',
  'eventual-writes-64',
  'embedded',
  'idle',
  'up',
] as const;
const MEMBERS = 3;
const FULL_PLAN = { warmUpMs: 5_000, measureMs: 8_000, idleMs: 60_000 } as const;
const QUICK_PLAN = { warmUpMs: 1_000, measureMs: 1_000, idleMs: 5_000 } as const;
const EMBEDDED_CALLERS = 256;
const SIGNAL_TIMEOUT_MS = 20_000;
const SETTLE_MS = 2_000;
const TOP_FUNCTIONS = 25;
const DEFAULT_OUTPUT_DIRECTORY = 'bench-profiles';
/** Keeps the files small enough for a browser to open quickly. */
const FILE_BYTES_MAX = 200_000;

type Workload = (typeof WORKLOADS)[number];
type Plan = typeof FULL_PLAN | typeof QUICK_PLAN;

interface ProfileReport {
  /** The workload that was profiled. */
  readonly row: Workload;
  readonly file: string;
  readonly functions: readonly { readonly name: string; readonly share: number }[];
}

export interface ProfileOptions {
  /** The names of the workloads to profile, from `--row`. */
  readonly rows: readonly string[];
  /** The output directory, or null for `bench-profiles/`. */
  readonly out: string | null;
}

export async function benchProfiles(
  logProgress: (line: string) => void,
  quick: boolean,
  { rows, out }: ProfileOptions,
): Promise<ProfileReport[]> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const reports: ProfileReport[] = [];
  for (const workload of selectNames(WORKLOADS, rows, '--row')) {
    logProgress(`profiling ${workload}`);
    reports.push(await profile(workload, plan, out ?? DEFAULT_OUTPUT_DIRECTORY));
  }
  return reports;
}

async function profile(workload: Workload, plan: Plan, outputDirectory: string): Promise<ProfileReport> {
  const directory = temporaryDirectory();
  const title = await recordProfiles(workload, plan, directory);
  return writeFlameGraph(workload, outputDirectory, `${title}: CPU without idle time`, readProfiles(directory));
}

/** Writes profiles into `directory`, and returns their title. */
function recordProfiles(workload: Workload, plan: Plan, directory: string): Promise<string> {
  switch (workload) {
    case 'puts-256':
      return profileLoad('put', 256, plan, directory);
    case 'puts-64':
      return profileLoad('put', 64, plan, directory);
    case 'reads-64':
      return profileLoad('read', 64, plan, directory);
    case 'serializable-64':
      return profileLoad('serializable', 64, plan, directory);
    case 'eventual-writes-64':
      return profileLoad('eventual write', 64, plan, directory);
    case 'embedded':
      return profileEmbedded(plan, directory);
    case 'idle':
      return profileIdle(plan, directory);
    case 'up':
      return profilePolderUp(directory);
  }
}

async function profileLoad(
  operation: Operation | RegisterOperation,
  callers: number,
  plan: Plan,
  directory: string,
): Promise<string> {
  const cluster = await startProfiledCluster(directory);
  const load = await LoadGenerator.start({
    cluster,
    createRequests: createPolderRequests,
    keys: 10_000,
    valueBytes: 256,
  });
  await load.preloadKeys('put');
  await load.run(operation, callers, plan.warmUpMs);
  await recordMembers(cluster, directory, () => load.run(operation, callers, plan.measureMs));
  load.close();
  await cluster.stop();
  return `${MEMBERS} members, ${operation}, ${callers} callers`;
}

async function profileIdle({ warmUpMs, idleMs }: Plan, directory: string): Promise<string> {
  const cluster = await startProfiledCluster(directory);
  await sleep(warmUpMs);
  await recordMembers(cluster, directory, () => sleep(idleMs));
  await cluster.stop();
  return `${MEMBERS} members, idle for ${idleMs / 1_000} s`;
}

/** Starts members that only begin profiling on a signal, so that start-up is not profiled. */
function startProfiledCluster(directory: string): Promise<Cluster> {
  const recorder = new URL('record-on-signal.ts', import.meta.url);
  recorder.searchParams.set('directory', directory);
  return Cluster.start({ name: 'polder', members: MEMBERS, nodeFlags: ['--import', recorder.href] });
}

async function recordMembers(cluster: Cluster, directory: string, work: () => Promise<unknown>): Promise<void> {
  cluster.signalAll('SIGUSR2');
  await waitForFiles(directory, '.begun');
  // Starting the profiler pauses a member. Wait for the member to catch up, and for any resulting election to finish.
  await sleep(SETTLE_MS);
  await work();
  cluster.signalAll('SIGUSR2');
  await waitForFiles(directory, '.cpuprofile');
}

async function waitForFiles(directory: string, suffix: string): Promise<void> {
  const endMs = performance.now() + SIGNAL_TIMEOUT_MS;
  while (readdirSync(directory).filter((name) => name.endsWith(suffix)).length < MEMBERS) {
    if (performance.now() > endMs) throw new Error(`not all of the ${MEMBERS} members recorded a profile`);
    await sleep(50);
  }
}

/** Profiles this process, which runs both an embedded leader and its callers. */
async function profileEmbedded({ warmUpMs, measureMs }: Plan, directory: string): Promise<string> {
  const cluster = await startEmbeddedCluster('store');
  try {
    await measureSlice(cluster, EMBEDDED_CALLERS, warmUpMs);
    const recording = await startCpuProfiler();
    await measureSlice(cluster, EMBEDDED_CALLERS, measureMs);
    writeFileSync(join(directory, 'leader.cpuprofile'), await recording.stop());
  } finally {
    await cluster.stop();
  }
  return `leader and proposer in one process, ${EMBEDDED_CALLERS} proposals in flight`;
}

/** Profiles `polder up` and its members from start to exit. */
async function profilePolderUp(directory: string): Promise<string> {
  await measurePolderStart(['--cpu-prof', '--cpu-prof-interval', '500', '--cpu-prof-dir', directory]);
  return `polder up and its ${MEMBERS} members, from startup through the first write to exit`;
}

function writeFlameGraph(row: Workload, outputDirectory: string, title: string, root: Frame): ProfileReport {
  mkdirSync(outputDirectory, { recursive: true });
  const file = join(outputDirectory, `${row}.svg`);
  writeFileSync(file, drawFlameGraphWithin(FILE_BYTES_MAX, root, title));
  const hottest = selfTimes(root).slice(0, TOP_FUNCTIONS);
  return { row, file, functions: hottest.map(({ name, selfUs }) => ({ name, share: selfUs / root.totalUs })) };
}

export function formatProfiles(reports: readonly ProfileReport[]): string {
  return reports.map(formatProfile).join('\n\n');
}

function formatProfile({ row, file, functions }: ProfileReport): string {
  const lines = functions.map(({ name, share }) => `${(share * 100).toFixed(1).padStart(6)} %  ${name}`);
  return [`${row}: ${file}; self time`, ...lines].join('\n');
}
