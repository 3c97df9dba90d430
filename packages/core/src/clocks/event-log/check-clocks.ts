/**
 * Checks whether the vector clocks of a log could come from a real run (rule C4 in zoo/README.md). A clock *covers*
 * the nth event of a process if its entry for that process is at least n. The rules are:
 *
 *   - An event's clock covers the event itself, and the events of a process are numbered 1, 2, 3, … without gaps.
 *   - A clock covers only events that are in the log, and dominates their clocks.
 *   - No two events have clocks that cover each other.
 *
 * If a rule is broken, the result names the offending line, and the clock that the line should have had.
 */
import { defined } from '../../base/assert.ts';
import type { VectorClock } from '../vector-clock.ts';
import { diagnose } from './diagnose-clocks.ts';
import type { EventId } from './event.ts';
import type { EventTable } from './event-table.ts';

export interface ClockProblem {
  readonly event: EventId;
  readonly process: string;
  /** The 1-based number of the line with the event's clock, or 0 if the event was not read from a file. */
  readonly line: number;
  /** The file that has the line, if the log was read from several files. */
  readonly file?: string;
  readonly text: string;
  /** The reason, as a clause without a full stop. */
  readonly reason: string;
  readonly found: VectorClock;
  readonly expected: VectorClock;
  /**
   * Set if `reason` names a process that has no events in this log; otherwise null. That process's events are probably
   * in another file, in which case `expected` is meaningless.
   */
  readonly absent: string | null;
}

export type CheckedClocks =
  | { readonly type: 'valid'; readonly eventsByProcess: readonly Uint32Array[] }
  | { readonly type: 'malformed'; readonly problem: ClockProblem };

export function checkClocks(table: EventTable): CheckedClocks {
  const eventsByProcess = table.clockParseErrors.size === 0 ? groupEventsByProcess(table) : null;
  if (eventsByProcess === null || !areAllTransitivelyClosed(table, eventsByProcess)) {
    return { type: 'malformed', problem: diagnose(table) };
  }
  return { type: 'valid', eventsByProcess };
}

/** Returns the events of each process in order, or null if a sequence number is missing, duplicated or too large. */
function groupEventsByProcess(table: EventTable): Uint32Array[] | null {
  const lengths = new Uint32Array(table.processes.length);
  for (let event = 0; event < table.size; event++) {
    const slot = table.processOf[event] as number;
    lengths[slot] = (lengths[slot] as number) + 1;
  }
  const eventsByProcess = Array.from(lengths, (length) => new Uint32Array(length));
  const seen = new Uint8Array(table.size);
  for (let event = 0; event < table.size; event++) {
    const slot = table.processOf[event] as number;
    const events = eventsByProcess[slot] as Uint32Array;
    const sequence = table.count(event, slot);
    if (sequence === 0 || sequence > events.length) return null;
    const existing = events[sequence - 1] as number;
    if (seen[existing] === 1 && table.processOf[existing] === slot && table.count(existing, slot) === sequence)
      return null;
    events[sequence - 1] = event;
    seen[event] = 1;
  }
  // There are as many distinct sequence numbers as events, so none is missing.
  return eventsByProcess;
}

function areAllTransitivelyClosed(table: EventTable, eventsByProcess: readonly Uint32Array[]): boolean {
  for (let slot = 0; slot < eventsByProcess.length; slot++) {
    const events = eventsByProcess[slot] as Uint32Array;
    for (let i = 0; i < events.length; i++) {
      if (
        !isTransitivelyClosed(table, eventsByProcess, events[i] as number, i === 0 ? null : (events[i - 1] as number))
      )
        return false;
    }
  }
  return true;
}

/**
 * Returns whether an event's clock is transitively closed, that is, dominates the clock of every event that it covers.
 * Only the newest covered event of each process is checked, and it is skipped if an already checked event covers it.
 */
function isTransitivelyClosed(
  table: EventTable,
  eventsByProcess: readonly Uint32Array[],
  event: EventId,
  previous: EventId | null,
): boolean {
  const { clocks, stride } = table;
  const ownSlot = table.processOf[event] as number;
  const row = event * stride;
  const sequence = clocks[row + ownSlot] as number;
  const covered: EventId[] = previous === null ? [] : [previous];
  if (previous !== null && !dominates(table, row, previous * stride)) return false;
  for (let slot = 0; slot < eventsByProcess.length; slot++) {
    const count = clocks[row + slot] as number;
    if (slot === ownSlot || count === 0) continue;
    if (covered.some((coveredEvent) => (clocks[coveredEvent * stride + slot] as number) === count)) continue;
    const cause = defined(eventsByProcess[slot], 'a column for each process')[count - 1];
    if (cause === undefined || !dominates(table, row, cause * stride)) return false;
    if ((clocks[cause * stride + ownSlot] as number) >= sequence) return false;
    covered.push(cause);
  }
  return true;
}

function dominates(table: EventTable, row: number, otherRow: number): boolean {
  const { clocks, processes } = table;
  for (let slot = 0; slot < processes.length; slot++) {
    if ((clocks[row + slot] as number) < (clocks[otherRow + slot] as number)) return false;
  }
  return true;
}
