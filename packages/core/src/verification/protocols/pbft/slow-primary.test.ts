import { beforeEach, describe, expect, it } from 'vitest';
import { FIRST_CLIENT_ID, MS, PbftCluster } from './manual-cluster.ts';

describe('PBFT, slow primaries', () => {
  let cluster: PbftCluster;
  let timestamp = 0;

  beforeEach(() => {
    cluster = new PbftCluster(4);
    timestamp = 0;
  });

  /**
   * Broadcasts a request and returns how long the cluster takes to execute it. The primary's proposal is delayed by
   * `proposalDelayMs`, and the backups' disks then stall for `syncMs`. The view-change timeout is 400 ms.
   */
  const measureRequestMs = (proposalDelayMs: number, syncMs = 0): number => {
    const startUs = cluster.nowUs;
    const executedBefore = cluster.status(2).executed;
    cluster.shouldHold = (from, _, { type }) => from === 1 && type === 'proposal';
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, ++timestamp, 'x', timestamp));
    cluster.run(proposalDelayMs * MS);
    cluster.shouldHold = () => false;
    if (syncMs > 0) for (const id of [2, 3, 4]) cluster.stalledDisks.add(id);
    cluster.releaseHeld();
    if (syncMs > 0) cluster.run(syncMs * MS);
    for (const id of [2, 3, 4]) cluster.resumeDisk(id);
    while (cluster.status(2).executed === executedBefore) cluster.run(MS);
    return (cluster.nowUs - startUs) / MS;
  };

  it('a primary that delays each request until just before the timeout is replaced (PB25)', () => {
    const durationsMs = Array.from({ length: 10 }, () => measureRequestMs(380));
    expect(durationsMs.slice(0, 5).every((ms) => ms >= 380)).toBe(true);
    expect(cluster.ids.map((id) => cluster.status(id).view)).toEqual([1, 1, 1, 1]);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, ++timestamp, 'x', timestamp));
    cluster.run(MS);
    expect(cluster.countRepliesByResult(FIRST_CLIENT_ID, timestamp).size).toBe(1);
  });

  it('a primary is kept if requests are fast, or if they are slow only because agreement is slow (PB25)', () => {
    for (let i = 0; i < 30; i++) measureRequestMs(i % 3 === 0 ? 90 : 1);
    for (let i = 0; i < 30; i++) measureRequestMs(150, 100);
    expect(cluster.ids.map((id) => cluster.status(id).view)).toEqual([0, 0, 0, 0]);
  });

  it('occasional late requests do not cause a view change (PB25)', () => {
    for (let i = 0; i < 12; i++) {
      measureRequestMs(380);
      cluster.run(2_000 * MS);
    }
    expect(cluster.ids.map((id) => cluster.status(id).view)).toEqual([0, 0, 0, 0]);
  });
});
