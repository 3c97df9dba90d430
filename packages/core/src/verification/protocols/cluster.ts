/** The one-line start of a simulated cluster, with either protocol that tolerates crashes. */
import { checkArgument, looseFields, OBJECT, oneOf } from '../../base/argument-checks.ts';
import { MEMBER_COUNT } from '../simulation/argument-validators.ts';
import { PaxosCluster, type PaxosClusterOptions } from './paxos/protocol.ts';
import { type ClusterOptions, SimulatedCluster } from './raft/protocol.ts';
import type { LinkConditions } from './store/cluster.ts';

type Settings<Options> = Partial<Omit<Options, 'members'>> & LinkConditions;
type RaftSettings = Settings<ClusterOptions> & { readonly consensus?: 'raft' };
type PaxosSettings = Settings<PaxosClusterOptions> & { readonly consensus: 'paxos' };

/**
 * Creates a simulated Multi-Paxos cluster: `cluster(5, { consensus: 'paxos' })`.
 *
 * @param members Number of members, from 1 to 31. Their IDs are 1 to n.
 * @param options The protocol, and the same settings as for Raft.
 */
export function cluster(members: number, options: PaxosSettings): PaxosCluster;
/**
 * Creates a simulated Raft cluster in one line: `cluster(5, { seed: 7 })`.
 *
 * @param members Number of members, from 1 to 31. Their IDs are 1 to n.
 * @param options The seed (default: 1), the network's delay and loss, and the members' timing, storage and snapshot
 * settings.
 */
export function cluster(members: number, options?: RaftSettings): SimulatedCluster;
export function cluster(members: number, options: RaftSettings | PaxosSettings = {}): SimulatedCluster | PaxosCluster {
  const usage = 'cluster(5, { seed: 7 })';
  const pbftUsage = "for PBFT, startCluster({ consensus: 'pbft' }) of @polder/server";
  checkArgument(MEMBER_COUNT, members, 'members', usage);
  checkArgument(OBJECT, options, 'options', usage);
  checkArgument(looseFields({ consensus: oneOf('raft', 'paxos') }), options, 'options', pbftUsage);
  const { consensus, delay, loss, ...others } = options;
  const settings = { ...others, seed: options.seed ?? 1, members };
  const created =
    consensus === 'paxos'
      ? new PaxosCluster(settings as PaxosClusterOptions)
      : new SimulatedCluster(settings as ClusterOptions);
  created.setNetworkConditions({ delay, loss });
  return created;
}
