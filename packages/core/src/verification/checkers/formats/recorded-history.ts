import type { HistoryEvent, PositionFormatter } from '../history.ts';

/** A category of lines or events that the parser skipped. */
export interface SkippedLines {
  /** A description such as "events of the nemesis". */
  readonly what: string;
  readonly count: number;
  readonly firstLine: number;
}

/** A history that was parsed from a file. It knows the line of each event, for error messages. */
export interface RecordedHistory {
  readonly events: HistoryEvent[];
  /** Maps an event's position to its source line, as in "line 7". Pass it to the checkers as the `where` option. */
  readonly where: PositionFormatter;
  /** The lines that the parser skipped, by category. */
  readonly leftOut: readonly SkippedLines[];
  /**
   * A reason to distrust any verdict on these events, or null. For example, an unparsable line may have been an event.
   */
  readonly doubt: string | null;
}
