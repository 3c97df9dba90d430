/** Random runs of processes that exchange messages. The causal order is computed by brute force, without clocks. */
import * as fc from 'fast-check';
import type { EventId, LoggedEvent } from '../../../src/clocks/event-log/event.ts';
import { buildEventLog, type EventLog } from '../../../src/clocks/event-log/event-log.ts';
import { EventRecorder } from '../../../src/clocks/event-log/event-recorder.ts';

export interface RandomRun {
  readonly events: readonly LoggedEvent[];
  readonly log: EventLog;
  /** For each event, all events that happened before it. */
  readonly past: readonly ReadonlySet<EventId>[];
  /**
   * For each event, its direct predecessors: the previous event of its process, and the sends that advanced its clock.
   */
  readonly predecessors: readonly (readonly EventId[])[];
}

const NAMES = ['a', '__proto__', '10', 'constructor'];

const step = fc.record({
  processIndex: fc.nat(NAMES.length - 1),
  type: fc.constantFrom('local', 'send', 'receive', 'receive', 'gather'),
  message: fc.nat(30),
  secondMessage: fc.nat(30),
  key: fc.constantFrom(undefined, 'x', '__proto__'),
});

export const randomRun: fc.Arbitrary<RandomRun> = fc.array(step, { minLength: 1, maxLength: 45 }).map((steps) => {
  const events: LoggedEvent[] = [];
  const recorders = NAMES.map((process) => new EventRecorder({ process, sink: (event) => events.push(event) }));
  const sendEvents: EventId[] = [];
  const past: Set<EventId>[] = [];
  const predecessors: EventId[][] = [];
  const lastEventByProcess = new Map<number, EventId>();
  for (const { processIndex, type, message, secondMessage, key } of steps) {
    const recorder = recorders[processIndex] as EventRecorder;
    const details = key === undefined ? {} : { key };
    const sources = (type === 'receive' ? [message] : type === 'gather' ? [message, secondMessage] : [])
      .map((choice) => sendEvents[choice % Math.max(1, sendEvents.length)])
      .filter((source) => source !== undefined);
    const clocks = sources.map((source) => (events[source] as LoggedEvent).clock);
    const text = `event ${events.length}`;
    if (type === 'local') recorder.local(text, details);
    else if (type === 'send') sendEvents.push(events.indexOf(recorder.send(text, details)));
    else recorder.receive(clocks.length === 0 ? null : clocks.reduce((a, b) => a.merge(b)), text, details);

    const event = events.length - 1;
    const previous = lastEventByProcess.get(processIndex);
    lastEventByProcess.set(processIndex, event);
    const causalPast =
      previous === undefined ? new Set<EventId>() : new Set([...(past[previous] as Set<EventId>), previous]);
    const unseenSources = sources.filter((source) => !causalPast.has(source));
    const directSources = unseenSources.filter(
      (source) => !unseenSources.some((each) => (past[each] as Set<EventId>).has(source)),
    );
    predecessors.push([...(previous === undefined ? [] : [previous]), ...new Set(directSources)]);
    for (const source of sources) for (const each of [source, ...(past[source] as Set<EventId>)]) causalPast.add(each);
    past.push(causalPast);
  }
  const result = buildEventLog(events);
  if (result.type === 'malformed') throw new Error(`the log of a valid run was rejected: ${result.problem.reason}`);
  return { events, log: result.log, past, predecessors };
});
