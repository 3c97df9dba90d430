import { expect, it } from 'vitest';
import { MS, RegistersCluster } from '../verification/protocols/registers/manual-cluster.ts';
import { decodeRegisterRecord, type RegisterRecord } from './record.ts';

const SECOND = 1_000 * MS;
const newCluster = () => new RegistersCluster(3, { limits: { turnKeys: 2 } });

function save(cluster: RegistersCluster, id: number, betweenRecords = () => {}): RegisterRecord[] {
  const backup = cluster.replica(id).openBackup();
  const records: RegisterRecord[] = [];
  for (let bytes = backup.read(); bytes !== null; bytes = backup.read()) {
    records.push(decodeRegisterRecord(bytes));
    betweenRecords();
  }
  backup.close();
  return records;
}

function restore(cluster: RegistersCluster, ids: number[], records: RegisterRecord[]): RegistersCluster {
  for (const id of ids) {
    cluster.wipe(id);
    cluster.member(id).log = [...records];
    cluster.start(id);
  }
  return cluster;
}

it('a backup has the state of its beginning, and versions behind a gap become readable (REG26)', () => {
  const cluster = newCluster();
  cluster.shouldDrop = (_, __, message) => message.type !== 'push' || message.version.key === 'gap';
  for (const key of ['a', 'b', 'c', 'gap', 'd']) cluster.runAndGetOutcome(cluster.write(1, key, 'old', 'eventual'), MS);
  const records = save(cluster, 2, () => {
    for (const key of 'abcd') cluster.runAndGetOutcome(cluster.write(2, key, 'new', 'eventual'), MS);
  });
  const restored = restore(newCluster(), [1, 2, 3], records);
  restored.run(SECOND);
  for (const key of 'abcd') expect(restored.runAndGetOutcome(restored.read(3, key, 'causal'))).toBe('old');
});

it('a member that is restored a second time serves nothing and stops, so no deleted value returns (REG26)', () => {
  const cluster = newCluster();
  cluster.runAndGetOutcome(cluster.write(1, 'k', 'v', 'strong'));
  const records = save(cluster, 1);
  restore(cluster, [1, 2, 3], records).run(SECOND);
  cluster.runAndGetOutcome(cluster.write(1, 'k', null, 'strong'), 5 * SECOND);
  cluster.partition([1, 2], [3]);
  restore(cluster, [3], records);
  expect(cluster.runAndGetOutcome(cluster.read(3, 'k', 'eventual'))).toBe('NotApplied: NotJoined');
  cluster.heal();
  expect(() => cluster.run(SECOND)).toThrow('their cluster is already running');
  expect(cluster.replica(1).status().records).toBe(0);
});

it('a sync ends only when the writes that a member missed are in its store (REG26)', () => {
  const cluster = newCluster();
  cluster.partition([1, 2], [3]);
  cluster.runAndGetOutcome(cluster.write(1, 'k', 'v', 'strong'));
  cluster.partition([1], [3]);
  cluster.stalledDisks.add(3);
  cluster.step(3, { type: 'sync' });
  const synced = () =>
    cluster
      .replica(3)
      .peerProgress()
      .map(({ isSynced }) => isSynced);
  cluster.deliver();
  expect(synced()).toEqual([false, false]);
  cluster.stalledDisks.clear();
  cluster.deliver();
  expect([synced(), cluster.replica(3).status().records]).toEqual([[false, true], 1]);
});
