/** The features that a seed of the store's scenarios uses. */

/** The operations that no history checker judges. Each seed uses about two thirds of them, and two seeds in a row use all. */
export const RECIPES = [
  ...['unique', 'once', 'lock', 'expiringLease', 'heldLease', 'job', 'keyedJob'],
  ...['copies', 'eventual', 'weak', 'causal', 'sibling', 'webSession'],
  ...['transfer', 'compact', 'changeMembers'],
];

/** What every scenario varies. */
export function drawBasicConfig(oracle) {
  const hasSmallLog = oracle.draw(4) > 0;
  return {
    hasStoreOnDisk: oracle.draw(2) === 0,
    consensus: oracle.draw(4) === 0 ? 'paxos' : 'raft',
    leaseReads: oracle.draw(4) === 0,
    largeValueBytes: oracle.pick([0, 2_000, 70_000]),
    sizes: hasSmallLog
      ? {
          snapshotEntries: 10 + oracle.draw(40),
          trailingEntries: oracle.draw(10),
          segmentBytes: 8_192 << oracle.draw(3),
        }
      : {},
    recipes: RECIPES.filter((_, index) => oracle.draw(3) === 0 || (oracle.simulation.seed + index) % 2 === 0),
    founderCount: 3,
    minVoters: 3,
    memberOptions: {},
    tinyLimits: [],
  };
}

/** What the scenarios with a workload vary too. */
export function drawFeatures(oracle) {
  const oneIn = (count) => oracle.draw(count) === 0;
  const hasQuota = oneIn(8);
  return {
    ...(hasQuota && { largeValueBytes: 0 }),
    hasLocalClients: true,
    // A busy workload checks more operations in a processor second, and a quiet one more faults.
    busyForUs: oneIn(8) ? 2_000_000 : 0,
    tinyLimits: ['watchPages', 'registerPages', 'snapshotWindow', 'sendBuffers', 'diskWrites'].filter(() => oneIn(3)),
    hasSlowReaders: oneIn(3),
    hasAuth: oneIn(4),
    restoresBackup: oneIn(5),
    // A cluster that may shrink below three voters survives no damaged disk, and so gets none.
    ...(oneIn(5) && { founderCount: oracle.pick([1, 1, 3]), minVoters: 1 }),
    memberOptions: {
      authTokenTtl: oracle.pick([2, 300]),
      tunnels: !oneIn(4),
      ...(oneIn(4) && { autoCompactionRetention: '2s' }),
      ...(hasQuota && { quotaBytes: 150_000 }),
    },
  };
}
