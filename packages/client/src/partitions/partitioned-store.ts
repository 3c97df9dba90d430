import type { RoutedRecipe } from '../recipes/index.ts';
import { type Condition, type KeySpan, keyBytes, type Operation, type Step, spanOf } from '../store/operations.ts';
import { spanContains } from '../store/transact.ts';
import type {
  Bytes,
  Change,
  Entry,
  GetResult,
  Lease,
  RangeResult,
  Span,
  Store,
  Transaction,
  TxnResult,
} from '../store/types.ts';
import { systemClock } from '../support/clock.ts';
import { ClientError, misused, storeClosed } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { homeOf, homeOfSpan } from './home.ts';
import { PartitionedLease } from './lease.ts';
import { merged } from './merged.ts';
import { PARTITION_KEY, type Placement } from './placement.ts';
import { CheckedTransaction, spansIn, Trial } from './transaction.ts';

type Options<Name extends 'get' | 'range' | 'put' | 'delete' | 'watch' | 'follow' | 'transact'> = Parameters<
  Store[Name]
>;

const REASON = 'Each cluster counts its own revisions, and these keys are on several clusters';
const ADVICE = 'Keys with the same first segment (the part before the first slash) are on the same cluster.';

/** Before the placement is looked at again after an error. */
const PAUSE_MS = 1_000;

/** Passes each call to the cluster of its keys. */
export class PartitionedStore implements Omit<Store, RoutedRecipe> {
  readonly #stores: readonly Store[];
  readonly #leases = new Map<bigint, PartitionedLease>();
  /** Aborted when the store is closed, or when the keys are being moved. */
  readonly #ended = new AbortController();

  constructor({ stores, revision }: Placement<Store>) {
    this.#stores = stores;
    void this.#watchPlacement(revision);
  }

  async get(key: Bytes, options?: Options<'get'>[1]): Promise<GetResult> {
    return this.storeOf(key).get(key, options);
  }

  /** If the span is on several clusters, `revision` is 0: there is none that all entries have in common. */
  async range(span: Span, options: Options<'range'>[1] = {}): Promise<RangeResult> {
    const store = this.#storeOfSpan(spanOf(span));
    if (store !== null) return store.range(span, options);
    const { revision, limit = Infinity } = options;
    if (revision !== undefined) throw misused(`A range cannot be read at a revision here. ${REASON}. ${ADVICE}`);
    // One more than asked for, because the hidden key may be among them.
    const perStore = limit === Infinity ? options : { ...options, limit: limit + 1 };
    const found = await Promise.all(this.#stores.map((each) => each.range(span, perStore)));
    const entries = found.flatMap((each) => each.entries).filter(({ key }) => key !== PARTITION_KEY);
    entries.sort((left, right) => Buffer.compare(left.keyBytes, right.keyBytes));
    const more = entries.length > limit || found.some((each) => each.more);
    const hidden = spanContains(spanOf(span), keyBytes(PARTITION_KEY)) ? found.length : 0;
    const count = found.reduce((sum, each) => sum + each.count, -hidden);
    return { entries: entries.slice(0, limit), more, count, revision: 0 };
  }

  async put(key: Bytes, value: Bytes, options: Options<'put'>[2] = {}): Promise<{ readonly revision: number }> {
    const store = this.storeOf(key);
    const { lease } = options;
    return store.put(
      key,
      value,
      lease instanceof PartitionedLease ? { ...options, lease: await lease.on(store) } : options,
    );
  }

  async delete(which: Bytes | Span, options?: Options<'delete'>[1]): ReturnType<Store['delete']> {
    const store = this.#storeOfSpan(spanOf(which));
    if (store !== null) return store.delete(which, options);
    throw misused(`These keys cannot be deleted together. ${REASON}. Delete each first segment on its own.`);
  }

  async txn(
    when: readonly Condition[],
    then: readonly Operation[],
    otherwise: readonly Operation[] = [],
    options?: Parameters<Store['txn']>[3],
  ): Promise<TxnResult> {
    const store = this.#together(spansIn([...when, ...then, ...otherwise]));
    const translate = (operation: Operation): Promise<Operation> => this.#withLeaseOf(store, operation);
    return store.txn(
      when,
      await Promise.all(then.map(translate)),
      await Promise.all(otherwise.map(translate)),
      options,
    );
  }

  async transact<T>(work: (t: Transaction) => Promise<T>, options?: Options<'transact'>[1]): Promise<T> {
    const trial = new Trial();
    // A function that is not async may throw at once.
    const begin = async (): Promise<T> => work(trial);
    const [outcome] = await Promise.allSettled([begin()]);
    if (trial.span === null) {
      if (outcome.status === 'rejected') throw outcome.reason;
      return outcome.value;
    }
    const store = this.#together([trial.span]);
    const first = trial.span;
    const check = (span: KeySpan): void => void this.#together([first, span]);
    return store.transact((t) => work(new CheckedTransaction(t, check)), options);
  }

  watch(which: Bytes | Span, options: Options<'watch'>[1] = {}): AsyncIterable<Change> {
    const store = this.#storeOfSpan(spanOf(which));
    if (store !== null) return store.watch(which, options);
    if (options.from !== undefined) throw misused(`A watch cannot begin at a revision here. ${REASON}. ${ADVICE}`);
    const ended = new LinkedController(options.signal);
    // All begin now, not when the loop does: no change after this call may be missed.
    const watches = this.#stores.map((each) => each.watch(which, { ...options, signal: ended.signal }));
    return changesOf(watches, ended);
  }

  follow(span: Span, options: Options<'follow'>[1] = {}): AsyncIterable<ReadonlyMap<string, Entry>> {
    const store = this.#storeOfSpan(spanOf(span));
    if (store !== null) return store.follow(span, options);
    const ended = new LinkedController(options.signal);
    return statesOf(
      this.#stores.map((each) => each.follow(span, { signal: ended.signal })),
      ended,
    );
  }

  /** For keys on any cluster. Each cluster grants a lease of its own with the first key, and `entry.lease` is that one's number. */
  async lease(options: Parameters<Store['lease']>[0]): Promise<Lease> {
    const lease = new PartitionedLease(options, () => this.#leases.delete(lease.id));
    this.#leases.set(lease.id, lease);
    return lease;
  }

  /** Closes the stores of all clusters. */
  async close(): Promise<void> {
    this.#ended.abort(storeClosed());
    await Promise.all(this.#stores.map((store) => store.close()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Returns the one cluster of a transaction's keys. */
  #together(spans: readonly KeySpan[]): Store {
    const [store = this.#at(0), ...others] = new Set(spans.map((span) => this.#storeOfSpan(span)));
    if (store !== null && others.length === 0) return store;
    throw misused(`The transaction is impossible. ${REASON}. ${ADVICE}`);
  }

  storeOf(key: Bytes): Store {
    return this.#at(homeOf(keyBytes(key), this.#stores.length));
  }

  /** Returns null if the keys may be on several clusters. */
  #storeOfSpan(span: KeySpan): Store | null {
    const home = homeOfSpan(span, this.#stores.length);
    return home === null ? this.#check(null) : this.#at(home);
  }

  #at(home: number): Store {
    return this.#check(this.#stores[home] as Store);
  }

  #check<Value>(value: Value): Value {
    this.#ended.signal.throwIfAborted();
    return value;
  }

  async #withLeaseOf(store: Store, operation: Operation): Promise<Operation> {
    const step = operation as Step;
    const lease = step.type === 'put' ? this.#leases.get(step.lease) : undefined;
    return lease === undefined ? step : ({ ...step, lease: (await lease.on(store)).id } as Step);
  }

  /** Ends the store when somebody moves keys. They would seem to be missing, and new ones would be written to the wrong cluster. */
  async #watchPlacement(placedAt: number): Promise<void> {
    const { signal } = this.#ended;
    const first = this.#stores[0] as Store;
    for (let from = placedAt + 1; !signal.aborted; await systemClock.sleep(PAUSE_MS, signal, true)) {
      try {
        for await (const _ of first.watch(PARTITION_KEY, { from, signal, isBackground: true })) return this.#onMove();
      } catch {
        // After a compaction, the watch cannot tell whether there was a change.
      }
      try {
        const { entry, revision } = await first.get(PARTITION_KEY, { signal });
        if (entry?.revision !== placedAt) return this.#onMove();
        from = revision + 1;
      } catch {
        // No answer yet.
      }
    }
  }

  #onMove(): void {
    const text =
      'Clusters were added, so keys are on other clusters than before. Open the partitioned store again, with all clusters.';
    this.#ended.abort(new ClientError('Reset', 'notApplied', text));
  }
}

async function* changesOf(
  watches: readonly AsyncIterable<Change>[],
  ended: LinkedController,
): AsyncGenerator<Change, void, void> {
  try {
    // The changes of one revision stay together.
    for await (const { value } of merged(watches, (change) => !change.isLast)) {
      if (value.key !== PARTITION_KEY) yield value;
    }
  } finally {
    ended.abort();
    ended.release();
  }
}

async function* statesOf(
  states: readonly AsyncIterable<ReadonlyMap<string, Entry>>[],
  ended: LinkedController,
): AsyncGenerator<ReadonlyMap<string, Entry>, void, void> {
  const newest = new Map<number, ReadonlyMap<string, Entry>>();
  try {
    for await (const { source, value } of merged(states)) {
      newest.set(source, value);
      if (newest.size < states.length) continue;
      const all = new Map([...newest.values()].flatMap((state) => [...state]));
      all.delete(PARTITION_KEY);
      yield all;
    }
  } finally {
    ended.abort();
    ended.release();
  }
}
