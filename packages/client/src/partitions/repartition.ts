import { Cursor } from '../migration/cursor.ts';
import { isJobId, isMovable, PutBuilder } from '../migration/job-ids.ts';
import { type CallContext, retryTransient } from '../migration/retry.ts';
import { raiseRevision } from '../migration/revision.ts';
import { type Comparison, type Condition, type KeySpan, key, type Step } from '../store/operations.ts';
import type { BasicStore, Entry } from '../store/types.ts';
import { type Clock, systemClock } from '../support/clock.ts';
import { ClientError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { beginRepartition, endRepartition, PARTITION_KEY, readPlacement } from './placement.ts';
import { partitionOf } from './rendezvous-hash.ts';

const QUEUES_PREFIX = 'queues/';
const MAX_BATCH_KEYS = 100;
const MAX_BATCH_BYTES = 1_000_000;

/**
 * Rebalances keys onto newly added clusters. Stop all programs that use the store first; otherwise they fail with
 * `Reset`. Keys with a lease are not moved, because their owners recreate them, but the ids of jobs are. If the
 * call is interrupted, retry it. Resolves with the number of moved keys. Keys that a concurrent write forces to be moved
 * again count twice.
 */
export async function repartition(
  stores: readonly BasicStore[],
  options: { readonly signal?: AbortSignal | undefined } = {},
  clock: Clock = systemClock,
): Promise<number> {
  checkOptions('repartition', options, ['signal']);
  const { signal } = options;
  const controller = new LinkedController(signal);
  const context: CallContext = { clock, signal: controller.signal };
  try {
    const oldPlacement = await readPlacement(stores);
    // Raising the revisions may be slow or fail, so do most of it before changing the placement (the stored list of
    // clusters). The second call below covers the writes made in between.
    await raiseNewClusterRevisions(context, oldPlacement.stores, oldPlacement.before ?? oldPlacement.placedCount);
    await beginRepartition(oldPlacement);
    const placement = await readPlacement(stores);
    if (placement.before === null || placement.placedCount < stores.length) throw placementChangedError();
    await raiseNewClusterRevisions(context, placement.stores, placement.before);
    let movedCount = 0;
    // Repeat until nothing moves, because a program may have kept writing until it noticed the repartition.
    for (let previousMovedCount = -1; previousMovedCount !== movedCount;) {
      previousMovedCount = movedCount;
      const clusters = await Promise.all(placement.stores.map((store) => beginRound(context, store)));
      for (const cluster of clusters) {
        for (const onlyIds of [true, false]) movedCount += await moveMisplacedKeys(context, clusters, cluster, onlyIds);
      }
    }
    await endRepartition(placement);
    return movedCount;
  } finally {
    controller.abort();
    controller.release();
  }
}

/**
 * Raises the new clusters' revisions above those of the old ones. Fencing tokens are revisions, and must keep growing
 * when a lock moves to another cluster.
 */
async function raiseNewClusterRevisions(
  context: CallContext,
  stores: readonly BasicStore[],
  oldClusterCount: number,
): Promise<void> {
  const read = (store: BasicStore) => retryTransient(context, () => store.get(PARTITION_KEY));
  const readResults = await Promise.all(stores.map(read));
  const highestRevision = Math.max(...readResults.map(({ revision }) => revision));
  for (const [index, { entry, revision }] of readResults.entries()) {
    const store = stores[index] as BasicStore;
    const value = entry?.bytes ?? '';
    const write = () => retryTransient(context, async () => (await store.put(PARTITION_KEY, value)).revision);
    if (index >= oldClusterCount) await raiseRevision(revision, highestRevision, write);
  }
}

interface FencedCluster {
  readonly store: BasicStore;
  /**
   * A fencing condition that holds until the next round of moves starts. Without it, a delayed write from an earlier
   * round could overwrite newer data.
   */
  readonly fence: Condition;
}

async function beginRound(context: CallContext, store: BasicStore): Promise<FencedCluster> {
  const { entry } = await retryTransient(context, () => store.get(PARTITION_KEY));
  await retryTransient(context, () => store.put(PARTITION_KEY, entry?.bytes ?? ''));
  const readResult = await retryTransient(context, () => store.get(PARTITION_KEY));
  return { store, fence: key(PARTITION_KEY).unchangedSince(readResult) };
}

/** Moves each key of `source` that now belongs on another cluster. Resolves with the number of moved keys. */
async function moveMisplacedKeys(
  context: CallContext,
  clusters: readonly FencedCluster[],
  source: FencedCluster,
  onlyIds: boolean,
): Promise<number> {
  const batches = clusters.map((to) => new Batch(context, source, to));
  const cursor = new Cursor(context, source.store, onlyIds ? QUEUES_PREFIX : '');
  for (; await cursor.loadPage(); cursor.advance()) {
    const entry = cursor.entry as Entry;
    const targetIndex = partitionOf(entry.keyBytes, clusters.length);
    const isSelected = onlyIds ? isJobId(entry) : isMovable(entry) && entry.key !== PARTITION_KEY;
    if (isSelected && clusters[targetIndex] !== source) await batches[targetIndex]?.add(entry);
  }
  for (const batch of batches) await batch.flush();
  return batches.reduce((sum, { movedCount }) => sum + movedCount, 0);
}

/** A batch of entries to move from one cluster to another. */
class Batch {
  movedCount = 0;
  readonly #context: CallContext;
  readonly #source: FencedCluster;
  readonly #destination: FencedCluster;
  readonly #puts: PutBuilder;
  #entries: Entry[] = [];
  #bytes = 0;

  constructor(context: CallContext, source: FencedCluster, destination: FencedCluster) {
    this.#context = context;
    this.#source = source;
    this.#destination = destination;
    this.#puts = new PutBuilder(context, destination.store);
  }

  async add(entry: Entry): Promise<void> {
    const bytes = entry.keyBytes.length + entry.bytes.length;
    if (this.#entries.length === MAX_BATCH_KEYS || this.#bytes + bytes > MAX_BATCH_BYTES) await this.flush();
    this.#entries.push(entry);
    this.#bytes += bytes;
  }

  async flush(): Promise<void> {
    const entries = this.#entries;
    if (entries.length === 0) return;
    this.#entries = [];
    this.#bytes = 0;
    const puts = await Promise.all(
      entries.map((entry) => this.#puts.build(entry.keyBytes, entry.bytes, isJobId(entry))),
    );
    const { succeeded } = await retryTransient(this.#context, () =>
      this.#destination.store.txn([this.#destination.fence], puts),
    );
    if (!succeeded) throw placementChangedError();
    const spans = entries.map(({ keyBytes }) => ({ from: keyBytes, to: null }));
    const unchangedConditions = entries.map(({ revision }, index): Comparison => {
      return { condition: true, span: spans[index] as KeySpan, result: 'equal', target: 'mod', value: revision };
    });
    const deletions = spans.map((span): Step => ({ operation: true, type: 'delete', span }));
    // If an entry has changed, the next round moves the whole batch again.
    await retryTransient(this.#context, () => this.#source.store.txn(unchangedConditions, deletions));
    this.movedCount += entries.length;
  }
}

function placementChangedError(): ClientError {
  return new ClientError('Conflict', 'unknown', 'Another program changed the placement at the same time. Try again.');
}
