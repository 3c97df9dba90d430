import { assert, defined } from '../../../base/assert.ts';
import { type Configurations, PLACED, SUPERSEDED } from './configurations.ts';
import type { FrontierSearch, Pending, Round } from './frontier-search.ts';

/** `lost`: the search pruned some paths and found no other. `full`: it needs too much memory. */
export type BestFirstResult = 'possible' | 'impossible' | 'lost' | 'full' | 'interrupted';

/**
 * The penalty for linearizing an operation before its return, in explained returns. With a low value, the search tries
 * every order of a few operations before it backtracks. With a high value, it backtracks far at each dead end.
 */
const EARLY = 10;
/** Keeps the merit of the first returns above 0. */
const FIRST_MERIT = 100;
/** A round takes as much memory as this many records, besides its own. */
const RECORDS_PER_ROUND = 10;

/** A round, with the number of records of its `seen` and `results` that were added to those that wait. */
interface Noted {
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
  /** Number of records that the rounds and tables may need. */
  readonly #memory: number;
  readonly #next: () => Pending | null;
  /** The rounds that are kept, and the number of the first of them. */
  #rounds: Noted[] = [];
  #first = 0;
  /** The memory that these rounds take, in records. */
  #records = 0;
  /**
   * For each merit, pairs of a round's number and a record. Records of `seen` are given by their index, those of
   * `results` by ~index.
   */
  #waiting: number[][] = [];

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

  /** Continues until the effort of the search is `last` in total. */
  run(last: number): BestFirstResult {
    while (this.#search.effort < last) {
      if (this.#used > this.#memory && !this.#makeRoom()) return 'full';
      if (this.#search.full) return 'full';
      while (this.#waiting.at(-1)?.length === 0) this.#waiting.pop();
      const best = this.#waiting.at(-1);
      if (best === undefined) return this.#first === 0 ? 'impossible' : 'lost';
      const [record, number] = [best.pop(), best.pop()];
      assert(record !== undefined && number !== undefined, 'what waits is a pair');
      if (record >= 0) {
        this.#search.expand(this.#noted(number).round, record);
        this.#note(number);
        continue;
      }
      if (number + 1 === this.#first + this.#rounds.length) {
        const next = this.#next();
        if (next === null) return 'possible';
        this.#begin(next, this.#noted(number).round.results);
      }
      this.#enter(number + 1, ~record);
    }
    return 'interrupted';
  }

  #noted(number: number): Noted {
    return defined(this.#rounds[number - this.#first], 'a round was begun before it is searched');
  }

  #begin(target: Pending, entries: Configurations): void {
    this.#rounds.push({ round: this.#search.begin(target, entries), seen: 0, results: 0 });
    this.#records += RECORDS_PER_ROUND;
    this.#search.release(target);
  }

  #enter(number: number, record: number): void {
    this.#search.enter(this.#noted(number).round, record);
    this.#note(number);
  }

  /** Adds new records to those that wait. */
  #note(number: number): void {
    const noted = this.#noted(number);
    const { seen, results } = noted.round;
    this.#records += seen.count - noted.seen + results.count - noted.results;
    for (; noted.seen < seen.count; noted.seen++) this.#wait(number, seen, noted.seen, noted.seen);
    for (; noted.results < results.count; noted.results++) this.#wait(number, results, noted.results, ~noted.results);
  }

  #wait(number: number, records: Configurations, index: number, record: number): void {
    if (records.data[index * records.stride] === SUPERSEDED) return;
    const merit = Math.max(0, FIRST_MERIT + number - this.#first - EARLY * placedIn(records, index));
    while (this.#waiting.length <= merit) this.#waiting.push([]);
    this.#waiting[merit]?.push(number, record);
  }

  get #used(): number {
    return this.#records + this.#search.weight;
  }

  /** Forgets rounds until half of the memory is free. Returns false if the newest round alone needs more. */
  #makeRoom(): boolean {
    while (this.#rounds.length > 1) {
      this.#forget();
      if (this.#used < this.#memory / 2) return true;
    }
    return false;
  }

  /** Keeps only the newest rounds, with a quarter of the records. */
  #forget(): void {
    const enough = this.#records / 4;
    let from = this.#rounds.length - 1;
    this.#records = sizeOf(this.#rounds[from] as Noted);
    while (from > 1 && this.#records < enough) this.#records += sizeOf(this.#rounds[--from] as Noted);
    this.#rounds = this.#rounds.slice(from);
    this.#first += from;
    this.#search.forgetAllBut(this.#rounds.map(({ round }) => round));
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const pairs of waiting) {
      for (let i = 0; i < pairs.length; i += 2) {
        const [number, record] = [pairs[i] as number, pairs[i + 1] as number];
        if (number < this.#first) continue;
        const { seen, results } = this.#noted(number).round;
        if (record < 0) this.#wait(number, results, ~record, record);
        else this.#wait(number, seen, record, record);
      }
    }
  }
}

function sizeOf({ round }: Noted): number {
  return RECORDS_PER_ROUND + round.seen.count + round.results.count;
}

/** Returns how many operations are placed but have not returned. */
function placedIn({ data, stride, words }: Configurations, index: number): number {
  const first = index * stride + PLACED;
  let placed = 0;
  for (let word = first; word < first + words; word++) {
    for (let bits = data[word] as number; bits !== 0; bits &= bits - 1) placed++;
  }
  return placed;
}
