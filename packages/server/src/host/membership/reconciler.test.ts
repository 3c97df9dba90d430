import {
  type Configuration,
  type ConfiguredMember,
  type DriverStatus,
  PolderError,
  RESERVED_FOR_LEARNER,
  RESERVED_FOR_VOTER,
} from '@polder/core/internal';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { encodeMemberContext, withVoterMark } from '../../transport/member-context.ts';
import { ClusterMembers } from './cluster-members.ts';
import { MembershipReconciler } from './reconciler.ts';
import type { MembershipRequest } from './request.ts';

const CHECK_INTERVAL_MS = 1_000;

function createMember(id: number, directory: number, isVoter: boolean, clientPort = 0): ConfiguredMember {
  const about = { name: directory < RESERVED_FOR_VOTER ? `m${id}` : '', clientHost: 'h', clientPort };
  const context = encodeMemberContext({ ...about, peerHost: 'h', peerPort: id });
  return { id, directory, context, votes: isVoter, voted: false, leaves: false };
}

/** Creates the reconciler of member 1, in a cluster whose configuration the test sets directly. */
function createReconciler() {
  const clusterMembers = new ClusterMembers({
    cluster: 'test',
    schemes: { clients: 'http', peers: 'http' },
    member: 1,
    listedMembers: [{ id: 1, name: 'm1', peerHost: 'h', peerPort: 1, clientHost: 'h', clientPort: 0 }],
    onPeers: () => undefined,
  });
  const requests: MembershipRequest[] = [];
  const perform = vi.fn(async (request: MembershipRequest) => requests.push(request));
  let role: DriverStatus['role'] = 'follower';
  let leader = 1;
  let configuration: Configuration = { members: [], joint: false, nextMember: 9 };
  const reconciler = new MembershipReconciler({
    clock: SYSTEM_CLOCK,
    member: 1,
    clusterMembers,
    transport: { probe: () => Promise.reject(new PolderError('NotReachable', 'nobody')) },
    logger: { debug: () => {}, info: () => {}, warn: () => {} },
    status: () => ({ leader, role, configuration }) as DriverStatus,
    perform,
    claim: async () => undefined,
  });
  // Sets this member's role and its peers, and lets the reconciler run one periodic check.
  const checkWithRole = async (
    newRole: DriverStatus['role'],
    ...others: readonly ConfiguredMember[]
  ): Promise<void> => {
    role = newRole;
    configuration = { members: [createMember(1, 5, true), ...others], joint: false, nextMember: 9 };
    clusterMembers.observe(configuration);
    await vi.advanceTimersByTimeAsync(CHECK_INTERVAL_MS);
  };
  // Sets the leader and the members, and lets the reconciler run ten periodic checks.
  const checkWithLeader = async (newLeader: number, ...members: readonly ConfiguredMember[]): Promise<void> => {
    leader = newLeader;
    clusterMembers.observe({ members, joint: false, nextMember: 9 });
    await vi.advanceTimersByTimeAsync(10 * CHECK_INTERVAL_MS);
  };
  return { reconciler, clusterMembers, requests, perform, checkWithRole, checkWithLeader };
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it('a leader that never saw the reservation promotes only the learner that was added as a voter', async () => {
  const { reconciler, requests, checkWithRole } = createReconciler();
  const marked = (member: ConfiguredMember) => ({ ...member, context: withVoterMark(member.context, true) });
  const members = [
    marked(createMember(2, 8, false)),
    createMember(3, 9, false),
    marked(createMember(4, 7, true)),
    createMember(5, RESERVED_FOR_LEARNER, false),
    { ...marked(createMember(6, 6, false)), leaves: true },
  ];
  await checkWithRole('follower', ...members);
  expect(requests).toEqual([]);
  await checkWithRole('leader', ...members);
  expect(requests).toEqual([{ type: 'change', changes: [{ type: 'promote', member: 2 }], waits: false }]);
  reconciler.stop();
});

it('a member sends its client port to the leader until the port is recorded', async () => {
  const { reconciler, clusterMembers, requests, checkWithLeader } = createReconciler();
  const [self, other] = [createMember(1, 5, true), createMember(2, 6, true)];
  await checkWithLeader(2, self, other);
  expect(requests, 'the member is not listening yet').toEqual([]);
  clusterMembers.setClientPort(77);
  expect(clusterMembers.storeMembers.map(({ clientUrls }) => clientUrls)).toEqual([['http://h:77'], []]);
  await checkWithLeader(1, self);
  expect(requests, 'a single member has no peers that need its address').toEqual([]);
  const request = { type: 'readdress', member: 1, host: 'h', port: 1, client: { host: 'h', port: 77 } };
  await checkWithLeader(2, self, other);
  expect(requests.splice(0).slice(-2)).toEqual([request, request]);
  await checkWithLeader(3, createMember(1, 5, true, 77), other);
  await checkWithLeader(2, createMember(1, 5, true, 77), other);
  expect(requests).toEqual([]);
  reconciler.stop();
});

it('a member announces its new peer address once nothing responds at the old one', async () => {
  const { reconciler, requests, perform, checkWithLeader } = createReconciler();
  perform.mockRejectedValueOnce(new PolderError('NoLeader', 'The first attempt fails.'));
  const selfAtOldAddress = {
    ...createMember(1, 5, true),
    context: encodeMemberContext({ name: 'm1', peerHost: 'old', peerPort: 9, clientHost: 'h', clientPort: 0 }),
  };
  for (const leader of [2, 3]) await checkWithLeader(leader, selfAtOldAddress, createMember(2, 6, true));
  expect(requests[0]).toEqual({ type: 'readdress', member: 1, host: 'h', port: 1, client: { host: 'h', port: 0 } });
  requests.length = 0;
  await checkWithLeader(2, createMember(1, 5, true), createMember(2, 6, true));
  expect(requests).toEqual([]);
  reconciler.stop();
});

it('a member announces its client port again after a failure', async () => {
  const { reconciler, clusterMembers, requests, perform, checkWithLeader } = createReconciler();
  perform.mockRejectedValueOnce(new PolderError('NoLeader', 'There is no leader.'));
  clusterMembers.setClientPort(77);
  await checkWithLeader(2, createMember(1, 5, true), createMember(2, 6, true));
  expect(requests[0]).toMatchObject({ type: 'readdress', client: { port: 77 } });
  reconciler.stop();
});

it('a member with malformed addresses is listed under a placeholder', async () => {
  const { reconciler, clusterMembers, checkWithRole } = createReconciler();
  await checkWithRole('follower', { ...createMember(2, 6, true), context: Uint8Array.of(9) });
  expect(clusterMembers.members.map(({ name }) => name)).toEqual(['m1', 'member-2']);
  reconciler.stop();
});
