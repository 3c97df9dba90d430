import { toApproximateNumber } from '../../../base/exact-json.ts';
import { type HistoryEvent, malformedHistoryError } from '../history.ts';
import { EdnError, EdnReader } from './edn.ts';
import { decodeString, toPlainName } from './edn-values.ts';
import { EventCollector, isNemesis, parseEventType } from './events.ts';
import { stripHeaderAndFooter } from './header-footer.ts';
import type { RecordedHistory } from './recorded-history.ts';

const EVENT_FORMAT_HINT = 'write {:process 0, :type :invoke, :f :read, :value nil}';

/**
 * Parses a history in the EDN format of Jepsen and Knossos: a vector of maps, or a sequence of maps. Each map needs
 * `:process :type :f :value`, and may have `:key`, `:time` and `:index`. Nemesis events are skipped. Throws
 * `MalformedHistory` with the line number.
 */
export function parseEdnHistory(text: string): RecordedHistory {
  const collector = new EventCollector();
  const reader = new EdnReader(stripHeaderAndFooter(text, /^[ \t]*(?:#[\w./]+\s*)?[[({]/m, collector));
  try {
    let closingBracket: string | null = null;
    while (!reader.isAtEnd) {
      reader.skipTag();
      if (closingBracket !== null && reader.tryConsume(closingBracket)) closingBracket = null;
      else if (closingBracket === null && reader.tryConsume('[')) closingBracket = ']';
      else if (closingBracket === null && reader.tryConsume('(')) closingBracket = ')';
      else addEvent(reader, collector);
    }
    if (closingBracket !== null) reader.readForm();
  } catch (error) {
    if (error instanceof EdnError)
      throw malformedHistoryError(`line ${error.line}`, `${error.message}: write a vector of maps`);
    throw error;
  }
  return collector.finish(isStringAppendHistory(collector.events) ? unquoteValue : undefined);
}

/**
 * Whether this is a history of string appends. All values are then strings, so `unquoteValue` cannot make them
 * ambiguous.
 */
function isStringAppendHistory(events: readonly HistoryEvent[]): boolean {
  return (
    events.some(({ f }) => f === 'append') &&
    events.every(({ value }) => value === null || value === undefined || decodeString(value) !== null)
  );
}

/**
 * Removes the quotes that `EdnReader` keeps to distinguish a string from other EDN values. With the quotes,
 * concatenating the appended strings would not give the value that a read returns.
 */
function unquoteValue(event: HistoryEvent): HistoryEvent {
  return { ...event, value: decodeString(event.value) ?? event.value };
}

function addEvent(reader: EdnReader, collector: EventCollector): void {
  const { line } = reader;
  const location = `line ${line}`;
  const form = reader.readForm();
  if (typeof form !== 'object' || form === null || Array.isArray(form))
    throw malformedHistoryError(location, `is not a map: ${EVENT_FORMAT_HINT}`);
  const fields = form as Readonly<Record<string, unknown>>;
  const getRequiredField = (name: string): unknown => {
    if (fields[name] !== undefined) return fields[name];
    throw malformedHistoryError(location, `has no ${name}: write {:process :type :f :value}`);
  };
  const client = getRequiredField(':process');
  if (isNemesis(client))
    return collector.skipNemesisEvent(keywordName(fields[':type']), keywordName(fields[':f']), line);
  const process = collector.resolveProcess(toPlainName(client), line);
  const type = parseEventType(keywordName(getRequiredField(':type')));
  if (type === undefined)
    throw malformedHistoryError(location, 'has an unknown :type: use one of :invoke, :ok, :fail, :info');
  const f = keywordName(
    fields[':f'] ?? collector.inferFunction(process, type, fields[':value']) ?? getRequiredField(':f'),
  );
  if (f === '')
    throw malformedHistoryError(location, 'has no :f key. Set it to the name of the operation, such as :read');
  collector.checkIndexOrder(fields[':index'], line);
  const key = fields[':key'] === undefined ? '' : collector.formatKey(fields[':key']);
  const time = toApproximateNumber(fields[':time']);
  const event = { process, type, f, key, value: fields[':value'] };
  collector.addImportedEvent(typeof time === 'number' ? { ...event, time } : event, line);
}

/** Returns the name of a keyword, or of a string that is used like one. Empty for anything else. */
function keywordName(value: unknown): string {
  return typeof value === 'string' ? value.replace(/^:/, '') : '';
}
