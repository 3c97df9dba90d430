import { put } from '../store/operations.ts';
import type { BreakerVote, BreakerVotes } from '../store/types.ts';
import { Moment } from '../support/clock.ts';
import { ClientError, wrongArgument } from '../support/error.ts';
import { checkFunction } from '../support/options.ts';
import { keepUp, type State } from './follow.ts';
import { answered, type RecipeContext, within } from './shared/context.ts';
import { granted } from './shared/waiter.ts';

const CAST_MS = 5_000;
const USAGE = "votes.cast('payments', { observer: 'web-1', sequence: 1, forMs: 5000 })";

/** Lets the processes of a `sharedBreaker` see each other's votes. A vote is a key whose lease ends with it. */
export function breakerVotes(context: RecipeContext): BreakerVotes {
  const prefixOf = (target: string): string => `breakers/${encoded(target, 'The target')}/`;
  const keyOf = (target: string, observer: string): string => prefixOf(target) + encoded(observer, 'The observer');
  const late = (): ClientError =>
    new ClientError('Timeout', 'unknown', 'No member answered in time. The vote may not count.');
  return {
    cast: (target, given) =>
      within(context, { timeoutMs: CAST_MS, late }, async (signal) => {
        if (typeof given?.forMs !== 'number')
          throw wrongArgument('The vote', given, '{ observer, sequence, forMs }', USAGE);
        const { observer, sequence, forMs } = given;
        const key = keyOf(target, observer);
        const lease = await granted(context, { ttlMs: forMs, isRenewed: false, signal });
        const vote = put(key, JSON.stringify({ sequence, forMs }), { lease });
        await answered(context, signal, (limits) => context.store.txn([], [vote], [], limits));
      }),
    withdraw: async (target, observer) => void (await context.store.delete(keyOf(target, observer))),
    watch: (target, listener) => {
      checkFunction(listener, 'The second argument of watch');
      const released = new AbortController();
      const seen = new SeenVotes(context, prefixOf(target).length);
      const onState = (state: State): void => listener(seen.update(state));
      void keepUp(
        context,
        { prefix: prefixOf(target) },
        { signal: released.signal, isBackground: true },
        onState,
      ).catch(
        // Without votes, a shared breaker works as a local one.
        () => listener([]),
      );
      const release = (): void => released.abort();
      return { release, [Symbol.dispose]: release };
    },
  };
}

function encoded(name: string, what: string): string {
  if (typeof name !== 'string') throw wrongArgument(what, name, 'a string', USAGE);
  return encodeURIComponent(name);
}

/** Remembers since when each vote is known here, because clocks of processes differ. */
class SeenVotes {
  readonly #context: RecipeContext;
  readonly #prefixLength: number;
  #votes = new Map<number, Moment>();

  constructor(context: RecipeContext, prefixLength: number) {
    this.#context = context;
    this.#prefixLength = prefixLength;
  }

  update(state: State): readonly BreakerVote[] {
    const known = this.#votes;
    this.#votes = new Map();
    return [...state.values()].map((entry) => {
      const since = known.get(entry.revision) ?? new Moment(this.#context.clock);
      this.#votes.set(entry.revision, since);
      const { sequence, forMs } = entry.json<Pick<BreakerVote, 'sequence' | 'forMs'>>();
      const observer = decodeURIComponent(entry.key.slice(this.#prefixLength));
      return { observer, sequence, forMs: Math.max(0, forMs - since.elapsedMs()) };
    });
  }
}
