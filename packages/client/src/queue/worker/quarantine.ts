/**
 * Quarantines poison jobs. When a worker dies, all of its jobs become suspects, because any of them may have caused the
 * crash. Every crash costs each of the worker's jobs an attempt, so a poison job could use up the attempts of innocent
 * jobs. To prevent that, a suspect's last attempt is quarantined: it never shares a process with another suspect.
 * It even gets the worker to itself, provided that this delays other jobs only briefly (Q8 in SPEC.md).
 */
import type { Clock } from '../../support/clock.ts';
import type { JobEntry } from '../layout/entries.ts';
import type { Candidate } from './ready-index.ts';

/**
 * Before a quarantined attempt, a worker drains its other jobs for up to this long. Once the attempt starts, the worker
 * stops claiming jobs for the same duration.
 */
export const QUARANTINE_MS = 700;

/** The ready jobs, in one list ("lane") per priority. */
export type Lanes = readonly (readonly Candidate[])[];

/** How often a worker looks whether the suspects of its neighbors have ended. */
const NEIGHBOR_POLL_MS = 250;

export interface Neighbor {
  /** The jobs that the worker holds or is claiming. */
  readonly listJobs: () => readonly JobEntry[];
  readonly needsQuarantine: (entry: JobEntry) => boolean;
}

/** The workers of one process, of all queues and stores. They die together. */
export type Neighbors = Set<Neighbor>;

/** A real process has one clock, and so has each simulated one. */
const neighborsByClock = new WeakMap<Clock, Neighbors>();

export function findNeighbors(clock: Clock): Neighbors {
  const neighbors = neighborsByClock.get(clock) ?? new Set();
  neighborsByClock.set(clock, neighbors);
  return neighbors;
}

export interface QuarantineState {
  readonly neighbors: Neighbors;
  /** The entries of the jobs that the worker holds. */
  readonly heldJobs: readonly JobEntry[];
  readonly hasFreeSlot: boolean;
  /** The worker's position in the worker registry, starting at 0. */
  readonly rank: number;
  readonly nowMs: number;
  readonly needsQuarantine: (entry: JobEntry) => boolean;
}

export interface QuarantineDecision {
  /** The quarantined job to claim now and run alone. */
  readonly exclusiveJob?: Candidate;
  /** The candidates to select from if `exclusiveJob` is not set. */
  readonly lanes: Lanes;
  /** Time until the decision may change. */
  readonly retryInMs: number;
}

export function applyQuarantine(
  lanes: Lanes,
  { neighbors, heldJobs, hasFreeSlot, rank, nowMs, needsQuarantine }: QuarantineState,
): QuarantineDecision {
  const isSuspect = ({ crashes = 0 }: JobEntry): boolean => crashes > 0;
  if (!lanes.some((lane) => lane.some(({ entry }) => isSuspect(entry))))
    return { lanes, retryInMs: Number.POSITIVE_INFINITY };
  const withSuspects = [...neighbors].filter((worker) => worker.listJobs().some(isSuspect));
  const isExcluded = withSuspects.some((worker) => worker.listJobs().some(worker.needsQuarantine))
    ? isSuspect
    : needsQuarantine;
  const allowedLanes = lanes.map((lane) => lane.filter(({ entry }) => !isExcluded(entry)));
  const quarantinedJob = lanes.find((lane) => lane.length > 0)?.find(({ entry }) => needsQuarantine(entry));
  if (quarantinedJob === undefined || withSuspects.length > 0)
    return { lanes: allowedLanes, retryInMs: NEIGHBOR_POLL_MS };
  // The first worker in the registry (rank 0) drains its jobs to make room. The other workers wait longer, and take
  // over if the first cannot claim the job.
  const waitMs = heldJobs.length === 0 ? 0 : quarantinedJob.firstSeenMs + (rank === 0 ? 1 : 2) * QUARANTINE_MS - nowMs;
  if (waitMs > 0) return { lanes: rank === 0 ? [] : allowedLanes, retryInMs: waitMs };
  return { ...(hasFreeSlot ? { exclusiveJob: quarantinedJob } : {}), lanes: [], retryInMs: Number.POSITIVE_INFINITY };
}
