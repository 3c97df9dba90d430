/** Reads the events of an `EventRecorder` that were saved as a JSON array or as JSON Lines. */
import type { Trace } from '@polder/core/clocks';
import { logFromJsonValues, parseJsonValues } from '@polder/core/protocols/internal';
import { CommandError, ExitCode } from '../exit-code.ts';

/** Matches a line that begins a JSON object, an array of objects, or an empty array. */
const JSON_START = /^[ \t]*(?:\[\s*[{\]]|\{\s*")/m;
/** Matches a ShiViz pattern in the first line. */
const SHIVIZ_HEADER = /^.*\(\?<clock>/;
/** Matches a process name before its clock. In JSON, a word in that place is a key with its colon, or only punctuation. */
const SHIVIZ_CLOCK_LINE = /^(?:\d+ )?(?![[\]},]+ )(?:[^\s"]+|"[^\s"]+") \{/m;

/** Whether the text is JSON. The start alone cannot tell, because an event's text in a ShiViz log may be JSON too. */
export function isJsonLog(text: string): boolean {
  return JSON_START.test(text) && !SHIVIZ_HEADER.test(text) && !SHIVIZ_CLOCK_LINE.test(text);
}

/** Throws, with the line number, if the text has anything other than events. */
export function readJsonLog(text: string): Trace {
  const result = logFromJsonValues(parseJsonValues(text));
  if (result.type === 'valid' && result.log.size === 0)
    throw new CommandError(ExitCode.usage, 'the JSON array is empty: save it after the events have been recorded');
  return { label: '', result, skipped: { count: 0, firstLine: 0 } };
}
