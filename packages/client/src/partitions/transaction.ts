import {
  type Comparison,
  type Condition,
  comparisonsOf,
  type KeySpan,
  keyBytes,
  type Operation,
  type Step,
  spanOf,
} from '../store/operations.ts';
import { TRACK_CALL, trackCall } from '../store/transact.ts';
import type { Bytes, Entry, Store, Transaction } from '../store/types.ts';
import { checkFunction } from '../support/options.ts';

type Attempts = ReadonlyMap<Store, Transaction>;

/**
 * Runs a transaction on the cluster that owns its first key. That key is unknown until `work` runs, so the first
 * attempt begins on every cluster. An attempt that gets no operation sends no request.
 */
export async function transactOnOwner<T>(
  stores: readonly Store[],
  requireSingleStore: (spans: readonly KeySpan[]) => Store,
  work: (t: Transaction) => Promise<T>,
  options: Parameters<Store['transact']>[1],
): Promise<T> {
  checkFunction(work, 'The first argument of transact');
  let firstSpan: KeySpan | undefined;
  let owner = stores[0] as Store;
  const route = (spans: readonly KeySpan[]): Store => {
    owner = requireSingleStore(firstSpan === undefined ? spans : [firstSpan, ...spans]);
    firstSpan ??= spans[0];
    return owner;
  };
  const runWork = async (attempts: Attempts): Promise<T> => work(new RoutedTransaction(attempts, route));
  const firstAttempts = new Map<Store, Transaction>();
  const firstResult = Promise.withResolvers<T>();
  const runAttempt = (store: Store, attempt: Transaction): Promise<T> => {
    if (firstAttempts.has(store)) return runWork(new Map([[store, attempt]]));
    firstAttempts.set(store, attempt);
    if (firstAttempts.size === stores.length) firstResult.resolve(runWork(firstAttempts));
    return firstResult.promise;
  };
  const results = stores.map((store) => store.transact((attempt) => runAttempt(store, attempt), options));
  await Promise.allSettled(results);
  return results[stores.indexOf(owner)] as Promise<T>;
}

/** Passes each call, with all its arguments, to the attempt on the cluster that `route` returns for its keys. */
class RoutedTransaction implements Transaction {
  readonly #attempts: Attempts;
  readonly #route: (spans: readonly KeySpan[]) => Store;

  constructor(attempts: Attempts, route: (spans: readonly KeySpan[]) => Store) {
    this.#attempts = attempts;
    this.#route = route;
  }

  async get(...input: Parameters<Transaction['get']>): Promise<Entry | null> {
    return this.#findAttemptOfKey(input[0]).get(...input);
  }

  async range(...input: Parameters<Transaction['range']>): Promise<readonly Entry[]> {
    return this.#findAttempt([spanOf(input[0])]).range(...input);
  }

  put(...input: Parameters<Transaction['put']>): void {
    this.#findAttemptOfKey(input[0]).put(...input);
  }

  delete(...input: Parameters<Transaction['delete']>): void {
    this.#findAttemptOfKey(input[0]).delete(...input);
  }

  include(...parts: readonly (Condition | Operation)[]): void {
    this.#findAttempt(getKeySpans(parts)).include(...parts);
  }

  [TRACK_CALL]<T>(call: Promise<T>): Promise<T> {
    return [...this.#attempts.values()].reduce((tracked, attempt) => trackCall(attempt, tracked), call);
  }

  #findAttemptOfKey(key: Bytes): Transaction {
    return this.#findAttempt([{ from: keyBytes(key), to: null }]);
  }

  #findAttempt(spans: readonly KeySpan[]): Transaction {
    return this.#attempts.get(this.#route(spans)) as Transaction;
  }
}

/** Returns the keys that conditions and operations touch. */
export function getKeySpans(parts: readonly (Condition | Operation)[]): readonly KeySpan[] {
  return parts
    .flatMap((part): readonly (Condition | Operation)[] => ('condition' in part ? comparisonsOf(part) : [part]))
    .map((part) => {
      const { span, key } = part as (Comparison | Step) & { readonly span?: KeySpan; readonly key?: Uint8Array };
      return span ?? { from: key as Uint8Array, to: null };
    });
}
