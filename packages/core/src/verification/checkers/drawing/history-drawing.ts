import type { Outcome } from '../history.ts';
import type { SpaceTimeDrawing } from './space-time.ts';

/** What a drawing needs to know about an operation. The `Operation` of every model has it. */
export interface DrawnOperation {
  readonly f: string;
  readonly key: string;
  readonly process: number;
  readonly processName?: string;
  readonly outcome: Outcome;
  readonly value: unknown;
  /** Positions of events in the history, from 0. `completedAt` is Infinity if the outcome is unknown. */
  readonly invokedAt: number;
  readonly completedAt: number;
  /** The member that the client asked, if known. */
  readonly member?: number | undefined;
}

/** The violation of a verdict, with what the drawing can add. */
export interface DrawnViolation {
  /**
   * The first operation that cannot be placed. It must be one of the drawing's operations, which is recognized by its
   * invocation.
   */
  readonly operation: DrawnOperation;
  /** Describes the violation to people. */
  readonly sentence: string;
  /** The longest legal order that was found before it, from the first operation. */
  readonly longestOrder?: readonly DrawnOperation[];
}

/** What a fault does to its members. This decides how their lanes look. */
export type FaultKind = 'down' | 'paused' | 'partitioned' | 'network' | 'disk' | 'clock' | 'other';

/**
 * A fault from `fromUs` to `toUs`, in microseconds of any clock. If both are equal, it is a moment. If `toUs` is null,
 * the fault lasts to the end.
 */
export interface FaultSpan {
  /** A short text for people, such as `partition {1,2}|{3}` or `crash m2`. */
  readonly label: string;
  readonly fromUs: number;
  readonly toUs: number | null;
  /** The members that the fault affects. If empty, it affects everything, like bad weather. */
  readonly members: readonly number[];
  readonly kind: FaultKind;
}

/** The time during which a member led a term, in microseconds. */
export interface LeaderSpan {
  readonly member: number;
  readonly term: number;
  readonly fromUs: number;
  readonly toUs: number | null;
}

/** What happened at the members. */
export interface DrawnStory {
  /** What came of it, such as the rule that was broken, and how. */
  readonly title: string;
  readonly sentence: string;
  readonly moments: readonly { readonly atUs: number; readonly text: string }[];
  readonly diagram: SpaceTimeDrawing;
}

/** A history to draw, with a verdict and the faults at that time. The same drawing always gives the same bytes. */
export interface HistoryDrawing {
  readonly operations: readonly DrawnOperation[];
  readonly violation?: DrawnViolation | undefined;
  /** The time of each event of the history by position, on the clock of the faults. Required with faults or leaders. */
  readonly timesUs?: readonly number[];
  readonly faults?: readonly FaultSpan[];
  readonly leaders?: readonly LeaderSpan[];
  /** Pages tell it before they draw the history, under its own title. */
  readonly story?: DrawnStory | undefined;
  /** Sentences below the picture, such as the seed and the command that replays it. */
  readonly notes?: readonly string[];
  /**
   * Maximum number of operations to draw. Beyond it, those that say least about the violation are left out and counted.
   */
  readonly maxOperations?: number;
}
