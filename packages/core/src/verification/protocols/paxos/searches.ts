/** The Paxos scenarios of `polder hunt`. */
import {
  crash,
  disk,
  leaderChurn,
  leaderReturns,
  network,
  partition,
  pause,
  rumour,
} from '../../simulation/faults/index.ts';
import { consistent } from '../../simulation/search/check.ts';
import { type Scenario, scenario } from '../../simulation/search/scenario.ts';
import { counted, type ScenarioOptions, seconds } from '../../simulation/search/spec.ts';
import {
  badDisks,
  type ProtocolFactory,
  generalSearch,
  leadershipTransfer,
  membershipReplaced,
  membershipStorm,
  restarts,
} from '../store/searches.ts';
import { SMALL, type StoreTypes } from '../store/types.ts';
import { kv } from '../store/workloads/kv.ts';
import { type PaxosSimulationOptions, paxos } from './protocol.ts';

const protocolFactory =
  (options: PaxosSimulationOptions): ProtocolFactory =>
  (members, randomOptions) =>
    paxos(members, { ...SMALL, ...randomOptions, ...options });

/** Returns the general campaign of Paxos: a mix of all fault types. `polder hunt` runs it. */
export function generalPaxos(
  options: PaxosSimulationOptions = {},
  settings: Partial<ScenarioOptions<StoreTypes>> = {},
): Scenario<StoreTypes> {
  return generalSearch('paxos', protocolFactory(options), settings);
}

/**
 * Returns a campaign in which members join and leave all the time, several at a time, while leaders die and are cut
 * off.
 */
export function paxosMembershipStorm(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return membershipStorm('paxos-membership-storm', protocolFactory(options));
}

/**
 * Returns a campaign that grows a cluster from one member to five, replaces all five, and shrinks it to one, while the
 * network and processes fail. The leader decides each step by the current membership.
 */
export function paxosMembershipWalk(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return membershipReplaced('paxos-membership', protocolFactory(options));
}

/**
 * Returns a campaign with constant leader changes, so that a leader's entries are discovered only after its successor's
 * (consensus/paxos/SPEC.md, "Order").
 */
export function paxosStorm(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return scenario<StoreTypes>({
    name: 'paxos-storm',
    replicas: (seed, members = seed % 3 === 0 ? 3 : 5) =>
      paxos(members, { ...SMALL, durable: seed % 2 === 0, ...options }),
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
      rumour(),
      pause(),
      leadershipTransfer(),
    )
    .sometimes('what was chosen came too late', counted('late'))
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/** Returns a campaign in which all members restart at the same moment, and others join. */
export function paxosRestarts(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return restarts('paxos-restarts', protocolFactory(options));
}

/** Returns a campaign in which disks hang, are corrupted or are lost, and the members repair themselves. */
export function paxosBadDisks(options: PaxosSimulationOptions = {}): Scenario<StoreTypes> {
  return badDisks('paxos-bad-disks', protocolFactory(options));
}

/** The scenarios of `polder hunt`, by name. */
export const PAXOS_SEARCHES = {
  paxos: generalPaxos,
  'paxos-bad-disks': paxosBadDisks,
  'paxos-membership': paxosMembershipWalk,
  'paxos-membership-storm': paxosMembershipStorm,
  'paxos-restarts': paxosRestarts,
  'paxos-storm': paxosStorm,
};
