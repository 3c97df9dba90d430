import { parseExactJson } from '../../../base/exact-json.ts';
import { malformedHistoryError } from '../history.ts';

export interface JsonValue {
  readonly value: unknown;
  /** The line on which the value begins. */
  readonly line: number;
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const OPENING_BRACKETS = new Set([0x5b, 0x7b]);
const CLOSING_BRACKETS = new Set([0x5d, 0x7d]);
const SEPARATORS = /[\s,]*/y;
const PRIMITIVE = /[^\s,[\]{}"]+/y;

/**
 * Yields the JSON values in a string. The values may be written one per line, pretty-printed over several lines, or
 * wrapped in one array. Throws `MalformedHistory`, with a line number, if a value cannot be parsed.
 */
export function* parseJsonValues(text: string): Generator<JsonValue, void> {
  let [position, line, arrayStartLine] = [0, 1, 0];
  // Most files have one value per line, which saves scanning for the value's end.
  let hasOneValuePerLine = true;
  const advanceTo = (to: number): void => {
    line += countNewlines(text.slice(position, to));
    position = to;
  };
  for (;;) {
    SEPARATORS.lastIndex = position;
    SEPARATORS.test(text);
    advanceTo(SEPARATORS.lastIndex);
    if (position >= text.length) break;
    if (text[position] === (arrayStartLine === 0 ? '[' : ']')) {
      arrayStartLine = arrayStartLine === 0 ? line : 0;
      position++;
      continue;
    }
    let end = position;
    let value: unknown;
    if (hasOneValuePerLine) {
      end = findLineEnd(text, position);
      value = tryParse(stripTrailingComma(text.slice(position, end)));
      hasOneValuePerLine = value !== undefined;
    }
    if (!hasOneValuePerLine) {
      end = findValueEnd(text, position);
      value = tryParse(text.slice(position, end));
    }
    if (value === undefined) throw invalidJsonError(text.slice(position, findLineEnd(text, position)), line);
    yield { value, line };
    advanceTo(end);
  }
  if (arrayStartLine > 0)
    throw malformedHistoryError(
      `line ${arrayStartLine}`,
      'begins a JSON array that is never closed: the file is truncated',
    );
}

/** Removes the trailing comma from a line that holds one array element. */
function stripTrailingComma(line: string): string {
  const json = line.trimEnd();
  return json.endsWith(',') ? json.slice(0, -1) : json;
}

/** Matches a string literal, or a trailing comma in an array or object. */
const STRING_OR_TRAILING_COMMA = /("(?:[^"\\]|\\.)*")|,(?=\s*[\]}])/g;

/** Returns undefined if the text is not JSON. Trailing commas are tolerated. */
function tryParse(json: string, isRetry = false): unknown {
  try {
    return parseExactJson(json);
  } catch {
    return isRetry ? undefined : tryParse(json.replace(STRING_OR_TRAILING_COMMA, '$1'), true);
  }
}

/**
 * Returns the position after the value that begins at `start`. If the value is never closed, returns the end of its
 * first line.
 */
function findValueEnd(text: string, start: number): number {
  PRIMITIVE.lastIndex = start;
  if (PRIMITIVE.test(text)) return PRIMITIVE.lastIndex;
  let depth = 0;
  for (let position = start; position < text.length; position++) {
    const code = text.charCodeAt(position);
    if (code === QUOTE) {
      position = findClosingQuote(text, position);
      if (position < 0) break;
    } else if (OPENING_BRACKETS.has(code)) {
      depth++;
    } else if (CLOSING_BRACKETS.has(code) && --depth <= 0) {
      return position + 1;
    }
  }
  return findLineEnd(text, start);
}

function findLineEnd(text: string, position: number): number {
  const end = text.indexOf('\n', position);
  return end < 0 ? text.length : end;
}

function findClosingQuote(text: string, openingPosition: number): number {
  for (
    let position = text.indexOf('"', openingPosition + 1);
    position >= 0;
    position = text.indexOf('"', position + 1)
  ) {
    let backslashes = 0;
    while (text.charCodeAt(position - 1 - backslashes) === BACKSLASH) backslashes++;
    if (backslashes % 2 === 0) return position;
  }
  return -1;
}

function countNewlines(text: string): number {
  let count = 0;
  for (let position = text.indexOf('\n'); position >= 0; position = text.indexOf('\n', position + 1)) count++;
  return count;
}

function invalidJsonError(invalidText: string, line: number): Error {
  if (/[:[,]\s*(?:NaN|-?Infinity)\b/.test(invalidText)) {
    return malformedHistoryError(`line ${line}`, 'has NaN or Infinity, which is not JSON: write null, or a string');
  }
  const advice =
    'is not JSON: if the writer was killed in mid-line, remove the line; otherwise write one object per line';
  try {
    JSON.parse(invalidText);
  } catch (cause) {
    return malformedHistoryError(`line ${line}`, advice, cause);
  }
  return malformedHistoryError(`line ${line}`, advice);
}
