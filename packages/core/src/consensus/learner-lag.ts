import type { Entry } from './replica.ts';

/**
 * Maximum lag at which a learner may be promoted. On a link that is not narrow, the missing entries then fit in one
 * window, so the new voter delays commits by about one round trip.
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

/** Whether a small batch of entries, and no snapshot, suffices to bring a learner from `matchIndex` up to `commitIndex`. */
export function isWithinMaxLag(matchIndex: number, commitIndex: number, log: LeaderLog): boolean {
  if (matchIndex === 0 || matchIndex + 1 < log.firstIndex) return false;
  return matchIndex + log.slice(matchIndex + 1, MAX_LAG_ENTRIES, MAX_LAG_BYTES).length >= commitIndex;
}
