/** Helpers that format Markdown tables for the docs. */
export function markdownTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const formatRow = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [formatRow(header), `|${'---|'.repeat(header.length)}`, ...rows.map(formatRow)].join('\n');
}

export function formatInteger(value: number): string {
  return Math.round(value).toLocaleString('en');
}

/** Formats with one decimal below 10, and as an integer otherwise. */
export function formatCompact(value: number): string {
  return value < 10 ? value.toFixed(1) : formatInteger(value);
}

/** Formats a ratio, or nothing if a side was not measured. */
export function formatQuotient(value: number | undefined, baseline: number | undefined): string {
  if (value === undefined || baseline === undefined) return '';
  const ratio = value / baseline;
  return ratio.toFixed(ratio > 0 && ratio < 0.01 ? 3 : 2);
}
