/** What Polder's other packages need. These names are not public, and may change in any release. */

export type { ExplorationBounds, ExplorationReport } from '../explore/exploration.ts';
export { findDivergentRange } from './divergence.ts';
export { describeViolation, TEST_BODY_RULE, Violation } from './errors.ts';
export {
  aimAt,
  applyFault,
  blackout,
  clock,
  crash,
  describeFault,
  disk,
  type Fault,
  type FaultBudget,
  type FaultSource,
  falseSuspicion,
  freeze,
  getAffectedMembers,
  isRepair,
  leaderChurn,
  leaderReturns,
  memberJoin,
  network,
  operator,
  partition,
  pause,
  restartAll,
  rollingRestart,
} from './faults/index.ts';
export {
  type Message,
  type Participant,
  ParticipantStorage,
  type ParticipantsOptions,
  type ParticipantTypes,
  participants,
  type Self,
  type StateInvariant,
} from './participants/index.ts';
export type { ProgramAction, SourceLine } from './program-action.ts';
export type {
  Activity,
  ClientResponse,
  Control,
  Environment,
  Json,
  MemberGroup,
  Process,
  Protocol,
  ProtocolRun,
  ProtocolTypes,
} from './protocol.ts';
export {
  type Check,
  type CheckResult,
  check,
  conserved,
  consistent,
  type HistoryChecker,
  linearizable,
  strictlySerializable,
} from './search/check.ts';
export { measureCoverageGrowth, REJECTED_CALL, vacuityWarnings } from './search/evidence.ts';
export { addResponses, type ResponseCounts } from './search/responses.ts';
export { EVENTS_PER_HASH, Run, type RunOptions } from './search/run.ts';
export type { RunReport } from './search/run-state.ts';
export { type ReplayOptions, Scenario, scenario, swarm } from './search/scenario.ts';
export {
  addReports,
  type CampaignOptions,
  type CampaignReport,
  campaign,
  emptyReport,
  type FoundViolation,
  findUnfiredFaultSources,
  reproducibleViolations,
  unreachedConditions,
} from './search/search.ts';
export { createShrinkSearch, type ShrinkOptions, type ShrinkProgress, type ShrinkResult } from './search/shrink.ts';
export {
  type Always,
  createSpec,
  type Eventually,
  hasOccurred,
  milliseconds,
  type ScenarioOptions,
  type Sometimes,
  type Spec,
  seconds,
  type View,
} from './search/spec.ts';
export { formatTrace, parseTrace, type Trace } from './search/trace.ts';
export {
  causalSlice,
  formatStory,
  hasProgramActions,
  narrateStory,
  type StoryMoment,
  StoryRecorder,
  type StoryStep,
} from './story/index.ts';
export { type ClientOperation, directWorkload, done, type Workload, type WorkloadContext } from './workloads/index.ts';
export { type DiskFile, SimulatedDisk } from './world/disk.ts';
export { knownRoundTripMs, type Latency } from './world/latency.ts';
export { LOCAL_LATENCY, type NetworkConditions, NORMAL_NETWORK } from './world/network.ts';
