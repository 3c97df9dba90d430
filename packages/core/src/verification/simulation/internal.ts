/** What Polder's other packages need. These names are not public, and may change in any release. */

export type { ExplorationBounds, ExplorationReport } from '../explore/exploration.ts';
export { findDivergentRange } from './divergence.ts';
export { describeViolation, TEST_BODY_RULE, Violation } from './errors.ts';
export * from './faults/index.ts';
export { type HostStates, pickHostStates } from './host-states.ts';
export * from './participants/index.ts';
export type { ProgramAction, SourceLine } from './program-action.ts';
export type * from './protocol.ts';
export * from './search/check.ts';
export { measureCoverageGrowth, REJECTED_CALL, vacuityWarnings } from './search/evidence.ts';
export { addResponses, type ResponseCounts } from './search/responses.ts';
export { EVENTS_PER_HASH, Run, type RunOptions } from './search/run.ts';
export type { RunReport } from './search/run-state.ts';
export { type ReplayOptions, Scenario, scenario, swarm } from './search/scenario.ts';
export * from './search/search.ts';
export {
  createShrinkSearch,
  type ShrinkOptions,
  type ShrinkProgress,
  type ShrinkResult,
  type ShrinkSearchOptions,
} from './search/shrink.ts';
export * from './search/spec.ts';
export { type Trace } from './search/trace.ts';
export { formatTrace, parseTrace } from './search/trace-file.ts';
export * from './story/causal-slice.ts';
export * from './story/drawing.ts';
export * from './story/format.ts';
export * from './story/format-program.ts';
export * from './story/program-slice.ts';
export * from './story/recorder.ts';
export * from './story/step.ts';
export { type ClientOperation, directWorkload, done, type Workload, type WorkloadContext } from './workloads/index.ts';
export { type DiskFile, SimulatedDisk } from './world/disk.ts';
export { knownRoundTripMs, type Latency } from './world/latency.ts';
export { LOCAL_LATENCY, type NetworkConditions, NORMAL_NETWORK } from './world/network.ts';
