import { assert, defined } from '../../../base/assert.ts';
import { type Configurations, DOMINATED, PLACED } from './configurations.ts';
import type { FrontierSearch, PendingOp, Round } from './frontier-search.ts';

/**
 * The outcome of a search. `inconclusive`: no linearization was found, but part of the search had been evicted
 * from memory.
 */
export type BestFirstResult = 'possible' | 'impossible' | 'inconclusive' | 'outOfMemory' | 'interrupted';

/**
 * The priority penalty for linearizing an operation before it returns. For comparison, a path gains 1 for each return
 * that it explains. With a low penalty, the search tries every order of a few operations before it backtracks. With a
 * high penalty, it backtracks far at each dead end.
 */
const EARLY_PENALTY = 10;
/** Added to every priority, so that priorities stay positive at the start of the search. */
const BASE_PRIORITY = 100;
/** Fixed memory overhead of a `Round`, measured in configuration records. */
const RECORDS_PER_ROUND = 10;

/**
 * A round is the part of the search that explains one operation's return. The counters say how many of the round's
 * `visited` and `results` records have been enqueued.
 */
interface TrackedRound {
  readonly round: Round;
  enqueuedVisitedCount: number;
  enqueuedResultCount: number;
}

/**
 * A best-first search, for histories with many possible orders. It prefers paths that have explained many returns and
 * have linearized few operations early. Most histories are linearizable, so one path to the end is usually enough. No
 * configuration is expanded twice. A *configuration* is a state of the model together with the operations linearized
 * so far, and is stored as one *record*.
 *
 * The search has one *round* per returning operation. A long history has more rounds than fit in memory, so the oldest
 * are evicted. After an eviction, a path to the end still proves linearizability, but failing to find a path proves
 * nothing.
 */
export class BestFirstSearch {
  readonly #search: FrontierSearch;
  /** Memory limit for the rounds and tables, in records. */
  readonly #memoryLimit: number;
  readonly #nextReturn: () => PendingOp | null;
  /** The rounds still in memory, starting at `#firstRoundIndex`. */
  #rounds: TrackedRound[] = [];
  #firstRoundIndex = 0;
  /** The memory used by `#rounds`, measured in records. */
  #recordCount = 0;
  /**
   * A bucket queue indexed by priority. Each bucket is a flat list of (round index, record index) pairs. An index into
   * `visited` is stored as is, and an index into `results` as `~index`.
   */
  #queue: number[][] = [];

  /** `nextReturn` yields the next operation to complete, or null after the last. */
  constructor(search: FrontierSearch, memoryLimit: number, firstReturn: PendingOp, nextReturn: () => PendingOp | null) {
    this.#search = search;
    this.#memoryLimit = memoryLimit;
    this.#nextReturn = nextReturn;
    const { frontier } = search;
    this.#startRound(firstReturn, frontier);
    for (let i = 0; i < frontier.count; i++) this.#seedRound(0, i);
  }

  /** The possible configurations after the last return that could be explained. */
  get frontier(): Configurations {
    return defined(this.#rounds.at(-1), 'the newest round is never evicted').round.results;
  }

  /** Runs until the search's total effort reaches `maxEffort`. */
  run(maxEffort: number): BestFirstResult {
    while (this.#search.effort < maxEffort) {
      if (this.#usedMemory > this.#memoryLimit && !this.#freeMemory()) return 'outOfMemory';
      if (this.#search.isOutOfMemory) return 'outOfMemory';
      while (this.#queue.at(-1)?.length === 0) this.#queue.pop();
      const bestBucket = this.#queue.at(-1);
      if (bestBucket === undefined) return this.#firstRoundIndex === 0 ? 'impossible' : 'inconclusive';
      const [record, roundIndex] = [bestBucket.pop(), bestBucket.pop()];
      assert(record !== undefined && roundIndex !== undefined, 'queue entries come in pairs');
      if (record >= 0) {
        this.#search.expand(this.#roundAt(roundIndex).round, record);
        this.#enqueueNew(roundIndex);
        continue;
      }
      if (roundIndex + 1 === this.#firstRoundIndex + this.#rounds.length) {
        const next = this.#nextReturn();
        if (next === null) return 'possible';
        this.#startRound(next, this.#roundAt(roundIndex).round.results);
      }
      this.#seedRound(roundIndex + 1, ~record);
    }
    return 'interrupted';
  }

  #roundAt(roundIndex: number): TrackedRound {
    return defined(this.#rounds[roundIndex - this.#firstRoundIndex], 'a round was begun before it is searched');
  }

  #startRound(target: PendingOp, initialConfigurations: Configurations): void {
    this.#rounds.push({
      round: this.#search.startRound(target, initialConfigurations),
      enqueuedVisitedCount: 0,
      enqueuedResultCount: 0,
    });
    this.#recordCount += RECORDS_PER_ROUND;
    this.#search.release(target);
  }

  #seedRound(roundIndex: number, record: number): void {
    this.#search.seedRound(this.#roundAt(roundIndex).round, record);
    this.#enqueueNew(roundIndex);
  }

  /** Enqueues the round's new records. */
  #enqueueNew(roundIndex: number): void {
    const tracked = this.#roundAt(roundIndex);
    const { visited, results } = tracked.round;
    this.#recordCount += visited.count - tracked.enqueuedVisitedCount + results.count - tracked.enqueuedResultCount;
    for (; tracked.enqueuedVisitedCount < visited.count; tracked.enqueuedVisitedCount++)
      this.#enqueue(roundIndex, visited, tracked.enqueuedVisitedCount, tracked.enqueuedVisitedCount);
    for (; tracked.enqueuedResultCount < results.count; tracked.enqueuedResultCount++)
      this.#enqueue(roundIndex, results, tracked.enqueuedResultCount, ~tracked.enqueuedResultCount);
  }

  #enqueue(roundIndex: number, records: Configurations, index: number, encodedIndex: number): void {
    if (records.data[index * records.stride] === DOMINATED) return;
    const priority = Math.max(
      0,
      BASE_PRIORITY + roundIndex - this.#firstRoundIndex - EARLY_PENALTY * countLinearizedEarly(records, index),
    );
    while (this.#queue.length <= priority) this.#queue.push([]);
    this.#queue[priority]?.push(roundIndex, encodedIndex);
  }

  get #usedMemory(): number {
    return this.#recordCount + this.#search.tableSize;
  }

  /** Evicts rounds until half of the memory is free. Returns false if the newest round alone needs more. */
  #freeMemory(): boolean {
    while (this.#rounds.length > 1) {
      this.#evict();
      if (this.#usedMemory < this.#memoryLimit / 2) return true;
    }
    return false;
  }

  /** Keeps only the newest rounds, which hold about a quarter of the records. */
  #evict(): void {
    const targetRecords = this.#recordCount / 4;
    let from = this.#rounds.length - 1;
    this.#recordCount = countRecords(this.#rounds[from] as TrackedRound);
    while (from > 1 && this.#recordCount < targetRecords)
      this.#recordCount += countRecords(this.#rounds[--from] as TrackedRound);
    this.#rounds = this.#rounds.slice(from);
    this.#firstRoundIndex += from;
    this.#search.collectGarbageExcept(this.#rounds.map(({ round }) => round));
    const oldQueue = this.#queue;
    this.#queue = [];
    for (const pairs of oldQueue) {
      for (let i = 0; i < pairs.length; i += 2) {
        const [roundIndex, record] = [pairs[i] as number, pairs[i + 1] as number];
        if (roundIndex < this.#firstRoundIndex) continue;
        const { visited, results } = this.#roundAt(roundIndex).round;
        if (record < 0) this.#enqueue(roundIndex, results, ~record, record);
        else this.#enqueue(roundIndex, visited, record, record);
      }
    }
  }
}

function countRecords({ round }: TrackedRound): number {
  return RECORDS_PER_ROUND + round.visited.count + round.results.count;
}

/** Returns how many operations are linearized but have not returned. */
function countLinearizedEarly({ data, stride, maskWords }: Configurations, index: number): number {
  const first = index * stride + PLACED;
  let count = 0;
  for (let word = first; word < first + maskWords; word++) {
    for (let bits = data[word] as number; bits !== 0; bits &= bits - 1) count++;
  }
  return count;
}
