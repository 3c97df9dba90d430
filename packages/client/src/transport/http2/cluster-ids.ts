/** Tells clusters apart. */

/**
 * The header with a cluster's `instanceId`. A member refuses a request that names another id, and leaves the header out of
 * its response to one that names its own.
 */
export const INSTANCE_HEADER = 'polder-cluster-instance';

export interface ClusterIds {
  /** The id in etcd's responses, or 0n if it is unknown. Polder derives it from the cluster's name. */
  readonly clusterId: bigint;
  /**
   * The random id that a Polder cluster gets when it is created or restored. It is unknown with etcd, with PBFT, with
   * members before 0.8.0, and until the first commit.
   */
  readonly instanceId?: string | undefined;
}

export function hasOtherName(one: ClusterIds, other: ClusterIds): boolean {
  return one.clusterId !== 0n && other.clusterId !== 0n && one.clusterId !== other.clusterId;
}

/** An unknown id matches any. */
export function areOtherClusters(one: ClusterIds, other: ClusterIds): boolean {
  const areKnown = one.instanceId !== undefined && other.instanceId !== undefined;
  return hasOtherName(one, other) || (areKnown && one.instanceId !== other.instanceId);
}

/** Returns the metadata that makes every other cluster refuse a request, even before its own id is final. */
export function addressTo({ instanceId }: ClusterIds): Readonly<Record<string, string>> {
  return instanceId === undefined ? {} : { [INSTANCE_HEADER]: instanceId };
}
