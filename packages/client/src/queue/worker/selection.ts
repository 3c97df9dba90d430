/**
 * Chooses the index entries that a worker claims. Ready jobs are sharded over the workers by rank (position in the
 * registry), so that claims rarely collide. A worker steals from other shards when it is idle, or when a job has waited
 * too long (Q8 in SPEC.md).
 */
import { SMALL_PAYLOAD_BYTES } from '../layout/entries.ts';
import { ownerRank } from '../layout/sort-keys.ts';
import { MAX_BATCH_BYTES } from '../layout/transactions.ts';
import type { Candidate } from './ready-index.ts';

/** How long a worker with jobs in its own shard waits before it steals another worker's job. */
const STEAL_AFTER_MS = 200;
const MAX_STEAL_DELAY_MS = 300;

export interface Demand {
  /** Slots in which a job can start immediately. */
  readonly freeSlots: number;
  /** The free slots plus the jobs to prefetch. */
  readonly total: number;
}

export interface SelectionContext {
  readonly rank: number;
  readonly workerCount: number;
  /**
   * Whether this worker sees other workers' claims as they happen. If so, it briefly waits for a job's owner to claim
   * the job, which is cheaper than a conflicting claim.
   */
  readonly hasLiveView: boolean;
  readonly nowMs: number;
  /** When the jobs last got new owners, who need their time to claim them. */
  readonly reshardedAtMs?: number;
  /** Estimated time that a worker needs to claim a job. */
  readonly claimLatencyMs: number;
}

export interface Selection {
  /** The jobs to claim. The first `demand.freeSlots` of them start immediately. */
  readonly jobsToClaim: readonly Candidate[];
  /** Time until this worker may steal one of the skipped jobs. */
  readonly retryInMs: number;
}

/**
 * Selects the jobs to claim. `lanes` holds the ready jobs by descending priority, as `ReadyIndex.lanes` returns them.
 */
export function selectJobs(
  lanes: readonly (readonly Candidate[])[],
  demand: Demand,
  context: SelectionContext,
): Selection {
  const { rank, workerCount, hasLiveView, nowMs, claimLatencyMs, reshardedAtMs = -Infinity } = context;
  const rankDistance = ({ shardHash }: Candidate): number =>
    (rank - ownerRank(shardHash, workerCount) + workerCount) % workerCount;
  const msUntilClaimable = (candidate: Candidate): number => {
    const distance = rankDistance(candidate);
    if (distance === 0) return 0;
    const liveViewDelayMs = Math.min(MAX_STEAL_DELAY_MS, claimLatencyMs * Math.log2(1 + distance));
    // The delay without a live view is uncapped: a cap would make all workers compete for the same jobs whenever the
    // store is slow. A worker with free slots skips this delay, and steals immediately.
    const staleViewDelayMs = STEAL_AFTER_MS + 2 * claimLatencyMs * distance;
    return Math.max(candidate.firstSeenMs, reshardedAtMs) + (hasLiveView ? liveViewDelayMs : staleViewDelayMs) - nowMs;
  };
  const byRankDistance = (a: Candidate, b: Candidate): number => rankDistance(a) - rankDistance(b);
  const jobsToClaim: Candidate[] = [];
  let retryInMs = Number.POSITIVE_INFINITY;
  for (const [index, lane] of lanes.entries()) {
    const otherShardJobs: Candidate[] = [];
    // If every worker stole all overdue jobs, all claims but one would fail. So each steals at most its share.
    const overdueJobs = lane.filter((candidate) => rankDistance(candidate) > 0 && msUntilClaimable(candidate) <= 0);
    const share = Math.max(demand.freeSlots, Math.ceil(lane.length / workerCount));
    const leftToOthers = new Set(overdueJobs.sort(byRankDistance).slice(share));
    for (const candidate of lane) {
      const waitMs = msUntilClaimable(candidate);
      if (waitMs > 0 || leftToOthers.has(candidate)) {
        otherShardJobs.push(candidate);
        if (waitMs > 0) retryInMs = Math.min(retryInMs, waitMs);
        continue;
      }
      // A job that is suspected of crashing workers is never prefetched.
      const maxJobs = candidate.entry.isSuspect ? demand.freeSlots : demand.total;
      if (jobsToClaim.length >= maxJobs) return { jobsToClaim: limitToBatchBytes(jobsToClaim), retryInMs };
      jobsToClaim.push(candidate);
    }
    if (otherShardJobs.length === 0) continue;
    // A lower-priority job must not start while these jobs are waiting, so steal them instead.
    if (!hasLiveView || lanes.slice(index + 1).some((lowerLane) => lowerLane.length > 0)) {
      const stolenCount = demand.freeSlots - jobsToClaim.length;
      if (stolenCount > 0) jobsToClaim.push(...otherShardJobs.sort(byRankDistance).splice(0, stolenCount));
    }
    if (otherShardJobs.length > 0) break;
  }
  return { jobsToClaim: limitToBatchBytes(jobsToClaim), retryInMs };
}

function limitToBatchBytes(candidates: readonly Candidate[]): readonly Candidate[] {
  let bytes = 0;
  return candidates.filter(({ entry }, index) => {
    bytes += entry.bytes ?? SMALL_PAYLOAD_BYTES;
    return index === 0 || bytes <= MAX_BATCH_BYTES;
  });
}
