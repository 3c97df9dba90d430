/** Finds the leader of a cluster, wherever its members run. */
import { type WaitOptions, waitFor } from './waiting.ts';

/** What one member reports about itself. `leader` is null while the member knows of no leader. */
export interface LeaderView {
  readonly self: string;
  readonly leader: string | null;
  readonly term: number;
}

/**
 * Resolves with the leader once all members report the same leader and term. `getView` returns null for a member that
 * is down.
 */
export function waitForLeader<Member>(
  members: readonly Member[],
  getView: (member: Member) => LeaderView | null | Promise<LeaderView | null>,
  options?: WaitOptions,
): Promise<Member> {
  const findLeader = async (): Promise<Member | null> => {
    const views = await Promise.all(members.map(async (member) => getView(member)));
    const index = views.findIndex((view) => view !== null && view.leader === view.self);
    const leaderView = views[index];
    if (leaderView === undefined || leaderView === null) return null;
    return views.every((view) => view?.leader === leaderView.self && view.term === leaderView.term)
      ? (members[index] ?? null)
      : null;
  };
  return waitFor('a leader that all members follow', findLeader, options);
}
