/** Reads event logs for `polder trace` and the lab. It is not in `clocks`, because it needs the histories' JSON parser. */
import { PolderError } from '../../../base/error.ts';
import { joinLogs, type LogFile } from '../../../clocks/event-log/joined-logs.ts';
import { tableFromJsonValues } from '../../../clocks/event-log/json-events.ts';
import { hasPatternLine } from '../../../clocks/event-log/shiviz-header.ts';
import type { ShiVizPatterns } from '../../../clocks/event-log/shiviz-pattern.ts';
import { checkTrace, type ParsedTrace, parseShiViz, type Trace } from '../../../clocks/event-log/shiviz-reader.ts';
import { parseJsonValues } from './json-values.ts';

/** Matches a line that begins a JSON object, an array of objects, or an empty array. */
const JSON_START = /^[ \t]*(?:\[\s*[{\]]|\{\s*")/m;
/** Matches a process name before its clock. In JSON, a word in that place is a key with its colon, or only punctuation. */
const SHIVIZ_CLOCK_LINE = /^(?:\d+ )?(?![[\]},]+ )(?:[^\s"]+|"[^\s"]+") \{/m;

/**
 * Reads a ShiViz log, or the events of an `EventRecorder` that were saved as a JSON array or as JSON Lines. Texts come
 * from `decodeText`. With a pattern, a text is always read as ShiViz. Several files are read as the logs of one system.
 */
export function readEventLogs(source: string | readonly LogFile[], patterns: Partial<ShiVizPatterns> = {}): Trace[] {
  const hasPatterns = patterns.parser !== undefined || patterns.delimiter !== undefined;
  const parseFile = (text: string): ParsedTrace[] =>
    !hasPatterns && isJsonLog(text) ? [readJsonLog(text)] : parseShiViz(text, patterns);
  return (typeof source === 'string' ? parseFile(source) : joinLogs(source, parseFile)).map(checkTrace);
}

/** Whether the text is JSON. The start alone cannot tell, because an event's text in a ShiViz log may be JSON too. */
function isJsonLog(text: string): boolean {
  return JSON_START.test(text) && !hasPatternLine(text) && !SHIVIZ_CLOCK_LINE.test(text);
}

/** Throws, with the line number, if the text has anything other than events. */
function readJsonLog(text: string): ParsedTrace {
  const table = tableFromJsonValues(parseJsonValues(text));
  if (table.size === 0)
    throw new PolderError('MalformedEvent', 'the JSON array is empty: save it after the events have been recorded');
  return { label: '', table, skipped: { count: 0, firstLine: 0 } };
}
