/** What the member needs to know about each method of etcd's API, apart from its handler. */
import type { KvRequest } from '@polder/core/kv/internal';

/** The line in which a call waits for its turn. Reads wait apart from writes, because they need no room in the proposal window. */
export type Lane = 'read' | 'write';

export interface MethodTraits {
  /** Without a lane, a call starts at once. Renewals, revocations, locks, watches and probes must never have one. */
  readonly lane?: Lane | 'by content';
  /** The request that the method proposes. A caller in the member's process proposes it directly, in the same lane. */
  readonly proposes?: KvRequest['type'];
  /** Whether etcd's clients may repeat a call whose outcome they do not know. */
  readonly isSafeToRetry?: true;
  /**
   * Whether a call reserves room for a large response before it starts. A lock may wait for a later call of the same
   * client, so reserving room for it could deadlock.
   */
  readonly reservesResponse?: true;
}

const SAFE: MethodTraits = { isSafeToRetry: true };
const UNLISTED: MethodTraits = {};

const METHODS: ReadonlyMap<string, MethodTraits> = new Map<string, MethodTraits>([
  ['/etcdserverpb.KV/Range', { lane: 'read', isSafeToRetry: true, reservesResponse: true }],
  ['/etcdserverpb.KV/RangeStream', SAFE],
  ['/etcdserverpb.KV/Put', { lane: 'write', proposes: 'put', reservesResponse: true }],
  ['/etcdserverpb.KV/DeleteRange', { lane: 'write', proposes: 'deleteRange', reservesResponse: true }],
  ['/etcdserverpb.KV/Txn', { lane: 'by content', proposes: 'txn', reservesResponse: true }],
  ['/etcdserverpb.KV/Compact', { reservesResponse: true }],
  ['/etcdserverpb.Watch/Watch', SAFE],
  ['/etcdserverpb.Lease/LeaseGrant', { lane: 'write', proposes: 'leaseGrant' }],
  ['/etcdserverpb.Lease/LeaseKeepAlive', SAFE],
  ['/etcdserverpb.Lease/LeaseTimeToLive', SAFE],
  ['/etcdserverpb.Lease/LeaseLeases', SAFE],
  ['/etcdserverpb.Cluster/MemberList', SAFE],
  ['/etcdserverpb.Maintenance/Status', SAFE],
  ['/etcdserverpb.Maintenance/Hash', SAFE],
  ['/etcdserverpb.Maintenance/HashKV', SAFE],
  ['/etcdserverpb.Maintenance/Snapshot', SAFE],
  ['/etcdserverpb.Auth/AuthStatus', SAFE],
  ['/etcdserverpb.Auth/UserGet', SAFE],
  ['/etcdserverpb.Auth/UserList', SAFE],
  ['/etcdserverpb.Auth/RoleGet', SAFE],
  ['/etcdserverpb.Auth/RoleList', SAFE],
  ['/v3electionpb.Election/Leader', SAFE],
  ['/v3electionpb.Election/Observe', SAFE],
]);

const METHODS_BY_PROPOSAL = new Map([...METHODS.values()].map((traits) => [traits.proposes, traits]));

/** A method that is not listed starts at once, and is not safe to retry. */
export function getMethodTraits(path: string): MethodTraits {
  return METHODS.get(path) ?? UNLISTED;
}

/** Whether a proposal from the member's own process waits in the lane of the writes. */
export function isScheduledProposal(type: KvRequest['type']): boolean {
  return METHODS_BY_PROPOSAL.get(type)?.lane !== undefined;
}
