import { median } from '../kv/kv.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import type { CallsRow } from './calls.ts';
import type { ClientReport } from './client.ts';
import { SUBJECTS } from './commands.ts';
import type { LocksRow } from './locks.ts';
import type { QueueMetrics, QueuesReport } from './queues.ts';
import type { WatchesRow } from './watches.ts';
import type { WorkersRow } from './workers.ts';

type Table = readonly (readonly string[])[];

const WORKERS_HEADER = [
  'workers × concurrency',
  'job, ms',
  'polder/s',
  'bullmq/s',
  'ratio',
  'CPU µs: workers',
  'members',
  'kB read',
  'kB of history',
];

export function formatClientReport(report: ClientReport): string {
  return [...buildTables(report).map(alignColumns), ...formatNotes(report)].join('\n\n');
}

/** Formats the Markdown tables for docs/reference/benchmarks.md. */
export function formatClientTable(report: ClientReport): string {
  return buildTables(report)
    .map(([head = [], ...rows]) => markdownTable(head, rows))
    .join('\n\n');
}

function buildTables({ calls, watches, locks, queues }: ClientReport): Table[] {
  const subjects = SUBJECTS.flatMap((subject) => [`${subject}/s`, 'ms', 'CPU µs']);
  return [
    [['operation', 'callers', ...subjects], ...calls.map(formatCallsRow)],
    [['watched keys', '', 'watch setup, ms', 'memory, MB', 'event delivery, ms'], ...watches.map(formatWatchesRow)],
    [['lock', 'median ms', 'max'], ...locks.map(formatLocksRow)],
    ...(queues === null ? [] : buildQueueTables(queues)),
  ].filter((table) => table.length > 1);
}

function buildQueueTables({ subjects, workers, rows, backlog }: QueuesReport): Table[] {
  const head = subjects.flatMap((subject) => [`${subject}: added/s`, 'done/s', 'CPU µs']);
  const toCells = ({ addedPerSecond, donePerSecond, cpuUs }: QueueMetrics): string[] =>
    [addedPerSecond, donePerSecond, cpuUs].map(formatInteger);
  return [
    [WORKERS_HEADER, ...workers.map(formatWorkersRow)],
    [
      ['concurrency', 'other jobs waiting', ...head],
      ...rows.map(({ atOnce, waiting, measured }) => [
        String(atOnce),
        formatInteger(waiting),
        ...measured.flatMap(toCells),
      ]),
    ],
    [
      ['waiting jobs', '', 'time to add, s', 'memory of a server, MB', 'disk of a server, MB'],
      ...backlog.map(({ jobs, subject, seconds, residentMb, diskMb }) => [
        formatInteger(jobs),
        subject,
        ...[seconds, residentMb, diskMb].map(formatInteger),
      ]),
    ],
  ];
}

function formatWorkersRow({ workers, concurrency, groups, jobMs, measured, ratios }: WorkersRow): string[] {
  const [polder, bullmq] = measured;
  if (polder === undefined) return [];
  const formatKilobytes = (bytes: number | null): string => (bytes === null ? '' : (bytes / 1_000).toFixed(2));
  const range = ratios.length > 1 ? ` (${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)})` : '';
  return [
    `${workers} × ${concurrency}${groups === 0 ? '' : `, ${groups} keys`}`,
    String(jobMs),
    formatInteger(polder.donePerSecond),
    bullmq === undefined ? '' : formatInteger(bullmq.donePerSecond),
    ratios.length === 0 ? '' : `${median(ratios).toFixed(2)}${range}`,
    formatInteger(polder.clientCpuUs),
    formatInteger(polder.serverCpuUs),
    formatKilobytes(polder.bytesRead),
    formatKilobytes(polder.historyBytes),
  ];
}

function formatCallsRow({ operation, callers, measured }: CallsRow): string[] {
  const figures = measured.flatMap(({ opsPerSecond, p50Ms, loaderCpuUs }) => [
    formatInteger(opsPerSecond),
    p50Ms.toFixed(1),
    formatInteger(loaderCpuUs),
  ]);
  return [operation, String(callers), ...figures];
}

function formatWatchesRow({ subject, keys, watchedMs, residentMb, heardMs }: WatchesRow): string[] {
  const formatMs = (value: number | null): string => (value === null ? 'failed' : formatInteger(value));
  return [formatInteger(keys), subject, formatMs(watchedMs), formatInteger(residentMb), formatMs(heardMs)];
}

function formatLocksRow({ subject, medianMs, mostMs }: LocksRow): string[] {
  return [subject, medianMs.toFixed(1), mostMs.toFixed(1)];
}

function formatNotes({ etcdVersion, queues, load, seconds }: ClientReport): string[] {
  return [
    ...(etcdVersion === null ? [] : [`calls, watches and locks: etcd ${etcdVersion}, one member; ms: median`]),
    ...(queues === null ? [] : formatQueueNotes(queues)),
    `load at the end ${load.toFixed(1)}; ${formatInteger(seconds)} s`,
  ];
}

function formatQueueNotes({ redisVersion }: QueuesReport): string[] {
  const polderNote =
    'polder: three members. An added job is durable on two of them, and survives the loss of any one machine. ' +
    'It runs at least once; store writes that commit with its completion are applied exactly once.';
  const bullmqNote =
    redisVersion === null
      ? 'bullmq: not measured, because redis-server is not on PATH. Install it (Debian: redis-server) and run again.'
      : `bullmq: one Redis ${redisVersion} that syncs each write. An added job survives a restart, but not the loss ` +
        'of that disk. It runs at least once.';
  return [
    polderNote,
    bullmqNote,
    'CPU per job: the worker table counts only processing; the other tables include enqueueing, on client and servers.',
  ];
}

function alignColumns(table: Table): string {
  const widths = (table[0] ?? []).map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0)));
  return table.map((row) => row.map((cell, column) => cell.padStart(widths[column] ?? 0)).join('  ')).join('\n');
}
