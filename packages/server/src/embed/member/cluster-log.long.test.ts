import { Console } from 'node:console';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { type Cluster, startCluster } from './cluster.ts';

const PATIENT = { timeout: '1m' };

type Deposit = ReturnType<typeof deposit>;

class Bank {
  balance = 0;
  apply = ({ amount }: Deposit) => (this.balance += amount);
  snapshot = () => this.balance;
  restore = (balance: number) => void (this.balance = balance);
  view = () => this.balance;
}

const deposit = (amount: number) => ({ type: 'deposit', account: 'a', amount });
const listCommands = (cluster: Cluster<unknown, Deposit>, name: string) =>
  cluster.log(name).flatMap(({ command, committed }) => (command === undefined ? [] : [[command.amount, committed]]));

test.concurrent.for(['raft', 'paxos', 'pbft'] as const)(
  'under %s, a cut-off leader lists an uncommitted command, and all logs agree after the heal',
  async (consensus, { expect }) => {
    await using cluster = await startCluster({ members: 4, consensus, stateMachine: () => new Bank() });
    const first = await cluster.leader();
    expect(await cluster.client(first).propose(deposit(1), PATIENT)).toBe(1);
    cluster.partition([first]);
    await expect(cluster.client(first).propose(deposit(20), { timeout: '300ms' })).rejects.toThrow();
    expect(listCommands(cluster, first)).toEqual([
      [1, true],
      [20, false],
    ]);
    await cluster.fail(first);
    await expect(cluster.client(first).propose(deposit(0))).rejects.toMatchObject({ outcome: 'notApplied' });

    const second = await cluster.leader(PATIENT);
    expect(await cluster.client(second).propose(deposit(300), PATIENT)).toBe(301);
    expect(cluster.status().find(({ name }) => name === second)).toMatchObject({
      votedFor: consensus === 'pbft' ? null : second,
      logLength: cluster.log(second).at(-1)?.index,
    });
    cluster.heal();
    await cluster.recover(first);
    await expect.poll(() => cluster.client(first).read((balance) => balance.toFixed())).toBe('301');
    await expect.poll(() => listCommands(cluster, first)).toEqual(listCommands(cluster, second));
  },
);

test('a log says where a snapshot has replaced its beginning', async () => {
  const snapshots = { everyEntries: 3, keepEntries: 1 };
  await using cluster = await startCluster({ members: 1, snapshots, stateMachine: () => new Bank() });
  for (let amount = 1; amount <= 8; amount++) await cluster.client('m1').propose(deposit(amount));
  await expect.poll(() => cluster.log('m1')[0]?.type).toBe('snapshot');
  const [snapshot, next] = cluster.log('m1');
  expect(next?.index).toBe(Number(snapshot?.index) + 1);
});

test("the store's log shows its requests as text in console.table", async () => {
  await using cluster = await startCluster({ members: 1 });
  await cluster.client('m1').put('greeting', 'hello');
  const output = new PassThrough();
  new Console(output).table(cluster.log('m1'));
  expect(String(output.read())).toContain("{ type: 'put', key: 'greeting', value: 'hello' }");
});
