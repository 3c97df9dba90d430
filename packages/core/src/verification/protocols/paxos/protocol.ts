/** Multi-Paxos with the key-value store, as the simulator runs it. */
import type { PaxosMessage, PaxosRules } from '../../../consensus/paxos/index.ts';
import { PAXOS } from '../../../consensus/paxos/protocol.ts';
import type { Protocol } from '../../simulation/protocol.ts';
import type { BugHooks } from '../store/bug-hooks.ts';
import { CheckedCluster, type ClusterOptions } from '../store/cluster.ts';
import { GuaranteeChecker } from '../store/guarantees.ts';
import { type StoreProtocolDefinition, storeProtocol } from '../store/protocol.ts';
import type { StoreOptions, StoreTypes } from '../store/types.ts';
import { PaxosInvariants } from './invariants.ts';

/** Options of the `paxos()` function. */
export type PaxosSimulationOptions = StoreOptions<PaxosMessage, PaxosRules>;

/** The hooks through which a bug is injected into Paxos members. */
export type PaxosBugHooks = BugHooks<PaxosMessage, PaxosRules>;

export const PAXOS_DEFINITION: StoreProtocolDefinition<PaxosMessage, PaxosRules, PaxosInvariants> = {
  name: 'paxos',
  protocol: PAXOS,
  fields: ['ballot', 'fromIndex', 'accepted', 'chosenIndex', 'throughIndex', 'index', 'leader'],
  newInvariants: (members, violated, founders) => new PaxosInvariants(members, violated, founders),
  newGuarantees: (violated) => new GuaranteeChecker('paxos', violated),
};

/** Returns Multi-Paxos with the key-value store, as a protocol for `scenario`. */
export function paxos(members: number, options: PaxosSimulationOptions = {}): Protocol<StoreTypes> {
  return storeProtocol(PAXOS_DEFINITION, members, options);
}

/** Options of a simulated Paxos cluster. */
export type PaxosClusterOptions = ClusterOptions<PaxosMessage, PaxosRules>;

/** A simulated Paxos cluster for tests that control each step. */
export class PaxosCluster extends CheckedCluster<PaxosMessage, PaxosRules, PaxosInvariants> {
  constructor(options: PaxosClusterOptions) {
    super(PAXOS_DEFINITION, options);
  }
}
