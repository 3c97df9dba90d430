/**
 * Quarantines poison jobs. A job whose worker was lost may have crashed it. If its last attempt crashes again, the jobs
 * beside it lose an attempt too. So that attempt never shares a worker with another such job, and it runs alone if that
 * delays others only briefly (Q8).
 */
import type { JobEntry } from './entries.ts';
import type { Candidate } from './ready-index.ts';

/** How long a worker drains its jobs before such an attempt, and how long it then claims nothing else. */
export const QUARANTINE_MS = 700;

export type Lanes = readonly (readonly Candidate[])[];

export interface QuarantineState {
  /** The entries of the jobs that the worker holds. */
  readonly held: readonly JobEntry[];
  readonly hasFreeSlot: boolean;
  readonly rank: number;
  readonly nowMs: number;
  readonly needsQuarantine: (entry: JobEntry) => boolean;
}

export interface QuarantineDecision {
  /** The last attempt to claim now, by itself. */
  readonly alone?: Candidate;
  /** Otherwise, the candidates to select from. */
  readonly lanes: Lanes;
  /** When the decision changes. */
  readonly retryInMs: number;
}

export function applyQuarantine(
  lanes: Lanes,
  { held, hasFreeSlot, rank, nowMs, needsQuarantine }: QuarantineState,
): QuarantineDecision {
  const hasCrashed = ({ crashes = 0 }: JobEntry): boolean => crashes > 0;
  const isExcluded = held.some(needsQuarantine) ? hasCrashed : needsQuarantine;
  const others = lanes.map((lane) => lane.filter(({ entry }) => !isExcluded(entry)));
  const first = lanes.find((lane) => lane.length > 0)?.find(({ entry }) => needsQuarantine(entry));
  if (first === undefined || held.some(hasCrashed)) return { lanes: others, retryInMs: Number.POSITIVE_INFINITY };
  // One worker drains. The others step in later, in case that one cannot claim the job.
  const waitMs = held.length === 0 ? 0 : first.seenMs + (rank === 0 ? 1 : 2) * QUARANTINE_MS - nowMs;
  if (waitMs > 0) return { lanes: rank === 0 ? [] : others, retryInMs: waitMs };
  return { ...(hasFreeSlot ? { alone: first } : {}), lanes: [], retryInMs: Number.POSITIVE_INFINITY };
}
