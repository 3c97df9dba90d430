import { expect, test } from 'vitest';
import { startCluster } from './cluster.ts';

const PATIENCE = { timeout: '1m' } as const;

test.each(['raft', 'paxos', 'pbft'] as const)(
  'under %s, the data and the clients outlive a failure of all members',
  async (consensus) => {
    await using cluster = await startCluster({ members: 4, consensus });
    const client = cluster.client('m1');
    await client.put('key', 'stored', PATIENCE);
    await client.registers.write('key', 'registered');
    await Promise.all(cluster.names.map((name) => cluster.fail(name)));
    expect(cluster.status().map(({ role }) => role)).toEqual(['down', 'down', 'down', 'down']);
    await expect(client.put('key', 'down', { timeout: 300 })).rejects.toMatchObject({ outcome: 'notApplied' });
    await expect(client.registers.write('key', 'down', { timeout: 300 })).rejects.toMatchObject({
      outcome: 'notApplied',
    });
    for (const name of cluster.names) await cluster.recover(name);
    expect((await client.get('key', PATIENCE)).entry?.text).toBe('stored');
    expect((await client.registers.read('key')).entry?.text).toBe('registered');
  },
);

test('a leader that was just cut off is not named, and its registers converge after the partition', async () => {
  await using cluster = await startCluster();
  const old = await cluster.leader();
  cluster.partition([old]);
  const next = await cluster.leader();
  expect(next).not.toBe(old);
  await cluster.client(old).registers.write('key', 'minority', { level: 'eventual' });
  const readAtNext = async () => (await cluster.client(next).registers.read('key')).entry?.text;
  expect(await readAtNext()).toBeUndefined();
  cluster.heal();
  await expect.poll(readAtNext).toBe('minority');
});

test.each([{ loss: 1 }, { delay: '1h' }])(
  'with %o no leader is confirmed until the network is restored',
  async (conditions) => {
    await using cluster = await startCluster();
    cluster.setNetworkConditions(conditions);
    await expect(cluster.leader({ timeout: 300 })).rejects.toMatchObject({ code: 'NoLeader' });
    cluster.setNetworkConditions({ delay: '2ms', loss: 0.05 });
    expect(cluster.names).toContain(await cluster.leader());
  },
);

test('wrong options and names are rejected, and a closed cluster stays closed', async () => {
  await expect(startCluster({ members: 0 })).rejects.toThrow('from 1 to 31');
  await expect(startCluster({ consensus: 'zab' as never })).rejects.toMatchObject({ code: 'InvalidOptions' });
  const cluster = await startCluster({ members: 1 });
  expect(() => cluster.client('a')).toThrow('Use one of m1');
  expect(() => cluster.setNetworkConditions({ loss: 10 })).toThrow('from 0 to 1');
  await cluster.close();
  await expect(cluster.recover('m1')).rejects.toMatchObject({ code: 'Stopped' });
});
