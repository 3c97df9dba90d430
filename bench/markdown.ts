/** Tables as the documents show them. */
export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lineOf = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  return [lineOf(head), `|${'---|'.repeat(head.length)}`, ...rows.map(lineOf)].join('\n');
}

export function formatInteger(value: number): string {
  return Math.round(value).toLocaleString('en');
}

/** Formats with one decimal if there is only one digit before the point. */
export function formatCompact(value: number): string {
  return value < 10 ? value.toFixed(1) : formatInteger(value);
}
