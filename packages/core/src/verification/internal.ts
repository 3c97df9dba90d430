/** What Polder's other packages need. These names are not public, and may change in any release. */

export { logFromJsonValues } from '../clocks/event-log/json-events.ts';
export { PAXOS } from '../consensus/paxos/protocol.ts';
export { RAFT } from '../consensus/raft/protocol.ts';
export { parseJsonValues } from './checkers/formats/json-values.ts';
export { explore } from './explore/explorer.ts';
export type { Model } from './explore/model.ts';
export { BUGS, getSearchScenario, SEARCHES, type SearchName } from './protocols/catalog.ts';
export {
  COMPARED_PROTOCOLS,
  OBSERVATION_WINDOW_US,
  OUTAGE_FAULTS,
  type ProtocolMeasurements,
} from './protocols/comparison/index.ts';
export { PAXOS_BUGS } from './protocols/paxos/bugs/bugs.ts';
export { generalPaxos, paxosStorm } from './protocols/paxos/searches.ts';
export { longPbft, PBFT_BUGS } from './protocols/pbft/index.ts';
export { generalPbft } from './protocols/pbft/searches.ts';
export {
  getMemberRegions,
  type LevelWeights,
  missProbability,
  Plan,
  type PlanFaults,
  type PlannedRequests,
  type PlannedVisibility,
  type PlanRegion,
  type PlanReport,
  type PlanSpec,
  STRONG_PROBE_DELAYS_US,
  type WarsReplica,
} from './protocols/plan/index.ts';
export { raftWithoutExplorer } from './protocols/raft/definition.ts';
export {
  generalRaft,
  raftBadDisks,
  raftLeases,
  raftMembershipStorm,
  raftMembershipWalk,
  raftRestarts,
  raftSteady,
} from './protocols/raft/searches.ts';
export { generalRegisters, REGISTER_BUGS } from './protocols/registers/index.ts';
export { createEmptyBugHooks } from './protocols/store/bug-hooks.ts';
export { GuaranteeChecker } from './protocols/store/guarantees.ts';
export { type Bug, detect } from './protocols/zoo/bug.ts';
