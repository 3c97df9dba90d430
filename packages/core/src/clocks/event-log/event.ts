import { createValidator } from '../../base/argument-checks.ts';
import { CLOCK_VALIDATOR, VectorClock } from '../vector-clock.ts';

/** The kind of an event. Logs from other tools record no kinds, so their events have `kind: null`. */
export type EventKind = 'local' | 'send' | 'receive';

/** An event of a process. `clock` includes the event itself. `key` names the data that the event accessed, if known. */
export interface LoggedEvent {
  readonly process: string;
  readonly clock: VectorClock;
  readonly kind: EventKind | null;
  readonly key: string | null;
  readonly text: string;
  /** A JSON value, if the event was recorded with one. */
  readonly data?: unknown;
}

/** A clock, or what JSON makes of it. */
export type ClockInput = VectorClock | Readonly<Record<string, number>>;

/** An event, or what JSON makes of it. */
export type EventInput = Omit<LoggedEvent, 'clock'> & { readonly clock: ClockInput };

/** An event in a log. `sequence` is the event's 1-based position within its process. */
export interface StoredEvent extends LoggedEvent {
  readonly sequence: number;
  /** The 1-based number of the line that holds the event's clock, or 0 if the event was not read from a file. */
  readonly line: number;
  /** The file that has the line, if the log was read from several files. */
  readonly file?: string;
}

/** The index of an event, in the order in which the log was read. */
export type EventId = number;

/** Either an event's id, or an event object returned by `EventRecorder` or `EventLog.event`. */
export type EventReference = EventId | EventInput;

export const LOGGED_EVENT_VALIDATOR = createValidator((value) => {
  const { process, clock, text } = (value ?? {}) as Partial<LoggedEvent>;
  return typeof process === 'string' && CLOCK_VALIDATOR(clock, 'clock') === null && typeof text === 'string';
}, 'an event with process, clock and text');

/** Restores a clock that went through JSON. Any other value is returned as it is, for a validator to judge. */
export function reviveClock(clock: ClockInput): VectorClock {
  const isPlain = Object.prototype.toString.call(clock) === '[object Object]' && !(clock instanceof VectorClock);
  const isJson = isPlain && Object.values(clock).every((count) => typeof count === 'number');
  return isJson ? VectorClock.fromJson(clock) : (clock as VectorClock);
}

/** Like `reviveClock`, for an event. */
export function reviveEvent(event: EventInput): LoggedEvent {
  const clock = reviveClock(event?.clock);
  return clock === event?.clock ? (event as LoggedEvent) : { ...event, clock };
}
