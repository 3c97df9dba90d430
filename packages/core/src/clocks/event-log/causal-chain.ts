import { checkArgument } from '../../base/argument-checks.ts';
import { defined } from '../../base/assert.ts';
import { type EventId, type EventReference } from './event.ts';
import { type EventLog, LOG } from './event-log.ts';

/**
 * Returns the events from which this one learned directly: those that it knows and its predecessor did not, except
 * events that another of these already knew. A message without news leaves no trace in a clock, so it cannot be found.
 */
export function directCauses(log: EventLog, reference: EventReference): EventId[] {
  checkArgument(LOG, log, 'log', 'directCauses(log, event)');
  const event = log.idOf(reference);
  const own = log.processSlotOf(event);
  const sequence = log.sequenceOf(event);
  const previous = sequence === 1 ? null : (log.eventsOf(own)[sequence - 2] as number);
  const news: EventId[] = [];
  for (let slot = 0; slot < log.slots; slot++) {
    const count = log.countOf(event, slot);
    if (slot === own || count === 0 || (previous !== null && log.countOf(previous, slot) === count)) continue;
    news.push(defined(log.eventsOf(slot)[count - 1], 'a clock counts events of the log only'));
  }
  if (news.length < 2) return news;
  return news.filter((cause) => !news.some((other) => log.happensBefore(cause, other)));
}

/**
 * Returns the shortest chain by which `from` can have influenced `to`, including both. Each step is the next event of a
 * process, or a message. null: `from` did not happen before `to`. Searches only events between the two.
 */
export function shortestChain(log: EventLog, first: EventReference, last: EventReference): EventId[] | null {
  checkArgument(LOG, log, 'log', 'shortestChain(log, first, last)');
  const [from, to] = [log.idOf(first), log.idOf(last)];
  if (from === to) return [from];
  if (!log.happensBefore(from, to)) return null;
  const next = new Map<EventId, EventId>();
  let front: EventId[] = [to];
  while (!next.has(from)) {
    const further: EventId[] = [];
    for (const event of front) {
      for (const cause of stepsInto(log, event)) {
        if (next.has(cause) || (cause !== from && !log.happensBefore(from, cause))) continue;
        next.set(cause, event);
        further.push(cause);
      }
    }
    front = further;
  }
  const chain: EventId[] = [from];
  for (let event = from; event !== to; chain.push(event))
    event = defined(next.get(event), 'the chain leads to its end');
  return chain;
}

/** Returns the previous event of the same process, and the direct causes on other processes. */
export function stepsInto(log: EventLog, event: EventId): EventId[] {
  const own = log.eventsOf(log.processSlotOf(event));
  const sequence = log.sequenceOf(event);
  return sequence === 1 ? directCauses(log, event) : [own[sequence - 2] as number, ...directCauses(log, event)];
}
