/** The one-line start of a simulated cluster, with either protocol that tolerates crashes. */
import { ANYTHING, checkArgument, fields, looseFields, OBJECT, oneOf } from '../../base/argument-checks.ts';
import type { Timing } from '../../consensus/timing.ts';
import { MEMBER_COUNT } from '../simulation/argument-validators.ts';
import { toMicroseconds } from '../simulation/duration.ts';
import { PaxosCluster, type PaxosClusterOptions } from './paxos/protocol.ts';
import { type ClusterOptions, SimulatedCluster } from './raft/protocol.ts';
import { type LinkConditions, SETTINGS } from './store/cluster.ts';
import { FAST_TIMING } from './store/types.ts';

type Settings<Options> = Partial<Omit<Options, 'members'>> & LinkConditions;
type RaftSettings = Settings<ClusterOptions> & { readonly consensus?: 'raft' };
type PaxosSettings = Settings<PaxosClusterOptions> & { readonly consensus: 'paxos' };
type AnySettings = Omit<RaftSettings & Omit<PaxosSettings, 'consensus'>, 'consensus'> & {
  readonly consensus?: 'raft' | 'paxos' | undefined;
};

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
/**
 * Creates a simulated cluster whose protocol is a variable, as in a loop over both.
 *
 * @param members Number of members, from 1 to 31. Their IDs are 1 to n.
 * @param options The protocol, and the settings that both have.
 */
export function cluster(members: number, options: AnySettings): SimulatedCluster | PaxosCluster;
/**
 * Repeats Raft's signature, because `ReturnType<typeof cluster>` and `Parameters` see only the last one.
 *
 * @param members Number of members.
 * @param options The settings of Raft.
 */
export function cluster(members: number, options?: RaftSettings): SimulatedCluster;
export function cluster(
  members: number,
  options: RaftSettings | PaxosSettings | AnySettings = {},
): SimulatedCluster | PaxosCluster {
  const usage = 'cluster(5, { seed: 7 })';
  const pbftUsage = "for PBFT, startCluster({ consensus: 'pbft' }) of @polder/server";
  checkArgument(MEMBER_COUNT, members, 'members', usage);
  checkArgument(OBJECT, options, 'options', usage);
  checkArgument(looseFields({ consensus: oneOf('raft', 'paxos') }), options, 'options', pbftUsage);
  checkArgument(
    fields({ consensus: ANYTHING, delay: ANYTHING, loss: ANYTHING, ...SETTINGS }),
    options,
    'options',
    usage,
  );
  const { consensus, delay, loss, ...others } = options;
  const delayUs = delay === undefined ? 0 : toMicroseconds(delay, 'delay', usage);
  const timing = options.timing ?? scaleTiming(delayUs, options.initial ?? members);
  const settings = { ...others, ...(timing && { timing }), seed: options.seed ?? 1, members };
  const created =
    consensus === 'paxos'
      ? new PaxosCluster(settings as PaxosClusterOptions)
      : new SimulatedCluster(settings as ClusterOptions);
  created.setNetworkConditions({ delay, loss });
  return created;
}

/**
 * A candidate waits for at most two election timeouts, so from a delay of one timeout on, no vote returns in time. The
 * timeout then becomes two round trips, which still elects soon. All other clusters keep the runs of their seeds.
 */
function scaleTiming(delayUs: number, voterCount: number): Timing | undefined {
  const { electionTimeoutUs, heartbeatUs, proposalTimeoutUs } = FAST_TIMING as Timing;
  if (delayUs < electionTimeoutUs || voterCount === 1) return undefined;
  const scale = (timeUs: number): number => Math.round((timeUs * 4 * delayUs) / electionTimeoutUs);
  return {
    electionTimeoutUs: scale(electionTimeoutUs),
    heartbeatUs: scale(heartbeatUs),
    proposalTimeoutUs: scale(proposalTimeoutUs),
  };
}
