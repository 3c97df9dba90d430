/**
 * Reads the histories written by `polder maelstrom --log-dir`. In these, a completion echoes the request in `value` and
 * holds the response in `result`. For the `lin-kv` workload, the key is nested inside `value`.
 */
import { type HistoryEvent, malformedHistoryError } from '../history.ts';

type Fields = Readonly<Record<string, unknown>>;

/**
 * The operation names (`f`) that this checker supports. The other Maelstrom workloads have weaker guarantees than
 * linearizability, and have their own checkers.
 */
const SUPPORTED_FUNCTIONS: readonly unknown[] = ['read', 'write', 'cas', 'txn'];

/** Whether an event is a completion in Maelstrom format. The format cannot be detected from invocations. */
export function isMaelstromCompletion(event: Fields): boolean {
  return event['type'] !== 'invoke' && Object.hasOwn(event, 'result') && Object.hasOwn(event, 'error');
}

/** Converts a completion to Polder's format. Throws `MalformedHistory` for workloads that this checker does not know. */
export function convertMaelstromCompletion(event: Fields, line: number): Fields {
  const { f, type, value, result } = event;
  if (!SUPPORTED_FUNCTIONS.includes(f)) {
    const explanation = 'whose workload has its own checker: the verdict is in results.json, beside the history';
    throw malformedHistoryError(
      `line ${line}`,
      `is ${JSON.stringify(f)} from a run of polder maelstrom, ${explanation}`,
    );
  }
  const { key, value: argument } = parseRequest(value);
  const completionValue = f === 'read' || f === 'txn' ? result : argument;
  return { ...event, key, value: type === 'ok' ? completionValue : null };
}

/** Converts an invocation. Call it after the whole history is parsed, because only completions reveal the format. */
export function convertMaelstromInvocation(event: HistoryEvent): HistoryEvent {
  if (event.type !== 'invoke') return event;
  const { key, value } = parseRequest(event.value);
  return { ...event, key, value };
}

function parseRequest(value: unknown): { readonly key: string; readonly value: unknown } {
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, 'key')) return { key: '', value };
  const { key, value: argument } = value as Fields;
  return { key: typeof key === 'string' ? key : JSON.stringify(key), value: argument };
}
