import { once } from 'node:events';
import { afterEach, expect, it } from 'vitest';
import { MEMBER_NAMES, pbftOptions } from '../../test/pbft.ts';
import { LocalNetwork, type Member, startMember } from '../index.ts';

let members: Member[] = [];

afterEach(async () => {
  await Promise.all(members.map((member) => member.close()));
});

/** Waits until the member has a leader (`hasLeader` is true) or has none (false). */
async function waitForLeaderState(member: Member, hasLeader: boolean): Promise<void> {
  while ((member.leader() !== null) !== hasLeader) await once(member.events, 'leader');
}

it('a PBFT member that started a view change while partitioned rejoins its peers’ current view', async () => {
  const network = new LocalNetwork();
  members = await Promise.all(MEMBER_NAMES.map((name) => startMember({ ...pbftOptions(name), network })));
  const d = members[3] as Member;
  await d.put('key', 'before');
  network.cut('d');
  await expect(d.put('key', 'meanwhile')).rejects.toThrow();
  await waitForLeaderState(d, false);
  network.heal('d');
  await waitForLeaderState(d, true);
  const session = await d.session();
  await session.put('key', 'after');
});
