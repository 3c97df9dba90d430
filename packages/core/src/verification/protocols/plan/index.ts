export { type PlannedRequests } from './measurements.ts';
export {
  missProbability,
  type WarsReplica,
  WarsTrials,
  withinVersions,
} from './pbs.ts';
export { Plan, type PlanReport } from './plan.ts';
export {
  getMemberRegions,
  type LevelWeights,
  type PlanFaults,
  type PlanRegion,
  type PlanSpec,
} from './spec.ts';
export { type PlannedVisibility, STRONG_PROBE_DELAYS_US } from './visibility.ts';
