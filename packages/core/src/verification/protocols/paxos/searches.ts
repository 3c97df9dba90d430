/** The Paxos scenarios of the bug-finding command `polder hunt`. */
import {
  crash,
  disk,
  falseSuspicion,
  leaderChurn,
  leaderReturns,
  network,
  partition,
  pause,
} from '../../simulation/faults/index.ts';
import { consistent } from '../../simulation/search/check.ts';
import { type Scenario, scenario } from '../../simulation/search/scenario.ts';
import { hasOccurred, type ScenarioOptions, seconds } from '../../simulation/search/spec.ts';
import {
  badDisksScenario,
  defaultCampaign,
  EDITION,
  leadershipTransfer,
  membershipStorm,
  membershipWalkScenario,
  type ProtocolFactory,
  restartsScenario,
  withDirectChecks,
} from '../store/searches.ts';
import { SMALL_LOG_OPTIONS, type StoreTypes } from '../store/types.ts';
import { kv } from '../store/workloads/kv.ts';
import { type PaxosSimulationOptions, paxos } from './protocol.ts';

const protocolFactory =
  (options: PaxosSimulationOptions): ProtocolFactory =>
  (members, randomOptions) =>
    paxos(members, { ...SMALL_LOG_OPTIONS, ...randomOptions, ...options });

/** Returns the default Paxos scenario, with a random mix of all fault types. */
export function generalPaxos(
  options: PaxosSimulationOptions = {},
  settings: Partial<ScenarioOptions<StoreTypes>> = {},
): Scenario<StoreTypes> {
  return defaultCampaign('paxos', protocolFactory(options), settings);
}

/**
 * Returns a scenario in which members constantly join and leave, several at a time, while leaders crash and are
 * partitioned.
 */
export function paxosMembershipStorm(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return membershipStorm('paxos-membership-storm', protocolFactory(options));
}

/**
 * Returns a scenario that grows a cluster from one member to five, replaces all five, and shrinks it to one, while the
 * network and processes fail. The leader chooses each step based on the current membership.
 */
export function paxosMembershipWalk(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return membershipWalkScenario('paxos-membership', protocolFactory(options));
}

/**
 * Returns a scenario with constant leader changes. It provokes the case in which an old leader's entries surface only
 * after those of a newer leader (consensus/paxos/SPEC.md, "Order").
 */
export function paxosStorm(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return scenario<StoreTypes>({
    name: 'paxos-storm',
    replicas: (seed, members = seed % 3 === 0 ? 3 : 5, edition?: number) =>
      paxos(members, { ...SMALL_LOG_OPTIONS, durable: seed % 2 === 0, ...withDirectChecks(edition), ...options }),
    edition: EDITION,
    clients: 4,
  })
    .workload(kv.registers({ keys: 2 }))
    .faults(
      partition(),
      network.any(),
      crash(),
      leaderChurn(),
      leaderReturns(),
      disk.slow(),
      falseSuspicion(),
      pause(),
      leadershipTransfer(),
    )
    .sometimes('what was chosen came too late', hasOccurred('late'))
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/** Returns a scenario in which all members restart simultaneously and new members join. */
export function paxosRestarts(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return restartsScenario('paxos-restarts', protocolFactory(options));
}

/** Returns a scenario in which disks hang, are corrupted or are lost, and the members repair themselves. */
export function paxosBadDisks(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return badDisksScenario('paxos-bad-disks', protocolFactory(options));
}

/** The scenarios of `polder hunt`, by name. */
export const PAXOS_SCENARIOS = {
  paxos: generalPaxos,
  'paxos-bad-disks': paxosBadDisks,
  'paxos-membership': paxosMembershipWalk,
  'paxos-membership-storm': paxosMembershipStorm,
  'paxos-restarts': paxosRestarts,
  'paxos-storm': paxosStorm,
};
