import type { HistoryEvent } from '../history.ts';
import { APPEND_LOG } from '../models/append-log.ts';
import type { Model } from '../models/model.ts';
import { CAS_REGISTER } from '../models/registers.ts';
import { translateAppendsToCas } from './append-order.ts';
import type { Columns } from './columns.ts';
import { KeySearch, type KeySearchResult } from './key-search.ts';
import { Trace } from './trace.ts';

/** The operations of one key, and the searches that answer questions about them. */
export class KeyHistory {
  readonly #history: readonly HistoryEvent[];
  readonly #columns: Columns;
  readonly #events: Int32Array;
  readonly #model: Model;
  readonly maxStates: number;

  constructor(history: readonly HistoryEvent[], columns: Columns, events: Int32Array, model: Model, maxStates: number) {
    this.#history = history;
    this.#columns = columns;
    this.#events = events;
    this.#model = model;
    this.maxStates = maxStates;
  }

  /** Creates a search that may use every response before the given position of the history. */
  search(before = Number.POSITIVE_INFINITY, trace: Trace | null = null): KeySearch {
    const [history, columns, events] = [this.#history, this.#columns, this.#events];
    const call = this.#translateToCas(before);
    if (call === null) return new KeySearch(history, columns, events, this.#model, { trace });
    return new KeySearch(history, columns, events, CAS_REGISTER, { trace, call });
  }

  #translateToCas(before: number): ReturnType<typeof translateAppendsToCas> {
    return this.#model === APPEND_LOG ? translateAppendsToCas(this.#history, this.#columns, this.#events, before) : null;
  }

  /**
   * Returns the first operation that cannot be linearized, given the one that a full search blamed. That search may
   * have used later responses and blamed an operation too early, so this method bisects. Returns null if it needs too
   * many configurations.
   */
  firstImpossible(found: number): KeySearchResult | null {
    if (this.#translateToCas(0) === null) return { type: 'invalid', operation: found };
    const ends = [...this.#events].filter((event) => event < 0).map((event) => ~event);
    let [legal, illegal] = [-1, ends.length - 1];
    while (illegal - legal > 1) {
      const middle = Math.floor((legal + illegal) / 2);
      const end = (this.#columns.completedAt[ends[middle] as number] as number) + 1;
      const result = this.search(end).run(this.maxStates, end);
      if (result?.type === 'valid') legal = middle;
      else if (result?.type === 'invalid') illegal = middle;
      else return result;
    }
    return { type: 'invalid', operation: ends[illegal] as number };
  }

  /**
   * Returns a linearization of everything that returned before the operation `end` did, or an empty array if the search
   * takes too long.
   */
  orderBefore(end: number): number[] {
    const trace = new Trace(this.maxStates);
    const before = this.#columns.completedAt[end] as number;
    const search = this.search(before, trace);
    return search.run(this.maxStates, before)?.type === 'valid' ? search.longestOrder(trace) : [];
  }
}
