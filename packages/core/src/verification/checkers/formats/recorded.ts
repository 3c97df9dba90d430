import type { HistoryEvent, Where } from '../history.ts';

/** Lines or events of a file that say nothing about the object. */
export interface LeftOut {
  /** A description such as "events of the nemesis". */
  readonly what: string;
  readonly count: number;
  readonly firstLine: number;
}

/** A history that was read from a text. It knows the line of each event, so that error messages can name it. */
export interface RecordedHistory {
  readonly events: HistoryEvent[];
  /** Names the line of a position, as in "line 7". Pass it to the checkers as `where`. */
  readonly where: Where;
  readonly leftOut: readonly LeftOut[];
  /** Why no verdict on these events is certain, or null. For example, a line that may be an event could not be read. */
  readonly doubt: string | null;
}
