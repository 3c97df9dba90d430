import type { Call } from '../models/model.ts';
import type { Configurations } from './configurations.ts';
import { type FrontierSearch, type Pending, STEPS_PER_STATE } from './frontier-search.ts';

/** Something that happened to an operation. It is kept while an answer is awaited that may change what was possible. */
interface Moment {
  readonly type: 'complete' | 'refuse' | 'leaveOpen';
  readonly pending: Pending;
  /** The operations in progress and the configurations, just before. */
  readonly inProgress: readonly (Pending | null)[];
  before: Configurations;
}

export type StreamState = 'possible' | 'impossible' | 'gaveUp';

/**
 * Follows one object while operations are still in progress. An answer, such as the value read, decides what its
 * operation may have seen at any time since it began. So when the answer comes, the search goes back to that time and
 * forward again. For this, it keeps what happened since the oldest operation with an awaited answer began.
 */
export class ObjectStream {
  readonly #search: FrontierSearch;
  readonly #maxStates: number;
  readonly #maxMoments: number;
  #moments: Moment[] = [];
  /** Number of the first moment that is kept. */
  #first = 0;
  /** Operations with an awaited answer, oldest first, each with the number of the first moment after it began. */
  readonly #awaited = new Map<Pending, number>();
  /** Operations that were open for so long that their answers will be ignored. */
  readonly #unwatched = new Set<Pending>();
  #sawEverything = true;
  #gaveUp = false;
  /**
   * The step at which the search gives up. Each operation adds a little, and one answer can use no more than
   * `maxStates` allows. So many answers that are each just within that limit do not take minutes together.
   */
  #lastStep: number;

  constructor(search: FrontierSearch, maxStates: number, maxMoments: number) {
    this.#search = search;
    this.#maxStates = maxStates;
    this.#maxMoments = maxMoments;
    this.#lastStep = maxStates * STEPS_PER_STATE;
  }

  get states(): number {
    return this.#search.states;
  }

  /** Whether all answers were considered. If not, "possible" only means that no violation was found. */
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

  /** Starts an operation. `answers` says that its answer will show what it did, `reads` that it changes nothing. */
  invoke(call: Call, answers: boolean, reads: boolean): Pending {
    if (this.#gaveUp) return { call, action: 0, slot: 0, operation: 0 };
    this.#lastStep = Math.min(this.#lastStep + this.#maxStates, this.#search.steps + this.#maxStates * STEPS_PER_STATE);
    const pending = this.#search.open(call, 0, answers && reads);
    if (answers) this.#awaited.set(pending, this.#first + this.#moments.length);
    return pending;
  }

  /** Handles the return of an operation. `answered` is its call with the answer. */
  complete(pending: Pending, answered: Call): void {
    if (this.#unwatched.delete(pending)) return;
    const since = this.#awaited.get(pending);
    this.#awaited.delete(pending);
    if (since !== undefined && !this.#gaveUp) {
      this.#search.answer(pending, answered);
      const plain = !this.#awaitedAfter(since) && this.#search.changesNothing(pending);
      if (!plain && !this.#replay(since - this.#first)) {
        this.#gaveUp = true;
        return;
      }
    }
    this.#happen('complete', pending);
  }

  refuse(pending: Pending): void {
    if (this.#unwatched.delete(pending)) return;
    this.#awaited.delete(pending);
    this.#happen('refuse', pending);
  }

  leaveOpen(pending: Pending): void {
    if (this.#unwatched.delete(pending)) return;
    this.#awaited.delete(pending);
    this.#happen('leaveOpen', pending);
  }

  #happen(type: Moment['type'], pending: Pending): void {
    if (this.state !== 'possible') return;
    if (this.#awaited.size > 0) {
      const { frontier, pending: inProgress } = this.#search;
      this.#moments.push({ type, pending, inProgress: [...inProgress], before: frontier.copy() });
    }
    if (!this.#apply(type, pending)) this.#gaveUp = true;
    if (this.state !== 'possible') return;
    this.#search.release(pending);
    this.#forget();
  }

  #apply(type: Moment['type'], pending: Pending): boolean {
    if (this.#search.steps > this.#lastStep) return false;
    switch (type) {
      case 'complete':
        return this.#search.complete(pending, this.#maxStates, this.#lastStep - this.#search.steps);
      case 'refuse':
        this.#search.markFailed(pending);
        return true;
      case 'leaveOpen':
        this.#search.leaveOpen(pending);
        return true;
    }
  }

  /**
   * Whether the answer of an operation that began later is awaited. That answer will go back to a moment at which the
   * search must know what the earlier operation may have seen.
   */
  #awaitedAfter(since: number): boolean {
    for (const began of this.#awaited.values()) if (began > since) return true;
    return false;
  }

  /** Repeats the moments from `from` on, with the new answer. */
  #replay(from: number): boolean {
    const { pending } = this.#search;
    const again = this.#moments.slice(from);
    for (const moment of again) if (moment.type === 'leaveOpen') this.#search.recall(moment.pending);
    for (const [i, moment] of again.entries()) {
      this.#search.travel(moment.inProgress, i === 0 ? moment.before : null);
      if (i > 0) moment.before = this.#search.frontier.copy();
      if (!this.#apply(moment.type, moment.pending)) return false;
      if (this.#search.impossible) return true;
    }
    this.#search.travel(pending, null);
    return true;
  }

  #forget(): void {
    const oldest = this.#awaited.values().next().value ?? this.#first + this.#moments.length;
    const settled = oldest - this.#first;
    // Removing the first moments costs as much as what remains, so it is done only if they are at least half.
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
    this.#unwatched.add(tooOld);
    this.#sawEverything = false;
  }

  *#livePending(): Iterable<Pending> {
    for (const { pending, inProgress } of this.#moments) {
      yield pending;
      for (const each of inProgress) if (each !== null) yield each;
    }
  }
}
