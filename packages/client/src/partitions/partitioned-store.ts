import type { RoutedRecipe } from '../connect/with-recipes.ts';
import {
  type Condition,
  type KeySpan,
  keyBytes,
  type Operation,
  ownBytes,
  type Step,
  spanOf,
} from '../store/operations.ts';
import { toRangeResult } from '../store/pages.ts';
import { spanContains } from '../store/transact.ts';
import type {
  Bytes,
  Change,
  Entry,
  GetResult,
  Lease,
  PageOptions,
  RangePage,
  RangeResult,
  Span,
  Store,
  Transaction,
  TxnResult,
} from '../store/types.ts';
import { systemClock } from '../support/clock.ts';
import { ClientError, misuseError, storeClosedError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { PartitionedLease } from './lease.ts';
import { mergeStreams } from './merge-streams.ts';
import { PARTITION_KEY, type Placement } from './placement.ts';
import { partitionOf, partitionOfSpan } from './rendezvous-hash.ts';
import { getKeySpans, transactOnOwner } from './transaction.ts';

type StoreParameters<Name extends 'get' | 'put' | 'delete' | 'watch' | 'follow' | 'transact'> = Parameters<Store[Name]>;

const CROSS_CLUSTER_REASON = 'Each cluster counts its own revisions, and these keys are on several clusters';
const COLOCATION_ADVICE = 'Keys with the same first segment (the part before the first slash) are on the same cluster.';

/** Delay before the placement (the assignment of keys to clusters) is checked again after an error. */
const RETRY_DELAY_MS = 1_000;

/** Routes each call to the cluster that owns its keys. */
export class PartitionedStore implements Omit<Store, RoutedRecipe> {
  readonly #stores: readonly Store[];
  readonly #leases = new Map<bigint, PartitionedLease>();
  /** Aborted when the store is closed or a repartition starts. */
  readonly #lifetimeController = new AbortController();

  constructor({ stores, revision }: Placement<Store>) {
    this.#stores = stores;
    void this.#watchPlacement(revision);
  }

  async get(key: Bytes, options?: StoreParameters<'get'>[1]): Promise<GetResult> {
    return this.storeOf(key).get(key, options);
  }

  /** If the span covers several clusters, the result's `revision` is 0, because each cluster counts its own. */
  async range(span: Span, options: PageOptions = {}): Promise<RangeResult & RangePage> {
    const keySpan = spanOf(span);
    const store = this.#storeOfSpan(keySpan);
    if (store !== null) return store.range(span, options);
    const { revision, limit = Infinity } = options;
    if (revision !== undefined)
      throw misuseError(`A range cannot be read at a revision here. ${CROSS_CLUSTER_REASON}. ${COLOCATION_ADVICE}`);
    // The caller may reuse its options while the requests are in flight.
    options = { ...options };
    // Read one extra entry, because each result may include the internal `PARTITION_KEY`, which is filtered out.
    const perStoreOptions = limit === Infinity ? options : { ...options, limit: limit + 1 };
    const results = await Promise.all(this.#stores.map((each) => each.range(span, perStoreOptions)));
    const entries = results.flatMap((each) => each.entries).filter(({ key }) => key !== PARTITION_KEY);
    entries.sort((left, right) => Buffer.compare(left.keyBytes, right.keyBytes));
    if (options.order === 'descending') entries.reverse();
    const more = entries.length > limit || results.some((each) => each.more);
    const hiddenKeyCount = spanContains(keySpan, keyBytes(PARTITION_KEY)) ? results.length : 0;
    const count = results.reduce((sum, each) => sum + each.count, -hiddenKeyCount);
    return toRangeResult({ entries: entries.slice(0, limit), more, count, revision: 0 }, options);
  }

  async put(key: Bytes, value: Bytes, options: StoreParameters<'put'>[2] = {}): Promise<{ readonly revision: number }> {
    const store = this.storeOf(key);
    const { lease } = options;
    if (!(lease instanceof PartitionedLease)) return store.put(key, value, options);
    return store.put(ownBytes(key), ownBytes(value), { ...options, lease: await lease.leaseFor(store) });
  }

  async delete(keyOrSpan: Bytes | Span, options?: StoreParameters<'delete'>[1]): ReturnType<Store['delete']> {
    const store = this.#storeOfSpan(spanOf(keyOrSpan));
    if (store !== null) return store.delete(keyOrSpan, options);
    throw misuseError(
      `These keys cannot be deleted together. ${CROSS_CLUSTER_REASON}. Use one delete call per top-level prefix.`,
    );
  }

  async txn(
    when: readonly Condition[],
    then: readonly Operation[],
    otherwise: readonly Operation[] = [],
    options?: Parameters<Store['txn']>[3],
  ): Promise<TxnResult> {
    const store = this.#requireSingleStore(getKeySpans([...when, ...then, ...otherwise]));
    const resolveLease = (operation: Operation): Promise<Operation> => this.#withClusterLease(store, operation);
    // The caller may reuse its arrays while the leases are granted.
    const conditions = [...when];
    const [success, failure] = await Promise.all([
      Promise.all(then.map(resolveLease)),
      Promise.all(otherwise.map(resolveLease)),
    ]);
    return store.txn(conditions, success, failure, options);
  }

  async transact<T>(work: (t: Transaction) => Promise<T>, options?: StoreParameters<'transact'>[1]): Promise<T> {
    return transactOnOwner(this.#stores, (spans) => this.#requireSingleStore(spans), work, options);
  }

  watch(keyOrSpan: Bytes | Span, options: StoreParameters<'watch'>[1] = {}): AsyncIterable<Change> {
    const store = this.#storeOfSpan(spanOf(keyOrSpan));
    if (store !== null) return store.watch(keyOrSpan, options);
    if (options.from !== undefined)
      throw misuseError(`A watch cannot begin at a revision here. ${CROSS_CLUSTER_REASON}. ${COLOCATION_ADVICE}`);
    const controller = new LinkedController(options.signal);
    // All watches open now, not when iteration starts, so that no change after this call is missed.
    const watches = this.#stores.map((each) => each.watch(keyOrSpan, { ...options, signal: controller.signal }));
    return mergeChanges(watches, controller);
  }

  follow(span: Span, options: StoreParameters<'follow'>[1] = {}): AsyncIterable<ReadonlyMap<string, Entry>> {
    const store = this.#storeOfSpan(spanOf(span));
    if (store !== null) return store.follow(span, options);
    const controller = new LinkedController(options.signal);
    return mergeStates(
      this.#stores.map((each) => each.follow(span, { ...options, signal: controller.signal })),
      controller,
    );
  }

  /**
   * Returns a lease for keys on any cluster. Each cluster grants its own underlying lease on first use. A stored
   * entry's `lease` field is the id of that underlying lease.
   */
  async lease(options: Parameters<Store['lease']>[0]): Promise<Lease> {
    checkOptions('lease', options, ['ttl', 'keepAlive']);
    const lease = new PartitionedLease(options, () => this.#leases.delete(lease.id));
    this.#leases.set(lease.id, lease);
    return lease;
  }

  /** Closes the stores of all clusters. */
  async close(): Promise<void> {
    this.#lifetimeController.abort(storeClosedError());
    await Promise.all(this.#stores.map((store) => store.close()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Returns the cluster that owns all the spans, and throws if they cover several. */
  #requireSingleStore(spans: readonly KeySpan[]): Store {
    const [store = this.#storeAt(0), ...others] = new Set(spans.map((span) => this.#storeOfSpan(span)));
    if (store !== null && others.length === 0) return store;
    throw misuseError(`Cannot run this transaction. ${CROSS_CLUSTER_REASON}. ${COLOCATION_ADVICE}`);
  }

  storeOf(key: Bytes): Store {
    return this.#storeAt(partitionOf(keyBytes(key), this.#stores.length));
  }

  /** Returns null if the keys may be on several clusters. */
  #storeOfSpan(span: KeySpan): Store | null {
    const partition = partitionOfSpan(span, this.#stores.length);
    return partition === null ? this.#returnIfOpen(null) : this.#storeAt(partition);
  }

  #storeAt(partition: number): Store {
    return this.#returnIfOpen(this.#stores[partition] as Store);
  }

  #returnIfOpen<Value>(value: Value): Value {
    this.#lifetimeController.signal.throwIfAborted();
    return value;
  }

  async #withClusterLease(store: Store, operation: Operation): Promise<Operation> {
    const step = operation as Step;
    const lease = step.type === 'put' ? this.#leases.get(step.lease) : undefined;
    return lease === undefined ? step : ({ ...step, lease: (await lease.leaseFor(store)).id } as Step);
  }

  /**
   * Watches the placement, and makes all later calls fail once a repartition starts. Otherwise moved keys would seem to
   * be missing, and writes would go to the wrong cluster.
   */
  async #watchPlacement(placementRevision: number): Promise<void> {
    const { signal } = this.#lifetimeController;
    const firstStore = this.#stores[0] as Store;
    for (let from = placementRevision + 1; !signal.aborted; await systemClock.sleep(RETRY_DELAY_MS, signal, true)) {
      try {
        for await (const _ of firstStore.watch(PARTITION_KEY, { from, signal, isBackground: true }))
          return this.#onRepartition();
      } catch {
        // The watch failed, for example after a compaction, so read the key to find out whether it has changed.
      }
      try {
        const { entry, revision } = await firstStore.get(PARTITION_KEY, { signal });
        if (entry?.revision !== placementRevision) return this.#onRepartition();
        from = revision + 1;
      } catch {
        // The loop retries.
      }
    }
  }

  #onRepartition(): void {
    const text = 'Clusters were added, so keys have moved. Open the partitioned store again, with all clusters.';
    this.#lifetimeController.abort(new ClientError('Reset', 'notApplied', text));
  }
}

async function* mergeChanges(
  watches: readonly AsyncIterable<Change>[],
  controller: LinkedController,
): AsyncGenerator<Change, void, void> {
  try {
    // The changes of one revision stay together.
    for await (const { value } of mergeStreams(watches, (change) => !change.isLast)) {
      if (value.key !== PARTITION_KEY) yield value;
    }
  } finally {
    controller.abort();
    controller.release();
  }
}

async function* mergeStates(
  states: readonly AsyncIterable<ReadonlyMap<string, Entry>>[],
  controller: LinkedController,
): AsyncGenerator<ReadonlyMap<string, Entry>, void, void> {
  const latestBySource = new Map<number, ReadonlyMap<string, Entry>>();
  try {
    for await (const { source, value } of mergeStreams(states)) {
      latestBySource.set(source, value);
      if (latestBySource.size < states.length) continue;
      const mergedState = new Map([...latestBySource.values()].flatMap((state) => [...state]));
      mergedState.delete(PARTITION_KEY);
      yield mergedState;
    }
  } finally {
    controller.abort();
    controller.release();
  }
}
