/**
 * Members that run in the test's own process. A test file that starts such members must call `afterEach(closeMembers)`.
 */
import { join } from 'node:path';
import {
  type EmbeddedOptions,
  LocalNetwork,
  type Member,
  type MemberAddresses,
  type MemberEnvironment,
  type MemberOptions,
  startMember,
} from '@polder/server';
import { waitForLeader } from './leader.ts';
import { loopbackMembers } from './ports.ts';

/** Timing for fast failover. A busy machine may cause extra elections, so the proposal timeout is long. */
export const FAST_TIMING = { electionTimeoutUs: 150_000, heartbeatUs: 15_000, proposalTimeoutUs: 30_000_000 };
/**
 * A long election timeout, which avoids spurious elections. Members do not wait for this timeout in a new cluster, or
 * after a TCP connection breaks.
 */
export const STABLE_TIMING = { electionTimeoutUs: 2_000_000, heartbeatUs: 20_000, proposalTimeoutUs: 30_000_000 };

const MAX_ATTEMPTS = 10;

interface Closable {
  close(options: { readonly graceful: boolean }): Promise<void>;
}

/** What a store member and a replicated state machine have in common. */
export interface Replica extends Closable {
  readonly name: string;
  status(): { readonly term: number };
  leader(): { readonly name: string } | null;
}

/** A three-member cluster. `leader` and `followers` are the roles at the time this object was created. */
export interface Cluster<MemberType extends Replica = Member> {
  readonly members: readonly [MemberType, MemberType, MemberType];
  readonly leader: MemberType;
  readonly followers: readonly [MemberType, MemberType];
  /** Connects the members, unless their transport is `tcp`. */
  readonly network: LocalNetwork;
}

export interface ClusterLayout {
  /**
   * How the members communicate:
   * - `memory` (default): members `a` to `c` use a `LocalNetwork`, without sockets.
   * - `tcp`: members `m1` to `m3` have peer and client ports on loopback.
   * - `mixed`: members `m1` to `m3` use a `LocalNetwork` for peer traffic, and also have client ports.
   */
  readonly transport?: 'memory' | 'tcp' | 'mixed';
  /** Each member stores its data in `<directory>/<member name>`. Default: in memory. */
  readonly directory?: string;
}

/** The options that identify one member within its cluster. */
export type MemberPlacement = Pick<EmbeddedOptions, 'network' | 'dataDirectory' | 'timing'> & {
  readonly name: string;
  readonly members: readonly MemberAddresses[];
};

const trackedMembers = new Set<Closable>();

/** Registers a member for `closeMembers`. */
export async function track<MemberType extends Closable>(
  pendingMember: MemberType | Promise<MemberType>,
): Promise<MemberType> {
  const member = await pendingMember;
  trackedMembers.add(member);
  return member;
}

/** Closes all tracked members. It skips the leadership transfer, which would wait for peers that are closing too. */
export async function closeMembers(): Promise<void> {
  const members = [...trackedMembers];
  trackedMembers.clear();
  await Promise.all(members.map((member) => member.close({ graceful: false })));
}

/** Starts a member and registers it for `closeMembers`. */
export function startTrackedMember(options?: MemberOptions, environment?: MemberEnvironment): Promise<Member> {
  return track(startMember(options, environment));
}

/** Starts three store members. `warmUp` defaults to writing an empty value to the key `ready`. */
export function startCluster(
  { transport, directory, ...options }: ClusterLayout & Partial<MemberOptions> = {},
  warmUp: (member: Member) => Promise<unknown> = (member) => member.put('ready', '', { timeoutMs: 60_000 }),
): Promise<Cluster> {
  const layout = { ...(transport && { transport }), ...(directory && { directory }) };
  return startClusterOf((placement) => startMember({ ...placement, ...options } as MemberOptions), warmUp, layout);
}

/**
 * Starts three members of any kind, by default with `FAST_TIMING`, and waits for a leader. `warmUp` must complete a
 * request through the given member, because a new cluster tolerates no failure until every member has joined.
 */
export async function startClusterOf<MemberType extends Replica>(
  start: (placement: MemberPlacement) => Promise<MemberType>,
  warmUp: (member: MemberType) => Promise<unknown>,
  { transport = 'memory', directory }: ClusterLayout = {},
): Promise<Cluster<MemberType>> {
  const network = new LocalNetwork();
  const addresses = await addressesFor(transport);
  const sharedOptions = { members: addresses, timing: FAST_TIMING, ...(transport !== 'tcp' && { network }) };
  const pendingMembers = addresses.map(({ name }) =>
    track(start({ ...sharedOptions, name, dataDirectory: directory === undefined ? null : join(directory, name) })),
  );
  // If one member fails to start, the others must be tracked before the test's cleanup runs.
  await Promise.allSettled(pendingMembers);
  const members = (await Promise.all(pendingMembers)) as MemberType[] as [MemberType, MemberType, MemberType];
  await Promise.all(members.map(warmUp));
  return withCurrentRoles({ members, network });
}

/** Waits for a leader that all members follow, and returns the cluster with the roles that they have now. */
export async function withCurrentRoles<MemberType extends Replica>({
  members,
  network,
}: Pick<Cluster<MemberType>, 'members' | 'network'>): Promise<Cluster<MemberType>> {
  const leader = await waitForLeader(members, (member) => ({
    self: member.name,
    leader: member.leader()?.name ?? null,
    term: member.status().term,
  }));
  const followers = members.filter((member) => member !== leader) as [MemberType, MemberType];
  return { members, network, leader, followers };
}

/**
 * Runs an experiment that relies on the cluster's current roles. A busy machine may cause more elections than expected.
 * Such a run proves nothing, so it is retried on a new cluster. The result of the last attempt is always accepted.
 */
export async function retryOnExtraElections<MemberType extends Replica, Result>(
  expectedElections: number,
  createCluster: () => Promise<Cluster<MemberType>>,
  experiment: (cluster: Cluster<MemberType>) => Promise<Result>,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const cluster = await createCluster();
    const initialTerm = latestTerm(cluster);
    const outcome = experiment(cluster);
    await Promise.allSettled([outcome]);
    if (latestTerm(cluster) - initialTerm <= expectedElections || attempt === MAX_ATTEMPTS) return outcome;
  }
}

function latestTerm({ members }: Cluster<Replica>): number {
  return Math.max(...members.map((member) => member.status().term));
}

async function addressesFor(transport: NonNullable<ClusterLayout['transport']>): Promise<MemberAddresses[]> {
  if (transport === 'memory') return ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
  const members = await loopbackMembers(3);
  return transport === 'tcp' ? members : members.map(({ name, id, clientPort }) => ({ name, id, clientPort }));
}

/** Resolves with the reason why a member stops. Its peers may reject it before or after its start has resolved. */
export function waitForStop(starting: Promise<{ readonly stopped: Promise<unknown> }>): Promise<unknown> {
  return starting.then(
    (member) => member.stopped,
    (error: unknown) => error,
  );
}
