import { assert, defined } from '../../../base/assert.ts';
import { type Configurations, PLACED, SUPERSEDED } from './configurations.ts';
import type { FrontierSearch, Pending, Round } from './frontier-search.ts';

/** `lost`: no path was found, but evicted rounds may have held one. `full`: the memory limit was reached. */
export type BestFirstResult = 'possible' | 'impossible' | 'lost' | 'full' | 'interrupted';

/**
 * The penalty for linearizing an operation before its return, in explained returns. With a low value, the search tries
 * every order of a few operations before it backtracks. With a high value, it backtracks far at each dead end.
 */
const EARLY_PENALTY = 10;
/** Keeps the merit of the first returns above 0. */
const FIRST_MERIT = 100;
/** Fixed memory overhead of a round, in records. */
const RECORDS_PER_ROUND = 10;

/** A round, with how many records of its `seen` and `results` have been enqueued. */
interface TrackedRound {
  readonly round: Round;
  seen: number;
  results: number;
}

/**
 * A best-first search, for histories that allow many orders at each return. It follows the most promising path first:
 * one that has explained many returns and has placed few operations early. Most histories are linearizable, so one path
 * to the end is usually enough. No configuration is expanded twice.
 *
 * A long history has more rounds than fit in memory, so the oldest are evicted. A path to the end is still a proof, but
 * a search that finds none may have missed one.
 */
export class BestFirst {
  readonly #search: FrontierSearch;
  /** Memory limit for the rounds and tables, in records. */
  readonly #memory: number;
  readonly #next: () => Pending | null;
  /** The retained rounds, and the index of the first of them. */
  #rounds: TrackedRound[] = [];
  #first = 0;
  /** The memory that these rounds take, in records. */
  #records = 0;
  /**
   * A bucket queue indexed by merit. Each bucket holds pairs of a round index and a record: the index for a record of
   * `seen`, ~index for one of `results`.
   */
  #queue: number[][] = [];

  /** `next` returns the operation that returns next, or null after the last one. */
  constructor(search: FrontierSearch, memory: number, first: Pending, next: () => Pending | null) {
    this.#search = search;
    this.#memory = memory;
    this.#next = next;
    const { frontier } = search;
    this.#begin(first, frontier);
    for (let i = 0; i < frontier.count; i++) this.#enter(0, i);
  }

  /** The possible configurations after the last return that could be explained. */
  get frontier(): Configurations {
    return defined(this.#rounds.at(-1), 'the newest round is never forgotten').round.results;
  }

  /** Runs until the search's total effort reaches `maxEffort`. */
  run(maxEffort: number): BestFirstResult {
    while (this.#search.effort < maxEffort) {
      if (this.#used > this.#memory && !this.#makeRoom()) return 'full';
      if (this.#search.full) return 'full';
      while (this.#queue.at(-1)?.length === 0) this.#queue.pop();
      const best = this.#queue.at(-1);
      if (best === undefined) return this.#first === 0 ? 'impossible' : 'lost';
      const [record, number] = [best.pop(), best.pop()];
      assert(record !== undefined && number !== undefined, 'what waits is a pair');
      if (record >= 0) {
        this.#search.expand(this.#roundAt(number).round, record);
        this.#enqueueNew(number);
        continue;
      }
      if (number + 1 === this.#first + this.#rounds.length) {
        const next = this.#next();
        if (next === null) return 'possible';
        this.#begin(next, this.#roundAt(number).round.results);
      }
      this.#enter(number + 1, ~record);
    }
    return 'interrupted';
  }

  #roundAt(number: number): TrackedRound {
    return defined(this.#rounds[number - this.#first], 'a round was begun before it is searched');
  }

  #begin(target: Pending, entries: Configurations): void {
    this.#rounds.push({ round: this.#search.begin(target, entries), seen: 0, results: 0 });
    this.#records += RECORDS_PER_ROUND;
    this.#search.release(target);
  }

  #enter(number: number, record: number): void {
    this.#search.enter(this.#roundAt(number).round, record);
    this.#enqueueNew(number);
  }

  /** Enqueues the round's new records. */
  #enqueueNew(number: number): void {
    const tracked = this.#roundAt(number);
    const { seen, results } = tracked.round;
    this.#records += seen.count - tracked.seen + results.count - tracked.results;
    for (; tracked.seen < seen.count; tracked.seen++) this.#enqueue(number, seen, tracked.seen, tracked.seen);
    for (; tracked.results < results.count; tracked.results++)
      this.#enqueue(number, results, tracked.results, ~tracked.results);
  }

  #enqueue(number: number, records: Configurations, index: number, record: number): void {
    if (records.data[index * records.stride] === SUPERSEDED) return;
    const merit = Math.max(0, FIRST_MERIT + number - this.#first - EARLY_PENALTY * countPlaced(records, index));
    while (this.#queue.length <= merit) this.#queue.push([]);
    this.#queue[merit]?.push(number, record);
  }

  get #used(): number {
    return this.#records + this.#search.weight;
  }

  /** Evicts rounds until half of the memory is free. Returns false if the newest round alone needs more. */
  #makeRoom(): boolean {
    while (this.#rounds.length > 1) {
      this.#evict();
      if (this.#used < this.#memory / 2) return true;
    }
    return false;
  }

  /** Keeps only the newest rounds, which hold about a quarter of the records. */
  #evict(): void {
    const enough = this.#records / 4;
    let from = this.#rounds.length - 1;
    this.#records = sizeOf(this.#rounds[from] as TrackedRound);
    while (from > 1 && this.#records < enough) this.#records += sizeOf(this.#rounds[--from] as TrackedRound);
    this.#rounds = this.#rounds.slice(from);
    this.#first += from;
    this.#search.forgetAllBut(this.#rounds.map(({ round }) => round));
    const waiting = this.#queue;
    this.#queue = [];
    for (const pairs of waiting) {
      for (let i = 0; i < pairs.length; i += 2) {
        const [number, record] = [pairs[i] as number, pairs[i + 1] as number];
        if (number < this.#first) continue;
        const { seen, results } = this.#roundAt(number).round;
        if (record < 0) this.#enqueue(number, results, ~record, record);
        else this.#enqueue(number, seen, record, record);
      }
    }
  }
}

function sizeOf({ round }: TrackedRound): number {
  return RECORDS_PER_ROUND + round.seen.count + round.results.count;
}

/** Returns how many operations are placed but have not returned. */
function countPlaced({ data, stride, words }: Configurations, index: number): number {
  const first = index * stride + PLACED;
  let placed = 0;
  for (let word = first; word < first + words; word++) {
    for (let bits = data[word] as number; bits !== 0; bits &= bits - 1) placed++;
  }
  return placed;
}
