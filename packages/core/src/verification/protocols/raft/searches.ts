/**
 * The Raft scenarios of the bug-finding command `polder hunt`. The default scenario is not tuned to any bug: it must
 * catch every injected bug with the same mix of faults.
 */
import { clock, crash, leaderChurn, leaderReturns, partition, pause } from '../../simulation/faults/index.ts';
import { type Scenario, scenario } from '../../simulation/search/scenario.ts';
import { hasOccurred, type ScenarioOptions, seconds } from '../../simulation/search/spec.ts';
import {
  badDisksScenario,
  defaultCampaign,
  EDITION,
  membershipStorm,
  membershipWalkScenario,
  type ProtocolFactory,
  restartsScenario,
  withDirectChecks,
} from '../store/searches.ts';
import { SMALL_LOG_OPTIONS } from '../store/types.ts';
import { kv } from '../store/workloads/kv.ts';
import { withLeases } from '../store/workloads/leases.ts';
import { type RaftSimulationOptions, type RaftTypes, raft } from './protocol.ts';

const protocolFactory =
  (options: RaftSimulationOptions): ProtocolFactory =>
  (members, randomOptions) =>
    raft(members, { ...SMALL_LOG_OPTIONS, ...randomOptions, ...options });

/**
 * Returns the default Raft scenario, with a random mix of all fault types. Use `settings` to get fewer or slower
 * clients, whose histories are easier to check.
 */
export function generalRaft(
  options: RaftSimulationOptions = {},
  settings: Partial<ScenarioOptions<RaftTypes>> = {},
): Scenario<RaftTypes> {
  return defaultCampaign('raft', protocolFactory(options), settings);
}

/** Returns the default scenario with a fixed ("steady") membership of three or five members and in-memory stores. */
export function raftSteady(options: RaftSimulationOptions = {}): Scenario<RaftTypes> {
  const fixedReplicas = (seed: number, members = seed % 2 === 0 ? 3 : 5, edition?: number) =>
    raft(members, { ...SMALL_LOG_OPTIONS, ...withDirectChecks(edition), ...options });
  return generalRaft({}, { name: 'raft-steady', replicas: fixedReplicas });
}

/** Returns a scenario in which clients mostly use leases, while leaders change often. */
export function raftLeases(options: RaftSimulationOptions = {}): Scenario<RaftTypes> {
  return scenario<RaftTypes>({
    name: 'raft-leases',
    replicas: (_, members = 3, edition?: number) => raft(members, { ...withDirectChecks(edition), ...options }),
    edition: EDITION,
    clients: 6,
    faultPhaseUs: seconds(6),
  })
    .workload(withLeases(kv.registers(), 95))
    .faults(partition(), crash(), pause(), leaderChurn(), leaderReturns(), clock.drift(500), clock.jump(60_000))
    .always(raft.leases)
    .always({ rule: 'Lease Renewal' })
    .sometimes('the leader changes', raft.leaderChanged)
    .sometimes('a lease is kept alive', hasOccurred('leasesKeptAlive'))
    .sometimes('a lease runs out', hasOccurred('leasesRanOut'))
    .eventually('all leases have run out', { withinUs: seconds(10) });
}

/**
 * Returns a scenario in which members constantly join and leave, several at a time, while leaders crash and are
 * partitioned.
 */
export function raftMembershipStorm(options: RaftSimulationOptions = {}): Scenario<RaftTypes> {
  return membershipStorm('raft-membership-storm', protocolFactory(options));
}

/**
 * Returns a scenario that grows a cluster from one member to five, replaces all five, and shrinks it to one, while the
 * network and processes fail. The leader chooses each step based on the current membership.
 */
export function raftMembershipWalk(options: RaftSimulationOptions = {}): Scenario<RaftTypes> {
  return membershipWalkScenario('raft-membership', protocolFactory(options));
}

/** Returns a scenario in which all members restart simultaneously, and new members join. */
export function raftRestarts(options: RaftSimulationOptions = {}): Scenario<RaftTypes> {
  return restartsScenario('raft-restarts', protocolFactory(options));
}

/** Returns a scenario in which disks hang, are corrupted or are lost, and the members repair themselves. */
export function raftBadDisks(options: RaftSimulationOptions = {}): Scenario<RaftTypes> {
  return badDisksScenario('raft-bad-disks', protocolFactory(options));
}

/** The scenarios of `polder hunt`, by name. */
export const RAFT_SEARCHES = {
  raft: generalRaft,
  'raft-bad-disks': raftBadDisks,
  'raft-leases': raftLeases,
  'raft-membership': raftMembershipWalk,
  'raft-membership-storm': raftMembershipStorm,
  'raft-restarts': raftRestarts,
  'raft-steady': raftSteady,
};
