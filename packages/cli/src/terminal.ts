import { styleText } from 'node:util';
import { escapeControls, escapeSingleLine } from './visible-text.ts';

export type Style = 'bold' | 'dim' | 'green' | 'red' | 'yellow';

/** Data goes to stdout and progress to stderr, so that pipes receive only data. */
export interface Terminal {
  data(text: string): void;
  bytes(bytes: Uint8Array): void;
  progress(text: string): void;
  /** Colours the text, unless NO_COLOR is set or stderr is not a terminal. */
  style(style: Style, text: string): string;
}

export function createProcessTerminal(): Terminal {
  // According to https://no-color.org, an empty NO_COLOR has no effect.
  const isColorDisabled = (process.env['NO_COLOR'] ?? '') !== '' || process.stderr.isTTY !== true;
  return {
    data: (text) => void process.stdout.write(`${text}\n`),
    // A pipe gets the exact bytes. On a terminal, a value must not move the cursor or set the clipboard.
    bytes: (bytes) =>
      void process.stdout.write(process.stdout.isTTY ? escapeControls(Buffer.from(bytes).toString()) : bytes),
    progress: (text) => void process.stderr.write(`${text}\n`),
    style: (style, text) => (isColorDisabled ? text : styleText(style, text, { validateStream: false })),
  };
}

/** Aligns the columns, with two spaces between them. Escapes control characters, so that each row stays one line. */
export function formatTable(headers: readonly string[], cells: readonly (readonly string[])[]): string {
  const rows = cells.map((row) => row.map(escapeSingleLine));
  const widths = headers.map((header, column) =>
    Math.max(header.length, ...rows.map((row) => (row[column] ?? '').length)),
  );
  const formatRow = (row: readonly string[]): string =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd();
  return [formatRow(headers), ...rows.map(formatRow)].join('\n');
}

export function formatMs(durationMs: number): string {
  return durationMs < 1000 ? `${Math.round(durationMs)} ms` : `${(durationMs / 1000).toFixed(1)} s`;
}
