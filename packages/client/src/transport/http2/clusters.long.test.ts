/** Tests the client against member faults in three-process clusters. */
import { clusterContract } from '@polder/test-support/contracts/cluster-contract';
import { hasEtcd, startBreakableEtcd } from '@polder/test-support/etcd-process';
import { startBreakablePolder } from '@polder/test-support/polder-process';
import { describe } from 'vitest';

// Both suites mostly wait for timeouts, and each has its own cluster.
describe('with Polder', { concurrent: true }, () => clusterContract('Polder', startBreakablePolder));
describe.runIf(await hasEtcd())('with etcd installed', { concurrent: true }, () =>
  clusterContract('etcd', startBreakableEtcd, { resumedLeaderRevokesLeases: true }),
);
