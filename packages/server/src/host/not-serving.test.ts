import { expect, onTestFinished, test } from 'vitest';
import { LocalNetwork, startReplicated } from '../index.ts';

test('if a new cluster has only two of its three members up, errors say that bootstrapping needs all three', async () => {
  const options = {
    network: new LocalNetwork(),
    members: ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 })),
    timing: { electionTimeoutUs: 100_000, heartbeatUs: 10_000, proposalTimeoutUs: 500_000 },
    stateMachine: () => ({ apply: (command: number) => command, snapshot: () => 0, restore() {}, view: () => 0 }),
  };
  const members = await Promise.all(['a', 'b'].map((name) => startReplicated({ ...options, name })));
  for (const member of members) onTestFinished(() => member.close());
  const expected = {
    code: 'NoLeader',
    outcome: 'notApplied',
    message: expect.stringContaining('Start c: the first start'),
  };
  for (const member of members) {
    await expect(member.propose(1)).rejects.toMatchObject(expected);
    await expect(member.read((state) => state)).rejects.toMatchObject(expected);
  }
});
