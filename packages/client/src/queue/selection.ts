/**
 * Chooses the entries that a worker claims. Each ready job is in the share of one worker, so that claims rarely collide. Others
 * steal it when they have nothing else to do, or when it has waited too long (Q8).
 */
import { SMALL_PAYLOAD_BYTES } from './entries.ts';
import type { Candidate } from './ready-index.ts';
import { ownerOf } from './sort-keys.ts';
import { MAX_BATCH_BYTES } from './transactions.ts';

/** How long a worker with jobs in its own share leaves a job to its owner. */
const STEAL_AFTER_MS = 200;
const MAX_STEAL_DELAY_MS = 300;

export interface Demand {
  /** Slots in which a job can start immediately. */
  readonly free: number;
  /** The free slots plus the jobs to prefetch. */
  readonly total: number;
}

export interface SelectionContext {
  readonly rank: number;
  readonly size: number;
  /** Whether the view shows other workers' claims as they happen. Waiting for them is then cheaper than colliding. */
  readonly isLive: boolean;
  readonly nowMs: number;
  /** About the time that a worker needs to claim a job. */
  readonly claimMs: number;
}

export interface Selection {
  /** The first `free` of them start with the claim. */
  readonly chosen: readonly Candidate[];
  /** When another candidate becomes eligible. */
  readonly retryInMs: number;
}

/** `lanes`: as `ReadyIndex.lanes` returns them. */
export function select(
  lanes: readonly (readonly Candidate[])[],
  demand: Demand,
  situation: SelectionContext,
): Selection {
  const { rank, size, isLive, nowMs, claimMs } = situation;
  const distanceOf = ({ entry }: Candidate): number => (rank - ownerOf(entry.sortKey, size) + size) % size;
  const waitMsOf = (candidate: Candidate): number => {
    const distance = distanceOf(candidate);
    if (distance === 0) return 0;
    const liveMs = Math.min(MAX_STEAL_DELAY_MS, claimMs * Math.log2(1 + distance));
    // This has no cap, or all workers would compete for the same jobs whenever the store is slow. A free slot steals
    // without waiting.
    const pagedMs = STEAL_AFTER_MS + 2 * claimMs * distance;
    return candidate.seenMs + (isLive ? liveMs : pagedMs) - nowMs;
  };
  const chosen: Candidate[] = [];
  let retryInMs = Number.POSITIVE_INFINITY;
  for (const [at, lane] of lanes.entries()) {
    const others: Candidate[] = [];
    for (const candidate of lane) {
      const waitMs = waitMsOf(candidate);
      if (waitMs > 0) {
        others.push(candidate);
        retryInMs = Math.min(retryInMs, waitMs);
        continue;
      }
      const max = candidate.entry.isSuspect ? demand.free : demand.total;
      if (chosen.length >= max) return { chosen: withinBytes(chosen), retryInMs };
      chosen.push(candidate);
    }
    if (others.length === 0) continue;
    // A job of a lower priority must not start while these wait.
    if (!isLive || lanes.slice(at + 1).some((lower) => lower.length > 0)) {
      const nearest = others.sort((a, b) => distanceOf(a) - distanceOf(b));
      const stolen = nearest.splice(0, Math.max(0, demand.free - chosen.length));
      chosen.push(...stolen);
    }
    if (others.length > 0) break;
  }
  return { chosen: withinBytes(chosen), retryInMs };
}

function withinBytes(chosen: readonly Candidate[]): readonly Candidate[] {
  let bytes = 0;
  return chosen.filter(({ entry }, at) => {
    bytes += entry.bytes ?? SMALL_PAYLOAD_BYTES;
    return at === 0 || bytes <= MAX_BATCH_BYTES;
  });
}
