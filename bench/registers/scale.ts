/**
 * Measures what many registers cost, and whether they disturb consensus. Three members are filled. A follower is killed,
 * misses an overwrite of every key, restarts, and catches up while the overwrites continue.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { RegistersStatus } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { fetchLeaderView, type ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { Cluster, readCpuMs, readResidentBytes } from '../kv/cluster.ts';
import { Http2Connection } from '../kv/http2-connection.ts';
import { LoadGenerator } from '../kv/load.ts';
import { formatCompact, formatInteger, markdownTable } from '../markdown.ts';
import { redisVersion } from '../queue/redis.ts';
import type { ProbeReport } from './pause-probe.ts';
import { type CatchUpFigures, measureRedisScale } from './redis-scale.ts';
import { createPolderRequests } from './requests.ts';

const VALUE_BYTES = 100;
const CALLERS = 64;
const SLICE_MS = 2_000;
const LONG_WAIT = { timeoutMs: 600_000, pollMs: 100 };

export interface ScaleReport {
  readonly keys: number;
  readonly minutes: number;
  readonly heapBytesPerKey: number;
  readonly residentBytes: number;
  /** The highest resident memory of the returning member, until it had caught up. */
  readonly peakBytes: number;
  readonly pauseMs: number;
  readonly fullGcPauseMs: number;
  readonly elections: number;
  readonly overwrites: number;
  readonly restart: { readonly kvSeconds: number; readonly registersSeconds: number; readonly cpuSeconds: number };
  /** Time under load until the restarted member was less than a slice behind, or null if it never was. */
  readonly catchUpSeconds: number | null;
  /** Null without `redis-server` on the PATH, and for another checkout. */
  readonly redis: CatchUpFigures | null;
}

export async function measureScale(
  progress: (line: string) => void,
  keys: number,
  minutes: number,
  checkout?: string,
): Promise<ScaleReport> {
  const directory = temporaryDirectory();
  const probeUrl = new URL(`pause-probe.ts?${new URLSearchParams({ directory })}`, import.meta.url);
  const nodeFlags = ['--expose-gc', '--import', probeUrl.href];
  const cluster = await Cluster.start({ name: 'polder', members: 3, checkout, nodeFlags });
  const readProbes = (): Promise<ProbeReport[]> =>
    Promise.all(cluster.members.map((each) => readProbe(each, directory)));
  const empty = await readProbes();
  const leader = await cluster.leader();
  const absent = cluster.members.find((each) => each !== leader) as ProcessMember;
  const firstTerm = await fetchTerm(leader);
  const load = await LoadGenerator.start({
    cluster,
    keys,
    valueBytes: VALUE_BYTES,
    createRequests: createPolderRequests,
    connect: (member) =>
      Http2Connection.connect(member.host, (member === absent ? leader : member).clientPort, () => undefined),
  });
  progress(`writing ${formatInteger(keys)} keys`);
  await load.preloadKeys('eventual write');
  progress(`overwriting them without ${absent.name}`);
  await cluster.kill(absent);
  await load.preloadKeys('eventual write');
  const restart = await measureRestart(cluster, absent, directory);

  progress(`overwriting them until ${absent.name} has caught up, for at most ${minutes} min`);
  let overwrites = 0;
  let catchUpSeconds: number | null = null;
  for (let seconds = 0; catchUpSeconds === null && seconds < minutes * 60;) {
    const slice = await load.run('eventual write', CALLERS, SLICE_MS);
    overwrites += slice.latenciesMs.length;
    seconds += slice.seconds;
    if (await hasCaughtUp(absent)) catchUpSeconds = seconds;
  }
  await waitFor(`${absent.name} to catch up`, () => hasCaughtUp(absent), LONG_WAIT);
  // Read before the probes, whose forced garbage collection is no part of the run.
  const elections = (await fetchTerm(leader)) - firstTerm;
  const residentBytes = Math.max(...cluster.residentBytes());
  const peakBytes = readResidentBytes(absent.child?.pid as number, 'VmHWM');
  const full = await readProbes();
  load.close();
  await cluster.stop();
  const max = (reports: ProbeReport[], figure: keyof ProbeReport): number =>
    Math.max(...reports.map((each) => each[figure]));
  return {
    keys,
    minutes,
    heapBytesPerKey: (max(full, 'heapBytes') - max(empty, 'heapBytes')) / keys,
    residentBytes,
    peakBytes,
    pauseMs: max(full, 'pauseMs'),
    fullGcPauseMs: max(full, 'fullGcPauseMs'),
    elections,
    overwrites,
    restart,
    catchUpSeconds,
    redis:
      checkout !== undefined || redisVersion() === null
        ? null
        : await measureRedisScale({ keys, valueBytes: VALUE_BYTES, callers: CALLERS }),
  };
}

async function measureRestart(
  cluster: Cluster,
  member: ProcessMember,
  directory: string,
): Promise<ScaleReport['restart']> {
  const startMs = performance.now();
  cluster.startMember(member);
  await cluster.waitUntilServing(member);
  const kvSeconds = (performance.now() - startMs) / 1_000;
  // Discards the pause in which Node loaded the program.
  await readProbe(member, directory);
  await waitFor('the registers', async () => (await fetch(`${member.clientUrl}/readyz/registers`)).ok, LONG_WAIT);
  const registersSeconds = (performance.now() - startMs) / 1_000;
  return { kvSeconds, registersSeconds, cpuSeconds: readCpuMs(member.child?.pid as number) / 1_000 };
}

async function readProbe({ name, child }: ProcessMember, directory: string): Promise<ProbeReport> {
  const path = join(directory, `${child?.pid}.json`);
  rmSync(path, { force: true });
  child?.kill('SIGUSR2');
  await waitFor(`the probe of ${name}`, () => existsSync(path));
  return JSON.parse(readFileSync(path, 'utf8')) as ProbeReport;
}

async function fetchTerm(member: ProcessMember): Promise<number> {
  return (await waitFor(`the term of ${member.name}`, () => fetchLeaderView(member))).term;
}

async function hasCaughtUp({ clientUrl }: ProcessMember): Promise<boolean> {
  const status = (await (await fetch(`${clientUrl}/polder/registers/status`)).json()) as RegistersStatus;
  return status.stalenessMs !== null && status.stalenessMs < SLICE_MS && status.uncovered < CALLERS;
}

export function formatScaleTable(report: ScaleReport): string {
  const { restart, redis } = report;
  const polder = { ...report, restartSeconds: restart.registersSeconds, restartCpuSeconds: restart.cpuSeconds };
  const compare = (label: string, format: (figures: CatchUpFigures) => string): string[] => [
    label,
    format(polder),
    redis === null ? 'not measured' : format(redis),
  ];
  const alone = (label: string, text: string): string[] => [label, text, ''];
  return markdownTable(
    [`${formatInteger(report.keys)} values of ${VALUE_BYTES} bytes`, 'Polder', `Redis ${redisVersion() ?? ''}`],
    [
      compare('catching up under load', ({ catchUpSeconds: seconds }) =>
        seconds === null ? 'only after the load' : `${formatCompact(seconds)} s`,
      ),
      compare('peak memory meanwhile', ({ peakBytes }) => `${formatInteger(peakBytes / 1e6)} MB`),
      compare('restart', ({ restartSeconds }) => `${formatCompact(restartSeconds)} s`),
      compare('restart, in CPU time', ({ restartCpuSeconds }) => `${formatCompact(restartCpuSeconds)} s`),
      alone('restart, until the key-value store serves', `${formatCompact(restart.kvSeconds)} s`),
      alone('heap and buffers per key, afterwards', `${formatInteger(report.heapBytesPerKey)} bytes`),
      alone('longest pause, in CPU time', `${formatInteger(report.pauseMs)} ms`),
      alone('longest pause with a full garbage collection', `${formatInteger(report.fullGcPauseMs)} ms`),
      alone('elections', String(report.elections)),
    ],
  );
}
