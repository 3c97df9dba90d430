import { formatNotes } from '../kv/kv.ts';
import { formatCompact, markdownTable } from '../markdown.ts';
import type { Measured, SizeReport } from './size.ts';
import type { Cost } from './subject.ts';

const COLUMNS = ['Polder ms', 'etcd ms', 'time', 'CPU', 'memory', 'put waits ms: Polder', 'etcd', 'ratio'] as const;
/** CPU times up to this value are not compared, because the kernel accounts CPU time in steps of 10 ms. */
const MIN_CPU_MS = 1;

export function formatSize(report: SizeReport): string {
  const rows = [['operation', 'size', ...COLUMNS], ...report.rows.map(formatCells)];
  const widths = (rows[0] as string[]).map((_, at) => Math.max(...rows.map((row) => row[at]?.length ?? 0)));
  const lines = rows.map((row) =>
    row.map((cell, at) => (at === 0 ? cell.padEnd(widths[at] ?? 0) : cell.padStart(widths[at] ?? 0))).join('  '),
  );
  return [...lines, ...listFailures(report), ...formatNotes(report), `${report.seconds.toFixed(0)} s`].join('\n');
}

/** Formats the table for docs/BENCHMARKS.md. */
export function formatSizeTable(report: SizeReport): string {
  const table = markdownTable(['operation', 'keys or watches', ...COLUMNS], report.rows.map(formatCells));
  return [table, ...listFailures(report)].join('\n');
}

function formatCells({ title, size, polder, etcd }: Measured): string[] {
  const ratio = (figure: keyof Cost, min = 0): string => {
    if (!isCost(polder) || !isCost(etcd) || Math.min(polder[figure], etcd[figure]) <= min) return '';
    return (polder[figure] / etcd[figure]).toFixed(2);
  };
  return [
    title,
    size.toLocaleString('en'),
    ms(polder, 'ms'),
    ms(etcd, 'ms'),
    ratio('ms'),
    ratio('cpuMs', MIN_CPU_MS),
    ratio('residentBytes'),
    ms(polder, 'putMs'),
    ms(etcd, 'putMs'),
    ratio('putMs'),
  ];
}

function isCost(measured: Measured['polder']): measured is Cost {
  return typeof measured === 'object' && measured !== null;
}

function ms(measured: Measured['polder'], figure: 'ms' | 'putMs'): string {
  if (!isCost(measured)) return measured === null ? '' : 'failed';
  return formatCompact(measured[figure]);
}

/** Lists the failures without duplicates, because a store that could not be filled fails in every row. */
function listFailures({ rows }: SizeReport): string[] {
  const lines = rows.flatMap(({ size, polder, etcd }) =>
    Object.entries({ Polder: polder, etcd }).flatMap(([store, measured]) =>
      typeof measured === 'string' ? [`${store}, ${size.toLocaleString('en')}: ${measured}`] : [],
    ),
  );
  return [...new Set(lines)];
}
