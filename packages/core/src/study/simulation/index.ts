/**
 * A deterministic world for replicas: virtual time, seeded faults, invariants checked after every event, and checks of
 * what clients saw.
 */

export type { ExplorationBounds, ExplorationReport } from '../explore/exploration.ts';
export { PAXOS_BUGS } from '../paxos/mistakes/mistakes.ts';
export {
  generalPaxos,
  paxosBadDisks,
  paxosMembershipStorm,
  paxosMembershipWalk,
  paxosRestarts,
  paxosStorm,
} from '../paxos/searches.ts';
export type { PaxosSimulationOptions } from '../paxos/study.ts';
export { PaxosCluster, type PaxosClusterOptions, paxos } from '../paxos/study.ts';
export * from '../pbft/index.ts';
export { BUGS, SEARCHES, type SearchName, searchOf } from '../protocols.ts';
export { Invariants } from '../raft/invariants.ts';
export {
  generalRaft,
  raftBadDisks,
  raftLeases,
  raftMembershipStorm,
  raftMembershipWalk,
  raftRestarts,
  raftSteady,
} from '../raft/searches.ts';
export type { RaftOutcome, RaftRequest, RaftSimulationOptions, RaftTypes } from '../raft/study.ts';
export { type ClusterOptions, cluster, raft, SimulatedCluster } from '../raft/study.ts';
export * from '../registers/index.ts';
export type { Outcome } from '../store/cluster.ts';
export { noSabotage, type Sabotage } from '../store/sabotage.ts';
export { QUICK } from '../store/types.ts';
export { type Bug, type Detection, type DetectOptions, detect } from '../zoo/mistake.ts';
export * from './account/index.ts';
export * from './comparison/index.ts';
export type { Deed, SourceLine } from './deed.ts';
export { type Divergence, divergentStretch, firstDivergence, type Strand } from './divergence.ts';
export { Violation } from './errors.ts';
export * from './faults/index.ts';
export { SimulatedMember } from './member.ts';
export * from './participants/index.ts';
export * from './plan/index.ts';
export type {
  Activity,
  Answer,
  Completion,
  Control,
  Environment,
  Json,
  MemberStatus,
  Process,
  Protocol,
  ProtocolRun,
  ProtocolTypes,
  Readable,
  RunContext,
} from './protocol.ts';
export {
  type Check,
  check,
  conserved,
  consistent,
  type Judge,
  type Judgement,
  linearizable,
  strictlySerializable,
} from './search/check.ts';
export { doubts, type Evidence, type Novelty, noveltyOf, REJECTED_CALL } from './search/evidence.ts';
export { addResponses, type ResponseCounts } from './search/responses.ts';
export { HASH_EVERY, Run, type RunOptions, runOnce } from './search/run.ts';
export type { RunReport } from './search/run-state.ts';
export { type ReplayOptions, Scenario, type Swarm, scenario, swarm } from './search/scenario.ts';
export {
  addReports,
  type CampaignOptions,
  type CampaignReport,
  campaign,
  emptyReport,
  type FoundViolation,
  idleFaults,
  reportOf,
  traceable,
  unseen,
} from './search/search.ts';
export {
  type ShrinkOptions,
  type ShrinkProgress,
  type ShrinkSize,
  type Shrunk,
  shrinking,
} from './search/shrink.ts';
export * from './search/spec.ts';
export {
  formatTrace,
  parseTrace,
  type ScriptStep,
  type Trace,
  type TracedFrame,
  type TracedViolation,
} from './search/trace.ts';
export { type Actor, type Observer, Simulation, type SimulationOptions } from './simulation.ts';
export type { Step } from './step-log.ts';
export { Timeline, type TimelineOptions } from './timeline.ts';
export * from './workloads/index.ts';
export { type DiskFile, SimulatedDisk } from './world/disk.ts';
export { EventQueue, type QueuedEvent, type QueuedFrame, type WorldEvent } from './world/event-queue.ts';
export { knownRoundTripMs, type Latency, type MixturePart, REGIONS, type Region } from './world/latency.ts';
export { type DiskSpeed, MemberWorld, type SharedWorld } from './world/member-world.ts';
export { CALM, type FrameVerdict, LOCAL_LATENCY, SimulatedNetwork, type Weather } from './world/network.ts';
export { CONCERN, RandomStreams } from './world/random-streams.ts';
export { hashOf, RollingHash } from './world/rolling-hash.ts';
