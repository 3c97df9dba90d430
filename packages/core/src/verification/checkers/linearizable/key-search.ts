import type { HistoryEvent } from '../history.ts';
import type { Call, Model } from '../models/model.ts';
import { BestFirstSearch } from './best-first.ts';
import { type ColumnarHistory, FAIL, INFO, OK, toCall } from './columns.ts';
import { TRACE } from './configurations.ts';
import { FrontierSearch, MAX_RECORDS, type PendingOp, STEPS_PER_STATE } from './frontier-search.ts';
import { createMachine } from './machine.ts';
import { Trace } from './trace.ts';

/**
 * The result of a search for one key. `operation` is the first operation that cannot be linearized. `unknown` means
 * that the memory limit was reached.
 */
export type KeySearchResult =
  { readonly type: 'valid' } | { readonly type: 'invalid'; readonly operation: number } | { readonly type: 'unknown' };

/**
 * The search starts breadth-first, which keeps no old state and so suits long histories. It switches to best-first once
 * linearizing up to the next operation's return takes more than this many configurations (search states).
 */
const MAX_BREADTH = 100;
/** Factor by which the breadth-first limit grows on each restart. */
const BREADTH_GROWTH = 100;

/** Options of a search. */
export interface SearchOptions {
  /** Returns the call to use for an operation, or null to omit the operation. By default, the recorded call is used. */
  readonly getCall?: (operation: number) => Call | null;
  /** Records the order in which operations are linearized. Needed for `longestOrder`. */
  readonly trace?: Trace | null;
  /** Number of configurations above which the search switches from breadth-first to best-first. */
  readonly maxBreadth?: number;
  /** Memory limit of the best-first search, as a number of stored records. */
  readonly maxRecords?: number;
}

/** A resumable search for a linearization of one key's operations. */
export class KeySearch {
  readonly #history: readonly HistoryEvent[];
  readonly #columns: ColumnarHistory;
  /** The key's events in order. The invocation of operation n is stored as `n`, and its completion as `~n`. */
  readonly #events: Int32Array;
  readonly #model: Model;
  readonly #trace: Trace | null;
  #search: FrontierSearch;
  #maxBreadth: number;
  readonly #maxRecords: number;
  readonly #openOperations = new Map<number, PendingOp>();
  readonly #consumedTokens: ReadonlySet<unknown> | null;
  readonly #getCall: (operation: number) => Call | null;
  #bestFirst: BestFirstSearch | null = null;
  /** The number of events read so far. */
  #eventsRead = 0;
  /** The operation that returned most recently. */
  #lastReturnedOperation = -1;
  /** Operations that return at or after this position of the history are ignored. */
  #endPosition = Number.POSITIVE_INFINITY;

  constructor(
    history: readonly HistoryEvent[],
    columns: ColumnarHistory,
    events: Int32Array,
    model: Model,
    { getCall, trace = null, maxBreadth = MAX_BREADTH, maxRecords = MAX_RECORDS }: SearchOptions = {},
  ) {
    this.#maxBreadth = maxBreadth;
    this.#maxRecords = maxRecords;
    this.#history = history;
    this.#columns = columns;
    this.#events = events;
    this.#model = model;
    this.#getCall = getCall ?? ((operation) => this.#recordedCall(operation));
    this.#trace = trace;
    this.#search = new FrontierSearch(createMachine(model), trace);
    this.#consumedTokens = model.seenInAnswers === true ? this.#collectConsumedTokens() : null;
  }

  /** Number of configurations explored. */
  get states(): number {
    return this.#search.states;
  }

  /**
   * Runs until the search's total work, measured in configurations, reaches `maxEffort`. Returns null if that was not
   * enough. Operations that return at `endPosition` or later are ignored.
   */
  run(maxEffort: number, endPosition = Number.POSITIVE_INFINITY): KeySearchResult | null {
    this.#endPosition = endPosition;
    if (this.hasExplained(endPosition)) return { type: 'valid' };
    const search = this.#search;
    while (this.#bestFirst === null) {
      if (search.effort >= maxEffort) return null;
      const pending = this.#readNextReturn();
      if (pending === null) return { type: 'valid' };
      if (!search.complete(pending, this.#maxBreadth, STEPS_PER_STATE * Math.min(this.#maxBreadth, maxEffort))) {
        search.reserve(this.#maxConcurrency());
        this.#bestFirst = new BestFirstSearch(search, this.#maxRecords, pending, () => this.#readNextReturn());
      } else if (search.isFrontierEmpty) {
        return { type: 'invalid', operation: this.#lastReturnedOperation };
      } else {
        search.release(pending);
        if (search.needsCollection) search.collectGarbage();
      }
    }
    switch (this.#bestFirst.run(maxEffort)) {
      case 'possible':
        return { type: 'valid' };
      case 'impossible':
        return { type: 'invalid', operation: this.#lastReturnedOperation };
      case 'inconclusive':
        this.#restart();
        return this.run(maxEffort, endPosition);
      case 'outOfMemory':
        return { type: 'unknown' };
      case 'interrupted':
        return null;
    }
  }

  /** Whether the search has already linearized all operations that return before this position of the history. */
  hasExplained(position: number): boolean {
    return (
      this.#lastReturnedOperation >= 0 && (this.#columns.completedAt[this.#lastReturnedOperation] as number) >= position
    );
  }

  /** Restarts with a higher breadth-first limit, so that the best-first search has less to evict from memory. */
  #restart(): void {
    const previousSearch = this.#search;
    this.#search = new FrontierSearch(createMachine(this.#model), this.#trace);
    this.#search.inheritCounters(previousSearch);
    this.#maxBreadth = Math.max(this.#maxBreadth, 1) * BREADTH_GROWTH;
    this.#openOperations.clear();
    this.#eventsRead = 0;
    this.#lastReturnedOperation = -1;
    this.#bestFirst = null;
  }

  /** Reads events up to the next successful return before `#endPosition`. Returns null if there is none. */
  #readNextReturn(): PendingOp | null {
    const { outcome } = this.#columns;
    for (; this.#eventsRead < this.#events.length; this.#eventsRead++) {
      const event = this.#events[this.#eventsRead] as number;
      const operation = event < 0 ? ~event : event;
      const outcomeCode = outcome[operation] as number;
      if (event >= 0 && outcomeCode !== FAIL) this.#invoke(operation, outcomeCode);
      if (event >= 0 || outcomeCode !== OK) continue;
      if (this.#isPastEnd(operation)) return null;
      this.#eventsRead++;
      this.#lastReturnedOperation = operation;
      const pending = this.#openOperations.get(operation) as PendingOp;
      this.#openOperations.delete(operation);
      return pending;
    }
    return null;
  }

  #isPastEnd(operation: number): boolean {
    return (this.#columns.completedAt[operation] as number) >= this.#endPosition;
  }

  #invoke(operation: number, outcomeCode: number): void {
    const call = this.#getCall(operation);
    if (call === null) return;
    if (outcomeCode === OK) {
      this.#openOperations.set(operation, this.#search.open(call, operation));
    } else if (this.#model.functions[call.f]?.reads !== true) {
      const produced = this.#model.gives?.(call);
      const consumed = this.#consumedTokens;
      const isObservable = consumed === null || produced === undefined || produced.some((token) => consumed.has(token));
      if (isObservable) this.#search.addIndeterminate(call, operation);
    }
  }

  /** Returns the maximum number of successful operations that are in flight at the same time. */
  #maxConcurrency(): number {
    let [inFlight, max] = [0, 0];
    for (const event of this.#events) {
      if (this.#columns.outcome[event < 0 ? ~event : event] !== OK) continue;
      inFlight += event < 0 ? -1 : 1;
      max = Math.max(max, inFlight);
    }
    return max;
  }

  /**
   * Returns every token that some response depends on. A *dependency token* is something that one operation produces and another
   * observes, such as a written value. See `Model.seenInAnswers`.
   */
  #collectConsumedTokens(): Set<unknown> {
    const consumed = new Set<unknown>();
    for (const event of this.#events) {
      if (event < 0 || this.#columns.outcome[event] !== OK) continue;
      const call = this.#recordedCall(event);
      if (this.#model.functions[call.f]?.answers !== true) continue;
      for (const token of this.#model.takes?.(call) ?? []) consumed.add(token);
    }
    return consumed;
  }

  #recordedCall(operation: number): Call {
    const { invokedAt, completedAt, outcome } = this.#columns;
    const invoke = this.#history[invokedAt[operation] as number] as HistoryEvent;
    const completionIndex = outcome[operation] === INFO ? -1 : (completedAt[operation] as number);
    return toCall(invoke, completionIndex < 0 ? null : (this.#history[completionIndex] as HistoryEvent), this.#model);
  }

  /** Returns the longest linearization of the events processed so far. */
  longestOrder(trace: Trace): number[] {
    const { frontier } = this.#bestFirst ?? this.#search;
    const record = new Int32Array(frontier.stride);
    let longest: number[] = [];
    for (let i = 0; i < frontier.count; i++) {
      if (!frontier.read(i, record, frontier.maskWords)) continue;
      const order = trace.linearizationAt(record[TRACE] as number);
      if (order.length > longest.length) longest = order;
    }
    return longest;
  }
}
