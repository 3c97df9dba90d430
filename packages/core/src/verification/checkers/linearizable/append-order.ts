import type { HistoryEvent } from '../history.ts';
import type { Call } from '../models/model.ts';
import { identityOf } from '../recorded.ts';
import { type Columns, FAIL, OK } from './columns.ts';

/** Stands for the result of a read that no order explains. Nobody writes this value. */
const IMPOSSIBLE_VALUE = 'impossible';
const FIRST = -1;

/**
 * Translates a log whose values are each appended once into a register that holds the last value. Reads show which
 * value follows which, so that append becomes a `cas` from one to the other. An append that no read shows comes after
 * all others and becomes a plain write. Only the order in time remains open, which leaves the search few choices.
 *
 * Only reads that returned before the position `before` count, because a later read cannot contradict an earlier one.
 */
export function appendsAsSwaps(
  history: readonly HistoryEvent[],
  { invokedAt, completedAt, outcome }: Columns,
  events: Int32Array,
  before: number,
): ((operation: number) => Call | null) | null {
  const invoked = (operation: number): HistoryEvent => history[invokedAt[operation] as number] as HistoryEvent;
  const appends = new Map<unknown, number>();
  for (const operation of events) {
    if (operation < 0 || outcome[operation] === FAIL || invoked(operation).f !== 'append') continue;
    const value = identityOf(invoked(operation).value);
    if (appends.has(value)) return null;
    appends.set(value, operation);
  }
  /** For each append, its immediate predecessor according to the reads. */
  const previous = new Map<number, number>();
  const answers = new Map<number, unknown>();
  for (const event of events) {
    const read = ~event;
    if (read < 0 || outcome[read] !== OK || invoked(read).f !== 'read') continue;
    const at = completedAt[read] as number;
    if (at >= before) break;
    const { value } = history[at] as HistoryEvent;
    let last = FIRST;
    let possible = true;
    for (const element of Array.isArray(value) ? (value as unknown[]) : []) {
      const append = appends.get(identityOf(element));
      if (append === undefined || (previous.get(append) ?? last) !== last) {
        possible = false;
        break;
      }
      previous.set(append, last);
      last = append;
    }
    answers.set(read, possible ? (last === FIRST ? null : last) : IMPOSSIBLE_VALUE);
  }
  const call = (f: string, argument: unknown, result?: unknown): Call => ({ f, key: '', argument, result });
  return (operation) => {
    if (invoked(operation).f === 'read') {
      return answers.has(operation) ? call('read', null, answers.get(operation)) : null;
    }
    const last = previous.get(operation);
    if (last !== undefined) return call('cas', [last === FIRST ? null : last, operation]);
    return outcome[operation] === OK ? call('write', operation) : null;
  };
}
