/** Formats operations, values and times so that they are safe to print: without control or bidi characters. */
import { canonicalJson, clientOf } from '../history.ts';
import type { DrawnOperation } from './history-drawing.ts';

const UNPRINTABLE = /[\p{C}\p{Zl}\p{Zp}]/gu;
const NOT_ASCII = /[^\x20-\x7e]/gu;
const COMBINING = /\p{M}/u;
/** Characters that terminals draw two columns wide: East Asian scripts and pictographs (Unicode Standard Annex 11). */
const WIDE =
  /[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97f\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{1f300}-\u{1faff}\u{20000}-\u{3fffd}]/u;
/** A string that needs no quotes, because it cannot be confused with a number, null or the surrounding words. */
const UNQUOTED_STRING = /^[\p{L}_][\p{L}\p{M}\p{N}_./:#@-]*$/u;
const RESERVED_WORDS = ['null', 'true', 'false', 'nothing', 'failed', 'unknown'];

const MAX_NAME_COLUMNS = 18;

export interface OperationLabel {
  /** For example, `read x → 2`. */
  readonly action: string;
  /** `failed`, `? unknown` or empty. */
  readonly outcomeSuffix: string;
}

export function labelOperation(operation: DrawnOperation, shouldTruncate = true): OperationLabel {
  const formatPart = (value: unknown): string => {
    const text = formatName(value);
    return shouldTruncate ? truncate(text, MAX_NAME_COLUMNS) : text;
  };
  const { f, key, outcome, value, member } = operation;
  const outcomeSuffix = outcome === 'ok' ? '' : outcome === 'fail' ? 'failed' : '? unknown';
  const labelPrefix = key === '' ? toPrintable(f) : `${toPrintable(f)} ${formatPart(key)}`;
  const memberSuffix = member === undefined ? '' : ` at m${member}`;
  if (f === 'cas' && Array.isArray(value) && value.length === 2) {
    return { action: `${labelPrefix} ${formatPart(value[0])}→${formatPart(value[1])}${memberSuffix}`, outcomeSuffix };
  }
  // Only a completed read has a value: the one that it returned.
  if (f === 'read')
    return {
      action: outcome === 'ok' ? `${labelPrefix}${memberSuffix} → ${formatPart(value)}` : labelPrefix + memberSuffix,
      outcomeSuffix,
    };
  return {
    action:
      (value === null || value === undefined ? labelPrefix : `${labelPrefix} ${formatPart(value)}`) + memberSuffix,
    outcomeSuffix,
  };
}

/** Returns the untruncated label, for titles and lists. */
export function formatFullLabel(operation: DrawnOperation): string {
  const { action, outcomeSuffix } = labelOperation(operation, false);
  return outcomeSuffix === '' ? action : `${action} ${outcomeSuffix}`;
}

/** Returns the label of an operation's client: `p3`, or its name. */
export function formatClient(operation: DrawnOperation): string {
  const client = clientOf(operation);
  return typeof client === 'number' ? `p${client}` : toPrintable(client);
}

function formatName(value: unknown): string {
  if (value === null || value === undefined) return 'nothing';
  if (typeof value === 'string' && UNQUOTED_STRING.test(value) && !RESERVED_WORDS.includes(value)) return value;
  return toPrintable(canonicalJson(value));
}

/** Returns the string as one line. Invisible characters are escaped, as in `\u{202e}`. */
export function toPrintable(text: string): string {
  return text.replace(UNPRINTABLE, escapeCharacter);
}

export function toAscii(text: string): string {
  const transliterated = text
    .replaceAll('→', '->')
    .replaceAll('…', '~')
    .replaceAll('µ', 'u')
    .replaceAll('–', '-')
    .replaceAll('⋮', ':');
  return transliterated.replace(NOT_ASCII, escapeCharacter);
}

function escapeCharacter(character: string): string {
  return `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;
}

export function displayWidth(text: string): number {
  let columns = 0;
  for (const character of text) columns += COMBINING.test(character) ? 0 : WIDE.test(character) ? 2 : 1;
  return columns;
}

export function truncate(text: string, columns: number): string {
  if (displayWidth(text) <= columns) return text;
  let prefix = '';
  let usedColumns = 1;
  for (const character of text) {
    usedColumns += displayWidth(character);
    if (usedColumns > columns) break;
    prefix += character;
  }
  return `${prefix}…`;
}

export function pad(text: string, columns: number): string {
  return text + ' '.repeat(Math.max(0, columns - displayWidth(text)));
}

/** Wraps a string into lines that are at most `columns` wide. A word that is wider than a line is truncated. */
export function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const fullWord of text.split(' ')) {
    const word = truncate(fullWord, columns);
    if (line !== '' && displayWidth(line) + 1 + displayWidth(word) > columns) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return line === '' ? lines : [...lines, line];
}

export function formatDuration(us: number): string {
  if (us === 0) return '0';
  if (Math.abs(us) < 1_000) return `${us} µs`;
  if (Math.abs(us) < 1_000_000) return `${formatDecimal(us / 1_000, 1)} ms`;
  return `${formatDecimal(us / 1_000_000, 2)} s`;
}

/** Formats a time such as `2117.4 ms`. This is precise enough to show the order of closely spaced events. */
export function formatMilliseconds(us: number): string {
  return `${(us / 1_000).toFixed(1)} ms`;
}

function formatDecimal(value: number, digits: number): string {
  return value.toFixed(digits).replace(/\.0+$/, '');
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
