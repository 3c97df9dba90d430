import type { Call } from '../models/model.ts';
import type { Configurations } from './configurations.ts';
import { type FrontierSearch, type Pending, STEPS_PER_STATE } from './frontier-search.ts';

/** An operation's completion. It is kept for replay as long as a pending response may still require a rewind. */
interface Moment {
  readonly type: 'complete' | 'refuse' | 'leaveOpen';
  readonly pending: Pending;
  /** The pending operations and the frontier just before this moment. */
  readonly inProgress: readonly (Pending | null)[];
  before: Configurations;
}

export type StreamState = 'possible' | 'impossible' | 'gaveUp';

/**
 * Checks one object online. A response, such as the value read, constrains what its operation may have seen at any time
 * since its invocation. So when the response arrives, the search rewinds to the invocation and replays the completions
 * ("moments") since then. It retains all moments since the invocation of the oldest operation that awaits a response.
 */
export class ObjectStream {
  readonly #search: FrontierSearch;
  readonly #maxStates: number;
  readonly #maxMoments: number;
  #moments: Moment[] = [];
  /** Index of the first retained moment. */
  #first = 0;
  /** Operations that await a response, oldest first, each with the index of the first moment after its invocation. */
  readonly #awaited = new Map<Pending, number>();
  /** Operations that were open for so long that their responses will be ignored. */
  readonly #ignored = new Set<Pending>();
  #sawEverything = true;
  #gaveUp = false;
  /**
   * The step count at which the search gives up. It works like a token bucket: each operation adds some steps, up to
   * the budget that `maxStates` gives a single response. Otherwise, many responses just under the limit could add up to
   * minutes.
   */
  #stepLimit: number;

  constructor(search: FrontierSearch, maxStates: number, maxMoments: number) {
    this.#search = search;
    this.#maxStates = maxStates;
    this.#maxMoments = maxMoments;
    this.#stepLimit = maxStates * STEPS_PER_STATE;
  }

  get states(): number {
    return this.#search.states;
  }

  /** Whether all responses were considered. If not, "possible" only means that no violation was found. */
  get sawEverything(): boolean {
    return this.#sawEverything;
  }

  get state(): StreamState {
    if (this.#gaveUp) return 'gaveUp';
    return this.#search.impossible ? 'impossible' : 'possible';
  }

  /** Number of configurations that are kept, as a measure of memory. */
  get kept(): number {
    return this.#moments.reduce((sum, moment) => sum + moment.before.count, this.#search.frontier.count);
  }

  /** Starts an operation. `answers` means that its response reveals what it did, `reads` that it is read-only. */
  invoke(call: Call, answers: boolean, reads: boolean): Pending {
    if (this.#gaveUp) return { call, action: 0, slot: 0, operation: 0 };
    this.#stepLimit = Math.min(this.#stepLimit + this.#maxStates, this.#search.steps + this.#maxStates * STEPS_PER_STATE);
    const pending = this.#search.open(call, 0, answers && reads);
    if (answers) this.#awaited.set(pending, this.#first + this.#moments.length);
    return pending;
  }

  /** Handles the return of an operation. `completedCall` is its call including the result. */
  complete(pending: Pending, completedCall: Call): void {
    if (this.#ignored.delete(pending)) return;
    const since = this.#awaited.get(pending);
    this.#awaited.delete(pending);
    if (since !== undefined && !this.#gaveUp) {
      this.#search.answer(pending, completedCall);
      const canSkipReplay = !this.#isAwaitingLater(since) && this.#search.changesNothing(pending);
      if (!canSkipReplay && !this.#replay(since - this.#first)) {
        this.#gaveUp = true;
        return;
      }
    }
    this.#handleCompletion('complete', pending);
  }

  refuse(pending: Pending): void {
    if (this.#ignored.delete(pending)) return;
    this.#awaited.delete(pending);
    this.#handleCompletion('refuse', pending);
  }

  leaveOpen(pending: Pending): void {
    if (this.#ignored.delete(pending)) return;
    this.#awaited.delete(pending);
    this.#handleCompletion('leaveOpen', pending);
  }

  #handleCompletion(type: Moment['type'], pending: Pending): void {
    if (this.state !== 'possible') return;
    if (this.#awaited.size > 0) {
      const { frontier, pending: inProgress } = this.#search;
      this.#moments.push({ type, pending, inProgress: [...inProgress], before: frontier.copy() });
    }
    if (!this.#apply(type, pending)) this.#gaveUp = true;
    if (this.state !== 'possible') return;
    this.#search.release(pending);
    this.#collectGarbage();
  }

  #apply(type: Moment['type'], pending: Pending): boolean {
    if (this.#search.steps > this.#stepLimit) return false;
    switch (type) {
      case 'complete':
        return this.#search.complete(pending, this.#maxStates, this.#stepLimit - this.#search.steps);
      case 'refuse':
        this.#search.markFailed(pending);
        return true;
      case 'leaveOpen':
        this.#search.leaveOpen(pending);
        return true;
    }
  }

  /**
   * Whether an operation invoked later awaits its response. That response will rewind to a moment at which the search
   * must know what the earlier operation may have seen.
   */
  #isAwaitingLater(since: number): boolean {
    for (const invokedAt of this.#awaited.values()) if (invokedAt > since) return true;
    return false;
  }

  /** Replays the moments from index `from`, with the new response. */
  #replay(from: number): boolean {
    const { pending } = this.#search;
    const toReplay = this.#moments.slice(from);
    for (const moment of toReplay) if (moment.type === 'leaveOpen') this.#search.recall(moment.pending);
    for (const [i, moment] of toReplay.entries()) {
      this.#search.travel(moment.inProgress, i === 0 ? moment.before : null);
      if (i > 0) moment.before = this.#search.frontier.copy();
      if (!this.#apply(moment.type, moment.pending)) return false;
      if (this.#search.impossible) return true;
    }
    this.#search.travel(pending, null);
    return true;
  }

  #collectGarbage(): void {
    const oldest = this.#awaited.values().next().value ?? this.#first + this.#moments.length;
    const settled = oldest - this.#first;
    // Removing the prefix copies the rest, so it is done only when the prefix is at least half of the array.
    if (settled > 0 && settled * 2 >= this.#moments.length) {
      this.#moments = this.#moments.slice(settled);
      this.#first = oldest;
    }
    if (this.#search.crowded) {
      const sets = this.#moments.map((moment) => moment.before);
      this.#search.forget(sets, this.#livePending());
    }
    const [tooOld] = this.#first + this.#moments.length - oldest > this.#maxMoments ? this.#awaited.keys() : [];
    if (tooOld === undefined) return;
    this.leaveOpen(tooOld);
    this.#ignored.add(tooOld);
    this.#sawEverything = false;
  }

  *#livePending(): Iterable<Pending> {
    for (const { pending, inProgress } of this.#moments) {
      yield pending;
      for (const each of inProgress) if (each !== null) yield each;
    }
  }
}
