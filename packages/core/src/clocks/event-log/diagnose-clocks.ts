/**
 * Finds the line to blame in a log with invalid vector clocks, and the clock that the line should have had. A *slot* is
 * a process's index in a vector clock, and a *count* is the clock's entry for that process.
 */
import { assert, defined } from '../../base/assert.ts';
import type { ClockProblem } from './check-clocks.ts';
import type { EventId } from './event.ts';
import type { EventTable } from './event-table.ts';

interface Finding {
  readonly reason: string;
  /** The process that `reason` names, if that process has no events in this log; otherwise null. */
  readonly absentProcess: string | null;
  /** The events against which this event's clock was checked. An invalid event among them takes the blame instead. */
  readonly comparedWith: readonly EventId[];
  readonly expectedCounts: readonly number[];
}

/**
 * Reports the root cause: the first invalid event whose check relied only on valid events. One early error makes many
 * later clocks look wrong, and those follow-on errors must not be reported.
 */
export function diagnose(table: EventTable): ClockProblem {
  const eventsByProcess = table.processes.map((_, slot) => sortProcessEvents(table, slot));
  const firstMiscounts = eventsByProcess.map((events, slot) =>
    events.find((event, i) => table.count(event, slot) !== i + 1),
  );
  const findings = new Map<EventId, Finding>();
  for (const events of eventsByProcess) {
    events.forEach((event, i) => {
      const finding = examineEvent(table, eventsByProcess, firstMiscounts, event, i);
      if (finding !== null) findings.set(event, finding);
    });
  }
  const invalidEvents = [...findings.keys()].sort((a, b) => a - b);
  const blamedEvent =
    invalidEvents.find((event) => findings.get(event)?.comparedWith.every((other) => !findings.has(other))) ??
    invalidEvents[0];
  assert(blamedEvent !== undefined, 'a log with invalid clocks has an event to blame');
  const { reason, absentProcess, expectedCounts } = defined(
    findings.get(blamedEvent),
    'the blamed event has a finding',
  );
  return {
    event: blamedEvent,
    process: defined(table.processes[table.processOf[blamedEvent] as number], 'an event has a process'),
    ...table.locationOf(blamedEvent),
    text: defined(table.texts[blamedEvent], 'an event has a text'),
    reason,
    found: table.clockOf(blamedEvent),
    expected: table.clockFrom(expectedCounts),
    absent: absentProcess,
  };
}

/**
 * Returns the events of a process, sorted by that process's entry in their clocks. An event that lacks the entry keeps
 * its position from the file.
 */
function sortProcessEvents(table: EventTable, slot: number): EventId[] {
  const events: { event: EventId; position: number }[] = [];
  for (let event = 0; event < table.size; event++) {
    if (table.processOf[event] !== slot) continue;
    const count = table.count(event, slot);
    events.push({ event, position: count === 0 ? events.length + 1 : count });
  }
  return events.sort((a, b) => a.position - b.position || a.event - b.event).map(({ event }) => event);
}

/** Returns null if the event is valid. `index` is the event's 0-based position within its process. */
function examineEvent(
  table: EventTable,
  eventsByProcess: readonly EventId[][],
  firstMiscounts: readonly (EventId | undefined)[],
  event: EventId,
  index: number,
): Finding | null {
  const ownSlot = table.processOf[event] as number;
  const process = table.processes[ownSlot] as string;
  const previous = eventsByProcess[ownSlot]?.[index - 1];
  const comparedWith = previous === undefined ? [] : [previous];
  const count = table.count(event, ownSlot);
  const expectedCounts = table.processes.map((_, slot) => (previous === undefined ? 0 : table.count(previous, slot)));
  expectedCounts[ownSlot] = index + 1;
  let reason = table.clockParseErrors.get(event) ?? null;
  let absentProcess: string | null = null;
  if (count !== index + 1)
    reason ??= miscountReason(process, count, previous === undefined ? null : table.count(previous, ownSlot));
  for (let slot = 0; slot < eventsByProcess.length; slot++) {
    const knownCount = table.count(event, slot);
    if (slot === ownSlot || knownCount === 0) continue;
    const cause = eventsByProcess[slot]?.[knownCount - 1];
    if (cause === undefined) {
      if (reason === null && eventsByProcess[slot]?.length === 0) absentProcess = table.processes[slot] as string;
      reason ??= danglingReason(table, slot, knownCount, eventsByProcess[slot]?.length ?? 0);
      // The other process may have skipped or duplicated a sequence number. If so, blame the event where that happened.
      const firstMiscount = firstMiscounts[slot];
      if (firstMiscount !== undefined) comparedWith.push(firstMiscount);
      continue;
    }
    comparedWith.push(cause);
    if (table.count(cause, ownSlot) >= index + 1) {
      reason ??= `causal cycle: this event and event ${knownCount} of ${quote(table.processes[slot])} each precede the other`;
      continue;
    }
    for (let column = 0; column < expectedCounts.length; column++) {
      if (column !== ownSlot)
        expectedCounts[column] = Math.max(expectedCounts[column] as number, table.count(cause, column));
    }
  }
  reason ??= undercountReason(table, event, expectedCounts, previous);
  return reason === null ? null : { reason, absentProcess, comparedWith, expectedCounts };
}

function miscountReason(process: string, count: number, previousCount: number | null): string {
  const name = quote(process);
  if (count === 0) return `its clock does not count the event itself: ${name} is missing or 0`;
  if (previousCount === null) return `the first event of ${name} counts ${count}, not 1`;
  if (count === 1 && previousCount === 1) {
    return `two events of ${name} have the counter 1: if the log has several runs, set a delimiter`;
  }
  if (count === previousCount) return `two events of ${name} count ${count}`;
  return `${name} goes from ${previousCount} to ${count}: a line is missing before this one, or this line's counter is wrong`;
}

function danglingReason(table: EventTable, slot: number, knownCount: number, eventCount: number): string {
  const process = quote(table.processes[slot]);
  if (eventCount === 0) return `it counts ${knownCount} events of ${process}, which has none in this log`;
  return `it counts ${knownCount} events of ${process}, which has only ${eventCount} in this log`;
}

function undercountReason(
  table: EventTable,
  event: EventId,
  expected: readonly number[],
  previous: EventId | undefined,
): string | null {
  const slot = expected.findIndex((count, each) => table.count(event, each) < count);
  if (slot < 0) return null;
  const process = quote(table.processes[slot]);
  const [actualCount, expectedCount] = [table.count(event, slot), expected[slot]];
  if (previous !== undefined && table.count(previous, slot) > actualCount) {
    return `its clock goes backwards: it counts ${actualCount} events of ${process}, but the previous event of its process counts ${table.count(previous, slot)}`;
  }
  return `it counts ${actualCount} events of ${process}, but one of its causes counts ${expectedCount}`;
}

function quote(process: string | undefined): string {
  return JSON.stringify(process ?? '');
}
