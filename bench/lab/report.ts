import type { LabFigure, LabReport } from './lab.ts';

/** Formats the Markdown table for docs/BENCHMARKS.md. */
export function formatLabTable({ figures, longRunBytes, hourBytes }: LabReport): string {
  const rows = figures.map(({ what, value, unit, target }) => {
    const isMet = value <= target ? 'yes' : '**no**';
    return `| ${what} | ${formatNumber(value)} ${unit} | ${target} ${unit} | ${isMet} |`;
  });
  const hours = hourBytes.map(megabytes).join(', ');
  return [
    '| metric | measured | limit | met |',
    '|---|---|---|---|',
    ...rows,
    '',
    `Memory after each hour: ${hours} MB; with a run of 100,000 events: ${megabytes(longRunBytes)} MB.`,
  ].join('\n');
}

function formatNumber(value: LabFigure['value']): string {
  return Math.abs(value) < 100 ? value.toFixed(1) : value.toFixed(0);
}

function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(1);
}
