import { put } from '../store/operations.ts';
import { findObserver } from '../store/simulator.ts';
import type { BreakerVote, BreakerVotes } from '../store/types.ts';
import { Moment } from '../support/clock.ts';
import { withDeadline } from '../support/deadline.ts';
import { argumentTypeError, ClientError } from '../support/error.ts';
import { checkFunction } from '../support/options.ts';
import { type RecipeContext, retryUntilAnswered } from './shared/context.ts';
import { grantLease } from './shared/leases.ts';
import { listAndWatch, type RangeState } from './shared/list-and-watch.ts';

const CAST_TIMEOUT_MS = 5_000;
const USAGE = "votes.cast('payments', { observer: 'web-1', sequence: 1, forMs: 5000 })";

/**
 * Shares the votes of a `sharedBreaker` between processes. Each vote is a key whose lease lasts as long as the vote.
 */
export function breakerVotes(context: RecipeContext): BreakerVotes {
  const targetPrefix = (target: string): string => `breakers/${encodeSegment(target, 'The target')}/`;
  const voteKey = (target: string, observer: string): string =>
    targetPrefix(target) + encodeSegment(observer, 'The observer');
  const createTimeoutError = (): ClientError =>
    new ClientError('Timeout', 'unknown', `No member responded within ${CAST_TIMEOUT_MS} ms. The vote may not count.`);
  return {
    cast: (target, newVote) =>
      withDeadline(context, { timeoutMs: CAST_TIMEOUT_MS, createTimeoutError }, async (signal) => {
        if (typeof newVote?.forMs !== 'number')
          throw argumentTypeError('The vote', newVote, '{ observer, sequence, forMs }', USAGE);
        const { observer, sequence, forMs } = newVote;
        const key = voteKey(target, observer);
        const lease = await grantLease(context, { ttlMs: forMs, keepAlive: false, signal });
        const putVote = put(key, JSON.stringify({ sequence, forMs }), { lease });
        await retryUntilAnswered(context, signal, (limits) => context.store.txn([], [putVote], [], limits));
        findObserver()?.report(`votes to open the breaker "${target}"`);
      }),
    withdraw: async (target, observer) => {
      await context.store.delete(voteKey(target, observer));
      findObserver()?.report(`withdraws its vote on the breaker "${target}"`);
    },
    watch: (target, listener) => {
      checkFunction(listener, 'The second argument of watch');
      const releaseController = new AbortController();
      const seenVotes = new SeenVotes(context, targetPrefix(target).length);
      const onState = (state: RangeState): void => listener(seenVotes.update(state));
      void listAndWatch(
        context,
        { prefix: targetPrefix(target) },
        { signal: releaseController.signal, isBackground: true },
        onState,
      ).catch(
        // Without votes, a shared breaker behaves like a local breaker.
        () => listener([]),
      );
      const release = (): void => releaseController.abort();
      return { release, [Symbol.dispose]: release };
    },
  };
}

function encodeSegment(name: string, subject: string): string {
  if (typeof name !== 'string') throw argumentTypeError(subject, name, 'a string', USAGE);
  return encodeURIComponent(name);
}

/** Records when each vote was first seen locally, because the clocks of processes may differ. */
class SeenVotes {
  readonly #context: RecipeContext;
  readonly #prefixLength: number;
  #firstSeenByRevision = new Map<number, Moment>();

  constructor(context: RecipeContext, prefixLength: number) {
    this.#context = context;
    this.#prefixLength = prefixLength;
  }

  update(state: RangeState): readonly BreakerVote[] {
    const previousFirstSeen = this.#firstSeenByRevision;
    this.#firstSeenByRevision = new Map();
    return [...state.values()].map((entry) => {
      const firstSeen = previousFirstSeen.get(entry.revision) ?? new Moment(this.#context.clock);
      this.#firstSeenByRevision.set(entry.revision, firstSeen);
      const { sequence, forMs } = entry.json<Pick<BreakerVote, 'sequence' | 'forMs'>>();
      const observer = decodeURIComponent(entry.key.slice(this.#prefixLength));
      return { observer, sequence, forMs: Math.max(0, forMs - firstSeen.elapsedMs()) };
    });
  }
}
