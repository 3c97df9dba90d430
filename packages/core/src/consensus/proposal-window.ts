/** The current limits of a member's `CongestionWindow` for proposals. */
export interface ProposalWindow {
  /** How much may be in flight before a proposal has to wait. */
  readonly bytes: number;
  /** The size up to which one command does not hold up heartbeats. */
  readonly messageBytes: number;
}

/** What a host needs in order to hold writes back, instead of queueing them behind the window. */
export interface ProposalRoom {
  /** How much could be sent now, after all that is pending. */
  readonly freeBytes: number;
  readonly targetDelayUs: number;
}

/**
 * Returns the part of its timeout that a call keeps for its commit. It may wait for the rest. One that started at the
 * last moment would end with an unknown outcome.
 */
export function getCommitReserve(timeout: number, targetDelay: number): number {
  return Math.min(2 * targetDelay, timeout / 2);
}
