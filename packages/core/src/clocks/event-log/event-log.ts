/**
 * A log of events with validated vector clocks (see `check-clocks.ts`). Event A happened before event B if and only if
 * B's clock covers A (Mattern 1989, §4; Fidge 1988). The clocks therefore serve as an index, and no query scans the
 * log. In this file, the *slot* of a process is its position in `EventLog.processes`.
 */
import {
  BOOLEAN,
  checkArgument,
  describeArgument,
  fields,
  INTEGER,
  ITERABLE,
  invalidArgument,
  objectWith,
  STRING,
} from '../../base/argument-checks.ts';
import { assert, defined } from '../../base/assert.ts';
import { PolderError } from '../../base/error.ts';
import { printAs } from '../printing.ts';
import type { Causality, VectorClock } from '../vector-clock.ts';
import { type ClockProblem, checkClocks } from './check-clocks.ts';
import {
  type EventId,
  type EventInput,
  type EventReference,
  LOGGED_EVENT_VALIDATOR,
  type LoggedEvent,
  reviveEvent,
  type StoredEvent,
} from './event.ts';
import { type EventRange, EventRanges } from './event-ranges.ts';
import { EventTable } from './event-table.ts';
import { PartialView } from './partial-view.ts';

export type EventLogResult =
  { readonly type: 'valid'; readonly log: EventLog } | { readonly type: 'malformed'; readonly problem: ClockProblem };

const BUILD_USAGE = "EventLog.from([alice.local('starts'), alice.send('greets')])";
const QUERY_USAGE = "log.past(event), with an event of an EventRecorder or the result of log.find('alice', 1)";

export interface EventLogOptions {
  /**
   * Accepts missing and repeated events, as in one process's view. Queries and sequence numbers then count only the
   * given events. Default: false.
   */
  readonly partial?: boolean;
}

const OPTIONS_VALIDATOR = fields<EventLogOptions>({ partial: BOOLEAN });

/** Creates a log from events in any order. Throws `EventLogLimit` if there are too many. */
export function buildEventLog(events: Iterable<EventInput>, options?: EventLogOptions): EventLogResult {
  checkArgument(ITERABLE, events, 'events', BUILD_USAGE);
  // `map` passes an index.
  if (typeof options === 'object') checkArgument(OPTIONS_VALIDATOR, options, 'options', BUILD_USAGE);
  const view = options?.partial === true ? new PartialView([...readEvents(events)]) : null;
  const table = new EventTable();
  for (const { process, clock, kind, key, text, data } of view?.events ?? readEvents(events)) {
    const counts = (view?.renumber(clock) ?? clock).entries().map(([id, count]) => [table.slotOf(id), count] as const);
    const event = table.append(table.slotOf(process), kind ?? null, key ?? null, text, 0);
    for (const [slot, count] of counts) table.setCount(event, slot, count);
    if (data !== undefined) table.data.set(event, data);
  }
  return logFromTable(table, view);
}

function* readEvents(inputs: Iterable<EventInput>): Generator<LoggedEvent> {
  for (const input of inputs) {
    const event = reviveEvent(input);
    checkArgument(LOGGED_EVENT_VALIDATOR, event, 'each item of events', BUILD_USAGE);
    yield event;
  }
}

export function logFromTable(table: EventTable, view: PartialView | null = null): EventLogResult {
  const validation = checkClocks(table);
  return validation.type === 'malformed'
    ? validation
    : { type: 'valid', log: new EventLog(table, validation.eventsByProcess, view) };
}

export const LOG_VALIDATOR = objectWith('an EventLog, such as the result of EventLog.from(events)', 'past', 'idOf');

export class EventLog {
  readonly #table: EventTable;
  readonly #view: PartialView | null;
  /** For each process, its events in sequence order. */
  readonly #eventsByProcess: readonly Uint32Array[];
  readonly #find: (process: string, sequence: number) => EventId | null;

  /** Use `EventLog.from`, `buildEventLog` or `readShiViz`. */
  constructor(table: EventTable, eventsByProcess: readonly Uint32Array[], view: PartialView | null = null) {
    if (!(table instanceof EventTable)) throw invalidArgument('An EventLog is not created with new', BUILD_USAGE);
    assert(eventsByProcess.length === table.processes.length, 'there is one event list per process');
    this.#table = table;
    this.#view = view;
    this.#eventsByProcess = eventsByProcess;
    this.#find = (process, sequence) => this.find(process, sequence);
  }

  /**
   * Creates a log from events in any order. Unlike `buildEventLog`, it throws `MalformedClock` if a clock is wrong.
   *
   * @param events The events of all processes, such as those that each `EventRecorder` has passed to its `sink`.
   * @param options Whether events may be missing or repeated.
   */
  static from(events: Iterable<EventInput>, options?: EventLogOptions): EventLog {
    const result = buildEventLog(events, options);
    if (result.type === 'valid') return result.log;
    const { process, text, reason } = result.problem;
    const problem = `The clock of the event ${JSON.stringify(text)} of ${process} is wrong: ${reason}`;
    const advice =
      options?.partial === true
        ? 'Pass events of one run'
        : 'Pass all events of all processes, each once, or add the option { partial: true }';
    throw new PolderError('MalformedClock', `${problem}. ${advice}.`);
  }

  get size(): number {
    return this.#table.size;
  }

  /** The processes in order of first appearance. */
  get processes(): readonly string[] {
    return this.#table.processes;
  }

  get keys(): readonly string[] {
    return this.#table.keys;
  }

  /** Returns the number of events of a process; 0 if it is not in the log. */
  eventCount(process: string): number {
    checkArgument(STRING, process, 'process', "log.eventCount('alice')");
    return this.#eventsByProcess[this.#table.findSlot(process)]?.length ?? 0;
  }

  /** Returns null if the process has no such event. */
  find(process: string, sequence: number): EventId | null {
    checkArgument(STRING, process, 'process', "log.find('alice', 1)");
    if (typeof sequence !== 'number') checkArgument(INTEGER, sequence, 'sequence', "log.find('alice', 1)");
    return this.#eventsByProcess[this.#table.findSlot(process)]?.[sequence - 1] ?? null;
  }

  /** Returns the id of an event. Throws `InvalidArgument` if it is not in this log. */
  idOf(reference: EventReference): EventId {
    const event = typeof reference === 'number' ? reference : reviveEvent(reference);
    if (typeof event === 'number' && Number.isInteger(event) && event >= 0 && event < this.size) return event;
    if (typeof event === 'number' || LOGGED_EVENT_VALIDATOR(event, 'event') !== null) {
      const problem = `event must be an event of this log or an id below ${this.size}, but is ${describeArgument(event)}`;
      throw invalidArgument(problem, QUERY_USAGE);
    }
    const { process, clock } = event;
    const id = this.find(process, (this.#view?.renumber(clock) ?? clock).get(process));
    if (id !== null && this.#clockOf(id).compare(clock) === 'equal') return id;
    throw invalidArgument(`This log has no event of ${process} with the clock ${clock.toString()}`, QUERY_USAGE);
  }

  event(reference: EventReference): StoredEvent {
    const event = this.idOf(reference);
    const slot = this.processSlotOf(event);
    const key = this.#table.keyOf(event);
    return {
      process: defined(this.#table.processes[slot], 'an event has a process'),
      sequence: this.#table.count(event, slot),
      clock: this.#clockOf(event),
      kind: this.#table.kindOf(event),
      key: key < 0 ? null : defined(this.#table.keys[key], 'the key is in the table'),
      text: defined(this.#table.texts[event], 'the event text is in the table'),
      ...this.#table.locationOf(event),
      ...(this.#table.data.has(event) ? { data: this.#table.data.get(event) } : null),
    };
  }

  #clockOf(event: EventId): VectorClock {
    return this.#view?.events[event]?.clock ?? this.#table.clockOf(event);
  }

  /** Whether the first event could have influenced the second. Reads a single entry of the second event's clock. */
  happensBefore(first: EventReference, second: EventReference): boolean {
    const a = this.idOf(first);
    const b = this.idOf(second);
    const slot = this.processSlotOf(a);
    return a !== b && this.#table.count(b, slot) >= this.#table.count(a, slot);
  }

  compare(first: EventReference, second: EventReference): Causality {
    const a = this.idOf(first);
    const b = this.idOf(second);
    if (a === b) return 'equal';
    if (this.happensBefore(a, b)) return 'before';
    return this.happensBefore(b, a) ? 'after' : 'concurrent';
  }

  /** Returns all events that happened before this one. O(processes). */
  past(reference: EventReference): EventRanges {
    const event = this.idOf(reference);
    const ownSlot = this.processSlotOf(event);
    return this.#buildRanges((slot) => [1, this.#table.count(event, slot) - (slot === ownSlot ? 1 : 0)]);
  }

  /** Returns all events that happened after this one. O(processes · log(events)). */
  future(reference: EventReference): EventRanges {
    const event = this.idOf(reference);
    const ownSlot = this.processSlotOf(event);
    return this.#buildRanges((slot) => [
      slot === ownSlot ? this.sequenceOf(event) + 1 : this.firstAfter(event, slot),
      this.eventsOf(slot).length,
    ]);
  }

  /** Returns all events that happened neither before nor after this one. O(processes · log(events)). */
  concurrent(reference: EventReference): EventRanges;
  concurrent(reference: EventReference, ...others: unknown[]): EventRanges {
    // The result would pass for "yes". Two more arguments come from `map`.
    if (others.length === 1)
      throw invalidArgument(
        'concurrent lists the events beside one event',
        "log.compare(a, b) === 'concurrent', for two",
      );
    const event = this.idOf(reference);
    const ownSlot = this.processSlotOf(event);
    return this.#buildRanges((slot) =>
      slot === ownSlot ? [1, 0] : [this.#table.count(event, slot) + 1, this.firstAfter(event, slot) - 1],
    );
  }

  /**
   * Returns the sequence number of the first event of process `slot` that happened after `event`. If there is none,
   * returns that process's last sequence number plus one.
   */
  firstAfter(event: EventId, slot: number): number {
    const ownSlot = this.processSlotOf(event);
    const sequence = this.#table.count(event, ownSlot);
    const { clocks, stride } = this.#table;
    const events = this.eventsOf(slot);
    // Clocks are monotonic, so their entries for `ownSlot` never decrease, and a binary search works.
    let low = this.#table.count(event, slot);
    let high = events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((clocks[(events[middle] as number) * stride + ownSlot] as number) < sequence) low = middle + 1;
      else high = middle;
    }
    return low + 1;
  }

  /**
   * Number of processes. This getter and the methods below return numbers instead of objects, for code that reads
   * many events.
   */
  get slots(): number {
    return this.#eventsByProcess.length;
  }

  eventsOf(slot: number): Uint32Array {
    return defined(this.#eventsByProcess[slot], 'the process has an event list');
  }

  processSlotOf(event: EventId): number {
    return this.#table.processOf[this.idOf(event)] as number;
  }

  sequenceOf(event: EventId): number {
    return this.#table.count(event, this.processSlotOf(event));
  }

  /** Returns the entry of the event's clock for the process in `slot`. */
  countOf(event: EventId, slot: number): number {
    return this.#table.count(event, slot);
  }

  /** Returns the position of the event's key in `keys`, or −1. */
  keySlotOf(event: EventId): number {
    return this.#table.keyOf(event);
  }

  #buildRanges(getBounds: (slot: number) => readonly [number, number]): EventRanges {
    const ranges: EventRange[] = [];
    for (let slot = 0; slot < this.#eventsByProcess.length; slot++) {
      const [from, to] = getBounds(slot);
      if (from <= to) ranges.push({ process: this.#table.processes[slot] as string, from, to });
    }
    return new EventRanges(ranges, this.#find);
  }

  /** Returns all events. `EventLog.from` reads them back. */
  toJSON(): StoredEvent[] {
    return this.#listEvents(this.size);
  }

  #listEvents(limit: number): StoredEvent[] {
    return Array.from({ length: Math.min(limit, this.size) }, (_, id) => this.event(id));
  }

  static {
    printAs(this, (log) => ({ size: log.size, processes: log.processes, firstEvents: log.#listEvents(20) }));
  }
}
