import { spanOf, toSpan } from '../store/operations.ts';
import type { Entry, Span, Store } from '../store/types.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions } from '../support/options.ts';
import { withJsonEntries } from '../support/printing.ts';
import type { RecipeContext } from './shared/context.ts';
import { type HealthProbe, RESPONSES_PER_RECOVERY } from './shared/health-probe.ts';
import { LatestValue } from './shared/latest-value.ts';
import { listAndWatch, type RangeState } from './shared/list-and-watch.ts';

/** The key prefix of all registered services. */
export const SERVICES_PREFIX = 'services/';
/**
 * How often to recheck a service list with stale entries. After an outage, services stay listed for a while even if
 * their keys are gone.
 */
const RECHECK_MS = 1_000;
/** Keeps the copies of a large range under a tenth of a core. Changes that arrive between two copies are merged. */
const COPIED_ENTRIES_PER_MS = 250;

/**
 * Yields all entries in the key range immediately, and again after each change. A slow consumer misses intermediate
 * states.
 */
export function follow(
  context: RecipeContext & { readonly probe: HealthProbe },
  span: Span,
  options: Parameters<Store['follow']>[1] = {},
): AsyncIterable<RangeState> {
  const keySpan = spanOf(span);
  const from = new TextDecoder().decode(keySpan.from);
  checkOptions('follow', options, ['signal']);
  return from.startsWith(SERVICES_PREFIX)
    ? followServices(context, from, toSpan(keySpan), options.signal)
    : watchStates(context, toSpan(keySpan), options.signal);
}

export async function* watchStates(
  context: RecipeContext,
  span: Span,
  signal?: AbortSignal,
): AsyncGenerator<RangeState, void, void> {
  const stopController = new LinkedController(context.closeSignal, signal);
  const latest = new LatestValue<RangeState>();
  listAndWatch(context, span, { signal: stopController.signal }, (state) => latest.set(state)).then(
    // If the caller aborts, the loop ends normally. If the store closes, the loop throws, so that changes are not
    // missed silently.
    () =>
      latest.end(signal?.aborted === true || !context.closeSignal.aborted ? {} : { error: context.closeSignal.reason }),
    (error: unknown) => latest.end({ error }),
  );
  try {
    for await (const state of latest) {
      const nextCopyMs = context.clock.monotonicMs() + Math.floor(state.size / COPIED_ENTRIES_PER_MS);
      // Yield a copy, because `listAndWatch` mutates the map while the program may still use it.
      yield withJsonEntries(new Map(state));
      const pauseMs = nextCopyMs - context.clock.monotonicMs();
      if (pauseMs > 0) await context.clock.sleep(pauseMs, stopController.signal);
    }
  } finally {
    stopController.abort();
    stopController.release();
  }
}

/** All registered services in a key range. */
class Services extends Map<string, Entry> {
  readonly #probe: HealthProbe;
  readonly #registeredServices: RangeState;

  /**
   * `previous` holds the services from before an outage. They stay listed even if their keys are gone, until they have
   * had time to register again.
   */
  constructor(probe: HealthProbe, previous: Iterable<readonly [string, Entry]>, registered: RangeState) {
    super([...previous, ...registered]);
    this.#probe = probe;
    this.#registeredServices = registered;
  }

  /** Whether the list may be stale: it has services whose keys are gone, or the store is unreachable. */
  get isOld(): boolean {
    return this.size > this.#registeredServices.size || !this.#probe.isStoreReachable;
  }
}

/**
 * Follows registered services. An outage of the store can expire the leases even of healthy services. So after an
 * outage, no service is dropped from the list until it has had time to register again. That time is counted for each
 * service, so that repeated outages cannot keep a dead one listed.
 */
async function* followServices(
  context: RecipeContext & { readonly probe: HealthProbe },
  probeKey: string,
  span: Span,
  signal: AbortSignal | undefined,
): AsyncGenerator<RangeState, void, void> {
  const { probe, clock } = context;
  const stopController = new LinkedController(signal);
  const states = watchStates(context, span, stopController.signal);
  let listedServices: RangeState = new Map();
  let registered = listedServices;
  /** For each listed service whose key is gone, the probe's response count when that was noticed. */
  let missingSince = new Map<string, number>();
  let nextState: Promise<IteratorResult<RangeState, void>> | null = null;
  probe.addKey(probeKey);
  try {
    for (;;) {
      nextState ??= states.next();
      // After an abort the sleep would resolve at once, and starve the watch that has yet to end.
      const needsRecheck = missingSince.size > 0 && !stopController.signal.aborted;
      const recheck = needsRecheck ? [clock.sleep(RECHECK_MS, stopController.signal, true)] : [];
      const change = await Promise.race([nextState, ...recheck]);
      if (change !== undefined) {
        if (change.done === true) return;
        registered = change.value;
        nextState = null;
      }
      const previouslyMissing = missingSince;
      const missingKeys = probe.isRecovering ? [...listedServices.keys()].filter((key) => !registered.has(key)) : [];
      missingSince = new Map(
        missingKeys
          .map((key) => [key, previouslyMissing.get(key) ?? probe.responseCount] as const)
          .filter(([, count]) => probe.responseCount < count + RESPONSES_PER_RECOVERY),
      );
      if (change === undefined && missingSince.size === previouslyMissing.size) continue;
      const keptServices = [...missingSince.keys()].map((key) => [key, listedServices.get(key) as Entry] as const);
      listedServices = new Services(probe, keptServices, registered);
      yield withJsonEntries(listedServices);
    }
  } finally {
    probe.removeKey(probeKey);
    stopController.abort();
    stopController.release();
  }
}
