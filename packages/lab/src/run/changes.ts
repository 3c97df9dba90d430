/** The changes that a user can make to a run. A shared URL lists all changes, so that opening it reproduces the run. */
import type { Link } from './recording.ts';

export type Change =
  | { readonly type: 'stop'; readonly member: number }
  | { readonly type: 'start'; readonly member: number }
  /** The member's machine loses power, and with it all unsynced writes. */
  | { readonly type: 'power'; readonly member: number }
  /** From now on this PBFT member equivocates. */
  | { readonly type: 'lie'; readonly member: number }
  /** Partitions the network: these links are cut, and all others are restored. */
  | { readonly type: 'cut'; readonly links: readonly Link[] }
  /** A client asks this member to write `x = value`. */
  | { readonly type: 'write'; readonly member: number; readonly value: number }
  /** A client asks this member to read `x`. */
  | { readonly type: 'read'; readonly member: number }
  /** From now on the member's clock runs at this percentage of the true speed. */
  | { readonly type: 'clock'; readonly member: number; readonly percent: number }
  /** An operator asks this leader for a single membership change. */
  | ({ readonly type: 'members'; readonly member: number } & MemberChanges)
  /**
   * Reschedules the message that is due at `dueUs` to arrive at the times in `arrivesUs`. An empty list drops the
   * message.
   */
  | {
      readonly type: 'message';
      readonly from: number;
      readonly to: number;
      readonly dueUs: number;
      readonly arrivesUs: readonly number[];
    };

export interface MemberChanges {
  /** Members to add as learners. */
  readonly add: readonly number[];
  /** Learners to promote to voters. */
  readonly promote: readonly number[];
  readonly remove: readonly number[];
}

export interface TimedChange {
  readonly atUs: number;
  readonly change: Change;
}
