import { checkArgument } from '../../../base/argument-checks.ts';
import { decodeText } from '../../../base/decode-text.ts';
import { toApproximateNumber } from '../../../base/exact-json.ts';
import { isObject } from '../../../base/is-object.ts';
import { TEXT_OR_BYTES } from '../arguments.ts';
import { checkEvent, type HistoryEvent } from '../history.ts';
import { EventCollector, isNemesis, unquoteNumber } from './events.ts';
import { stripHeaderAndFooter } from './header-footer.ts';
import { parseJsonValues } from './json-values.ts';
import { convertMaelstromCompletion, convertMaelstromInvocation, isMaelstromCompletion } from './maelstrom-history.ts';
import type { RecordedHistory } from './recorded-history.ts';

const EVENT_TYPES: readonly unknown[] = ['invoke', 'ok', 'fail', 'info'] satisfies HistoryEvent['type'][];

/**
 * Parses a history from JSON lines or from one JSON array of events. Empty lines are allowed. Throws `MalformedHistory`
 * with the line number and a remedy.
 */
export function parseHistory(jsonl: string): HistoryEvent[] {
  checkArgument(TEXT_OR_BYTES, jsonl, 'jsonl', "parseHistory(readFileSync(path, 'utf8'))");
  return parseJsonLines(decodeText(jsonl)).events;
}

/** Parses JSON events. `key` defaults to the empty string. `index` and `time` default to the event's position. */
export function parseJsonLines(text: string): RecordedHistory {
  const collector = new EventCollector();
  let isFromMaelstrom = false;
  for (const { value, line } of parseJsonValues(stripHeaderAndFooter(text, /^[ \t]*[[{]/m, collector))) {
    if (!isParsedObject(value)) {
      checkEvent(value, 0, () => `line ${line}`);
      continue;
    }
    if (isNemesis(value['process'])) {
      collector.skipNemesisEvent(value['type'], value['f'], line);
      continue;
    }
    const isCompletion = isMaelstromCompletion(value);
    isFromMaelstrom ||= isCompletion;
    const event = normalizeEvent(isCompletion ? convertMaelstromCompletion(value, line) : value, collector, line);
    collector.add(
      checkEvent(event, 0, () => `line ${line}`),
      line,
    );
  }
  return collector.finish(isFromMaelstrom ? convertMaelstromInvocation : undefined);
}

function normalizeEvent(
  { index, process: client, type: rawType, f, key, value, time }: Readonly<Record<string, unknown>>,
  collector: EventCollector,
  line: number,
): Readonly<Record<string, unknown>> {
  const position = (collector.events.at(-1)?.index ?? -1) + 1;
  const process = collector.resolveProcess(client, line);
  const normalizedType = typeof rawType === 'string' ? rawType.trim().toLowerCase() : rawType;
  // Keep the original spelling of an unknown type, for the error message.
  const type = EVENT_TYPES.includes(normalizedType) ? normalizedType : rawType;
  return {
    index: unquoteNumber(index) ?? position,
    process,
    type,
    f: f ?? collector.inferFunction(process, type, value),
    key:
      typeof key === 'string' || typeof key === 'number' || JSON.isRawJSON(key)
        ? collector.formatKey(key)
        : (key ?? ''),
    value,
    time: time === undefined ? position : parseTimestamp(toApproximateNumber(unquoteNumber(time))),
  };
}

/** Converts a date such as 2026-01-02T10:00:00Z to epoch milliseconds. Other values are returned unchanged. */
function parseTimestamp(time: unknown): unknown {
  if (typeof time !== 'string' || !/^\d{4}-\d\d-\d\d[T ]\d\d:/.test(time)) return time;
  // `Date` is used only for parsing here, not to read the current time.
  // oxlint-disable-next-line no-restricted-globals
  const milliseconds = new Date(time).getTime();
  return Number.isNaN(milliseconds) ? time : milliseconds;
}

function isParsedObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return isObject(value) && !JSON.isRawJSON(value);
}
