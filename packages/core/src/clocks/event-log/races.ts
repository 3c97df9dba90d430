import { checkArgument } from '../../base/argument-checks.ts';
import { type EventId } from './event.ts';
import { type EventLog, LOG_VALIDATOR } from './event-log.ts';

/** Two concurrent events with the same key. Neither knew of the other, so their order was accidental. */
export interface Race {
  readonly key: string;
  readonly first: EventId;
  readonly second: EventId;
}

/** The events that share a key, grouped by process and in sequence order. */
type KeyEvents = readonly EventId[][];

/** Counts the races of each key without enumerating them. Keys with no races are omitted. */
export function countRaces(log: EventLog): { readonly key: string; readonly count: number }[] {
  checkArgument(LOG_VALIDATOR, log, 'log', 'countRaces(log)');
  return eventsByKey(log)
    .map((events, keyIndex) => {
      let count = 0;
      forEachRacingRange(log, events, (_event, _others, from, to) => {
        count += to - from;
      });
      return { key: log.keys[keyIndex] as string, count };
    })
    .filter(({ count }) => count > 0);
}

/** Yields all races, key by key. There can be O(events²) of them, so stop early if you need only some. */
export function* findRaces(log: EventLog): Generator<Race> {
  checkArgument(LOG_VALIDATOR, log, 'log', '[...findRaces(log)]');
  const byKey = eventsByKey(log);
  for (let keyIndex = 0; keyIndex < byKey.length; keyIndex++) {
    const racingRanges: { event: EventId; others: readonly EventId[]; from: number; to: number }[] = [];
    forEachRacingRange(log, byKey[keyIndex] as KeyEvents, (event, others, from, to) => {
      if (from < to) racingRanges.push({ event, others, from, to });
    });
    for (const { event, others, from, to } of racingRanges) {
      for (let i = from; i < to; i++) {
        yield { key: log.keys[keyIndex] as string, first: event, second: others[i] as EventId };
      }
    }
  }
}

const MAX_EXAMPLES = 3;

export interface RaceSummary {
  readonly count: number;
  /** The number of keys that have a race. */
  readonly keyCount: number;
  /** The first few races, which `polder trace summary` and the lab name. */
  readonly examples: readonly Race[];
}

export function summarizeRaces(log: EventLog): RaceSummary {
  const counts = countRaces(log);
  const examples: Race[] = [];
  for (const race of counts.length === 0 ? [] : findRaces(log)) if (examples.push(race) === MAX_EXAMPLES) break;
  return { count: counts.reduce((sum, { count }) => sum + count, 0), keyCount: counts.length, examples };
}

function eventsByKey(log: EventLog): EventId[][][] {
  const byKey = log.keys.map(() => Array.from({ length: log.slots }, (): EventId[] => []));
  for (let slot = 0; slot < log.slots; slot++) {
    for (const event of log.eventsOf(slot)) {
      const keyIndex = log.keySlotOf(event);
      if (keyIndex >= 0) byKey[keyIndex]?.[slot]?.push(event);
    }
  }
  return byKey;
}

/**
 * Calls `visit` once for each (event, other process) pair. `others[from, to)` are the events of that process that are
 * concurrent with `event`. Only processes with a higher slot (process index) are visited, so each race is seen once.
 */
function forEachRacingRange(
  log: EventLog,
  events: KeyEvents,
  visit: (event: EventId, others: readonly EventId[], from: number, to: number) => void,
): void {
  for (let slot = 0; slot < events.length; slot++) {
    for (const event of events[slot] as readonly EventId[]) {
      for (let otherSlot = slot + 1; otherSlot < events.length; otherSlot++) {
        const others = events[otherSlot] as readonly EventId[];
        if (others.length === 0) continue;
        const from = lowerBoundBySequence(log, others, log.countOf(event, otherSlot) + 1);
        visit(event, others, from, lowerBoundBySequence(log, others, log.firstAfter(event, otherSlot)));
      }
    }
  }
}

/** Returns the position of the first event with at least this sequence number. All events are from one process. */
function lowerBoundBySequence(log: EventLog, events: readonly EventId[], sequence: number): number {
  let low = 0;
  let high = events.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (log.sequenceOf(events[middle] as EventId) < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}
