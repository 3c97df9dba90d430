/** Orders events so that every cause precedes its effects. */
import { checkArgument, objectWith } from '../../base/argument-checks.ts';
import { directPredecessors } from './causal-chain.ts';
import type { EventId } from './event.ts';
import { type EventLog, LOG_VALIDATOR } from './event-log.ts';
import type { EventRanges } from './event-ranges.ts';

const RANGES_VALIDATOR = objectWith('the result of past, future or concurrent', 'ranges', 'events');

/** Returns the events of a set in an order in which every cause precedes its effects. */
export function inCausalOrder(log: EventLog, events: EventRanges): EventId[] {
  const usage = 'inCausalOrder(log, log.past(event))';
  checkArgument(LOG_VALIDATOR, log, 'log', usage);
  checkArgument(RANGES_VALIDATOR, events, 'events', usage);
  // A causal chain between two events of such a set never leaves it, so causes outside it can be ignored.
  const ids = new Set(events.events());
  return orderCausally(log, ids, (event) => ids.has(event), ids.size);
}

/** Returns the first `limit` events in the log's order, except that causes precede their effects. */
export function firstInCausalOrder(log: EventLog, limit: number): EventId[] {
  return orderCausally(log, new Array(log.size).keys(), () => true, limit);
}

function orderCausally(
  log: EventLog,
  events: Iterable<EventId>,
  isIncluded: (event: EventId) => boolean,
  limit: number,
): EventId[] {
  const ordered = new Set<EventId>();
  // Searches depth first without recursion, because a chain can be as long as the log.
  for (const next of events) {
    const stack = ordered.has(next) ? [] : [next];
    while (stack.length > 0) {
      if (ordered.size >= limit) return [...ordered];
      const event = stack.at(-1) as EventId;
      const pendingCause = directPredecessors(log, event).find((cause) => isIncluded(cause) && !ordered.has(cause));
      if (pendingCause === undefined) ordered.add(stack.pop() as EventId);
      else stack.push(pendingCause);
    }
  }
  return [...ordered];
}
