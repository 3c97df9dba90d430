import { expect, test } from 'vitest';
import { startMember } from '../embed/member/member.ts';
import { LocalNetwork } from './local-network.ts';

const HOUR_US = 3_600_000_000;

test('a new cluster holds its first election without waiting for the election timeout', async () => {
  const network = new LocalNetwork();
  const members = [1, 2, 3].map((id) => ({ id, name: `m${id}` }));
  const start = ({ name }: { name: string }) =>
    startMember({ name, members, network, timing: { electionTimeoutUs: HOUR_US } });
  const runningMembers = await Promise.all(members.map(start));
  // Check only the term, not the leader. After a split vote, the next election would wait for the full timeout.
  await expect.poll(() => runningMembers.every((member) => member.status().term >= 1)).toBe(true);
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
});
