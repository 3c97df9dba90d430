import type { Random } from '../base/random.ts';

export interface Timing {
  /** Minimum time that a member waits without a leader before it campaigns. Random jitter is added each time. */
  readonly electionTimeoutUs: number;
  /** Maximum jitter. Default: `electionTimeoutUs`. */
  readonly electionSpreadUs?: number;
  readonly heartbeatUs: number;
  /**
   * Time after which a request is rejected. The reason is `Unknown` for a proposal that was sent, `Overloaded` for one
   * that waited although there was a leader, and otherwise `NoLeader`.
   */
  readonly proposalTimeoutUs: number;
}

export const DEFAULT_TIMING: Timing = {
  electionTimeoutUs: 1_000_000,
  heartbeatUs: 100_000,
  proposalTimeoutUs: 5_000_000,
};

const ELECTION_TIMEOUT_STREAM = 1;

/**
 * Picks a randomized timeout for each election, so that split votes are rare and quickly resolved (Raft §5.2).
 * `extraDelaySteps` adds half an election timeout per step, so that other members campaign first.
 */
export function randomElectionTimeoutUs(timing: Timing, random: Random, extraDelaySteps = 0): number {
  const { electionTimeoutUs, electionSpreadUs = electionTimeoutUs } = timing;
  const baseUs = electionTimeoutUs + extraDelaySteps * Math.floor(electionTimeoutUs / 2);
  return baseUs + (electionSpreadUs === 0 ? 0 : random.below(ELECTION_TIMEOUT_STREAM, electionSpreadUs));
}

const EARLY_CAMPAIGN_STREAM = 2;

/**
 * Picks the delay before a member campaigns after losing its connection to the leader. The delay gives the other
 * members time to notice the failure too.
 */
export function randomEarlyCampaignDelayUs({ heartbeatUs }: Timing, random: Random, extraDelaySteps = 0): number {
  const minUs = Math.ceil(heartbeatUs / 5);
  return minUs + random.below(EARLY_CAMPAIGN_STREAM, heartbeatUs) + extraDelaySteps * heartbeatUs;
}
