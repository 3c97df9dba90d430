import type { HistoryEvent } from '../history.ts';
import type { Call } from '../models/model.ts';
import { toMapKey } from '../recorded.ts';
import { type ColumnarHistory, FAIL, OK } from './columns.ts';

/** The result given to a read that is inconsistent with every order of the appends. No operation writes this value. */
const IMPOSSIBLE_VALUE = 'impossible';
const NO_PREDECESSOR = -1;

/**
 * Translates the history of an append-only log into a register history, which is much cheaper to check. The register
 * holds the index of the last append operation. Returns null if some value is appended twice.
 * Reads reveal each value's predecessor, so an append becomes a `cas` from that predecessor. If no read contains a
 * value, its append must follow all observed appends, and becomes an unconditional write.
 * Only reads that returned before `endPosition` are used, so that a later read cannot make an earlier read look wrong.
 * In `events`, the invocation of operation n is stored as `n`, and its completion as `~n`.
 */
export function translateAppendsToCas(
  history: readonly HistoryEvent[],
  { invokedAt, completedAt, outcome }: ColumnarHistory,
  events: Int32Array,
  endPosition: number,
): ((operation: number) => Call | null) | null {
  const getInvocation = (operation: number): HistoryEvent => history[invokedAt[operation] as number] as HistoryEvent;
  const appends = new Map<unknown, number>();
  for (const operation of events) {
    if (operation < 0 || outcome[operation] === FAIL || getInvocation(operation).f !== 'append') continue;
    const value = toMapKey(getInvocation(operation).value);
    if (appends.has(value)) return null;
    appends.set(value, operation);
  }
  /** For each append, its immediate predecessor according to the reads. */
  const predecessors = new Map<number, number>();
  const readResults = new Map<number, unknown>();
  for (const event of events) {
    const read = ~event;
    if (read < 0 || outcome[read] !== OK || getInvocation(read).f !== 'read') continue;
    const completionPosition = completedAt[read] as number;
    if (completionPosition >= endPosition) break;
    const { value } = history[completionPosition] as HistoryEvent;
    let lastAppend = NO_PREDECESSOR;
    let isPossible = true;
    for (const element of Array.isArray(value) ? (value as unknown[]) : []) {
      const append = appends.get(toMapKey(element));
      if (append === undefined || (predecessors.get(append) ?? lastAppend) !== lastAppend) {
        isPossible = false;
        break;
      }
      predecessors.set(append, lastAppend);
      lastAppend = append;
    }
    readResults.set(read, isPossible ? (lastAppend === NO_PREDECESSOR ? null : lastAppend) : IMPOSSIBLE_VALUE);
  }
  const call = (f: string, argument: unknown, result?: unknown): Call => ({ f, key: '', argument, result });
  return (operation) => {
    if (getInvocation(operation).f === 'read') {
      return readResults.has(operation) ? call('read', null, readResults.get(operation)) : null;
    }
    const predecessor = predecessors.get(operation);
    if (predecessor !== undefined) return call('cas', [predecessor === NO_PREDECESSOR ? null : predecessor, operation]);
    return outcome[operation] === OK ? call('write', operation) : null;
  };
}
