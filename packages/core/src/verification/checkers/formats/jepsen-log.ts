import { withoutColours } from '../../../base/decode-text.ts';
import { malformedHistoryError } from '../history.ts';
import { EdnError, EdnReader } from './edn.ts';
import { EventCollector, isNemesis, parseEventType } from './events.ts';
import type { RecordedHistory } from './recorded-history.ts';

/**
 * Matches an operation such as `0<tab>:invoke<tab>:cas<tab>[0 1]`. Columns may be separated by spaces or tabs, and the
 * line may have any prefix.
 */
const OPERATION = /(?:^|\s)("[^"]+"|[^\s"]+)\s+:(invoke|ok|fail|info)\s+:([^\s]+)(?:\s+(.*))?$/;
/** Matches lines that look like an operation but are malformed. */
const MALFORMED_OPERATION =
  /(?:^|\s):(?:invoke|ok|fail|info)\s+:\w|(?:^|\s)\d+\s+:(?:invoke|ok|fail|info)\s|^\s*"?\d+(?:\.\d+)?"?(?:\t|\s{2,})\S/;
/** Spreadsheets may write 1 as 1.0 or 1E+00. */
const PROCESS_NUMBER = /^\d{1,15}(?:\.0+)?(?:E\+0+)?$/;
/**
 * Matches a client's name as a string, keyword or symbol. Does not match the EDN map key `:type` or a logger name such
 * as `jepsen.util`.
 */
const CLIENT_NAME = /^"([^"]+)"$|^(?!:type$|jepsen\.):?([^\s"{}[\]]*\p{L}[^\s"{}[\]]*|-\d+)$/u;
const FIRST_CELL = /^(?:[^\t]* - )?([^\t]+)\t:(?:invoke|ok|fail|info)\t/;
/** Matches a cell that is not a plain client name: a timestamp, a log level, or a malformed number. */
const LOG_PREFIX = /^[\d[+.,-]|\d:\d|\b(?:INFO|DEBUG|WARN)\b|^$/;

/**
 * Parses the operations in a Jepsen log, and skips other lines. Throws `MalformedHistory` with the line number if a
 * value cannot be parsed, or if the log has no operations.
 */
export function parseJepsenLog(text: string): RecordedHistory {
  const collector = new EventCollector();
  for (const [i, rawLine] of text.split('\n').entries()) {
    const line = i + 1;
    const content = unquoteCells(withoutColours(rawLine));
    const [, process = '', type = '', f = '', rest = ''] = OPERATION.exec(content.trimEnd()) ?? [];
    const eventType = parseEventType(type);
    const client = parseClient(process, content);
    if (isNemesis(client)) {
      collector.skipNemesisEvent(type, f, line);
    } else if (eventType !== undefined && client !== undefined) {
      const value = parseValue(rest, eventType, line);
      collector.addImportedEvent(
        { process: collector.resolveProcess(client, line), type: eventType, f, key: '', value },
        line,
      );
    } else if (content.trim() !== '') {
      collector.skipLine('lines without an operation', line);
      if (MALFORMED_OPERATION.test(content)) {
        collector.markUncertain(
          `line ${line} looks like an operation but cannot be read: write it as "0 :invoke :read nil"`,
        );
      }
    }
  }
  if (collector.events.length > 0) return collector.finish();
  const advice = 'specify a different format, or write lines such as "0 :invoke :read nil"';
  throw malformedHistoryError('the file', `holds no operations in the Jepsen log format: ${advice}`);
}

/**
 * Parses the client column. `word` is the last word before the event type. In a tab-separated line, a name may contain
 * spaces.
 */
function parseClient(word: string, line: string): number | string | undefined {
  if (PROCESS_NUMBER.test(word)) return Number(word);
  const [, quotedName, unquotedName] = CLIENT_NAME.exec(word) ?? [];
  const cell = FIRST_CELL.exec(line)?.[1]?.trim();
  return quotedName ?? (cell === undefined || LOG_PREFIX.test(cell) ? unquotedName : cell.replace(/^:/, ''));
}

/** Removes a spreadsheet's quotes around cells, and unescapes the doubled quotes inside them. */
function unquoteCells(line: string): string {
  if (!line.includes('"')) return line;
  const cells = line.split('\t');
  const areAllQuoted = cells.length > 1 && cells.every((cell) => /^"(?:[^"]|"")*"$/.test(cell));
  const unquoteCell = (cell: string): string => {
    const isQuoted = areAllQuoted || /^"(?:[^"]|"")*""(?:[^"]|"")*"$/.test(cell);
    return isQuoted ? cell.slice(1, -1).replaceAll('""', '"') : cell;
  };
  return cells.map(unquoteCell).join('\t');
}

/**
 * Parses the value column and ignores any further columns. Returns null for `fail` and `info` events, because their
 * value column holds an error reason.
 */
function parseValue(rest: string, type: string, line: number): unknown {
  if (type === 'fail' || type === 'info') return null;
  if (rest === '') return undefined;
  try {
    const reader = new EdnReader(rest);
    const value = reader.readForm();
    if (reader.isFollowedByWhitespaceOrEnd) return value;
    throw new EdnError(line, 'is followed by other characters');
  } catch (error) {
    if (error instanceof EdnError)
      throw malformedHistoryError(`line ${line}`, `has a value that cannot be read: it ${error.message}`);
    throw error;
  }
}
