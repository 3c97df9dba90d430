import { checkArgument, STRING } from '../../../base/argument-checks.ts';
import { decodeText } from '../../../base/decode-text.ts';
import { PolderError } from '../../../base/error.ts';
import { TEXT_OR_BYTES } from '../arguments.ts';
import { malformedHistoryError } from '../history.ts';
import { parseEdnHistory } from './edn-history.ts';
import { parseJepsenLog } from './jepsen-log.ts';
import { parseJsonLines } from './json-lines.ts';
import type { RecordedHistory } from './recorded-history.ts';

/**
 * The history formats: `jsonl` for Polder's JSON lines, `log` for Jepsen's log, and `edn` for Jepsen and Knossos
 * histories.
 */
export const FORMATS = ['jsonl', 'log', 'edn'] as const;
/** The name of a history format. */
export type HistoryFormat = (typeof FORMATS)[number];

/**
 * Parses a recorded history. Throws `MalformedHistory`, `UnknownFormat` and `UnreadableText`.
 *
 * @param source A file's bytes or text, not its path.
 * @param format `jsonl` (JSON lines), `log` (Jepsen's log) or `edn` (Jepsen's history). By default, it is detected from
 *   the content.
 */
export function readHistory(source: string | Uint8Array, format?: string): RecordedHistory {
  checkArgument(TEXT_OR_BYTES, source, 'source', "readHistory(readFileSync(path), 'jsonl')");
  const text = decodeText(source);
  const formatName = format ?? detectFormat(text);
  switch (formatName) {
    case 'jsonl':
      return parseJsonLines(text);
    case 'log':
      return parseJepsenLog(text);
    case 'edn':
      return parseEdnHistory(text);
    case null:
      throw Object.assign(
        malformedHistoryError(
          'the file',
          `is in none of the known formats: write JSON lines, or specify the format (${FORMATS.join(', ')})`,
        ),
        { knownFormats: FORMATS },
      );
    default:
      throw new PolderError('UnknownFormat', `there is no format "${formatName}": use one of ${FORMATS.join(', ')}`);
  }
}

/**
 * Matches the start of an EDN or JSON event, optionally tagged or inside a list. The captured character identifies the
 * format.
 */
const EVENT_START = /^(?:#[\w./]+\s*)?[[(]?\s*(?:#[\w./]+\s*)?\{\s*(.)/;
/** Matches the columns of Jepsen's log, but not an EDN map in which `:type :ok` precedes `:f`. */
const LOG_COLUMNS = /(?:^|\s)"?(?!:type\s)[^\s"{}]+"?\s+"?:(?:invoke|ok|fail|info)"?\s+"?:/m;
const FIRST_EVENT_LINE = /^[ \t]*(?:#[\w./]+\s*)?[[({]/m;

/** Detects the format from the first event. Unknown content is treated as JSON lines. */
export function detectHistoryFormat(text: string): HistoryFormat {
  checkArgument(STRING, text, 'text', "detectHistoryFormat(readFileSync(path, 'utf8'))");
  return detectFormat(text) ?? 'jsonl';
}

function detectFormat(text: string): HistoryFormat | null {
  const head = text.slice(0, 100_000).replace(/^(?:\s|,|\ufeff|;[^\n]*\n)+/, '');
  if (head === '') return 'jsonl';
  const firstEventMatch = EVENT_START.exec(head);
  if (firstEventMatch !== null) return firstEventMatch[1] === '"' || firstEventMatch[1] === '}' ? 'jsonl' : 'edn';
  if (LOG_COLUMNS.test(text)) return 'log';
  // Skip any lines above the first event, such as a title.
  const firstEventOffset = head.search(FIRST_EVENT_LINE);
  if (firstEventOffset > 0) return detectFormat(head.slice(firstEventOffset));
  return /^[[(#]/.test(head) ? 'edn' : null;
}
