/**
 * A deterministic world for replicas: virtual time, seeded faults, invariants checked after every event, and checks of
 * what clients saw.
 */

export type { ExplorationBounds, ExplorationReport } from './explore/exploration.ts';
export { BUGS, SEARCHES, type SearchName, searchOf } from './protocols/catalog.ts';
export * from './protocols/comparison/index.ts';
export { PAXOS_BUGS } from './protocols/paxos/bugs/bugs.ts';
export type { PaxosSimulationOptions } from './protocols/paxos/protocol.ts';
export { PaxosCluster, type PaxosClusterOptions, paxos } from './protocols/paxos/protocol.ts';
export {
  generalPaxos,
  paxosBadDisks,
  paxosMembershipStorm,
  paxosMembershipWalk,
  paxosRestarts,
  paxosStorm,
} from './protocols/paxos/searches.ts';
export * from './protocols/pbft/index.ts';
export * from './protocols/plan/index.ts';
export { Invariants } from './protocols/raft/invariants.ts';
export type { RaftOutcome, RaftRequest, RaftSimulationOptions, RaftTypes } from './protocols/raft/protocol.ts';
export { type ClusterOptions, cluster, raft, SimulatedCluster } from './protocols/raft/protocol.ts';
export {
  generalRaft,
  raftBadDisks,
  raftLeases,
  raftMembershipStorm,
  raftMembershipWalk,
  raftRestarts,
  raftSteady,
} from './protocols/raft/searches.ts';
export * from './protocols/registers/index.ts';
export type { Outcome } from './protocols/store/cluster.ts';
export { noSabotage, type Sabotage } from './protocols/store/sabotage.ts';
export { QUICK } from './protocols/store/types.ts';
export { type KeyOptions, kv, type Mix, READ_HEAVY, WRITE_HEAVY } from './protocols/store/workloads/kv.ts';
export { withLeases } from './protocols/store/workloads/leases.ts';
export { type Bug, type Detection, type DetectOptions, detect } from './protocols/zoo/bug.ts';
export { type Divergence, divergentStretch, firstDivergence, type Strand } from './simulation/divergence.ts';
export { Violation } from './simulation/errors.ts';
export * from './simulation/faults/index.ts';
export { SimulatedMember } from './simulation/member.ts';
export * from './simulation/participants/index.ts';
export type { Deed, SourceLine } from './simulation/program-action.ts';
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
} from './simulation/protocol.ts';
export {
  type Check,
  check,
  conserved,
  consistent,
  type Judge,
  type Judgement,
  linearizable,
  strictlySerializable,
} from './simulation/search/check.ts';
export { doubts, type Evidence, type Novelty, noveltyOf, REJECTED_CALL } from './simulation/search/evidence.ts';
export { addResponses, type ResponseCounts } from './simulation/search/responses.ts';
export { HASH_EVERY, Run, type RunOptions, runOnce } from './simulation/search/run.ts';
export type { RunReport } from './simulation/search/run-state.ts';
export { type ReplayOptions, Scenario, type Swarm, scenario, swarm } from './simulation/search/scenario.ts';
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
} from './simulation/search/search.ts';
export {
  type ShrinkOptions,
  type ShrinkProgress,
  type ShrinkSize,
  type Shrunk,
  shrinking,
} from './simulation/search/shrink.ts';
export * from './simulation/search/spec.ts';
export {
  formatTrace,
  parseTrace,
  type ScriptStep,
  type Trace,
  type TracedFrame,
  type TracedViolation,
} from './simulation/search/trace.ts';
export { type Actor, type Observer, Simulation, type SimulationOptions } from './simulation/simulation.ts';
export type { Step } from './simulation/step-log.ts';
export * from './simulation/story/index.ts';
export { Timeline, type TimelineOptions } from './simulation/timeline.ts';
export * from './simulation/workloads/index.ts';
export { type DiskFile, SimulatedDisk } from './simulation/world/disk.ts';
export { EventQueue, type QueuedEvent, type QueuedFrame, type WorldEvent } from './simulation/world/event-queue.ts';
export { knownRoundTripMs, type Latency, type MixturePart, REGIONS, type Region } from './simulation/world/latency.ts';
export { type DiskSpeed, MemberWorld, type SharedWorld } from './simulation/world/member-world.ts';
export { CALM, type FrameVerdict, LOCAL_LATENCY, SimulatedNetwork, type Weather } from './simulation/world/network.ts';
export { CONCERN, RandomStreams } from './simulation/world/random-streams.ts';
export { hashOf, RollingHash } from './simulation/world/rolling-hash.ts';
