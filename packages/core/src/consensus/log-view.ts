import type { Entry, ReplicaStatus } from './replica.ts';

/** What a member's log holds now. */
export interface LogView {
  /** The member for which this one has voted in its term, or whose ballot it has promised. 0 if there is none. */
  readonly votedFor: number;
  /** The last index whose entry a snapshot has replaced, or 0. */
  readonly snapshotIndex: number;
  readonly lastIndex: number;
  /** `isProposal` is false for the entries that a leader creates itself. */
  readonly listEntries: () => readonly (Omit<Entry, 'origin'> & {
    readonly isProposal: boolean;
    /** A proposal that was sent again can be in the log twice, with the same origin. It is applied once. */
    readonly origin?: Entry['origin'];
    readonly committed: boolean;
  })[];
}

/** `findEntry` returns undefined for a gap, which only Multi-Paxos has. */
export function viewEntries(
  { firstIndex, lastIndex, commitIndex }: ReplicaStatus,
  votedFor: number,
  findEntry: (index: number) => Entry | undefined,
): LogView {
  const listEntries = () =>
    Array.from({ length: lastIndex - firstIndex + 1 }, (_, offset) => findEntry(firstIndex + offset) ?? [])
      .flat()
      .map((entry) => ({
        ...entry,
        isProposal: entry.origin !== null,
        committed: entry.index <= commitIndex,
      }));
  return { votedFor, snapshotIndex: firstIndex - 1, lastIndex, listEntries };
}
