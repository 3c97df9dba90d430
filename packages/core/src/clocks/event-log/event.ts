import { createValidator } from '../../base/argument-checks.ts';
import { CLOCK_VALIDATOR, type VectorClock } from '../vector-clock.ts';

/** The kind of an event. Logs from other tools record no kinds, so their events have `kind: null`. */
export type EventKind = 'local' | 'send' | 'receive';

/** An event of a process. `clock` includes the event itself. `key` names the data that the event accessed, if known. */
export interface LoggedEvent {
  readonly process: string;
  readonly clock: VectorClock;
  readonly kind: EventKind | null;
  readonly key: string | null;
  readonly text: string;
}

/** An event in a log. `sequence` is the event's 1-based position within its process. */
export interface StoredEvent extends LoggedEvent {
  readonly sequence: number;
  /** The 1-based number of the line that holds the event's clock, or 0 if the event was not read from a file. */
  readonly line: number;
}

/** The index of an event, in the order in which the log was read. */
export type EventId = number;

/** Either an event's id, or an event object returned by `EventRecorder` or `EventLog.event`. */
export type EventReference = EventId | LoggedEvent;

export const LOGGED_EVENT_VALIDATOR = createValidator((value) => {
  const { process, clock, text } = (value ?? {}) as Partial<LoggedEvent>;
  return typeof process === 'string' && CLOCK_VALIDATOR(clock, 'clock') === null && typeof text === 'string';
}, 'an event with process, clock and text');
