/**
 * Serves etcd's Cluster service and Maintenance.MoveLeader. Each member has two identifiers: a 64-bit `id`, which
 * etcd's clients use, and a small `number`, which Polder uses internally.
 */

import {
  type Member,
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
  MoveLeaderRequest,
  MoveLeaderResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { PolderError } from '@polder/core/internal';
import { AUTHENTICATED_PROBE } from '@polder/core/kv/internal';
import type { StoreMember } from '../../host/membership/cluster-members.ts';
import type { MemberChangeById, MembershipRequest } from '../../host/membership/request.ts';
import type { MembershipOperations, Store } from '../../store/store.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { checkPermission, toEtcdError } from './errors.ts';
import { responseHeader, restrictToRoot, unary } from './method.ts';

/** etcd's error message. Tools that promote a learner retry on exactly this text, and fail on any other. */
const LEARNER_BEHIND = 'etcdserver: can only promote a learner member which is in sync with leader';
const NOT_ENOUGH_STARTED = 'etcdserver: re-configuration failed due to not enough started members';

export function clusterMethods(store: Store, membership: MembershipOperations | null): [string, GrpcMethod][] {
  const listMethod = unary(
    '/etcdserverpb.Cluster/MemberList',
    MemberListRequest,
    MemberListResponse,
    (request, signal) => memberList(store, request, signal),
  );
  if (membership === null) return [listMethod];
  // etcd omits the revision in responses of this service.
  const membersResponse = () => ({ header: responseHeader(store, 0), members: store.members().map(memberToWire) });
  const perform = (request: MembershipRequest, signal: AbortSignal): Promise<number> =>
    performChange(membership, request, signal);
  const changeMember = async (type: MemberChangeById['type'], id: bigint, signal: AbortSignal) => {
    await perform({ type: 'change', changes: [{ type, member: findMemberNumber(store, id) }], waits: false }, signal);
    return membersResponse();
  };
  const mutatingMethods = [
    unary('/etcdserverpb.Cluster/MemberAdd', MemberAddRequest, MemberAddResponse, async (request, signal) => {
      const member = await memberAdd(store, perform, request, signal);
      return { ...membersResponse(), member: member === undefined ? undefined : memberToWire(member) };
    }),
    unary('/etcdserverpb.Cluster/MemberRemove', MemberRemoveRequest, MemberRemoveResponse, ({ ID }, signal) =>
      changeMember('remove', ID, signal),
    ),
    unary('/etcdserverpb.Cluster/MemberPromote', MemberPromoteRequest, MemberPromoteResponse, ({ ID }, signal) => {
      if (store.members().some(({ id, isLearner }) => id === ID && !isLearner)) {
        throw preconditionError('etcdserver: can only promote a learner member');
      }
      return changeMember('promote', ID, signal);
    }),
    unary('/etcdserverpb.Cluster/MemberUpdate', MemberUpdateRequest, MemberUpdateResponse, async (request, signal) => {
      const member = findMemberNumber(store, request.ID);
      checkPeerUrlsUnused(store, request.peerURLs, member);
      await perform({ type: 'readdress', member, ...parsePeerUrl(store, request.peerURLs) }, signal);
      return membersResponse();
    }),
    unary('/etcdserverpb.Maintenance/MoveLeader', MoveLeaderRequest, MoveLeaderResponse, async (request, signal) => {
      // The request is not forwarded, because etcd's clients send it to the leader themselves.
      if (store.status().role !== 'leader') throw preconditionError('etcdserver: not leader');
      const target = store.members().find(({ id }) => id === request.targetID);
      if (target === undefined) throw preconditionError('etcdserver: bad leader transferee');
      await perform({ type: 'transfer', to: target.number }, signal);
      return { header: responseHeader(store, store.status().revision) };
    }),
  ];
  return [listMethod, ...mutatingMethods.map((method) => restrictToRoot(store, method))];
}

async function memberList(store: Store, request: MemberListRequest, signal: AbortSignal): Promise<MemberListResponse> {
  if (request.linearizable) await store.readBarrier({ signal });
  // Unauthenticated clients do not learn the members' addresses (etcd’s advisory GHSA-q8m4-xhhv-38mg).
  checkPermission(store, AUTHENTICATED_PROBE);
  return { header: responseHeader(store, 0), members: store.members().map(memberToWire) };
}

/**
 * Adds a member. As in etcd, the new member becomes a voter unless the request asks for a learner. It starts voting
 * only after it has caught up. Its process may start before or after this call.
 */
async function memberAdd(
  store: Store,
  perform: (request: MembershipRequest, signal: AbortSignal) => Promise<number>,
  { peerURLs, isLearner }: MemberAddRequest,
  signal: AbortSignal,
): Promise<StoreMember | undefined> {
  checkPeerUrlsUnused(store, peerURLs, 0);
  // The role to reserve for the new member if its process has not started yet.
  const reservedRole = isLearner ? 'learner' : 'voter';
  const memberNumber = await perform(
    { type: 'add', ...parsePeerUrl(store, peerURLs), keepsPlaceFor: reservedRole },
    signal,
  );
  const findNewMember = (): StoreMember | undefined => store.members().find((member) => member.number === memberNumber);
  // Wait until the new member is visible locally: a follower applies the change a moment later than the leader does.
  while (findNewMember() === undefined && !signal.aborted) await new Promise((resolve) => setTimeout(resolve, 5));
  // Promote the member here only if its process has started. Until then, its name is empty.
  if (!isLearner && findNewMember()?.name !== '') {
    await perform({ type: 'change', changes: [{ type: 'promote', member: memberNumber }], waits: true }, signal);
  }
  return findNewMember();
}

async function performChange(
  membership: MembershipOperations,
  request: MembershipRequest,
  signal: AbortSignal,
): Promise<number> {
  try {
    return await membership.perform(request, signal);
  } catch (error) {
    throw translateMembershipError(error, request, signal);
  }
}

/** Uses etcd's message if etcd has the same error (etcd: api/v3rpc/rpctypes/error.go), and Polder's otherwise. */
function translateMembershipError(error: unknown, request: MembershipRequest, signal: AbortSignal): unknown {
  if (!(error instanceof PolderError)) return error;
  const changeType = request.type === 'change' ? request.changes[0]?.type : undefined;
  switch (error.code) {
    case 'MemberNotFound':
      return new GrpcError(GrpcCode.notFound, 'etcdserver: member not found', { cause: error });
    case 'LearnerBehind':
      return preconditionError(LEARNER_BEHIND, error);
    case 'NotEnoughStarted':
      // etcd has a separate error for a removal that would leave no connected quorum.
      return changeType === 'remove'
        ? new GrpcError(GrpcCode.unavailable, 'etcdserver: unhealthy cluster', { cause: error })
        : preconditionError(NOT_ENOUGH_STARTED, error);
    case 'BadTransferee':
      return preconditionError('etcdserver: bad leader transferee', error);
    case 'NotLeader':
      return new GrpcError(GrpcCode.unavailable, 'etcdserver: leader changed', { cause: error });
    case 'ChangeUnderWay':
      return new GrpcError(GrpcCode.unavailable, 'etcdserver: request timed out', { cause: error });
    case 'NotReachable':
      return preconditionError(`${error.message}. Start the new member with --join before you add it.`, error);
    case 'InvalidChange':
      // The member is known to exist. So an invalid removal targets the last voter, and an invalid promotion targets a
      // learner whose process has never started.
      if (changeType === 'remove') return preconditionError(NOT_ENOUGH_STARTED, error);
      return preconditionError(changeType === 'promote' ? LEARNER_BEHIND : error.message, error);
    case 'FixedMembership':
    case 'NotJoining':
    case 'WrongCluster':
    case 'WrongMember':
    case 'VersionMismatch':
      return preconditionError(error.message, error);
    default:
      return toEtcdError(error, signal);
  }
}

function checkPeerUrlsUnused(store: Store, urls: readonly string[], exceptMember: number): void {
  const others = store.members().filter(({ number }) => number !== exceptMember);
  if (others.some(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)))) {
    throw preconditionError('etcdserver: Peer URLs already exists');
  }
}

/**
 * Parses a peer URL. As in etcd, the URL may contain only a scheme, a host and a port. The scheme must match that of
 * the existing peers, because either all peers use TLS or none do.
 */
function parsePeerUrl(store: Store, urls: readonly string[]): { host: string; port: number } {
  const [url = ''] = urls;
  // Use a regular expression, because `URL` omits the port if it is the scheme's default.
  const [, scheme = '', port] = /^(https?):\/\/[^/?#@]+:(\d+)$/.exec(url) ?? [];
  const [existingUrl = 'http:'] = store.members().flatMap(({ peerUrls }) => peerUrls);
  if (urls.length !== 1 || port === undefined || !URL.canParse(url) || !existingUrl.startsWith(`${scheme}:`)) {
    throw new GrpcError(GrpcCode.invalidArgument, 'etcdserver: given member URLs are invalid');
  }
  return { host: new URL(url).hostname.replace(/^\[|\]$/g, ''), port: Number(port) };
}

function findMemberNumber(store: Store, id: bigint): number {
  const member = store.members().find((candidate) => candidate.id === id);
  if (member === undefined) throw new GrpcError(GrpcCode.notFound, 'etcdserver: member not found');
  return member.number;
}

function memberToWire(member: StoreMember): Member {
  return {
    ID: member.id,
    name: member.name,
    peerURLs: [...member.peerUrls],
    clientURLs: [...member.clientUrls],
    isLearner: member.isLearner,
  };
}

function preconditionError(text: string, cause?: PolderError): GrpcError {
  return new GrpcError(GrpcCode.failedPrecondition, text, cause === undefined ? undefined : { cause });
}
