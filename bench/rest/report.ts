import { formatNotes } from '../kv/kv.ts';
import { formatInteger, markdownTable } from '../markdown.ts';
import type { RestReport, RestRow } from './rest.ts';

const HEADER = ['operation', 'keys', 'callers', 'store', 'requests/s', 'median ms', 'p99 ms', 'CPU µs'];

export function formatRestReport(report: RestReport): string {
  const table = [HEADER, ...report.rows.map(formatCells)];
  const widths = HEADER.map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0)));
  const lines = table.map((row) => row.map((cell, column) => cell.padStart(widths[column] ?? 0)).join('  '));
  return [...lines, ...formatNotes(report)].join('\n');
}

function formatCells({ operation, keys, callers, subject, measured }: RestRow): string[] {
  const { opsPerSecond, p50Ms, p99Ms, serverCpuUs } = measured;
  const figures = [formatInteger(opsPerSecond), p50Ms.toFixed(1), p99Ms.toFixed(1), formatInteger(serverCpuUs)];
  return [operation, formatInteger(keys), String(callers), subject, ...figures];
}

/** Formats the Markdown table, with one column per store. */
export function formatRestTable({ rows, load }: RestReport): string {
  const subjects = [...new Set(rows.map(({ subject }) => subject))];
  const header = [
    ...HEADER.slice(0, 3),
    ...subjects.map((name) => `${name}/s`),
    ...subjects.map((name) => `${name} µs`),
  ];
  const lines = rows
    .filter(({ subject }) => subject === subjects[0])
    .map(({ operation, keys, callers }) => {
      const matchingRows = rows.filter(
        (row) => row.operation === operation && row.keys === keys && row.callers === callers,
      );
      const figures = [
        ...matchingRows.map(({ measured }) => measured.opsPerSecond),
        ...matchingRows.map(({ measured }) => measured.serverCpuUs),
      ];
      return [operation, formatInteger(keys), String(callers), ...figures.map(formatInteger)];
    });
  return `${markdownTable(header, lines)}\n\nFinal load average: ${load.toFixed(1)}`;
}
