/** Adding and removing members in one process. */

import { once } from 'node:events';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, startTrackedMember, track } from '@polder/test-support/in-process-cluster';
import { untilKnown } from '@polder/test-support/waiting';
import { afterEach, describe, expect, test } from 'vitest';
import { type Member } from '../embed/member/member.ts';
import { type Replicated, startReplicated } from '../embed/state-machine/replicated.ts';
import { LocalNetwork } from './local-network.ts';

const TIMING = { electionTimeoutUs: 200_000, heartbeatUs: 20_000 };

afterEach(closeMembers);

function it(title: string, body: () => Promise<void>): void {
  test(title, () => untilKnown(body, closeMembers));
}

function startOne(network: LocalNetwork, id: number, joins: boolean, name = `m${id}`): Promise<Member> {
  return startTrackedMember({ name, members: [{ name, id }], network, join: joins, timing: TIMING });
}

/** A sum that only grows. Its state is a number. */
const sum = () => {
  let total = 0;
  return {
    apply: (by: number) => (total += by),
    snapshot: () => total,
    restore: (state: number) => {
      total = state;
    },
    view: () => total,
  };
};

describe('an embedded member', () => {
  it('adds a learner, makes it a voter, and replaces it in one step', async () => {
    const network = new LocalNetwork();
    const one = await startOne(network, 1, false);
    await one.put('key', 'value');
    const two = await startOne(network, one.membership.nextMember, true);
    expect(await one.membership.add({ name: 'm2' })).toMatchObject({ id: 2, name: 'm2', votes: false });
    await one.membership.promote('m2');
    await startOne(network, 3, true);
    await two.membership.add({ name: 'm3' });
    await one.membership.replace('m1', 'm3');
    expect(await one.stopped).toMatchObject({ code: 'Removed' });
    expect(Buffer.from((await two.get('key'))?.value ?? '').toString()).toBe('value');
    expect(two.membership.list().map(({ name, votes }) => [name, votes])).toEqual([
      ['m2', true],
      ['m3', true],
    ]);
  });

  it('emits an event when the members change', async () => {
    const network = new LocalNetwork();
    const one = await startOne(network, 1, false);
    await one.put('key', 'value');
    await startOne(network, 2, true);
    const emitted = once(one.events, 'members');
    await one.membership.add({ name: 'm2' });
    expect((await emitted)[0]).toMatchObject({ members: [{ name: 'm1' }, { name: 'm2', votes: false }] });
  });

  it('explains errors and says that nothing was changed, also at a follower', async () => {
    const network = new LocalNetwork();
    const one = await startOne(network, 1, false);
    await one.put('key', 'value');
    const notApplied = { outcome: 'notApplied' };
    await expect(one.membership.add({ name: 'm9' })).rejects.toMatchObject({ ...notApplied, code: 'NotReachable' });
    await expect(one.membership.remove('m1')).rejects.toMatchObject({ ...notApplied, code: 'InvalidChange' });
    await expect(one.membership.remove('m9')).rejects.toMatchObject({ ...notApplied, code: 'MemberNotFound' });
    const two = await startOne(network, 2, true);
    await expect(two.membership.remove('m1')).rejects.toMatchObject({
      ...notApplied,
      message: expect.stringContaining('waits to be added'),
    });
    await one.membership.add({ name: 'm2' });
    await two.get('key');
    await expect(two.membership.remove('m1'), 'the leader says so').rejects.toMatchObject({
      ...notApplied,
      code: 'InvalidChange',
    });
  });

  it('adds nobody if the signal is already aborted', async () => {
    const network = new LocalNetwork();
    const one = await startOne(network, 1, false);
    await one.put('key', 'value');
    await startOne(network, 2, true);
    const before = one.membership.add({ name: 'm2' }, { signal: AbortSignal.abort() });
    await expect(before).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
    expect(one.membership.list()).toHaveLength(1);
  });

  it('works with a user’s state machine: a new member gets a snapshot, and rejoins after a restart', async () => {
    const network = new LocalNetwork();
    const directory = temporaryDirectory();
    const start = async (id: number, joins: boolean): Promise<Replicated<number, number, number>> => {
      const name = `m${id}`;
      const placement = { name, members: [{ name, id }], join: joins, dataDirectory: join(directory, name) };
      const sizes = { snapshotEntries: 5, trailingEntries: 1 };
      const options = { ...placement, network, timing: TIMING, stateMachine: sum };
      const member = await startReplicated<number, number, number, number>(options, { sizes });
      await track(member);
      return member;
    };
    const one = await start(1, false);
    for (let n = 1; n <= 20; n++) await one.propose(n);
    const two = await start(2, true);
    await one.membership.add({ name: 'm2' });
    await one.membership.promote('m2');
    expect(await two.read((total) => total)).toBe(210);
    for (let n = 1; n <= 20; n++) await one.propose(0);
    await two.close();
    const again = await start(2, true);
    expect(await again.propose(1)).toBe(211);
    await one.close();
    await again.close();
  });
});
