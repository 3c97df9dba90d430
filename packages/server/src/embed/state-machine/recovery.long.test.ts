/** Tests disaster recovery from a surviving member or from a backup, after hosts and their disks have been lost. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LocalNetwork } from '../../host/local-network.ts';
import { restoreReplicated } from './backup.ts';
import { type Replicated, startReplicated } from './replicated.ts';

type SumMember = Replicated<number, number, number>;

const FAST_TIMING = { electionTimeoutUs: 150_000, heartbeatUs: 15_000 };
const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
let directory = '';
let network: LocalNetwork;
let runningMembers: SumMember[] = [];

async function start(name: string, overrides = {}): Promise<SumMember> {
  let total = 0;
  const stateMachine = () => ({
    apply: (amount: number) => {
      total += amount;
      return total;
    },
    snapshot: () => total,
    restore: (state: number) => {
      total = state;
    },
    view: () => total,
  });
  const options = {
    name,
    members,
    network,
    timing: FAST_TIMING,
    dataDirectory: join(directory, name),
    stateMachine,
    ...overrides,
  };
  const member = await startReplicated<number, number, number, number>(options);
  runningMembers.push(member);
  return member;
}

async function stop(...membersToStop: (SumMember | undefined)[]): Promise<void> {
  await Promise.all(membersToStop.map((member) => member?.close({ graceful: false })));
}

beforeEach(() => {
  directory = temporaryDirectory();
  network = new LocalNetwork();
  runningMembers = [];
});

afterEach(async () => {
  await stop(...runningMembers);
});

it('a survivor recovers alone with its whole log, and the cluster can grow again', async () => {
  const oldCluster = await Promise.all(['a', 'b', 'c'].map((name) => start(name)));
  for (let amount = 1; amount <= 100; amount++) await oldCluster[0]?.propose(amount);
  await stop(...oldCluster);
  const survivor = await start('a', { recover: true });
  expect(survivor.readLocal((total) => total)).toBe(5_050);
  expect(survivor.membership.list().map(({ name }) => name)).toEqual(['a']);

  const newMember = await start('d', { members: [{ name: 'd', id: 4 }], join: true });
  await survivor.membership.add({ name: 'd' });
  await survivor.membership.promote('d');
  expect(await newMember.propose(50)).toBe(5_100);
  await survivor.close();
  const recoveredAgain = await start('a', { recover: true });
  expect(recoveredAgain.membership.list().map(({ name }) => name)).toEqual(['a', 'd']);
});

it('a new cluster starts from a backup, and knows nothing of the old members', async () => {
  const oldCluster = await Promise.all(['a', 'b', 'c'].map((name) => start(name)));
  for (let amount = 1; amount <= 10; amount++) await oldCluster[amount % 3]?.propose(amount);
  const file = join(directory, 'backup');
  await Promise.all(oldCluster.map((member) => member.backup(file)));
  await oldCluster[0]?.propose(1_000);
  await stop(...oldCluster);
  network = new LocalNetwork();
  const newMembers = ['x', 'y', 'z'].map((name, index) => ({ name, id: index + 1 }));
  await Promise.all(
    newMembers.map(({ name }) => restoreReplicated({ file, dataDirectory: join(directory, name), name })),
  );
  const [x, y, z] = await Promise.all(newMembers.map(({ name }) => start(name, { members: newMembers })));
  expect(await y?.propose(5)).toBe(60);
  expect(await Promise.all([x, z].map((member) => member?.read((total) => total)))).toEqual([60, 60]);
  expect(x?.membership.list().map(({ name }) => name)).toEqual(['x', 'y', 'z']);
  await expect(restoreReplicated({ file, dataDirectory: join(directory, 'x') })).rejects.toMatchObject({
    code: 'NotEmpty',
  });
  await expect(
    restoreReplicated({ file: join(directory, 'x', 'identity.json'), dataDirectory: join(directory, 'w') }),
  ).rejects.toMatchObject({ code: 'MalformedBytes' });
});

it('an old member that returns after a recovery does not affect the new cluster', async () => {
  const a = await start('a', { members: members.slice(0, 1) });
  await a.propose(1);
  const b = await start('b', { members: members.slice(1, 2), join: true });
  await a.membership.add({ name: 'b' });
  await a.membership.promote('b');
  await a.propose(2);
  await stop(a, b);
  const survivor = await start('b', { recover: 'after the fire' });
  await survivor.propose(10);
  const oldMember = await start('a');
  await expect.poll(() => survivor.status().role).toBe('leader');
  expect(await survivor.propose(20)).toBe(33);
  expect(oldMember.readLocal((total) => total)).toBeLessThanOrEqual(3);
});
