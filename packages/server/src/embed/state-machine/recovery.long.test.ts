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

it('a survivor recovers alone with its whole log, and writes again only after a restore', async () => {
  const oldCluster = await Promise.all(['a', 'b', 'c'].map((name) => start(name)));
  for (let amount = 1; amount <= 100; amount++) await oldCluster[0]?.propose(amount);
  await stop(...oldCluster);
  const survivor = await start('a', { recover: true });
  expect(survivor.readLocal((total) => total)).toBe(5_050);
  expect(survivor.membership.list().map(({ name }) => name)).toEqual(['a']);
  const { lastIndex } = survivor.status();
  await survivor.close();

  await (await start('a', { recover: 'a second time' })).close();
  const restarted = await start('a');
  for (const change of [
    () => restarted.propose(1),
    () => restarted.session(),
    () => restarted.membership.add({ name: 'd' }),
  ])
    await expect(change()).rejects.toMatchObject({ code: 'Recovered', outcome: 'notApplied' });
  expect(await restarted.read((total) => total)).toBe(5_050);
  const file = join(directory, 'backup');
  await restarted.backup(file);
  await restarted.close();
  await restoreReplicated({ file, dataDirectory: join(directory, 'x'), name: 'x' });
  const restored = await start('x', { members: [{ name: 'x', id: 1 }] });
  const { index, result } = await restored.proposeAt(50);
  expect([result, index > lastIndex + 1_000_000]).toEqual([5_100, true]);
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
  const [a, b] = await Promise.all(['a', 'b'].map((name) => start(name, { members: members.slice(0, 2) })));
  await b?.propose(1);
  await b?.propose(2);
  await stop(a, b);
  const survivor = await start('b', { recover: 'after the fire' });
  const oldMember = await start('a');
  await expect(oldMember.propose(20, { timeoutMs: 500 })).rejects.toThrow();
  expect([survivor.status().role, await survivor.read((total) => total)]).toEqual(['leader', 3]);
});

it('a start that recovers nothing leaves its member able to write', async () => {
  const options = { members: members.slice(0, 1) };
  const alone = await start('a', { ...options, recover: true });
  await alone.propose(1);
  await alone.close();
  expect(await (await start('a', options)).propose(2)).toBe(3);
});
