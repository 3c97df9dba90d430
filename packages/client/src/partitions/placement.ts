/**
 * Records which clusters form a partitioned store, and in which order.
 *
 * Each cluster stores a random id. The cluster with the lowest id is called the *first cluster*, and also stores the
 * ids of all clusters. Every other cluster stores the first cluster's id. This lets programs list the clusters in any
 * order, and makes an incomplete list detectable.
 */

import { key, put } from '../store/operations.ts';
import type { BasicStore, GetResult } from '../store/types.ts';
import { argumentTypeError, type ClientError, misuseError } from '../support/error.ts';
import { checkStore } from '../support/options.ts';

/** The key that holds each cluster's placement record. It is hidden from programs. */
export const PARTITION_KEY = 'polder/partition';

interface PlacementRecord {
  readonly id: string;
  /** The id of the first cluster. Set only on the other clusters. */
  readonly first?: string;
  /** The ids of all clusters, in order. Set only on the first cluster. */
  readonly clusters?: readonly string[];
  /** During a repartition, the previous number of clusters. It is stored on the first cluster. */
  readonly before?: number;
}

interface ClusterRecord<Store extends BasicStore> {
  readonly store: Store;
  readonly readResult: GetResult;
  readonly record: PlacementRecord;
}

export interface Placement<Store extends BasicStore> {
  /** The clusters in placement order, followed by those that have no keys yet. */
  readonly stores: readonly Store[];
  /** Number of clusters that may have keys. */
  readonly placedCount: number;
  /** The number of clusters before the repartition in progress, or null if there is none. */
  readonly before: number | null;
  /** The first cluster's revision when the placement last changed. */
  readonly revision: number;
}

/** Reads the placement, or creates one with all clusters if there is none. */
export async function readPlacement<Store extends BasicStore>(stores: readonly Store[]): Promise<Placement<Store>> {
  const initialRecords = await readClusterRecords(stores);
  if (initialRecords.every(({ record }) => record.clusters === undefined)) await writePlacement(initialRecords, {});
  const records = await readClusterRecords(stores);
  const firstClusters = records.filter(({ record }) => record.clusters !== undefined);
  const [firstCluster] = firstClusters;
  if (firstCluster === undefined || firstClusters.length > 1) throw mixedPlacementsError();
  const { clusters = [] } = firstCluster.record;
  const byId = new Map(records.map(({ record, store }) => [record.id, store]));
  const placedStores = clusters.flatMap((id) => byId.get(id) ?? []);
  if (placedStores.length < clusters.length) throw missingClusterError();
  const addedStores = stores.filter((store) => !placedStores.includes(store));
  return {
    stores: [...placedStores, ...addedStores],
    placedCount: placedStores.length,
    before: firstCluster.record.before ?? null,
    revision: firstCluster.readResult.entry?.revision ?? 0,
  };
}

/**
 * Adds the new clusters to the placement, and marks a repartition as in progress. `partitioned()` fails until
 * `endRepartition` is called.
 */
export async function beginRepartition({ stores, placedCount, before }: Placement<BasicStore>): Promise<void> {
  await writePlacement(await readClusterRecords(stores), { before: before ?? placedCount });
}

export async function endRepartition({ stores }: Placement<BasicStore>): Promise<void> {
  await writePlacement(await readClusterRecords(stores), {});
}

/**
 * Writes the placement to all clusters. The cluster that stores the full list is updated last, so that the next program
 * can complete an interrupted write.
 */
async function writePlacement(
  records: readonly ClusterRecord<BasicStore>[],
  repartition: Pick<PlacementRecord, 'before'>,
): Promise<void> {
  const ids = records.map(({ record }) => record.id).toSorted();
  const firstCluster =
    records.find(({ record }) => record.clusters !== undefined) ?? records.find(({ record }) => record.id === ids[0]);
  if (firstCluster === undefined) return;
  const others = records.filter((each) => each !== firstCluster);
  if (others.some(({ record }) => (record.first ?? firstCluster.record.id) !== firstCluster.record.id))
    throw mixedPlacementsError();
  if (firstCluster.record.first !== undefined) throw missingClusterError();
  await Promise.all(others.map((each) => updateRecord(each, { first: firstCluster.record.id })));
  await updateRecord(firstCluster, {
    clusters: [...new Set([...(firstCluster.record.clusters ?? []), ...ids])],
    ...repartition,
  });
}

async function readClusterRecords<Store extends BasicStore>(
  stores: readonly Store[],
): Promise<readonly ClusterRecord<Store>[]> {
  const usage = 'partitioned([await connect(first), await connect(second)])';
  if (!Array.isArray(stores as unknown)) throw argumentTypeError('The list of stores', stores, 'an array', usage);
  for (const store of stores) checkStore(store, 'Each element of the list', usage);
  if (stores.length === 0) throw misuseError('There are no stores. Pass one for each cluster.');
  const records = await Promise.all(stores.map(readOrCreateRecord));
  if (new Set(records.map(({ record }) => record.id)).size < records.length) {
    throw misuseError('Two of the stores belong to the same cluster. Pass one store for each cluster.');
  }
  return records;
}

/** Reads the cluster's placement record, first assigning the cluster an id if it has none. */
async function readOrCreateRecord<Store extends BasicStore>(store: Store): Promise<ClusterRecord<Store>> {
  let readResult = await store.get(PARTITION_KEY);
  if (readResult.entry === null) {
    const record: PlacementRecord = { id: crypto.randomUUID() };
    await store.txn([key(PARTITION_KEY).isAbsent()], [put(PARTITION_KEY, JSON.stringify(record))]);
    readResult = await store.get(PARTITION_KEY);
  }
  if (readResult.entry === null)
    throw misuseError(`Another client deleted the key ${PARTITION_KEY}. It must not be deleted.`);
  return { store, readResult, record: readResult.entry.json<PlacementRecord>() };
}

/** Updates a cluster's placement record, unless another program has changed it since it was read. */
async function updateRecord(
  { store, readResult, record }: ClusterRecord<BasicStore>,
  change: Omit<PlacementRecord, 'id'>,
): Promise<void> {
  const value = JSON.stringify({ id: record.id, ...change } satisfies PlacementRecord);
  if (readResult.entry?.text === value) return;
  await store.txn([key(PARTITION_KEY).unchangedSince(readResult)], [put(PARTITION_KEY, value)]);
}

function missingClusterError(): ClientError {
  return misuseError(
    'The list lacks a cluster that has some of the keys. Those keys would appear to be missing. List all clusters.',
  );
}

function mixedPlacementsError(): ClientError {
  const text = 'The listed clusters belong to different placements.';
  const reason =
    'They were used separately before, or were initialized concurrently by programs with different cluster lists.';
  return misuseError(
    `${text} ${reason} Delete the key ${PARTITION_KEY} on all clusters that have no data, and give all programs the same list.`,
  );
}
