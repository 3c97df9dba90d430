import type { RecipeContext } from '../recipes/shared/context.ts';
import type { BasicStore, RequestOptions } from '../store/types.ts';
import type { QueueKeys } from './layout/keys.ts';
import type { SortKeyGenerator } from './layout/sort-keys.ts';

export interface QueueScope {
  readonly context: RecipeContext;
  readonly keys: QueueKeys;
  readonly sortKeys: SortKeyGenerator;
}

/** A queue as a task sees it, which repeats its requests until `signal` aborts. */
export interface TaskScope extends QueueScope {
  readonly signal: AbortSignal;
}

/** A queue as one call sees it: each request of the store has the call's signal and timeout. */
export interface CallScope {
  readonly context: Pick<RecipeContext, 'store' | 'clock'>;
  readonly keys: QueueKeys;
  readonly sortKeys: SortKeyGenerator;
  readonly signal: AbortSignal | undefined;
  /** Whether the call leaves jobs of earlier layouts unconverted, and so does not see them. Default: false. */
  readonly skipsOldJobs?: boolean;
}

export function createCallScope(
  { context: { store, clock }, keys, sortKeys }: Omit<CallScope, 'signal'>,
  limits: RequestOptions,
): CallScope {
  return { context: { store: withLimits(store, limits), clock }, keys, sortKeys, signal: limits.signal };
}

function withLimits(store: BasicStore, limits: RequestOptions): BasicStore {
  return {
    get: (key, options) => store.get(key, { ...options, ...limits }),
    range: (span, options) => store.range(span, { ...options, ...limits }),
    put: (key, value, options) => store.put(key, value, { ...options, ...limits }),
    delete: (key, options) => store.delete(key, { ...options, ...limits }),
    txn: (when, then, otherwise, options) => store.txn(when, then, otherwise, { ...options, ...limits }),
    watch: (...input) => store.watch(...input),
    lease: (options) => store.lease(options),
    close: () => store.close(),
  };
}
