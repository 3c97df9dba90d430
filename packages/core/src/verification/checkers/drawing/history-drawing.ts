import type { Outcome } from '../history.ts';
import type { SpaceTimeDrawing } from './space-time.ts';

/** The fields of an operation that a drawing needs. Every model's `Operation` has them. */
export interface DrawnOperation {
  /** The operation's name, such as `read`. */
  readonly f: string;
  readonly key: string;
  readonly process: number;
  readonly processName?: string;
  readonly outcome: Outcome;
  readonly value: unknown;
  /**
   * The positions of the invocation and the completion in the history, from 0. `completedAt` is Infinity if the outcome
   * is unknown.
   */
  readonly invokedAt: number;
  readonly completedAt: number;
  /** The member that received the request, if known. */
  readonly member?: number | undefined;
}

/** The violation to highlight in a drawing. */
export interface DrawnViolation {
  /**
   * The first operation that cannot be linearized. It must be one of the drawing's operations, and is identified by
   * `invokedAt`.
   */
  readonly operation: DrawnOperation;
  /** A human-readable description of the violation. */
  readonly sentence: string;
  /** The longest legal order of operations that the checker found before the violation. */
  readonly longestOrder?: readonly DrawnOperation[];
}

/** The effect of a fault. It determines how the lanes of the affected members are drawn. */
export type FaultKind = 'down' | 'paused' | 'partitioned' | 'network' | 'disk' | 'clock' | 'other';

/**
 * A fault that lasts from `fromUs` to `toUs`, in microseconds on any clock. Equal times mean an instantaneous fault. A
 * null `toUs` means that the fault never ends.
 */
export interface FaultSpan {
  /** A short label, such as `partition {1,2}|{3}` or `crash m2`. */
  readonly label: string;
  readonly fromUs: number;
  readonly toUs: number | null;
  /** The members that the fault affects. An empty list means all members, as with packet loss. */
  readonly members: readonly number[];
  readonly kind: FaultKind;
}

/** The period during which a member was the leader of a term, in microseconds. */
export interface LeaderSpan {
  readonly member: number;
  readonly term: number;
  readonly fromUs: number;
  readonly toUs: number | null;
}

/** A narrative report of a failed run: what happened to the members, and the messages between them. */
export interface DrawnStory {
  /** The headline, such as the name of the violated invariant. `sentence` gives the details. */
  readonly title: string;
  readonly sentence: string;
  /** The timeline of events. */
  readonly moments: readonly { readonly atUs: number; readonly text: string }[];
  readonly diagram: SpaceTimeDrawing;
}

/** A history to draw, with its violation and concurrent faults. Rendering is deterministic. */
export interface HistoryDrawing {
  readonly operations: readonly DrawnOperation[];
  readonly violation?: DrawnViolation | undefined;
  /**
   * The time of each history event, indexed by position. Required if `faults` or `leaders` is set. All three must
   * use the same clock.
   */
  readonly timesUs?: readonly number[];
  readonly faults?: readonly FaultSpan[];
  readonly leaders?: readonly LeaderSpan[];
  /** A narrative failure report. HTML pages show it above the history, under its own title. */
  readonly story?: DrawnStory | undefined;
  /** Sentences below the picture, such as the seed and the command that replays it. */
  readonly notes?: readonly string[];
  /**
   * Maximum number of operations to draw. The operations least relevant to the violation are omitted first, and the
   * drawing says how many are missing.
   */
  readonly maxOperations?: number;
}
