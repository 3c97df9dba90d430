import { describe, expect, it } from 'vitest';
import { text, utf8 } from '../../../base/bytes.ts';
import { unreachedConditions } from '../../simulation/search/search.ts';
import { SimulatedCluster } from './protocol.ts';
import { generalRaft } from './searches.ts';

const put = (value: string) => ({ type: 'put', key: utf8('k'), value: utf8(value) }) as const;
const DURABLE = { durable: true, checkpoints: { checkpointUs: 50_000 }, snapshotEntries: 10, trailingEntries: 2 };

function write(cluster: SimulatedCluster, value: string): boolean {
  let id = 0;
  const isApplied = (): boolean => {
    if (id !== 0 && cluster.outcome(id).type === 'applied') return true;
    if (cluster.leader() !== 0 && (id === 0 || cluster.outcome(id).type === 'rejected')) {
      id = cluster.propose(cluster.leader(), put(value));
    }
    return false;
  };
  return cluster.runUntil(isApplied, 5_000_000);
}

function listStoreFiles(cluster: SimulatedCluster, id: number): string[] {
  const listing = cluster.member(id).world.files.execute({ type: 'list' });
  return listing.type === 'names' ? listing.names.filter((name) => !name.endsWith('.wal')) : [];
}

function readValue(cluster: SimulatedCluster): string {
  const id = cluster.read(cluster.leader(), { type: 'range', key: utf8('k') });
  expect(cluster.runUntil(() => cluster.outcome(id).type !== 'pending', 2_000_000)).toBe(true);
  const outcome = cluster.outcome(id);
  if (outcome.type !== 'answer' || outcome.answer.type !== 'ok' || outcome.answer.response.type !== 'range') return '?';
  return text(outcome.answer.response.kvs[0]?.value ?? utf8('nothing'));
}

describe('members with a durable store', () => {
  it('all invariants hold under random faults, and members make progress afterwards (R29)', () => {
    const report = generalRaft({ durable: true }).run({ seeds: 15, from: 5_000 });
    expect(report.violations).toEqual([]);
    expect(unreachedConditions(report)).toEqual([]);
    expect(report.counts['snapshotsInstalled']).toBeGreaterThan(10);
  });

  it.each([1, 3])('no acknowledged write is lost if all %i members lose power at any moment (R29)', (members) => {
    for (let seed = 1; seed <= 8; seed++) {
      const cluster = new SimulatedCluster({ seed, members, ...DURABLE });
      let lastValue = 'nothing';
      for (let round = 1; round <= 12; round++) {
        for (let i = 0; i < 5; i++) {
          lastValue = `${round}.${i}`;
          expect(write(cluster, lastValue)).toBe(true);
        }
        cluster.run((seed * 7_919 * round) % 60_000);
        for (const id of cluster.ids) cluster.crash(id);
        for (const id of cluster.ids) cluster.restart(id);
        expect(cluster.runUntil(() => cluster.leader() !== 0, 5_000_000)).toBe(true);
        expect(readValue(cluster)).toBe(lastValue);
      }
    }
  });

  it('a member restarts from its store, without a snapshot file and with a compacted log (R29)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 1, ...DURABLE });
    for (let i = 0; i < 50; i++) expect(write(cluster, `${i}`)).toBe(true);
    cluster.run(500_000);
    expect(listStoreFiles(cluster, 1)).toEqual(['store-0-0']);
    cluster.crash(1);
    cluster.restart(1);
    expect(cluster.runUntil(() => cluster.leader() !== 0, 5_000_000)).toBe(true);
    expect(cluster.member(1).status()?.firstIndex).toBeGreaterThan(40);
    expect(readValue(cluster)).toBe('49');
  });

  it('a member recovers from a misdirected write that overwrote the previous transaction (R29)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 3, ...DURABLE, mayStop: true });
    expect(write(cluster, 'first')).toBe(true);
    const victim = cluster.ids.find((id) => id !== cluster.leader()) as number;
    const { files } = cluster.member(victim).world;
    const sizeOfStore = (): number => files.contents('store-0-0')?.length ?? 0;
    const writeAndAwaitCheckpoint = (value: string): void => {
      const sizeBefore = sizeOfStore();
      cluster.propose(cluster.leader(), { type: 'put', key: utf8('new'), value: utf8(value) });
      expect(cluster.runUntil(() => sizeOfStore() !== sizeBefore, 1_000_000)).toBe(true);
      cluster.run(20_000);
    };
    cluster.run(200_000);
    const transactionOffset = sizeOfStore();
    writeAndAwaitCheckpoint('a');
    files.misdirectNext('store-0-0', transactionOffset);
    writeAndAwaitCheckpoint('b');
    cluster.crash(victim);
    cluster.restart(victim);
    cluster.run(1_000_000);
    expect(cluster.stopped.get(victim)).toBeUndefined();
    const id = cluster.read(victim, { type: 'range', key: utf8('new') });
    cluster.run(1_000_000);
    expect(cluster.outcome(id)).toMatchObject({ answer: { response: { kvs: [{ value: utf8('b'), version: 2 }] } } });
  });

  it('a member too far behind for log replication replaces its store with a snapshot (R17, R29)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 3, ...DURABLE });
    expect(write(cluster, 'first')).toBe(true);
    const laggingMember = cluster.ids.find((id) => id !== cluster.leader()) ?? 0;
    cluster.crash(laggingMember);
    for (let i = 0; i < 60; i++) expect(write(cluster, `${i}`)).toBe(true);
    cluster.run(500_000);
    cluster.restart(laggingMember);
    expect(write(cluster, 'last')).toBe(true);
    const getAppliedIndex = (): number => cluster.member(laggingMember).status()?.appliedIndex ?? 0;
    expect(cluster.runUntil(() => getAppliedIndex() >= 60, 5_000_000)).toBe(true);
    cluster.run(500_000);
    expect(listStoreFiles(cluster, laggingMember)).toEqual([expect.stringMatching(/^store-[1-9]/)]);
    cluster.crash(laggingMember);
    cluster.restart(laggingMember);
    cluster.run(500_000);
    expect(getAppliedIndex()).toBeGreaterThanOrEqual(60);
  });

  it('writes blocked on a full disk get the outcome Unknown when a snapshot is installed (R23, R29)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 3, maxOverlayBytes: 2_000, ...DURABLE });
    expect(write(cluster, 'first')).toBe(true);
    const diskFullMember = cluster.ids.find((id) => id !== cluster.leader()) ?? 0;
    const others = cluster.ids.filter((id) => id !== diskFullMember);
    const status = () => cluster.member(diskFullMember).status();
    cluster.runUntil(() => status()?.appliedIndex === cluster.invariants.appliedIndex, 500_000);
    // The log has no pending writes, so the next append goes to the store's file.
    cluster.member(diskFullMember).world.files.failNext('append', 'ENOSPC');
    expect(cluster.runUntil(() => status()?.storeIsFull === true, 500_000)).toBe(true);
    const writeIds = ['a', 'b'].map((key) =>
      cluster.propose(diskFullMember, { ...put('x'.repeat(2_000)), key: utf8(key) }),
    );
    const hasUnappliedCommits = () => (status()?.commitIndex ?? 0) > (status()?.appliedIndex ?? 0);
    expect(cluster.runUntil(hasUnappliedCommits, 500_000)).toBe(true);
    cluster.partition([diskFullMember], others);
    for (let i = 0; i < 40; i++) expect(write(cluster, `${i}`)).toBe(true);
    cluster.heal();
    expect(cluster.runUntil(() => cluster.invariants.snapshotsInstalled > 0, 900_000)).toBe(true);
    expect(writeIds.map((id) => cluster.outcome(id))).toMatchObject([{ type: 'applied' }, { reason: 'Unknown' }]);
  });

  it('a member stops with StoreBehindLog if its store lost data that the log no longer has (R29)', () => {
    const cluster = new SimulatedCluster({ seed: 1, members: 1, mayStop: true, ...DURABLE });
    for (let i = 0; i < 50; i++) expect(write(cluster, `${i}`)).toBe(true);
    cluster.run(500_000);
    cluster.crash(1);
    const { files } = cluster.member(1).world;
    files.execute({ type: 'truncate', file: 'store-0-0', length: 0 });
    cluster.restart(1);
    cluster.run(500_000);
    expect(cluster.stopped.get(1)).toMatchObject({ code: 'StoreBehindLog' });
  });
});
