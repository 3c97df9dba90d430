/** What a person does to a run. A link contains the list, so that it shows the same run to others. */
import type { Link } from './recording.ts';

export type Change =
  | { readonly type: 'stop'; readonly member: number }
  | { readonly type: 'start'; readonly member: number }
  /** Its machine loses power, and with it everything that the disk had not stored yet. */
  | { readonly type: 'power'; readonly member: number }
  /** From now on this member of PBFT tells each other member something else. */
  | { readonly type: 'lie'; readonly member: number }
  /** From now on exactly these links are cut. */
  | { readonly type: 'cut'; readonly links: readonly Link[] }
  /** A client asks this member to write `x = value`. */
  | { readonly type: 'write'; readonly member: number; readonly value: number }
  /** A client asks this member for `x`. */
  | { readonly type: 'read'; readonly member: number }
  /** From now on its clock runs at this share of the right speed. */
  | { readonly type: 'clock'; readonly member: number; readonly percent: number }
  /** An operator asks this leader to change, in one step, who belongs to the cluster. */
  | ({ readonly type: 'members'; readonly member: number } & MemberChanges)
  /** The message that would arrive at `dueUs` arrives at these times instead. */
  | {
      readonly type: 'message';
      readonly from: number;
      readonly to: number;
      readonly dueUs: number;
      readonly arrivesUs: readonly number[];
    };

export interface MemberChanges {
  /** They get copies, but no vote. */
  readonly add: readonly number[];
  /** They get a vote. */
  readonly promote: readonly number[];
  readonly remove: readonly number[];
}

export interface TimedChange {
  readonly atUs: number;
  readonly change: Change;
}
