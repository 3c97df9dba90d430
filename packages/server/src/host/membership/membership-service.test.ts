import { type DriverStatus, type MembershipChange, PolderError, type Rejection } from '@polder/core/internal';
import { describe, expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import type { Hello } from '../../transport/handshake.ts';
import { encodeMemberContext } from '../../transport/member-context.ts';
import { ClusterMembers } from './cluster-members.ts';
import { MembershipService } from './membership-service.ts';
import type { MembershipRequest } from './request.ts';

const createVoter = (id: number) => ({
  id,
  directory: 0,
  context: encodeMemberContext({ name: `m${id}`, peerHost: 'h', peerPort: id, clientHost: 'h', clientPort: 0 }),
  votes: true,
  voted: false,
  leaves: false,
});
const hello = (id: number): Hello => {
  const about = { name: `m${id}`, peerHost: 'h', peerPort: id, clientHost: 'h', clientPort: 0 };
  return { member: id, directory: 9, cluster: 'test', to: 1, about, joins: true };
};
const REMOVE: MembershipRequest = { type: 'change', changes: [{ type: 'remove', member: 3 }], waits: false };

/**
 * Creates the membership service of one of three voters, which by default is the leader. Each proposed change gets the
 * next of `outcomes`, where null means no response.
 */
function createService(
  outcomes: (Rejection | 'changed' | null)[],
  role: DriverStatus['role'] = 'leader',
  probe: (address: unknown, timeoutMs: number) => Promise<Hello> = () => Promise.reject(new Error('unexpected probe')),
  learners: readonly number[] = [],
) {
  const proposedChanges: (readonly MembershipChange[])[] = [];
  const transfers: number[] = [];
  const reachable = role === 'leader' ? [2, 3, ...learners] : [3];
  const learnerMembers = learners.map((id) => ({ ...createVoter(id), votes: false }));
  const configuration = {
    members: [...[1, 2, 3].map(createVoter), ...learnerMembers],
    joint: false,
    nextMember: 4 + learners.length,
  };
  const status = { role, leader: role === 'leader' ? 1 : 2, configuration } as unknown as DriverStatus;
  const clusterMembers = new ClusterMembers({
    cluster: 'test',
    schemes: { clients: 'http', peers: 'http' },
    member: 1,
    listedMembers: [],
    onPeers: () => undefined,
  });
  clusterMembers.observe(configuration);
  const service: MembershipService = new MembershipService({
    clock: SYSTEM_CLOCK,
    clusterMembers,
    member: 1,
    schedule: () => undefined,
    transport: { probe, reachable: () => reachable },
    openChannel: () => ({ send: () => undefined }),
    driver: () => ({
      status: () => status,
      transferLeadership: (to) => void transfers.push(to),
      changeMembership: (changes) => {
        proposedChanges.push(changes);
        const [id, scriptedOutcome] = [proposedChanges.length, outcomes[proposedChanges.length - 1] ?? null];
        const outcome = scriptedOutcome === 'changed' ? ({ type: 'changed', index: 9 } as const) : null;
        if (outcome !== null) queueMicrotask(() => service.onChangeOutcome(id, outcome));
        else if (scriptedOutcome !== null && scriptedOutcome !== 'changed') {
          queueMicrotask(() => service.onChangeOutcome(id, { type: 'rejected', reason: scriptedOutcome }));
        }
        return id;
      },
    }),
  });
  return { service, proposedChanges, status, transfers, reachable };
}

const shortTimeout = (): AbortSignal => AbortSignal.timeout(60);

describe('a membership change at the leader', () => {
  it('waits until an earlier change is complete', async () => {
    const { service, proposedChanges } = createService(['ChangeUnderWay', 'ChangeUnderWay', 'changed']);
    expect(await service.perform(REMOVE, AbortSignal.timeout(5_000))).toBe(3);
    expect(proposedChanges).toHaveLength(3);
  });

  it('leaves the waiting to the member that forwarded the request, which knows the deadline', async () => {
    const { service } = createService(['ChangeUnderWay', 'changed']);
    await expect(service.perform(REMOVE, AbortSignal.timeout(5_000), true)).rejects.toMatchObject({
      code: 'ChangeUnderWay',
    });
  });

  it('adds a member whose handshake takes three seconds', async () => {
    const { service } = createService(['changed'], 'leader', async (_, timeoutMs) => {
      if (timeoutMs <= 3_000) throw new PolderError('NotReachable', 'no answer');
      return hello(4);
    });
    expect(await service.perform({ type: 'add', host: 'h', port: 4 }, AbortSignal.timeout(5_000))).toBe(4);
  });

  it('waits for a learner to catch up only if requested', async () => {
    const { service } = createService(['LearnerBehind', 'LearnerBehind', 'changed']);
    await expect(service.perform(REMOVE, AbortSignal.timeout(5_000))).rejects.toMatchObject({ code: 'LearnerBehind' });
    expect(await service.perform({ ...REMOVE, waits: true }, AbortSignal.timeout(5_000))).toBe(3);
  });

  it('delays removals until the guard allows them, but promotes learners meanwhile', async () => {
    const { service, proposedChanges } = createService(['changed', 'changed'], 'leader', undefined, [4]);
    const guardResults = [new PolderError('ChangeUnderWay', 'not yet')];
    service.setChangeGuard(({ members }) =>
      members.some(({ id }) => id === 3) ? null : (guardResults.shift() ?? null),
    );
    const changes = [
      { type: 'promote', member: 4 },
      { type: 'remove', member: 3 },
    ] as const;
    await service.perform({ type: 'change', changes, waits: false }, AbortSignal.timeout(5_000));
    const promote = { type: 'promote', id: 4 };
    expect(proposedChanges).toEqual([[promote], [promote, { type: 'remove', id: 3 }]]);
  });

  it('is never retried if its outcome is unknown (R23)', async () => {
    const { service, proposedChanges } = createService(['Unknown', 'changed']);
    await expect(service.perform(REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'Unknown' });
    expect(proposedChanges).toHaveLength(1);
  });

  it('has an unknown outcome if it times out (Timeout) or the member stops (Unknown) (R23)', async () => {
    const { service } = createService([]);
    await expect(service.perform(REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'Timeout' });
    const pending = service.perform(REMOVE, AbortSignal.timeout(5_000));
    service.stop();
    await expect(pending).rejects.toMatchObject({ code: 'Unknown' });
    await expect(service.perform(REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'Stopped' });
  });

  it('a leadership transfer stops waiting for the new leader when the member stops (R23)', async () => {
    const { service } = createService([]);
    const controller = new AbortController();
    const transfer = service.perform({ type: 'transfer', to: 2 }, controller.signal);
    service.stop();
    await expect(transfer).rejects.toMatchObject({ code: 'Unknown' });
  });

  it('has no effect if it is aborted before it is proposed', async () => {
    const { service, proposedChanges } = createService(['changed', 'changed']);
    await expect(service.perform(REMOVE, AbortSignal.abort())).rejects.toMatchObject({ code: 'Aborted' });
    const controller = new AbortController();
    const abortingLeader = createService(['changed'], 'leader', async () => {
      controller.abort();
      return hello(4);
    });
    const add: MembershipRequest = { type: 'add', host: 'h', port: 4 };
    await expect(abortingLeader.service.perform(add, controller.signal)).rejects.toMatchObject({ code: 'Aborted' });
    expect([proposedChanges, abortingLeader.proposedChanges]).toEqual([[], []]);
  });

  it('reports which id to use if the new member is not running yet', async () => {
    const unreachableError = new PolderError('NotReachable', 'h:4: no member of this cluster answers');
    const { service } = createService([], 'leader', () => Promise.reject(unreachableError));
    await expect(service.perform({ type: 'add', host: 'h', port: 4 }, shortTimeout())).rejects.toMatchObject({
      code: 'NotReachable',
      message: `${unreachableError.message}. If it is not running yet, start it with --join and the number 4.`,
    });
  });

  it('fails with an error naming the leader if a follower cannot forward the request', async () => {
    const { service, proposedChanges } = createService([], 'follower');
    await expect(service.perform(REMOVE, shortTimeout())).rejects.toThrow('member 2, is not connected');
    await expect(service.perform(REMOVE, shortTimeout(), true)).rejects.toThrow('Only the leader (m2)');
    expect(proposedChanges).toEqual([]);
  });
});

it('a transfer to a member that never takes over times out', async () => {
  const deadline = new AbortController();
  const transfer = createService([]).service.perform({ type: 'transfer', to: 2 }, deadline.signal);
  deadline.abort();
  await expect(transfer).rejects.toMatchObject({ code: 'Timeout' });
});

it('a change without a leader fails with NoLeader', async () => {
  const { service, status } = createService([], 'follower');
  Object.assign(status, { leader: 0 });
  await expect(service.perform(REMOVE, shortTimeout())).rejects.toMatchObject({ code: 'NoLeader' });
});

describe.concurrent('a leadership transfer, during which the leader refuses writes,', () => {
  it('is refused and never started if its target is not connected', async () => {
    const { service, transfers, reachable } = createService([]);
    reachable.pop();
    const transfer = service.perform({ type: 'transfer', to: 3 }, AbortSignal.timeout(30_000));
    await expect(transfer).rejects.toMatchObject({ code: 'BadTransferee' });
    expect(transfers).toEqual([]);
  });

  it('is not repeated once its target has disconnected', async () => {
    const { service, transfers, reachable } = createService([]);
    const transfer = service.perform({ type: 'transfer', to: 3 }, AbortSignal.timeout(600));
    reachable.pop();
    await expect(transfer).rejects.toMatchObject({ code: 'Timeout' });
    expect(transfers).toEqual([3]);
  });
});
