import { checkArgument } from '../../base/argument-checks.ts';
import { defined } from '../../base/assert.ts';
import { type EventId, type EventReference } from './event.ts';
import { type EventLog, LOG_VALIDATOR } from './event-log.ts';

/**
 * Returns the event's immediate predecessors on other processes. Each entry of the event's vector clock that has grown
 * since the process's previous event identifies a candidate. A candidate is dropped if it happened before another
 * candidate. A message that does not advance the receiver's clock cannot be detected.
 */
export function directCauses(log: EventLog, reference: EventReference): EventId[] {
  checkArgument(LOG_VALIDATOR, log, 'log', 'directCauses(log, event)');
  const event = log.idOf(reference);
  const ownSlot = log.processSlotOf(event);
  const sequence = log.sequenceOf(event);
  const previous = sequence === 1 ? null : (log.eventsOf(ownSlot)[sequence - 2] as number);
  const candidates: EventId[] = [];
  for (let slot = 0; slot < log.slots; slot++) {
    const count = log.countOf(event, slot);
    if (slot === ownSlot || count === 0 || (previous !== null && log.countOf(previous, slot) === count)) continue;
    candidates.push(defined(log.eventsOf(slot)[count - 1], 'every event that a clock covers is in the log'));
  }
  if (candidates.length < 2) return candidates;
  return candidates.filter((cause) => !candidates.some((other) => log.happensBefore(cause, other)));
}

/**
 * Returns the shortest causal chain from `first` to `last` inclusive, or null if `first` did not happen before `last`.
 * Each step either follows a message or moves to the next event of the same process. The search visits only events that
 * lie causally between `first` and `last`.
 */
export function shortestChain(log: EventLog, first: EventReference, last: EventReference): EventId[] | null {
  checkArgument(LOG_VALIDATOR, log, 'log', 'shortestChain(log, first, last)');
  const [from, to] = [log.idOf(first), log.idOf(last)];
  if (from === to) return [from];
  if (!log.happensBefore(from, to)) return null;
  const successors = new Map<EventId, EventId>();
  let frontier: EventId[] = [to];
  while (!successors.has(from)) {
    const nextFrontier: EventId[] = [];
    for (const event of frontier) {
      for (const cause of directPredecessors(log, event)) {
        if (successors.has(cause) || (cause !== from && !log.happensBefore(from, cause))) continue;
        successors.set(cause, event);
        nextFrontier.push(cause);
      }
    }
    frontier = nextFrontier;
  }
  const chain: EventId[] = [from];
  for (let event = from; event !== to; chain.push(event))
    event = defined(successors.get(event), 'every event before the last has a successor');
  return chain;
}

/** Returns the previous event of the same process, and the direct causes on other processes. */
export function directPredecessors(log: EventLog, event: EventId): EventId[] {
  const processEvents = log.eventsOf(log.processSlotOf(event));
  const sequence = log.sequenceOf(event);
  return sequence === 1
    ? directCauses(log, event)
    : [processEvents[sequence - 2] as number, ...directCauses(log, event)];
}
