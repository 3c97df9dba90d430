/**
 * `npm run bench -- queue-soak`: checks that disk and memory use level off under a steady flow of jobs, with
 * auto-compaction enabled.
 */
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '../kv/cluster.ts';
import { formatCompact, formatInteger, markdownTable } from '../markdown.ts';
import type { BenchOptions } from '../options.ts';
import type { Usage } from './commands.ts';
import { SubjectProcess } from './subject.ts';

const MEMBERS = 3;
const JOBS_PER_SECOND = 200;
/** The history retention is short, so that a run covers many compactions. */
const RETENTION = '30s';
const MINUTES = 15;
const QUICK_MINUTES = 2;
const PERIODS = 5;
const SAMPLE_INTERVAL_MS = 5_000;

interface Sample extends Usage {
  /** Size of data and history, as counted against the storage quota. */
  readonly storedBytes: number;
  /** Disk usage, averaged over the members. */
  readonly diskBytes: number;
  /** The highest resident memory among the members. */
  readonly memberResidentBytes: number;
}

export interface SoakReport {
  /** The machine's five-minute load average at the end of the run. */
  readonly load: number;
  /**
   * The peak values of each period. Peaks are reported because individual samples fluctuate with each compaction and
   * snapshot.
   */
  readonly periods: readonly (Sample & { readonly endMinutes: number })[];
}

export async function benchQueueSoak(
  logProgress: (line: string) => void,
  quick: boolean,
  { minutes }: Pick<BenchOptions, 'minutes'>,
): Promise<SoakReport> {
  const periodMs = ((minutes ?? (quick ? QUICK_MINUTES : MINUTES)) * 60_000) / PERIODS;
  const getExtraFlags = (): string[] => ['--auto-compaction-retention', RETENTION];
  const cluster = await Cluster.start({ name: 'polder', members: MEMBERS, getExtraFlags });
  const client = await SubjectProcess.startQueue('polder', cluster.addresses.join());
  await client.send('startSteadyLoad', JOBS_PER_SECOND);
  const startMs = performance.now();
  const periods: SoakReport['periods'][number][] = [];
  for (let period = 1; period <= PERIODS; period++) {
    const samples: Sample[] = [];
    do {
      await sleep(SAMPLE_INTERVAL_MS);
      samples.push({
        ...(await client.send('usage', null)),
        storedBytes: (await client.send('storedBytes', null)) ?? 0,
        diskBytes: cluster.diskBytes() / MEMBERS,
        memberResidentBytes: Math.max(...cluster.residentBytes()),
      });
    } while (performance.now() - startMs < period * periodMs);
    periods.push({ ...computePeaks(samples), endMinutes: (period * periodMs) / 60_000 });
    logProgress(
      `queue-soak: ${formatInteger(periods.at(-1)?.jobsDone ?? 0)} jobs done, load ${loadavg()[0]?.toFixed(1)}`,
    );
  }
  await client.stop();
  await cluster.stop();
  return { load: loadavg()[1] ?? 0, periods };
}

function computePeaks(samples: readonly Sample[]): Sample {
  const max = (field: keyof Sample): number => Math.max(...samples.map((sample) => sample[field]));
  return {
    jobsDone: max('jobsDone'),
    backlog: max('backlog'),
    residentBytes: max('residentBytes'),
    retainedBytes: max('retainedBytes'),
    storedBytes: max('storedBytes'),
    diskBytes: max('diskBytes'),
    memberResidentBytes: max('memberResidentBytes'),
  };
}

export function formatQueueSoakTable({ load, periods }: SoakReport): string {
  const header = [
    'minute',
    'jobs done',
    'backlog',
    'quota used, MB',
    'member: disk, MB',
    'memory, MB',
    'workers: memory, MB',
    'heap, MB',
  ];
  const rows = periods.map((peaks) => [
    formatCompact(peaks.endMinutes),
    formatInteger(peaks.jobsDone),
    formatInteger(peaks.backlog),
    ...[peaks.storedBytes, peaks.diskBytes, peaks.memberResidentBytes, peaks.residentBytes].map((bytes) =>
      formatInteger(bytes / 1e6),
    ),
    (peaks.retainedBytes / 1e6).toFixed(1),
  ]);
  const note = `${JOBS_PER_SECOND} jobs/s of 1 kB each, retention ${RETENTION}; peaks of each period; load ${load.toFixed(1)}`;
  return `${markdownTable(header, rows)}\n\n${note}`;
}
