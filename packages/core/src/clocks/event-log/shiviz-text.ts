/** Escapes characters in an event's text that would end its line in a ShiViz log, or look like a delimiter. */

const ESCAPES: readonly (readonly [string, string])[] = [
  ['\\', '\\\\'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\u2028', '\\u2028'],
  ['\u2029', '\\u2029'],
];
const SPECIAL_CHARACTER = /[\\\n\r\u2028\u2029]/g;
const ESCAPE_SEQUENCE = /\\(?:\\|n|r|=|u2028|u2029)/g;
const escapeByCharacter = new Map(ESCAPES);
const characterByEscape = new Map([
  ...ESCAPES.map(([plain, escape]) => [escape, plain] as const),
  ['\\=', '='] as const,
]);

export function escapeText(text: string): string {
  const escaped = text.replace(SPECIAL_CHARACTER, (character) => escapeByCharacter.get(character) ?? character);
  return escaped.startsWith('=') ? `\\${escaped}` : escaped;
}

export function unescapeText(text: string): string {
  return text.includes('\\')
    ? text.replace(ESCAPE_SEQUENCE, (sequence) => characterByEscape.get(sequence) ?? sequence)
    : text;
}

/** Replaces line breaks with spaces and pads a leading `=`, for programs that do not understand Polder's escapes. */
export function toSingleLine(text: string): string {
  const line = text.replace(/[\n\r\u2028\u2029]+/g, ' ');
  return line.startsWith('=') ? ` ${line}` : line;
}

/** Precedes an event's data on the line of its text. No escaped text contains it. */
const DATA_MARKER = ' \\data=';

export function formatData(data: unknown): string {
  return data === undefined ? '' : `${DATA_MARKER}${escapeText(JSON.stringify(data))}`;
}

/** Data that is not JSON, as in a truncated file, stays part of the text. */
export function parseTextLine(line: string): { readonly text: string; readonly data?: unknown } {
  const end = line.indexOf(DATA_MARKER);
  if (end < 0) return { text: unescapeText(line) };
  try {
    return {
      text: unescapeText(line.slice(0, end)),
      data: JSON.parse(unescapeText(line.slice(end + DATA_MARKER.length))),
    };
  } catch {
    return { text: unescapeText(line) };
  }
}
