import { describe, expect, it } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { SimulatedCluster } from '../verification/protocols/raft/protocol.ts';
import { Retention } from './retention.ts';

describe('log retention', () => {
  it('triggers a snapshot after a number of entries or bytes, whichever comes first (R17)', () => {
    const retention = new Retention({ snapshotEntries: 100, snapshotBytes: 1_000 }, true);
    for (let index = 1; index <= 99; index++) retention.onApplied(index, 1);
    expect(retention.isSnapshotDue(0, 99)).toBe(false);
    expect(retention.isSnapshotDue(0, 100)).toBe(true);
    retention.onApplied(100, 950);
    expect(retention.isSnapshotDue(50, 100)).toBe(true);
    expect(retention.isSnapshotDue(100, 100)).toBe(false);
  });

  it('triggers no snapshot until the log has grown as large as the previous snapshot (R17)', () => {
    const retention = new Retention({ snapshotBytes: 1_000 }, false);
    for (let index = 1; index <= 5; index++) retention.onApplied(index, 1_000);
    expect(retention.isSnapshotDue(0, 5, 4_000)).toBe(true);
    expect(retention.isSnapshotDue(0, 5, 6_000)).toBe(false);
  });

  it('keeps some entries for peers that are slightly behind, and fewer if they are large (R17)', () => {
    const retention = new Retention({ trailingEntries: 10, trailingBytes: 6_400 }, true);
    for (let index = 1; index <= 50; index++) retention.onApplied(index, 10);
    expect(retention.compactionLimit(50)).toBe(40);
    for (let index = 51; index <= 60; index++) retention.onApplied(index, 3_200);
    expect(retention.compactionLimit(60)).toBe(58);
    expect(retention.compactionLimit(55)).toBe(55);
  });

  it('compacts the log early if values are large (R17)', () => {
    for (const durable of [true, false]) {
      const sizes = { snapshotBytes: 100_000, trailingBytes: 50_000 };
      const cluster = new SimulatedCluster({ seed: 1, members: 1, durable, ...sizes });
      cluster.run(2_000_000);
      const value = new Uint8Array(10_000);
      for (let n = 0; n < 60; n++) {
        cluster.propose(1, { type: 'put', key: utf8('k'), value });
        cluster.run(100_000);
      }
      cluster.run(3_000_000);
      const status = cluster.member(1).status();
      expect(status?.appliedIndex).toBeGreaterThan(60);
      expect(status?.firstIndex, durable ? 'durable store' : 'in memory').toBeGreaterThan(30);
    }
  });
});
