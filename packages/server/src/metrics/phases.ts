import type { LogProgress } from './progress.ts';

/** Phases of a proposal. A member that forwards a proposal to the leader does not see `replicated`. */
export const PHASES = ['received', 'proposed', 'durable', 'replicated', 'committed', 'applied', 'answered'] as const;
export type Phase = (typeof PHASES)[number];

export interface PhaseTime {
  readonly phase: Phase;
  readonly timeUs: number;
}

export interface ProposalTimes {
  /** The driver's id of the proposal. */
  readonly id: number;
  readonly receivedUs: number;
  /** Log index of the proposal, or 0 if this member does not know it. */
  readonly index: number;
  readonly appliedUs: number;
  readonly respondedUs: number;
}

/**
 * Returns the times of a proposal's phases in order. `durable` and `replicated` may come in either order, because a
 * leader writes to its disk and to the network in parallel (Raft dissertation §10.2.1).
 */
export function computePhaseTimes(proposal: ProposalTimes, progress: LogProgress): PhaseTime[] {
  const { id, index, receivedUs, appliedUs, respondedUs } = proposal;
  const times: Record<Phase, number | null> = {
    received: receivedUs,
    proposed: progress.proposed.timeOf(id),
    durable: index === 0 ? null : progress.durable.timeOf(index),
    replicated: index === 0 ? null : progress.replicated.timeOf(index),
    committed: index === 0 ? null : progress.committed.timeOf(index),
    applied: index === 0 ? null : appliedUs,
    answered: respondedUs,
  };
  const phaseTimes: PhaseTime[] = [];
  for (const phase of PHASES) {
    const timeUs = times[phase];
    // `LogProgress` merges the timestamps of nearby updates, so a time may fall outside the request's lifetime and
    // must be clamped.
    if (timeUs !== null) phaseTimes.push({ phase, timeUs: Math.min(Math.max(timeUs, receivedUs), respondedUs) });
  }
  return phaseTimes.sort((a, b) => a.timeUs - b.timeUs);
}

/** Returns each phase's duration in milliseconds, measured from the previous phase. The durations sum to the total. */
export function computePhaseDurations(phaseTimes: readonly PhaseTime[]): Partial<Record<Phase, number>> {
  const durations: Partial<Record<Phase, number>> = {};
  let previousUs = phaseTimes[0]?.timeUs ?? 0;
  for (const { phase, timeUs } of phaseTimes.slice(1)) {
    durations[phase] = (timeUs - previousUs) / 1_000;
    previousUs = timeUs;
  }
  return durations;
}
