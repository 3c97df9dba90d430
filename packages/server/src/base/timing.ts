import { DEFAULT_TIMING } from '@polder/core/internal';

/** Returns the election timeout that a member's `timing` option sets, or else the default. */
export function getElectionTimeoutMs(timing: { readonly electionTimeoutUs?: number } | undefined): number {
  return (timing?.electionTimeoutUs ?? DEFAULT_TIMING.electionTimeoutUs) / 1_000;
}

export function getProposalTimeoutMs(timing: { readonly proposalTimeoutUs?: number } | undefined): number {
  return (timing?.proposalTimeoutUs ?? DEFAULT_TIMING.proposalTimeoutUs) / 1_000;
}
