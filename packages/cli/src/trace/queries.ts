import { type EventId, type EventLog, type EventRanges, shortestChain } from '@polder/core/clocks';
import { eventName, formatLine, printableText } from '@polder/core/clocks/internal';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatTable } from '../terminal.ts';
import { findEvent, readLog, type TraceOptions } from './trace-file.ts';

export type Relation = 'past' | 'future' | 'concurrent';

export interface QueryOptions extends TraceOptions {
  readonly limit: number;
  readonly json?: boolean;
}

/** Counts the events that have the given causal relation to the named event, and lists up to `limit` of them. */
export function traceRelation(path: string, name: string, relation: Relation, options: QueryOptions): string {
  const log = readLog(path, options);
  const event = findEvent(log, name);
  const ranges = findRelatedRanges(log, event, relation);
  const listedEvents = takeEvents(ranges, options.limit);
  if (options.json === true) {
    const { count } = ranges;
    return JSON.stringify({
      event: name,
      relation,
      count,
      ranges: ranges.ranges,
      events: listedEvents.map((id) => log.event(id)),
    });
  }
  const phrases = {
    past: `happened before ${name}`,
    future: `happened after ${name}`,
    concurrent: `are concurrent with ${name}`,
  };
  const lines = [`${ranges.count} of ${log.size} events ${phrases[relation]}`, ...formatEvents(log, listedEvents)];
  if (listedEvents.length < ranges.count) lines.push(`… and ${ranges.count - listedEvents.length} more; see --limit`);
  return lines.join('\n');
}

/** Returns the shortest chain of events from one event to another. Throws (exit code 1) if there is none. */
export function traceChain(path: string, from: string, to: string, options: TraceOptions & { json?: boolean }): string {
  const log = readLog(path, options);
  const [fromEvent, toEvent] = [findEvent(log, from), findEvent(log, to)];
  const chain = shortestChain(log, fromEvent, toEvent);
  if (chain === null) {
    const order = log.compare(fromEvent, toEvent) === 'after' ? `it happened after ${to}` : 'the two are concurrent';
    throw new CommandError(ExitCode.failure, `${from} cannot have influenced ${to}: ${order}.`);
  }
  if (options.json === true) return JSON.stringify(chain.map((id) => log.event(id)));
  return formatEvents(log, chain).join('\n');
}

function findRelatedRanges(log: EventLog, event: EventId, relation: Relation): EventRanges {
  switch (relation) {
    case 'past':
      return log.past(event);
    case 'future':
      return log.future(event);
    case 'concurrent':
      return log.concurrent(event);
  }
}

function takeEvents(ranges: EventRanges, limit: number): EventId[] {
  const events: EventId[] = [];
  if (limit === 0) return events;
  for (const event of ranges.events()) {
    events.push(event);
    if (events.length === limit) break;
  }
  return events;
}

function formatEvents(log: EventLog, events: readonly EventId[]): string[] {
  if (events.length === 0) return [];
  const rows = events.map((id) => {
    const event = log.event(id);
    return [
      eventName(event),
      event.kind ?? '',
      event.line === 0 ? '' : formatLine(event.line, event.file),
      printableText(event.data === undefined ? event.text : `${event.text} ${JSON.stringify(event.data)}`),
    ];
  });
  return formatTable(['EVENT', 'KIND', 'WHERE', 'TEXT'], rows).split('\n');
}
