/**
 * Reads histories that `polder maelstrom --log-dir` writes. Their completions repeat the request in `value` and have
 * the answer in `result`. Requests to `lin-kv` contain their key in the value.
 */
import { type HistoryEvent, malformed } from '../history.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Other workloads guarantee less than linearizability and have their own checkers. */
const JUDGED_HERE: readonly unknown[] = ['read', 'write', 'cas', 'txn'];

/** Whether an event has this form. Only completions show it. */
export function isOfMaelstrom(event: Fields): boolean {
  return event['type'] !== 'invoke' && Object.hasOwn(event, 'result') && Object.hasOwn(event, 'error');
}

/** Converts a completion to the usual form. Throws `MalformedHistory` for workloads that this checker does not know. */
export function completionOfMaelstrom(event: Fields, line: number): Fields {
  const { f, type, value, result } = event;
  if (!JUDGED_HERE.includes(f)) {
    const own = 'whose workload has rules of its own: its verdict is in results.json, beside the history';
    throw malformed(`line ${line}`, `is ${JSON.stringify(f)} of a run of polder maelstrom, ${own}`);
  }
  const { key, value: argument } = requestOf(value);
  const said = f === 'read' || f === 'txn' ? result : argument;
  return { ...event, key, value: type === 'ok' ? said : null };
}

/**
 * Converts an invocation. This happens at the end, because invocations come before the form of the history is known.
 */
export function invocationOfMaelstrom(event: HistoryEvent): HistoryEvent {
  if (event.type !== 'invoke') return event;
  const { key, value } = requestOf(event.value);
  return { ...event, key, value };
}

function requestOf(value: unknown): { readonly key: string; readonly value: unknown } {
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, 'key')) return { key: '', value };
  const { key, value: argument } = value as Fields;
  return { key: typeof key === 'string' ? key : JSON.stringify(key), value: argument };
}
