export { MAX_VERSIONS_BEHIND, type PlannedLatency, type PlannedRequests } from './measurements.ts';
export {
  missProbability,
  type QuorumSizes,
  type WarsOptions,
  type WarsReplica,
  WarsTrials,
  withinVersions,
} from './pbs.ts';
export { Plan, type PlanReport } from './plan.ts';
export {
  getMemberRegions,
  type LevelWeights,
  memberCount,
  type PlanFaults,
  type PlanRegion,
  type PlanSpec,
} from './spec.ts';
export { type PlannedVisibility, PROBE_DELAYS_US, STRONG_PROBE_DELAYS_US } from './visibility.ts';
