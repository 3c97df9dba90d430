import type { Random } from '../base/random.ts';

export interface Timing {
  /** Minimum time without a leader after which a member campaigns. Random jitter is added each time. */
  readonly electionTimeoutUs: number;
  /** Maximum jitter. Default: `electionTimeoutUs`. */
  readonly electionSpreadUs?: number;
  readonly heartbeatUs: number;
  /** Time after which a proposal is rejected as `Unknown`, or `NoLeader` if it was never sent, and a read as `NoLeader`. */
  readonly proposalTimeoutUs: number;
}

export const DEFAULT_TIMING: Timing = {
  electionTimeoutUs: 1_000_000,
  heartbeatUs: 100_000,
  proposalTimeoutUs: 5_000_000,
};

const ELECTION_DRAW = 1;

/** Picks a randomized timeout for each election, so that split votes are rare and quickly resolved (Raft §5.2). */
export function drawElectionTimeoutUs(timing: Timing, random: Random, reluctance = 0): number {
  const { electionTimeoutUs, electionSpreadUs = electionTimeoutUs } = timing;
  const baseUs = electionTimeoutUs + reluctance * Math.floor(electionTimeoutUs / 2);
  return baseUs + (electionSpreadUs === 0 ? 0 : random.below(ELECTION_DRAW, electionSpreadUs));
}

const HINT_DRAW = 2;

/**
 * Picks the delay before a member campaigns after a hint that the leader has died. By then the others should have the
 * hint too.
 */
export function drawHintDelayUs({ heartbeatUs }: Timing, random: Random, reluctance = 0): number {
  const minUs = Math.ceil(heartbeatUs / 5);
  return minUs + random.below(HINT_DRAW, heartbeatUs) + reluctance * heartbeatUs;
}
