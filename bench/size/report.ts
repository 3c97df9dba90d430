import { formatEtcdNote } from '../kv/kv.ts';
import { formatCompact, markdownTable } from '../markdown.ts';
import type { RowResult, SizeReport } from './size.ts';
import type { Cost } from './subject.ts';

const COLUMNS = ['Polder ms', 'etcd ms', 'time', 'CPU', 'memory', 'Polder put ms', 'etcd put ms', 'put ratio'] as const;
/** CPU times up to this value are not compared, because the kernel accounts CPU time in steps of 10 ms. */
const MIN_CPU_MS = 1;

/** Formats the table for docs/reference/benchmarks.md. */
export function formatSizeTable(report: SizeReport): string {
  const table = markdownTable(['operation', 'keys or watches', ...COLUMNS], report.rows.map(formatCells));
  return [table, '', ...listFailures(report), formatEtcdNote(report)].join('\n');
}

function formatCells({ title, size, polder, etcd }: RowResult): string[] {
  const formatRatio = (metric: keyof Cost, min = 0): string => {
    if (!isCost(polder) || !isCost(etcd) || Math.min(polder[metric], etcd[metric]) <= min) return '';
    return (polder[metric] / etcd[metric]).toFixed(2);
  };
  return [
    title,
    size.toLocaleString('en'),
    formatDuration(polder, 'ms'),
    formatDuration(etcd, 'ms'),
    formatRatio('ms'),
    formatRatio('cpuMs', MIN_CPU_MS),
    formatRatio('residentBytes'),
    formatDuration(polder, 'putMs'),
    formatDuration(etcd, 'putMs'),
    formatRatio('putMs'),
  ];
}

function isCost(result: RowResult['polder']): result is Cost {
  return typeof result === 'object' && result !== null;
}

function formatDuration(result: RowResult['polder'], metric: 'ms' | 'putMs'): string {
  if (!isCost(result)) return result === null ? '' : 'no result';
  return formatCompact(result[metric]);
}

/** Lists the distinct failures. If preloading a store fails, every row reports the same error. */
function listFailures({ rows }: SizeReport): string[] {
  const lines = rows.flatMap(({ size, polder, etcd }) =>
    Object.entries({ Polder: polder, etcd }).flatMap(([store, result]) =>
      typeof result === 'string' ? [`${store}, ${size.toLocaleString('en')}: ${result}`] : [],
    ),
  );
  return [...new Set(lines)];
}
