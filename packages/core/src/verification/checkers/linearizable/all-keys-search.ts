import type { HistoryEvent } from '../history.ts';
import type { Model } from '../models/model.ts';
import { initialRegisterValue, isRegister } from '../models/registers.ts';
import type { ColumnarHistory } from './columns.ts';
import { KeyHistory } from './key-history.ts';
import type { KeySearch } from './key-search.ts';
import { Zones } from './zones.ts';

/**
 * Maximum number of search states for one key in the first pass. Each further pass allows `GROWTH_FACTOR` times as
 * many.
 */
const FIRST_PASS_STATES = 1_000;
const GROWTH_FACTOR = 4;
/**
 * After a violation is found, the search continues to look for an earlier one. Its extra budget is the number of
 * states explored so far, but at least this many.
 */
const MIN_EXTRA_STATES = 10_000;

interface UnfinishedSearch {
  readonly key: number;
  readonly history: KeyHistory;
  readonly search: KeySearch;
}

/**
 * Checks all keys round-robin with growing limits (iterative deepening). That way, a key that is hard to check cannot
 * delay finding an obvious violation on another key.
 */
export class AllKeysSearch {
  /** The earliest violation found: its key, and the operation that cannot be linearized. */
  violation: { readonly key: number; readonly operation: number } | null = null;
  /** Keys without a result, and the resource that their searches ran out of. */
  readonly undecidedSearches: { readonly key: number; readonly exhausted: 'states' | 'memory' }[] = [];
  /** Number of search states explored. */
  exploredStates = 0;
  readonly #history: readonly HistoryEvent[];
  readonly #columns: ColumnarHistory;
  readonly #getModel: (key: string) => Model;
  /** Searches that reached a limit or were abandoned. */
  readonly #abandonedSearches: UnfinishedSearch[] = [];
  #stateLimit = Number.POSITIVE_INFINITY;

  constructor(history: readonly HistoryEvent[], columns: ColumnarHistory, getModel: (key: string) => Model) {
    this.#history = history;
    this.#columns = columns;
    this.#getModel = getModel;
  }

  run(getMaxStates: (events: Int32Array) => number): void {
    // Scratch space for `Zones`, the fast path that checks a register without a search.
    let zonesBuffer: Int32Array | null = null;
    let unfinishedSearches: UnfinishedSearch[] = [];
    for (const [key, events] of this.#columns.eventsByKey.entries()) {
      const model = this.#getModel(this.#columns.keys[key] as string);
      if (isRegister(model)) zonesBuffer ??= new Int32Array(this.#columns.operationCount);
      const zones =
        zonesBuffer === null
          ? null
          : Zones.tryCreate(this.#history, this.#columns, events, zonesBuffer, initialRegisterValue(model));
      if (zones !== null) {
        const operation = zones.findFirstViolation();
        if (operation >= 0) this.#recordViolation(key, operation);
        continue;
      }
      const history = new KeyHistory(this.#history, this.#columns, events, model, getMaxStates(events));
      const keySearch = { key, history, search: history.createSearch() };
      if (!this.#resumeSearch(keySearch, FIRST_PASS_STATES)) unfinishedSearches.push(keySearch);
    }
    for (let passLimit = FIRST_PASS_STATES * GROWTH_FACTOR; unfinishedSearches.length > 0; passLimit *= GROWTH_FACTOR) {
      unfinishedSearches = unfinishedSearches.filter((keySearch) => {
        if (this.exploredStates < this.#stateLimit) return !this.#resumeSearch(keySearch, passLimit);
        this.#abandonedSearches.push(keySearch);
        return false;
      });
    }
  }

  /** Returns the keys that may have a violation before the one that was found. */
  incompletelyCheckedKeys(): number[] {
    const violationPosition = this.#getViolationPosition();
    return this.#abandonedSearches
      .filter(({ search }) => !search.hasExplained(violationPosition))
      .map(({ key }) => key);
  }

  /** Continues the search of one key. Returns false if the key needs another pass. */
  #resumeSearch(keySearch: UnfinishedSearch, passLimit: number): boolean {
    const { key, history, search } = keySearch;
    const { maxStates } = history;
    const statesBefore = search.states;
    let result = search.run(Math.min(passLimit, maxStates), this.#getViolationPosition());
    this.exploredStates += search.states - statesBefore;
    if (result === null && passLimit < maxStates) return false;
    if (result?.type === 'invalid') result = history.findFirstViolation(result.operation);
    if (result?.type === 'invalid') this.#recordViolation(key, result.operation);
    else if (result?.type !== 'valid') {
      this.undecidedSearches.push({ key, exhausted: result === null ? 'states' : 'memory' });
      this.#abandonedSearches.push(keySearch);
    }
    return true;
  }

  #recordViolation(key: number, operation: number): void {
    if (this.violation === null)
      this.#stateLimit = this.exploredStates + Math.max(this.exploredStates, MIN_EXTRA_STATES);
    const position = this.#columns.completedAt[operation] as number;
    if (position < this.#getViolationPosition()) this.violation = { key, operation };
  }

  #getViolationPosition(): number {
    if (this.violation === null) return Number.POSITIVE_INFINITY;
    return this.#columns.completedAt[this.violation.operation] as number;
  }
}
