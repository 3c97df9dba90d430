/** Shards keys across several clusters. */

import { createRoutedRecipes } from '../connect/with-recipes.ts';
import type { Store } from '../store/types.ts';
import { misuseError } from '../support/error.ts';
import { PartitionedStore } from './partitioned-store.ts';
import { readPlacement } from './placement.ts';

export { repartition } from './repartition.ts';

/**
 * Opens several clusters as one store. A key's cluster is chosen by the hash of its first segment (the part before the
 * first slash). The first call records the list of clusters in one of the clusters. Closing the result closes all
 * stores.
 *
 * @param stores One connected store for each cluster. Every call must list the same clusters, in any order.
 */
export async function partitioned(stores: readonly Store[]): Promise<Store> {
  const placement = await readPlacement(stores);
  if (placement.before !== null) {
    throw misuseError(
      'Keys are being moved to new clusters. Wait until `repartition` has finished. If it was interrupted, call it again.',
    );
  }
  if (placement.placedCount < stores.length) {
    const problem = `The list has ${stores.length} clusters, but the keys are placed on ${placement.placedCount}`;
    throw misuseError(`${problem}. Stop all programs that use them, and call \`repartition\` with the new list.`);
  }
  const store = new PartitionedStore(placement);
  // All keys of a recipe (such as a lock or a queue) have the same first segment, so each recipe works on one cluster.
  return Object.assign(
    store,
    createRoutedRecipes((key) => store.storeOf(key)),
  );
}
