import type { HistoryEvent } from '../history.ts';
import { APPEND_LOG } from '../models/append-log.ts';
import type { Model } from '../models/model.ts';
import { CAS_REGISTER } from '../models/registers.ts';
import { translateAppendsToCas } from './append-order.ts';
import type { ColumnarHistory } from './columns.ts';
import { KeySearch, type KeySearchResult } from './key-search.ts';
import { Trace } from './trace.ts';

/** The operations of one key, with the linearizability searches that run on them. */
export class KeyHistory {
  readonly #history: readonly HistoryEvent[];
  readonly #columns: ColumnarHistory;
  /** The key's events in order: an operation's index for its invocation, and `~index` for its completion. */
  readonly #events: Int32Array;
  readonly #model: Model;
  readonly maxStates: number;

  constructor(
    history: readonly HistoryEvent[],
    columns: ColumnarHistory,
    events: Int32Array,
    model: Model,
    maxStates: number,
  ) {
    this.#history = history;
    this.#columns = columns;
    this.#events = events;
    this.#model = model;
    this.maxStates = maxStates;
  }

  /** Creates a search that uses only the responses before `endPosition`. */
  createSearch(endPosition = Number.POSITIVE_INFINITY, trace: Trace | null = null): KeySearch {
    const [history, columns, events] = [this.#history, this.#columns, this.#events];
    const getCall = this.#translateToCas(endPosition);
    if (getCall === null) return new KeySearch(history, columns, events, this.#model, { trace });
    return new KeySearch(history, columns, events, CAS_REGISTER, { trace, getCall });
  }

  #translateToCas(endPosition: number): ReturnType<typeof translateAppendsToCas> {
    return this.#model === APPEND_LOG
      ? translateAppendsToCas(this.#history, this.#columns, this.#events, endPosition)
      : null;
  }

  /**
   * Returns the first operation that cannot be linearized. `blamedOperation` is where the search of the full history
   * failed. For an append log, that search may blame too early an operation, because it infers the order of appends
   * from later responses too. So this method bisects over prefixes of the history to find the exact point.
   * Returns null if one of its searches exceeds `maxStates`.
   */
  findFirstViolation(blamedOperation: number): KeySearchResult | null {
    if (this.#translateToCas(0) === null) return { type: 'invalid', operation: blamedOperation };
    const completedOperations = [...this.#events].filter((event) => event < 0).map((event) => ~event);
    let [lastLegalIndex, firstIllegalIndex] = [-1, completedOperations.length - 1];
    while (firstIllegalIndex - lastLegalIndex > 1) {
      const middle = Math.floor((lastLegalIndex + firstIllegalIndex) / 2);
      const end = (this.#columns.completedAt[completedOperations[middle] as number] as number) + 1;
      const result = this.createSearch(end).run(this.maxStates, end);
      if (result?.type === 'valid') lastLegalIndex = middle;
      else if (result?.type === 'invalid') firstIllegalIndex = middle;
      else return result;
    }
    return { type: 'invalid', operation: completedOperations[firstIllegalIndex] as number };
  }

  /**
   * Returns a linearization of everything that returned before `endOperation` did, or an empty array if the search
   * takes too long.
   */
  linearizeBefore(endOperation: number): number[] {
    const trace = new Trace(this.maxStates);
    const endPosition = this.#columns.completedAt[endOperation] as number;
    const search = this.createSearch(endPosition, trace);
    return search.run(this.maxStates, endPosition)?.type === 'valid' ? search.longestOrder(trace) : [];
  }
}
