import { checkArgument, ITERABLE, looseFields, oneOf, STRING } from '../../base/argument-checks.ts';
import { type EventInput, LOGGED_EVENT_VALIDATOR, reviveEvent } from './event.ts';
import { checkProcessName } from './event-recorder.ts';
import { DEFAULT_PARSER, POLDER_DELIMITER, POLDER_PARSER } from './shiviz-pattern.ts';
import { escapeText, formatData, toSingleLine } from './shiviz-text.ts';

const FORMAT_VALIDATOR = oneOf('polder', 'default');
const TRACE_VALIDATOR = looseFields({ label: STRING, events: ITERABLE }, 'label', 'events');

/**
 * The `polder` format includes each event's kind, key and data. `default` is the format that ShiViz expects if no custom
 * parser pattern is given.
 */
export type ShiVizFormat = 'polder' | 'default';

/** Returns the two header lines of a log file: the event pattern and the trace delimiter pattern. */
export function shiVizHeader(format: ShiVizFormat = 'polder'): string {
  checkArgument(FORMAT_VALIDATOR, format, 'format', "shiVizHeader('polder')");
  return `${format === 'polder' ? POLDER_PARSER : DEFAULT_PARSER}\n${POLDER_DELIMITER}\n`;
}

/** Returns the delimiter line that precedes each trace in a multi-trace file. */
export function shiVizDelimiter(label: string): string {
  checkArgument(STRING, label, 'label', "shiVizDelimiter('run 1')");
  return `=== ${toSingleLine(label)} ===\n`;
}

/** Returns the two lines of an event. Throws `InvalidProcessName`. */
export function formatShiViz(input: EventInput, format: ShiVizFormat = 'polder'): string {
  const usage = "formatShiViz(recorder.local('starts'))";
  const event = reviveEvent(input);
  checkArgument(LOGGED_EVENT_VALIDATOR, event, 'event', usage);
  checkArgument(FORMAT_VALIDATOR, format, 'format', usage);
  checkProcessName(event.process);
  const { process, clock, kind, key, text, data } = event;
  switch (format) {
    case 'polder':
      return `${process} ${clock.toString()} ${kind ?? '-'} ${encodeKey(key)}\n${escapeText(text)}${formatData(data)}\n`;
    case 'default':
      return `${toSingleLine(text)}\n${process} ${clock.toString()}\n`;
  }
}

/** Formats the traces as a complete ShiViz log file. */
export function writeShiViz(
  traces: Iterable<{ readonly label: string; readonly events: Iterable<EventInput> }>,
  format: ShiVizFormat = 'polder',
): string {
  const usage = "writeShiViz([{ label: 'run 1', events }])";
  checkArgument(ITERABLE, traces, 'traces', usage);
  checkArgument(FORMAT_VALIDATOR, format, 'format', usage);
  const parts = [shiVizHeader(format)];
  for (const trace of traces) {
    checkArgument(TRACE_VALIDATOR, trace, 'an item of traces', usage);
    const { label, events } = trace;
    if (label !== '' || parts.length > 1) parts.push(shiVizDelimiter(label));
    for (const event of events) parts.push(formatShiViz(event, format));
  }
  return parts.join('');
}

function encodeKey(key: string | null): string {
  if (key === null) return '-';
  return key === '-' ? '%2D' : encodeURIComponent(key);
}
