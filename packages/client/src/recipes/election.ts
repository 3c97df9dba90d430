import { bytes } from '../store/operations.ts';
import { findObserver } from '../store/simulator.ts';
import type { LockHandle, Store } from '../store/types.ts';
import { withUnitToMs } from '../support/duration.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkFunction, checkOptions } from '../support/options.ts';
import { watchStates } from './follow.ts';
import { checkName } from './shared/arguments.ts';
import { asLongRunning, type RecipeContext, trackPendingWork } from './shared/context.ts';
import { DEFAULT_TTL } from './shared/leases.ts';
import { type RangeState } from './shared/list-and-watch.ts';
import { type AcquireOptions, acquire, isDirectChild, type Ownership } from './shared/waiter.ts';

type Work = (term: LockHandle) => unknown;

/** Implements `Store.lead`. If the store is closed, the promise resolves instead of rejecting. */
export async function lead(
  context: RecipeContext,
  name: string,
  work: Work,
  options: Parameters<Store['lead']>[2] = {},
): Promise<void> {
  checkName(name, 'An election');
  checkFunction(work, 'The second argument of lead');
  checkOptions('lead', options, ['signal', 'ttl', 'value']);
  const { ttl = DEFAULT_TTL, value = '', signal } = options;
  bytes(value); // Throws if the value is invalid.
  await campaign(context, name, work, { value, signal, ttlMs: withUnitToMs(ttl, 'The option ttl of lead') });
}

interface CampaignOptions extends Pick<AcquireOptions, 'ttlMs' | 'value' | 'allowsUnleasedKeys'> {
  readonly signal: AbortSignal | undefined;
  /** Whether `signal` only ends the campaign, without aborting the signal of a term that has begun. */
  readonly graceful?: boolean | undefined;
}

/** Implements `lead`, without validating the arguments. The recipe for scheduled tasks calls this function directly. */
export async function campaign(
  context: RecipeContext,
  name: string,
  work: (term: Ownership) => unknown,
  { signal, graceful = false, ...options }: CampaignOptions,
): Promise<void> {
  const stopController = new LinkedController(context.closeSignal, signal);
  try {
    while (!stopController.signal.aborted) {
      const ownershipSignal = graceful ? undefined : stopController.signal;
      const description = `the leadership of "${name}"`;
      const acquireOptions = { ...options, description, signal: stopController.signal, ownershipSignal };
      const term = await acquire(asLongRunning(context), name, acquireOptions);
      if (await trackPendingWork(context, serveTerm(term, work, stopController.signal))) return;
    }
  } catch (error) {
    if (!stopController.signal.aborted) throw error;
  } finally {
    stopController.release();
  }
}

/**
 * Runs `work` for one term, and resolves with whether this process stayed leader. If leadership was lost, the result or
 * error of `work` is ignored.
 */
async function serveTerm(
  term: Ownership,
  work: (term: Ownership) => unknown,
  stopSignal: AbortSignal,
): Promise<boolean> {
  try {
    if (!stopSignal.aborted) await work(term);
    return !term.isLost;
  } catch (error) {
    if (!term.isLost && !stopSignal.aborted) throw error;
    return !term.isLost;
  } finally {
    await term[Symbol.asyncDispose]();
  }
}

interface Leader {
  readonly value: string;
  /** The leader's fencing token. */
  readonly token: number;
}

/** Yields the current leader, and yields again whenever the leader changes. */
export function leader(
  context: RecipeContext,
  name: string,
  options: Parameters<Store['leader']>[1] = {},
): AsyncIterable<Leader | null> {
  checkName(name, 'An election');
  checkOptions('leader', options, ['signal']);
  return watchLeaders(name, watchStates(context, { prefix: `${name}/` }, options.signal));
}

async function* watchLeaders(
  name: string,
  states: AsyncIterable<RangeState>,
): AsyncGenerator<Leader | null, void, void> {
  let lastLeader: Leader | null | undefined;
  for await (const state of states) {
    const currentLeader = findLeader(name, state);
    if (
      lastLeader !== undefined &&
      lastLeader?.token === currentLeader?.token &&
      lastLeader?.value === currentLeader?.value
    )
      continue;
    lastLeader = currentLeader;
    findObserver()?.report(`learns that the leader of "${name}" is ${JSON.stringify(currentLeader)}`);
    yield currentLeader;
  }
}

function findLeader(name: string, candidates: RangeState): Leader | null {
  let oldest: { readonly createRevision: number; readonly text: string } | null = null;
  for (const entry of candidates.values()) {
    if (!isDirectChild(name, entry.key)) continue;
    if (oldest === null || entry.createRevision < oldest.createRevision) oldest = entry;
  }
  return oldest === null ? null : { value: oldest.text, token: oldest.createRevision };
}
