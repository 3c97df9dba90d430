import type { Entry } from './replica.ts';

/**
 * Maximum lag at which a learner may be promoted. One message carries this much, so commits wait at most one round trip
 * for the new voter.
 */
const MAX_LAG_ENTRIES = 1024;
const MAX_LAG_BYTES = 1024 * 1024;

/** The entries that a leader has in memory. */
export interface LeaderLog {
  readonly firstIndex: number;
  /**
   * Returns the entries from `fromIndex` that fit both limits. The first entry is always included, even if it is too
   * large.
   */
  slice(fromIndex: number, countMax: number, bytesMax: number): readonly Entry[];
}

/**
 * Whether a learner that has acknowledged all entries up to `matchIndex` can reach `commitIndex` with at most one
 * message and without a snapshot.
 */
export function isWithinOneMessage(matchIndex: number, commitIndex: number, log: LeaderLog): boolean {
  if (matchIndex === 0 || matchIndex + 1 < log.firstIndex) return false;
  return matchIndex + log.slice(matchIndex + 1, MAX_LAG_ENTRIES, MAX_LAG_BYTES).length >= commitIndex;
}
