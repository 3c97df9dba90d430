/**
 * One switch for each bug of the naive store (S1 to S7) and the naive Raft (S8 and S9). The IDs refer to the rules in
 * zoo/README.md.
 */
export interface BugSwitches {
  /** S1: a majority is counted over the reachable members only. */
  readonly countsOnlyReachable: boolean;
  /** S2: writes that a member missed while unreachable are never resent. */
  readonly skipsSyncAfterPartition: boolean;
  /** S3: a write that reached too few members is reported as failed, and its key is deleted. */
  readonly rollsBackByDeleting: boolean;
  /** S4: the write with the later wall-clock timestamp wins, and writers do not query the newest version first. */
  readonly ordersByWallClock: boolean;
  /** S5: a strong read counts only members that have the key, and does not write back what it returns. */
  readonly countsOnlyMembersWithKey: boolean;
  /** S6: a node serves no other request while one of its strong operations is waiting. */
  readonly locksWhileWaiting: boolean;
  /** S7: each message is sent once. */
  readonly sendsOnce: boolean;
  /** S8: term, vote and log are kept in memory only. */
  readonly persistsNothing: boolean;
  /** S8: votes are granted with a probability of 70 %, regardless of earlier votes and of the logs. */
  readonly votesRandomly: boolean;
  /** S8: a candidate starts a new term on each iteration of its loop. */
  readonly incrementsTermEveryTick: boolean;
  /** S9: a leader never becomes a follower. */
  readonly neverStepsDown: boolean;
  /** S9: the leader sends only empty heartbeats, yet counts its entries as replicated. */
  readonly sendsNoEntries: boolean;
  /** S9: indexes and the commit index both begin at 0, so the first entry counts as committed and applied. */
  readonly skipsFirstEntry: boolean;
}

export const NO_BUGS: BugSwitches = {
  countsOnlyReachable: false,
  skipsSyncAfterPartition: false,
  rollsBackByDeleting: false,
  ordersByWallClock: false,
  countsOnlyMembersWithKey: false,
  locksWhileWaiting: false,
  sendsOnce: false,
  persistsNothing: false,
  votesRandomly: false,
  incrementsTermEveryTick: false,
  neverStepsDown: false,
  sendsNoEntries: false,
  skipsFirstEntry: false,
};
