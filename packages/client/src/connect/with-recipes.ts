/**
 * Assembles the recipes: the higher-level features, such as locks, elections and queues, that a `Store` adds to the
 * primitives of a `BasicStore`.
 */

import { Queues } from '../queue/queue.ts';
import { breakerVotes } from '../recipes/breaker-votes.ts';
import { lead, leader } from '../recipes/election.ts';
import { follow } from '../recipes/follow.ts';
import { lock } from '../recipes/lock.ts';
import { rateLimit } from '../recipes/rate-limit.ts';
import { register } from '../recipes/register.ts';
import type { RecipeContext } from '../recipes/shared/context.ts';
import { HealthProbe } from '../recipes/shared/health-probe.ts';
import { watchValue } from '../recipes/value.ts';
import { TransportStore } from '../store/basic-store.ts';
import { CommitMarkers } from '../store/commit-markers.ts';
import { findObserver } from '../store/simulator.ts';
import { transact } from '../store/transact.ts';
import type { BasicStore, Bytes, Store } from '../store/types.ts';
import { type Clock, systemClock } from '../support/clock.ts';
import { misuseError, storeClosedError } from '../support/error.ts';

/** The recipes that need no lease, and so also work in browsers. */
export type BrowserRecipe = keyof ReturnType<typeof createBrowserRecipes>;

/** The recipes that may span several clusters. A partitioned (sharded) store implements these itself. */
type CrossPartitionRecipe = 'transact' | 'follow';
/** The recipes that a partitioned store routes to a single cluster. */
export type RoutedRecipe = Exclude<keyof Store, keyof BasicStore | CrossPartitionRecipe | symbol>;

interface Route {
  /** The key that selects the recipe's cluster: either the recipe's first argument (`'name'`), or a fixed prefix. */
  readonly routingKey: 'name' | `${string}/`;
  /** Whether the recipe returns a promise. If so, a routing error must reject that promise instead of being thrown. */
  readonly isAsync: boolean;
}

const ROUTES: Readonly<Record<RoutedRecipe, Route>> = {
  leader: { routingKey: 'name', isAsync: false },
  value: { routingKey: 'name', isAsync: true },
  lock: { routingKey: 'name', isAsync: true },
  lead: { routingKey: 'name', isAsync: true },
  register: { routingKey: 'services/', isAsync: true },
  queue: { routingKey: 'queues/', isAsync: false },
  schedule: { routingKey: 'schedules/', isAsync: true },
  rateLimit: { routingKey: 'rates/', isAsync: false },
  breakerVotes: { routingKey: 'breakers/', isAsync: false },
};

/** Maximum time that `close` waits for pending work. */
const CLOSE_TIMEOUT_MS = 2_000;

/** Adds all recipes to a basic store. Closing the result closes `store`. */
export function withRecipes(basicStore: BasicStore, clock: Clock = systemClock): Store {
  const store = findObserver()?.wrapStore(basicStore, 'program') ?? basicStore;
  const recipeStore = findObserver()?.wrapStore(basicStore, 'recipe') ?? basicStore;
  const closeController = new AbortController();
  const context: RecipeContext = {
    store: recipeStore,
    clock,
    closeSignal: closeController.signal,
    pendingWork: new Set(),
    explainTimeout(error) {
      const cause = TransportStore.findConnectFailure(basicStore);
      if (cause !== null) Object.assign(error, { message: `${error.message} Last error: ${cause.message}.`, cause });
    },
  };
  const markers = new CommitMarkers(store, () => clock.random());
  const queues = new Queues(context);
  const close = async (): Promise<void> => {
    if (!closeController.signal.aborted) {
      closeController.abort(storeClosedError());
      const timerController = new AbortController();
      const cleanup = drainPendingWork(context).then(() => markers.close());
      await Promise.race([cleanup, clock.sleep(CLOSE_TIMEOUT_MS, timerController.signal)]);
      timerController.abort();
    }
    await store.close();
  };
  return {
    ...bindBasicCalls(store),
    ...createBrowserRecipes(context, store, markers),
    lock: (...input) => lock(context, ...input),
    lead: (...input) => lead(context, ...input),
    register: (...input) => register(context, ...input),
    queue: (...input) => queues.queue(...input),
    schedule: async (...input) => (await import('../recipes/schedule/schedule.ts')).schedule(context, ...input),
    rateLimit: (...input) => rateLimit(context, ...input),
    breakerVotes: () => breakerVotes(context),
    close,
    [Symbol.asyncDispose]: close,
  };
}

async function drainPendingWork({ pendingWork }: RecipeContext): Promise<void> {
  // Work that finishes may start more work, such as revoking a lease.
  while (pendingWork.size > 0) await Promise.all(pendingWork);
}

/**
 * Like `withRecipes`, for browsers. Unsupported recipes throw an explanatory error, which helps programs that are not
 * type-checked.
 */
export function withBrowserRecipes(
  store: BasicStore,
  clock: Clock,
): BasicStore & Pick<Store, BrowserRecipe> & AsyncDisposable {
  const closeController = new AbortController();
  const context: RecipeContext = { store, clock, closeSignal: closeController.signal, pendingWork: new Set() };
  const close = async (): Promise<void> => {
    closeController.abort(storeClosedError());
    await store.close();
  };
  // Commit markers (keys that make a transaction idempotent) need a lease, and browsers have no leases. So this stub
  // requests a lease only to trigger the store's explanatory error.
  const rejectCommit = async (): Promise<null> => {
    await store.lease({ ttl: '1s' });
    return null;
  };
  const unsupportedStubs = Object.keys(ROUTES).map((name) => {
    const reject = (): never => {
      throw misuseError(
        `"${name}" is not available in a web page, because browsers suspend background pages. Use it on a server.`,
      );
    };
    return [name, reject];
  });
  return {
    // The supported recipes override their stubs below.
    ...(Object.fromEntries(unsupportedStubs) as object),
    ...bindBasicCalls(store),
    ...createBrowserRecipes(context, store, { commit: rejectCommit }),
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** Returns the recipes of a partitioned store. `getStore` returns the cluster that owns a key. */
export function createRoutedRecipes(getStore: (key: Bytes) => Store): Pick<Store, RoutedRecipe> {
  const recipes = Object.entries(ROUTES).map(([name, { routingKey, isAsync }]) => {
    const run = (...input: readonly unknown[]): unknown => {
      const store = getStore(routingKey === 'name' ? (input[0] as Bytes) : routingKey);
      return (store[name as RoutedRecipe] as (...input: readonly unknown[]) => unknown)(...input);
    };
    return [name, isAsync ? async (...input: readonly unknown[]) => run(...input) : run];
  });
  return Object.fromEntries(recipes) as Pick<Store, RoutedRecipe>;
}

function bindBasicCalls(store: BasicStore): Omit<BasicStore, 'close'> {
  return {
    get: (...input) => store.get(...input),
    range: (...input) => store.range(...input),
    put: (...input) => store.put(...input),
    delete: (...input) => store.delete(...input),
    txn: (...input) => store.txn(...input),
    watch: (...input) => store.watch(...input),
    lease: (...input) => store.lease(...input),
  };
}

/** `store` gets the requests for the program's keys. Only in the simulator does it differ from `context.store`. */
function createBrowserRecipes(
  context: RecipeContext,
  store: BasicStore,
  markers: Pick<CommitMarkers, 'commit'>,
): Pick<Store, 'transact' | 'follow' | 'leader' | 'value'> {
  const runTransaction: Store['transact'] = (...input) => transact(valueContext, markers, ...input);
  const valueContext = { ...context, store, probe: new HealthProbe(context), transact: runTransaction };
  return {
    transact: runTransaction,
    follow: (...input) => follow(valueContext, ...input),
    leader: (...input) => leader(context, ...input),
    value: (key, options) => watchValue(valueContext, key, options),
  };
}
