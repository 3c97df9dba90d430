import { checkArgument, createValidator, looseFields, orNull, STRING } from '../../base/argument-checks.ts';
import { decodeText } from '../../base/decode-text.ts';
import { PolderError } from '../../base/error.ts';
import { ClockScanner } from './clock-scanner.ts';
import { type EventId, type EventKind } from './event.ts';
import { type EventLogResult, logFromTable } from './event-log.ts';
import { EventTable, MAX_COUNT } from './event-table.ts';
import { parseHeader } from './shiviz-header.ts';
import {
  compilePattern,
  DEFAULT_PARSER,
  HOST_FIRST_PARSER,
  POLDER_PARSER,
  type ShiVizPatterns,
} from './shiviz-pattern.ts';
import { parseTextLine } from './shiviz-text.ts';

const SOURCE_VALIDATOR = createValidator(
  (value) => typeof value === 'string' || ArrayBuffer.isView(value),
  'a string or a Uint8Array',
);
const PATTERNS_VALIDATOR = looseFields({ parser: STRING, delimiter: orNull(STRING) });

/** One run of a system. A file can contain several traces, separated by a delimiter. */
export interface Trace {
  /** The text of the delimiter before the trace; empty if there is none. */
  readonly label: string;
  readonly result: EventLogResult;
  /**
   * Lines that matched no event. If a process's sequence numbers have a gap, the missing event may be among these
   * lines. If the trace was read from several files, `file` is the one that has `firstLine`.
   */
  readonly skipped: { readonly count: number; readonly firstLine: number; readonly file?: string };
}

/** A trace whose clocks are not checked yet, because other files may hold more of its events. */
export interface ParsedTrace extends Omit<Trace, 'result'> {
  readonly table: EventTable;
}

const TRAILING_BLANKS = /^(=== .* ===|\S+ \{.*\}(?: (?:local|send|receive|-) \S+)?)[ \t]+$/gm;
const BUILT_IN_PARSERS = [DEFAULT_PARSER, HOST_FIRST_PARSER, POLDER_PARSER];

/**
 * Reads a ShiViz log from a string or bytes. A malformed clock is reported in the result rather than thrown. Throws
 * `MalformedPattern`, `UnknownPattern`, `NoEvents`, `InvalidMemberId`, `EventLogLimit` and `UnreadableText`. The file's
 * own regular expression runs without a time limit, so read only files that you trust.
 */
export function readShiViz(source: string | Uint8Array, patterns: Partial<ShiVizPatterns> = {}): Trace[] {
  const usage = "readShiViz(readFileSync('shop.log'))";
  checkArgument(SOURCE_VALIDATOR, source, 'source', usage);
  checkArgument(PATTERNS_VALIDATOR, patterns, 'patterns', usage);
  return parseShiViz(decodeText(source), patterns).map(checkTrace);
}

export function checkTrace({ label, table, skipped }: ParsedTrace): Trace {
  return { label, result: logFromTable(table), skipped };
}

export function parseShiViz(decoded: string, patterns: Partial<ShiVizPatterns>): ParsedTrace[] {
  const { parser, delimiter, bodyStart } = parseHeader(decoded, patterns);
  // The built-in patterns do not allow trailing blanks after a clock or a trace title, so strip them.
  const normalized = BUILT_IN_PARSERS.includes(parser) ? decoded.replace(TRAILING_BLANKS, '$1') : decoded;
  const traces: ParsedTrace[] = [];
  let line = 1 + countNewlines(normalized, 0, bodyStart);
  let end = bodyStart;
  for (const section of splitSections(normalized, bodyStart, delimiter)) {
    line += countNewlines(normalized, end, section.start);
    end = section.start;
    const body = normalized.slice(section.start, section.end);
    if (body.trim() !== '') traces.push(new TraceReader(parser, delimiter, line).read(body, section.label));
  }
  if (traces.length === 0) throw noEventsError(parser, '');
  return traces;
}

interface Section {
  readonly label: string;
  readonly start: number;
  readonly end: number;
}

function splitSections(text: string, bodyStart: number, delimiter: string | null): Section[] {
  if (delimiter === null) return [{ label: '', start: bodyStart, end: text.length }];
  const sections: Section[] = [];
  const pattern = compilePattern(delimiter, []);
  pattern.lastIndex = bodyStart;
  let label = '';
  let start = bodyStart;
  for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
    if (match[0] === '')
      throw new PolderError(
        'MalformedPattern',
        `the delimiter ${delimiter} matches the empty string: use a pattern that matches at least one character`,
      );
    sections.push({ label, start, end: match.index });
    label = match.groups?.['trace'] ?? '';
    start = pattern.lastIndex;
  }
  return [...sections, { label, start, end: text.length }];
}

class TraceReader {
  readonly #table = new EventTable();
  readonly #scanner = new ClockScanner(this.#table);
  /** The source of the regular expression that matches one event. ShiViz calls it the parser. */
  readonly #parser: string;
  readonly #delimiter: string | null;
  readonly #pattern: RegExp;
  /** Line number and offset of the first unread character. */
  #line: number;
  #position = 0;
  #skippedCount = 0;
  #firstSkippedLine = 0;

  constructor(parser: string, delimiter: string | null, line: number) {
    this.#parser = parser;
    this.#delimiter = delimiter;
    this.#line = line;
    const isBuiltIn = BUILT_IN_PARSERS.includes(parser);
    // The `d` flag (group indices) is slow, and the built-in patterns do not need it.
    this.#pattern = compilePattern(parser, ['host', 'clock', 'event'], isBuiltIn ? '' : 'd');
  }

  read(body: string, label: string): ParsedTrace {
    for (let match = this.#pattern.exec(body); match !== null; match = this.#pattern.exec(body)) {
      this.#skip(body, match.index);
      if (match[0] === '') this.#pattern.lastIndex++;
      else this.#addEvent(body, match);
    }
    this.#skip(body, body.length);
    if (this.#table.size === 0) throw noEventsError(this.#parser, label);
    const skipped = { count: this.#skippedCount, firstLine: this.#firstSkippedLine };
    return { label, table: this.#table, skipped };
  }

  #addEvent(body: string, match: RegExpExecArray): void {
    const groups = match.groups as Record<string, string | undefined>;
    const isPolderFormat = this.#parser === POLDER_PARSER;
    const clock = groups['clock'] ?? '';
    const end = match.index + match[0].length;
    const clockOffset =
      match.indices?.groups?.['clock']?.[0] ?? (this.#parser === DEFAULT_PARSER ? end - clock.length : match.index);
    this.#advance(body, clockOffset);
    const key = groups['key'] ?? null;
    const textLine = groups['event'] ?? '';
    const { text, data } = isPolderFormat ? parseTextLine(textLine) : { text: textLine };
    const event = this.#table.append(
      this.#table.slotOf(groups['host'] ?? ''),
      parseKind(groups['kind']),
      isPolderFormat ? decodeKey(key) : key,
      text,
      this.#line,
    );
    if (data !== undefined) this.#table.data.set(event, data);
    this.#readClock(event, clock);
    this.#advance(body, end);
  }

  #readClock(event: EventId, json: string): void {
    if (this.#scanner.scan(event, json)) return;
    const counts = parseCounts(json);
    if (counts === undefined) {
      this.#table.clockParseErrors.set(event, 'its clock is not JSON');
      return;
    }
    if (typeof counts !== 'object' || counts === null || Array.isArray(counts)) {
      this.#table.clockParseErrors.set(event, 'its clock is not an object of counts');
      return;
    }
    for (const [process, count] of Object.entries(counts)) {
      if (Number.isInteger(count) && (count as number) >= 0 && (count as number) <= MAX_COUNT) {
        if (count !== 0) this.#table.setCount(event, this.#table.slotOf(process), count as number);
      } else {
        this.#table.clockParseErrors.set(
          event,
          `it counts ${JSON.stringify(count)} events of ${JSON.stringify(process)}`,
        );
      }
    }
  }

  /** Skips the lines between two events, and counts those that are not blank. */
  #skip(body: string, to: number): void {
    const skippedText = body.slice(this.#position, to);
    if (skippedText.trim() !== '') {
      for (const [i, line] of skippedText.split('\n').entries()) {
        // Do not count header lines. They recur in the middle of a file if several logs were joined with `cat`.
        if (['', this.#parser, this.#delimiter].includes(line.trim())) continue;
        if (this.#skippedCount === 0) this.#firstSkippedLine = this.#line + i;
        this.#skippedCount++;
      }
    }
    this.#advance(body, to);
  }

  #advance(body: string, to: number): void {
    this.#line += countNewlines(body, this.#position, to);
    this.#position = to;
  }
}

/** Parses a clock, or returns undefined if it is not JSON. Also accepts escaped quotes, which TLA+ prints. */
function parseCounts(json: string): unknown {
  try {
    return JSON.parse(json.startsWith('{\\"') ? JSON.parse(`"${json}"`) : json);
  } catch {
    return undefined;
  }
}

function parseKind(text: string | undefined): EventKind | null {
  return text === 'local' || text === 'send' || text === 'receive' ? text : null;
}

function decodeKey(text: string | null): string | null {
  if (text === null || text === '-') return null;
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function countNewlines(text: string, from: number, to: number): number {
  let count = 0;
  for (let offset = text.indexOf('\n', from); offset >= 0 && offset < to; offset = text.indexOf('\n', offset + 1))
    count++;
  return count;
}

function noEventsError(parser: string, label: string): PolderError {
  const where = label === '' ? 'the log' : `the trace ${JSON.stringify(label)}`;
  return new PolderError(
    'NoEvents',
    `${where} has no event that ${parser} matches: specify a pattern that matches the log format`,
  );
}
