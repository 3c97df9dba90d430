export { BEHIND_MAX, type PlannedLatency, type PlannedRequests } from './measurements.ts';
export {
  missProbability,
  type QuorumSizes,
  type WarsOptions,
  type WarsReplica,
  WarsTrials,
  withinVersions,
} from './pbs.ts';
export { Plan, type PlanReport } from './plan.ts';
export { type LevelWeights, memberCount, type PlanFaults, type PlanRegion, type PlanSpec, placesOf } from './spec.ts';
export { LANDMARKS_US, type PlannedVisibility, PROBED_US } from './visibility.ts';
