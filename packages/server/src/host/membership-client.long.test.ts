/** Tests adding and removing members in one process. */

import { once } from 'node:events';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, startTrackedMember, track } from '@polder/test-support/in-process-cluster';
import { retryOnUnknownOutcome } from '@polder/test-support/waiting';
import { afterEach, describe, expect, test } from 'vitest';
import { type Member } from '../embed/member/member.ts';
import { type Replicated, startReplicated } from '../embed/state-machine/replicated.ts';
import { LocalNetwork } from './local-network.ts';

const TIMING = { electionTimeoutUs: 200_000, heartbeatUs: 20_000 };

afterEach(closeMembers);

/** Defines a test that is rerun with new members if a request ends with an unknown outcome. */
function it(title: string, body: () => Promise<void>): void {
  test(title, () => retryOnUnknownOutcome(body, closeMembers));
}

function startTestMember(network: LocalNetwork, id: number, isJoining: boolean, name = `m${id}`): Promise<Member> {
  return startTrackedMember({ name, members: [{ name, id }], network, join: isJoining, timing: TIMING });
}

/** Creates a state machine that sums its commands. */
const createSum = () => {
  let total = 0;
  return {
    apply: (amount: number) => (total += amount),
    snapshot: () => total,
    restore: (state: number) => {
      total = state;
    },
    view: () => total,
  };
};

describe('an embedded member', () => {
  it('adds a learner, promotes it, and replaces a member in one call', async () => {
    const network = new LocalNetwork();
    const first = await startTestMember(network, 1, false);
    await first.put('key', 'value');
    const second = await startTestMember(network, first.membership.nextMember, true);
    expect(await first.membership.add({ name: 'm2' })).toMatchObject({ id: 2, name: 'm2', votes: false });
    await first.membership.promote('m2');
    await startTestMember(network, 3, true);
    await second.membership.add({ name: 'm3' });
    await first.membership.replace('m1', 'm3');
    expect(await first.stopped).toMatchObject({ code: 'Removed' });
    expect(Buffer.from((await second.get('key'))?.value ?? '').toString()).toBe('value');
    expect(second.membership.list().map(({ name, votes }) => [name, votes])).toEqual([
      ['m2', true],
      ['m3', true],
    ]);
  });

  it('emits an event when the members change', async () => {
    const network = new LocalNetwork();
    const first = await startTestMember(network, 1, false);
    await first.put('key', 'value');
    await startTestMember(network, 2, true);
    const membersEvent = once(first.events, 'members');
    await first.membership.add({ name: 'm2' });
    expect((await membersEvent)[0]).toMatchObject({ members: [{ name: 'm1' }, { name: 'm2', votes: false }] });
  });

  it('reports rejected changes as not applied, at the leader and at a follower', async () => {
    const network = new LocalNetwork();
    const first = await startTestMember(network, 1, false);
    await first.put('key', 'value');
    const notApplied = { outcome: 'notApplied' };
    await expect(first.membership.add({ name: 'm9' })).rejects.toMatchObject({ ...notApplied, code: 'NotReachable' });
    await expect(first.membership.remove('m1')).rejects.toMatchObject({ ...notApplied, code: 'InvalidChange' });
    await expect(first.membership.remove('m9')).rejects.toMatchObject({ ...notApplied, code: 'MemberNotFound' });
    const second = await startTestMember(network, 2, true);
    await expect(second.membership.remove('m1')).rejects.toMatchObject({
      ...notApplied,
      message: expect.stringContaining('to be added'),
    });
    await first.membership.add({ name: 'm2' });
    await second.get('key');
    await expect(second.membership.remove('m1'), 'rejected by the leader').rejects.toMatchObject({
      ...notApplied,
      code: 'InvalidChange',
    });
  });

  it('does not add the member if the signal is already aborted', async () => {
    const network = new LocalNetwork();
    const first = await startTestMember(network, 1, false);
    await first.put('key', 'value');
    await startTestMember(network, 2, true);
    const abortedAdd = first.membership.add({ name: 'm2' }, { signal: AbortSignal.abort() });
    await expect(abortedAdd).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
    expect(first.membership.list()).toHaveLength(1);
  });

  it('works with a user’s state machine: a new member gets a snapshot, and rejoins after a restart', async () => {
    const network = new LocalNetwork();
    const directory = temporaryDirectory();
    const start = async (id: number, isJoining: boolean): Promise<Replicated<number, number, number>> => {
      const name = `m${id}`;
      const placement = { name, members: [{ name, id }], join: isJoining, dataDirectory: join(directory, name) };
      const sizes = { snapshotEntries: 5, trailingEntries: 1 };
      const options = { ...placement, network, timing: TIMING, stateMachine: createSum };
      const member = await startReplicated<number, number, number, number>(options, { sizes, isListMaintained: true });
      await track(member);
      return member;
    };
    const first = await start(1, false);
    for (let n = 1; n <= 20; n++) await first.propose(n);
    const second = await start(2, true);
    await first.membership.add({ name: 'm2' });
    await first.membership.promote('m2');
    expect(await second.read((total) => total)).toBe(210);
    for (let n = 1; n <= 20; n++) await first.propose(0);
    await second.close();
    const restarted = await start(2, true);
    expect(await restarted.propose(1)).toBe(211);
    await first.close();
    await restarted.close();
  });
});
