import { expect, it } from 'vitest';
import { disk, partition } from '../../simulation/faults/index.ts';
import { raft } from './protocol.ts';
import { generalRaft } from './searches.ts';

/**
 * Clusters have 3 or 5 members. Single-member clusters are excluded: after losing its disk, a sole member starts a new
 * cluster, which violates unrelated invariants.
 */
const replicas = (seed: number) => raft(seed % 2 === 0 ? 3 : 5, { snapshotEntries: 60, trailingEntries: 20 });

it('a run that exceeds the fault budget reports a violated invariant or stopped members', () => {
  const overBudget = generalRaft({}, { replicas, mayStop: true, budget: { damagedMembers: 5, driftPpm: 500 } }).faults(
    disk.lost(),
    disk.rot(),
    disk.misdirect(),
    partition(),
  );
  const report = overBudget.run({ seeds: 12 });
  const diskFaultCount = (report.faults.wipe ?? 0) + (report.faults.rot ?? 0) + (report.faults.misdirect ?? 0);
  expect(diskFaultCount).toBeGreaterThan(20);
  // A cluster with a majority of empty disks cannot make progress.
  expect(report.violations.length + report.stopped).toBeGreaterThanOrEqual(8);
  expect(report.violations.filter(({ rule }) => !['Liveness', 'Memory', 'Linearizability'].includes(rule))).toEqual([]);
});
