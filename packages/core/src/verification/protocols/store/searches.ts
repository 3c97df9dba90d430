/**
 * Campaigns shared by all log replication protocols. A campaign is a scenario that is run over many seeds. This file
 * defines the faults, and chooses a cluster configuration for each seed.
 */

import { LATEST_KV_RULES_VERSION } from '../../../kv/rules.ts';
import { slowLogRecovery, zeroedLogTail } from '../../simulation/faults/disks-and-clocks.ts';
import {
  blackout,
  clock,
  crash,
  disk,
  type FaultSource,
  falseSuspicion,
  freeze,
  leaderChurn,
  leaderReturns,
  memberJoin,
  network,
  operator,
  partition,
  pause,
  restartAll,
} from '../../simulation/faults/index.ts';
import { crashLoop } from '../../simulation/faults/networks.ts';
import type { Protocol } from '../../simulation/protocol.ts';
import { consistent } from '../../simulation/search/check.ts';
import { type Scenario, type Swarm, scenario, swarm } from '../../simulation/search/scenario.ts';
import { hasOccurred, type ScenarioOptions, seconds } from '../../simulation/search/spec.ts';
import { withCompactions } from './large-values.ts';
import { membershipChange, membershipWalk } from './membership.ts';
import type { StoreOptions, StoreTypes } from './types.ts';
import { kv } from './workloads/kv.ts';
import { withLeases } from './workloads/leases.ts';

/** Number of spare members, which wait to be added. */
const SPARE_MEMBERS = 6;

/**
 * Version ("edition") of the campaigns. Edition 2 added the newest state machine version, large values,
 * compactions, a continuously renewed lease, stalled disks, store corruption and automatic replacement of damaged
 * members. Edition 3 added the direct checks of guarantees, and the reads that members probe.
 */
export const EDITION = 3;
/** The edition with which the bug detection statistics in zoo/README.md were measured. */
export const ZOO_SEARCH_SETTINGS = { edition: 1 } as const;

type SeededOptions = Omit<StoreOptions<never, never>, 'rules' | 'observer' | 'bugHooks'>;

/** Options that match the newest release. `supportedRules` returns the highest supported state machine version. */
const NEWEST_RELEASE_OPTIONS: SeededOptions = {
  supportedRules: () => LATEST_KV_RULES_VERSION,
  largeValues: true,
  repairs: true,
};

/** Returns the options of edition 3, or none for the replay of an older trace, which must end as it was recorded. */
export function withDirectChecks(edition = EDITION, options: SeededOptions = {}): SeededOptions {
  return edition < 3 ? {} : { checksGuarantees: true, ...options };
}

/** Nearly every batch begins a segment, and no spare entries hide a compaction that goes too far. */
const TINY_LOG_OPTIONS = { segmentBytes: 256, snapshotEntries: 8, trailingEntries: 0 } as const;

/** Creates the protocol for a cluster of the given size. */
export type ProtocolFactory = (members: number, seededOptions: SeededOptions) => Protocol<StoreTypes>;

/** Returns a protocol's default campaign, which uses all fault types. */
export function defaultCampaign(
  name: string,
  createProtocol: ProtocolFactory,
  settings: Partial<ScenarioOptions<StoreTypes>> = {},
): Scenario<StoreTypes> {
  const { edition = EDITION } = settings;
  const workload = withLeases(kv.registers({ keys: 3 }));
  return scenario<StoreTypes>({
    name,
    replicas: (seed, members, recordedEdition = edition) =>
      clusterForSeed(createProtocol, seed, members, recordedEdition),
    clients: 5,
    ...settings,
    edition,
  })
    .workload(edition === 1 ? workload : withCompactions(workload))
    .faults(allFaults(edition))
    .sometimes('the leader changes', (view) => (view.counts['elections'] ?? 0) > 1)
    .sometimes('the membership changes', hasOccurred('membershipChanges'))
    .sometimes('a snapshot is installed', hasOccurred('snapshotsInstalled'))
    .sometimes('a lease is kept alive', hasOccurred('leasesKeptAlive'))
    .sometimes('a lease runs out', hasOccurred('leasesRanOut'))
    .sometimes('an outcome is unknown', (view) => view.operations.info > 0)
    .sometimes('a damaged frame is noticed', (view) => view.simulation.network.counts.damaged > 0)
    .sometimes('a member stops by itself', (view) => view.simulation.stopped.size > 0)
    .sometimes('a member loses power', (view) => (view.faults.crash ?? 0) > 0)
    .afterwards(disk.truncated())
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/**
 * Chooses the cluster for a seed:
 * - Half of the seeds have a fixed membership of three or five. The others start with one to five members and may grow.
 * - A third use lease reads.
 * - Half use a durable store.
 * - In half, the members probe reads.
 * - Half upgrade to the newest state machine version and write large values. With a fixed membership, these seeds also
 *   let damaged members replace themselves.
 */
function clusterForSeed(
  createProtocol: ProtocolFactory,
  seed: number,
  members: number | undefined,
  edition: number,
): Protocol<StoreTypes> {
  const kind = seed % 4;
  const isNewestRelease = edition > 1 && (seed >> 3) % 2 === 1;
  const seededOptions: SeededOptions = {
    leaseReads: (seed >> 2) % 3 === 0,
    durable: Math.floor(seed / 3) % 2 === 1,
    holdsLease: edition > 1,
    ...withDirectChecks(edition, { probesReads: (seed >> 4) % 2 === 1 }),
    ...(isNewestRelease ? NEWEST_RELEASE_OPTIONS : {}),
  };
  if (kind < 2)
    return createProtocol(members ?? (kind === 0 ? 3 : 5), { ...seededOptions, autoReplace: isNewestRelease });
  const initialSize = 1 + ((seed >> 2) % 5);
  const size = members ?? initialSize + SPARE_MEMBERS;
  return createProtocol(size, { initial: Math.min(initialSize, size), ...seededOptions });
}

/**
 * Returns a campaign in which members constantly join and leave, several at a time, while leaders crash and are
 * partitioned away.
 */
export function membershipStorm(name: string, createProtocol: ProtocolFactory): Scenario<StoreTypes> {
  const replicas = (_: number, members = 11, edition?: number): Protocol<StoreTypes> =>
    createProtocol(members, { initial: 3, ...withDirectChecks(edition) });
  return scenario<StoreTypes>({ name, replicas, edition: EDITION, clients: 3 })
    .workload(kv.registers({ keys: 3 }))
    .faults(partition(), network.any(), crash(), leaderChurn(), leaderReturns(), membershipChange())
    .sometimes('the membership changes', hasOccurred('membershipChanges'))
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/**
 * Returns a campaign that grows a cluster from one member to five, replaces all five, and shrinks it to one, while the
 * network and processes fail. The leader chooses each step based on the current membership.
 */
export function membershipWalkScenario(name: string, createProtocol: ProtocolFactory): Scenario<StoreTypes> {
  const replicas = (_: number, members = 10, edition?: number): Protocol<StoreTypes> =>
    createProtocol(members, { initial: 1, ...withDirectChecks(edition) });
  return scenario<StoreTypes>({ name, replicas, edition: EDITION, clients: 3, faultPhaseUs: seconds(6) })
    .workload(kv.registers({ keys: 3 }))
    .faults(partition(), network.any(), crash(), pause(), leaderChurn(), clock.drift(500), membershipWalk())
    .sometimes('the membership changes', hasOccurred('membershipChanges'))
    .sometimes('one is left, of the last five', hasOccurred('walked'))
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/**
 * Returns a campaign in which all members stop simultaneously and restart while new members join. Clients must never
 * see the state go backwards.
 */
export function restartsScenario(name: string, createProtocol: ProtocolFactory): Scenario<StoreTypes> {
  const replicas = (seed: number, members = 6, edition?: number): Protocol<StoreTypes> =>
    createProtocol(members, {
      initial: 3,
      durable: seed % 2 === 1,
      ...withDirectChecks(edition, { probesReads: true, ...(seed % 3 === 0 && TINY_LOG_OPTIONS) }),
    });
  return scenario<StoreTypes>({ name, replicas, edition: EDITION, clients: 4 })
    .workload(kv.registers({ keys: 3 }))
    .faults(restartAll(), memberJoin(), partition(), network.any(), crash(), disk.slow(), crashLoop())
    .sometimes('all members restart', ({ faults }) => (faults.restartAll ?? 0) > 0)
    .sometimes('a member joins', hasOccurred('membershipChanges'))
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/**
 * Returns a campaign in which disks hang, are corrupted or are lost, while processes and links fail. The cluster must
 * restore all its members without an operator, except for the override in trust-log-operator.ts.
 */
export function badDisksScenario(name: string, createProtocol: ProtocolFactory): Scenario<StoreTypes> {
  const replicas = (seed: number, members = seed % 3 === 0 ? 5 : 3, edition?: number): Protocol<StoreTypes> =>
    createProtocol(members, {
      ...NEWEST_RELEASE_OPTIONS,
      durable: seed % 8 !== 0,
      holdsLease: true,
      autoReplace: true,
      ...withDirectChecks(edition, { probesReads: true }),
    });
  const diskFaults = [disk.stall(), disk.storeRot(), disk.lost(), disk.rot(), zeroedLogTail(), slowLogRecovery()].map(
    (each) => ({
      ...each,
      weight: 4,
    }),
  );
  return scenario<StoreTypes>({ name, replicas, edition: EDITION, clients: 3 })
    .workload(withCompactions(withLeases(kv.registers({ keys: 3 }))))
    .faults(swarm(...diskFaults, disk.slow(), crash(), pause(), partition(), leaderChurn(), leadershipTransfer()))
    .sometimes('a disk hangs', ({ faults }) => (faults.diskStall ?? 0) > 0)
    .sometimes('a store is repaired', hasOccurred('repairs'))
    .sometimes('a member replaces itself', hasOccurred('replacements'))
    .eventually('all members come to rest and agree', { withinUs: seconds(10) })
    .check(consistent());
}

/**
 * Returns all faults for a protocol that replicates the store. Each seed uses a random subset. Reordering the list
 * changes the subset that a seed gets.
 */
function allFaults(edition: number): Swarm {
  return swarm(
    partition(),
    network.any(),
    network.slow(),
    crash(),
    blackout(),
    pause(),
    freeze(),
    leaderChurn(),
    leaderReturns(),
    clock.drift(500),
    clock.jump(60_000),
    disk.error(),
    disk.full(),
    disk.slow(),
    disk.lost(),
    disk.rot(),
    disk.misdirect(),
    membershipChange(),
    leadershipTransfer(),
    falseSuspicion(),
    ...(edition === 1 ? [] : [disk.stall(), disk.storeRot()]),
  );
}

/** Returns a fault source that asks the leader to transfer leadership to a random member. */
export function leadershipTransfer(): FaultSource {
  return operator('leadership transfer', (to) => ({ type: 'transferLeadership', to }));
}
