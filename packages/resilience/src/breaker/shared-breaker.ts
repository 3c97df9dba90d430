import type { ReleaseHandle } from '../base/listeners.ts';
import { checkInteger, checkMethods, checkString, withDefaults } from '../base/options.ts';
import { BREAKER_DEFAULTS, Breaker, type BreakerOptions } from './breaker.ts';
import type { BreakerChange } from './breaker-core.ts';

/** One process's report that a target is failing. */
export interface BreakerVote {
  /** Identifies the process. Each observer counts once, however often it votes. */
  readonly observer: string;
  /** Increases with each vote that the observer casts. */
  readonly sequence: number;
  /** The vote's remaining lifetime. */
  readonly forMs: number;
}

/** The shared store for votes, such as a key-value store with leases. Any method may fail at any time. */
export interface BreakerVotes {
  cast(target: string, vote: BreakerVote): Promise<void>;
  withdraw(target: string, observer: string): Promise<void>;
  /** Calls back with all unexpired votes, immediately and on each change. */
  watch(target: string, listener: (votes: readonly BreakerVote[]) => void): ReleaseHandle;
}

interface VotingOptions {
  /** The shared store for votes, such as `store.breakerVotes()` of `@polder/client`. */
  readonly votes: BreakerVotes;
  /** The name of the called service, the same for all observers. */
  readonly target: string;
  /** A unique name for this process. */
  readonly observer: string;
  /**
   * The number of votes that opens every observer's breaker. At least 2, so that one faulty observer opens only its own
   * breaker.
   */
  readonly quorum: number;
}

export type SharedBreakerOptions = BreakerOptions & VotingOptions;

/** @internal */
export const SHARED_BREAKER_DEFAULTS = {
  ...BREAKER_DEFAULTS,
  votes: undefined,
  target: undefined,
  observer: undefined,
  quorum: undefined,
} as const;

/**
 * A breaker that also opens when a quorum of observers see the target fail. Local failures always open the local
 * breaker. While the vote store is unreachable, this class acts as an ordinary breaker.
 */
export class SharedBreaker extends Breaker implements Disposable {
  readonly #options: VotingOptions;
  readonly #changeSubscription: ReleaseHandle;
  /** Null when the store could not be watched. */
  readonly #voteSubscription: ReleaseHandle | null;
  /** The last vote acted on for each observer, so that old votes do not reopen the breaker after a local recovery. */
  readonly #appliedSequences = new Map<string, number>();
  #sequence = 0;
  #storeFailures = 0;

  constructor(options: SharedBreakerOptions) {
    withDefaults<object, object>('sharedBreaker', options, SHARED_BREAKER_DEFAULTS);
    const { votes, target, observer, quorum, ...breakerOptions } = options;
    super(breakerOptions as BreakerOptions);
    checkMethods(votes, 'votes', ['cast', 'withdraw', 'watch']);
    checkString(target, 'target');
    checkString(observer, 'observer');
    this.#options = { votes, target, observer, quorum: checkInteger(quorum, 'quorum', 2) };
    this.#changeSubscription = this.subscribe((change) => this.#onChange(change));
    this.#voteSubscription = this.#watchVotes();
  }

  /** The number of failed store operations. */
  get storeFailures(): number {
    return this.#storeFailures;
  }

  [Symbol.dispose](): void {
    this.#changeSubscription.release();
    this.#voteSubscription?.release();
  }

  #watchVotes(): ReleaseHandle | null {
    try {
      return this.#options.votes.watch(this.#options.target, (votes) => this.#onVotes(votes));
    } catch {
      this.#storeFailures++;
      return null;
    }
  }

  #onChange(change: BreakerChange): void {
    const { votes, target, observer } = this.#options;
    if (change.to === 'open' && change.reason !== 'votes') {
      const forMs = this.core.retryAfterMs(this.runtime.now());
      this.#runBestEffort(() => votes.cast(target, { observer, sequence: ++this.#sequence, forMs }));
    } else if (change.to === 'closed') {
      this.#runBestEffort(() => votes.withdraw(target, observer));
    }
  }

  #onVotes(votes: readonly BreakerVote[]): void {
    const newestByObserver = new Map<string, BreakerVote>();
    for (const vote of votes) {
      const previous = newestByObserver.get(vote.observer);
      if (vote.forMs > 0 && (previous === undefined || previous.sequence < vote.sequence))
        newestByObserver.set(vote.observer, vote);
    }
    const activeVotes = [...newestByObserver.values()];
    if (activeVotes.length < this.#options.quorum) return;
    // Compare for equality, not order, because a restarted observer's sequence starts at 1 again.
    if (activeVotes.every((vote) => this.#appliedSequences.get(vote.observer) === vote.sequence)) return;
    this.#appliedSequences.clear();
    for (const vote of activeVotes) this.#appliedSequences.set(vote.observer, vote.sequence);
    // Stay open until fewer than `quorum` votes remain, rather than until the last vote expires.
    activeVotes.sort((left, right) => right.forMs - left.forMs);
    const forMs = activeVotes[this.#options.quorum - 1]?.forMs ?? 0;
    this.core.openFor(this.runtime.now(), Math.min(forMs, this.core.rules.maxOpenForMs * 2));
  }

  #runBestEffort(operation: () => Promise<void>): void {
    const countFailure = (): void => {
      this.#storeFailures++;
    };
    try {
      operation().catch(countFailure);
    } catch {
      countFailure();
    }
  }
}

/** A breaker that also opens when a quorum of observers see their target fail. It takes the options of `breaker`, too. */
export function sharedBreaker(options: SharedBreakerOptions): SharedBreaker {
  return new SharedBreaker(options);
}
