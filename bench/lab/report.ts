import type { LabMetric, LabReport } from './lab.ts';

/** Formats the Markdown table for bench/README.md. */
export function formatLabTable({ figures, longRunBytes, hourBytes }: LabReport): string {
  const rows = figures.map(({ what, value, unit, target }) => {
    const metCell = value <= target ? 'yes' : '**no**';
    return `| ${what} | ${formatNumber(value)} ${unit} | ${target} ${unit} | ${metCell} |`;
  });
  const hourlyMegabytes = hourBytes.map(formatMegabytes).join(', ');
  return [
    '| metric | measured | limit | met |',
    '|---|---|---|---|',
    ...rows,
    '',
    `Memory after each hour: ${hourlyMegabytes} MB; with a run of 100,000 events: ${formatMegabytes(longRunBytes)} MB.`,
  ].join('\n');
}

function formatNumber(value: LabMetric['value']): string {
  return Math.abs(value) < 100 ? value.toFixed(1) : value.toFixed(0);
}

function formatMegabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(1);
}
