import { assert, defined } from '../../../base/assert.ts';
import type { Call } from '../models/model.ts';
import { Candidates, type SlotActions, UNAVAILABLE } from './candidates.ts';
import { Configurations, DOMINATED, PLACED, STATE, TRACE, USED_SET } from './configurations.ts';
import { IndeterminateKinds } from './indeterminate-kinds.ts';
import { LegalReadMasks } from './legal-read-masks.ts';
import type { Machine } from './machine.ts';
import { NO_TRACE, type Placement, type Trace } from './trace.ts';
import { UsedSets } from './used-sets.ts';

/** An operation in progress. */
export interface PendingOp {
  call: Call;
  /** The call's interned id in the `Machine`, or `UNAVAILABLE` while the operation awaits its response. */
  action: number;
  /** The operation's bit position in the masks of a configuration. */
  readonly slot: number;
  /** The caller's id for the operation. It is needed only for a `Trace`, which records the linearization order. */
  readonly operation: number;
}

/**
 * A resumable search that handles the return of one operation, `target`. It finds all configurations possible after
 * that return. A configuration is a model state plus the operations linearized ("placed") so far.
 */
export interface Round {
  target: PendingOp;
  /** The operations in progress at this return, by slot. */
  pending: readonly (PendingOp | null)[];
  actions: SlotActions;
  /**
   * The last indeterminate operation (one of unknown outcome) that was invoked before this return. Operations invoked
   * later cannot be linearized before the target.
   */
  lastIndeterminate: number;
  /** The configurations after the previous return. */
  initialConfigurations: Configurations;
  /** Configurations in which the target is not linearized yet. */
  visited: Configurations;
  /** Configurations in which the target is linearized. */
  results: Configurations;
  /**
   * The operations that are worth linearizing before the target. They are chosen when the first configuration is
   * expanded.
   */
  candidates: Pick<Candidates, 'slots' | 'kinds'> | null;
}

const NO_CALL: Call = { f: '', key: '', argument: undefined, result: undefined };
/** GC runs when the tables exceed `max(MIN_GC_THRESHOLD, GC_GROWTH_FACTOR * size after the last GC)`. */
const MIN_GC_THRESHOLD = 8192;
const GC_GROWTH_FACTOR = 4;
/** Memory limit of a search, counted in small records. This many records take a few hundred megabytes. */
export const MAX_RECORDS = 3_000_000;
/**
 * Converts a limit on configurations into a limit on steps. Most configurations take a few dozen steps. With many
 * indeterminate operations, however, each may be compared with thousands of others that have the same state.
 */
export const STEPS_PER_STATE = 1_000;

/**
 * Linearizes one object just in time (Lowe, "Testing for linearizability", 2017, section 5). The frontier contains
 * every configuration that is consistent with the responses seen so far. It changes only when an operation returns:
 * then the search tries the orders of operations in progress that end with the returning operation.
 *
 * Three reductions speed up the search without changing the verdict:
 * - An operation is *covered* if it could have been placed without changing anything. That is true of a read that is
 *   legal in the current state, and of a write that the write being placed would overwrite. The search only marks such
 *   an operation, because its effect may be needed later. When it returns, it may count as already placed.
 * - If the model allows it, operations are placed early only if others depend on their effect (`candidates.ts`).
 * - Identical operations of unknown outcome are grouped into one *kind*. If two configurations differ only in their
 *   indeterminate or covered operations, only the dominant one is kept (`configurations.ts`).
 */
export class FrontierSearch {
  /** Number of configurations explored. */
  states = 0;
  readonly #trace: Trace | null;
  readonly #candidates = new Candidates();
  #machine: Machine;
  #kinds = new IndeterminateKinds();
  #usedSets = new UsedSets();
  /** Operations in progress, by slot. */
  #pending: (PendingOp | null)[] = [];
  #actions: number[] = [];
  #freeSlots: number[] = [];
  #lastIndeterminate = 0;
  /** Number of 32-bit words in each mask. In a record, the mask of covered operations follows the mask at `PLACED`. */
  #words = 1;
  #frontier: Configurations;
  /** The round of the current return. `complete` reuses the same object. */
  #round: Round;
  /** Scratch records: the configuration being expanded, its successor, and the successor after the target returns. */
  #current: Int32Array;
  #successor: Int32Array;
  #result: Int32Array;
  readonly #legalReadMasks = new LegalReadMasks();
  /** Slots whose operations overwrite any state, as a mask. */
  #overwriteMask = new Int32Array(1);
  #gcThreshold = MIN_GC_THRESHOLD;

  constructor(machine: Machine, trace: Trace | null = null) {
    this.#machine = machine;
    this.#trace = trace;
    this.#frontier = new Configurations(1);
    this.#round = this.#emptyRound(this.#frontier);
    this.#current = new Int32Array(this.#frontier.stride);
    this.#successor = new Int32Array(this.#frontier.stride);
    this.#result = new Int32Array(this.#frontier.stride);
    this.#successor[STATE] = machine.initialState;
    this.#successor[TRACE] = NO_TRACE;
    this.#frontier.add(this.#successor, this.#usedSets);
  }

  /** Work done so far, in machine-independent steps. */
  get steps(): number {
    return this.#usedSets.steps;
  }

  /** Work done so far, measured in configurations. Limits are checked against this value. */
  get effort(): number {
    return Math.max(this.states, this.steps / STEPS_PER_STATE);
  }

  /** Carries over the work counters of an earlier search. */
  inheritCounters({ states, steps }: FrontierSearch): void {
    this.states = states;
    this.#usedSets.steps = steps;
  }

  get frontier(): Configurations {
    return this.#frontier;
  }

  /** The operations in progress, by slot. */
  get pending(): readonly (PendingOp | null)[] {
    return this.#pending;
  }

  get isFrontierEmpty(): boolean {
    return this.#frontier.size === 0;
  }

  /** Starts an operation. It keeps its slot until `release`. */
  open(call: Call, operation = 0, awaitsResponse = false): PendingOp {
    const slot = this.#freeSlots.pop() ?? this.#pending.length;
    const action = awaitsResponse ? UNAVAILABLE : this.#machine.internAction(call);
    const pending = { call, action, slot, operation };
    this.#pending[slot] = pending;
    this.#actions[slot] = action;
    if (slot >= this.#words * 32) this.#widenMasks();
    return pending;
  }

  /** Supplies the response of an operation that was opened with `awaitsResponse`. */
  setResponse(pending: PendingOp, call: Call): void {
    pending.call = call;
    pending.action = this.#machine.internAction(call);
    this.#actions[pending.slot] = pending.action;
  }

  /** Whether the operation is a read that is legal in every configuration. Must not be used while tracing. */
  isReadValidEverywhere({ action }: PendingOp): boolean {
    const { data, stride, count } = this.#frontier;
    if (!this.#machine.isReadOnly(action)) return false;
    for (let i = 0; i < count; i++) {
      const state = data[i * stride + STATE] as number;
      if (state !== DOMINATED && this.#machine.step(state, action) !== state) return false;
    }
    return true;
  }

  /** Records that the operation definitely did not happen. */
  markFailed({ slot }: PendingOp): void {
    this.#rebuildFrontier((record) => {
      if (hasBit(record, PLACED, slot)) return false;
      clearBit(record, PLACED + this.#words, slot);
      return true;
    });
  }

  /** Records that the operation's outcome will stay unknown. */
  markIndeterminate({ call, action, slot, operation }: PendingOp): void {
    const isRead = action === UNAVAILABLE || this.#machine.isReadOnly(action);
    const kind = isRead ? -1 : this.addIndeterminate(call, operation);
    this.#rebuildFrontier((record) => {
      if (hasBit(record, PLACED, slot)) record[USED_SET] = this.#usedSets.withKind(record[USED_SET] as number, kind);
      clearBit(record, PLACED, slot);
      clearBit(record, PLACED + this.#words, slot);
      return true;
    });
  }

  /** Registers an operation of unknown outcome. Returns its kind (see `IndeterminateKinds`). */
  addIndeterminate(call: Call, operation = 0): number {
    this.#lastIndeterminate = operation;
    return this.#kinds.add(call, operation, this.#machine);
  }

  /** Undoes one `markIndeterminate` when a search backtracks. */
  undoMarkIndeterminate({ action }: PendingOp): void {
    if (action !== UNAVAILABLE && !this.#machine.isReadOnly(action)) this.#kinds.undoAdd(action);
  }

  release({ slot }: PendingOp): void {
    this.#pending[slot] = null;
    this.#actions[slot] = UNAVAILABLE;
    this.#freeSlots.push(slot);
  }

  /** Moves the search to another point in the history, given that point's pending operations and frontier. */
  seek(pending: readonly (PendingOp | null)[], frontier: Configurations | null): void {
    this.#pending = [...pending];
    this.#actions = pending.map((each) => each?.action ?? UNAVAILABLE);
    if (frontier !== null) this.#rebuildFrontier(() => true, frontier);
  }

  /**
   * Handles the return of an operation. Returns false if that takes more than `maxStates` configurations, more than
   * `maxSteps` steps, or too much memory.
   */
  complete(target: PendingOp, maxStates: number, maxSteps = maxStates * STEPS_PER_STATE): boolean {
    const round = this.#round;
    const stateLimit = this.states + maxStates;
    const stepLimit = this.steps + maxSteps;
    round.target = target;
    [round.pending, round.actions, round.candidates] = [this.#pending, this.#actions, null];
    round.lastIndeterminate = this.#lastIndeterminate;
    round.initialConfigurations = this.#frontier;
    round.visited.clear();
    round.results.clear();
    this.#legalReadMasks.reset(this.#words);
    for (let i = 0; i < round.initialConfigurations.count; i++) this.seedRound(round, i);
    for (let i = 0; i < round.visited.count; i++) {
      this.expand(round, i);
      if (this.states > stateLimit || this.steps > stepLimit || this.isOutOfMemory || round.visited.count > MAX_RECORDS)
        return false;
    }
    this.#frontier = round.results;
    round.results = round.initialConfigurations;
    return true;
  }

  /** Whether the search has exceeded its memory limit. */
  get isOutOfMemory(): boolean {
    return this.#machine.approximateSize > MAX_RECORDS || this.#trace?.isFull === true;
  }

  /** Reserves slots for this many concurrent operations. Call it before `startRound`: a round's masks cannot grow. */
  reserve(slots: number): void {
    while (this.#words * 32 < slots) this.#widenMasks();
  }

  /** Begins the search for one return, which `seedRound` and `expand` continue. Several rounds can coexist. */
  startRound(target: PendingOp, initial: Configurations): Round {
    const round = this.#emptyRound(initial);
    return { ...round, target, pending: [...this.#pending], actions: [...this.#actions] };
  }

  #emptyRound(initialConfigurations: Configurations): Round {
    const [visited, results] = [new Configurations(this.#words), new Configurations(this.#words)];
    const target = { call: NO_CALL, action: UNAVAILABLE, slot: 0, operation: 0 };
    const lastIndeterminate = this.#lastIndeterminate;
    return {
      target,
      pending: [],
      actions: [],
      lastIndeterminate,
      initialConfigurations,
      visited,
      results,
      candidates: null,
    };
  }

  #switchRound(round: Round): void {
    if (this.#round === round) return;
    this.#round = round;
    this.#legalReadMasks.reset(this.#words);
    if (round.candidates !== null) this.#updateOverwriteMask();
  }

  /** Seeds the round with one configuration from the previous return. */
  seedRound(round: Round, index: number): void {
    this.#switchRound(round);
    if (round.initialConfigurations.read(index, this.#successor, this.#words)) this.#visit();
  }

  /** Generates the successors of a configuration by placing (linearizing) each candidate in it. */
  expand(round: Round, index: number): void {
    this.#switchRound(round);
    if (!round.visited.read(index, this.#current, this.#words)) return;
    if (round.candidates === null) this.#chooseCandidates();
    this.states++;
    this.#expand();
  }

  /** Chooses the candidates. This is done lazily, because a round may not need to expand any configuration. */
  #chooseCandidates(): void {
    const round = this.#round;
    this.#candidates.choose(round.target.slot, this.#machine, round.actions, this.#kinds);
    const { slots, kinds } = this.#candidates;
    round.candidates = { slots: [...slots], kinds: [...kinds] };
    this.#updateOverwriteMask();
    this.#markNeverCovered();
  }

  /** Computes the mask of pending operations that can never be covered: those that neither read nor overwrite. */
  #markNeverCovered(): void {
    const { actions, visited, results } = this.#round;
    let mask: Int32Array | null = null;
    for (let slot = 0; slot < actions.length; slot++) {
      const action = actions[slot] as number;
      if (action === UNAVAILABLE || hasBit(this.#overwriteMask, 0, slot) || this.#machine.isReadOnly(action)) continue;
      mask ??= new Int32Array(this.#words);
      setBit(mask, 0, slot);
    }
    if (mask === null) return;
    visited.setNeverCovered(mask);
    results.setNeverCovered(mask);
  }

  #updateOverwriteMask(): void {
    const { actions } = this.#round;
    this.#overwriteMask.fill(0);
    for (let slot = 0; slot < actions.length; slot++) {
      const action = actions[slot] as number;
      if (action !== UNAVAILABLE && this.#machine.overwrites(action)) setBit(this.#overwriteMask, 0, slot);
    }
  }

  /**
   * Handles the configuration in `#successor`. It becomes a result if the target is placed or covered; if not, it is
   * queued for expansion.
   */
  #visit(): void {
    const successor = this.#successor;
    const target = this.#round.target.slot;
    this.#coverReads();
    if (hasBit(successor, PLACED, target)) return this.#addResult(successor);
    if (hasBit(successor, PLACED + this.#words, target)) {
      this.#addResult(successor);
      if (this.#machine.isReadOnly(this.#round.actions[target] as number)) return;
    }
    this.#round.visited.add(successor, this.#usedSets);
  }

  #addResult(record: Int32Array): void {
    copy(record, this.#result);
    const { slot } = this.#round.target;
    clearBit(this.#result, PLACED, slot);
    clearBit(this.#result, PLACED + this.#words, slot);
    this.#round.results.add(this.#result, this.#usedSets);
  }

  /** Covers the reads that are possible in the state of `#successor`. */
  #coverReads(): void {
    const successor = this.#successor;
    const words = this.#words;
    const maskOffset = this.#legalReadMasks.getMaskOffset(
      successor[STATE] as number,
      this.#machine,
      this.#round.actions,
    );
    const masks = this.#legalReadMasks.masks;
    for (let word = 0; word < words; word++) {
      const placedOrCovered = (successor[PLACED + word] as number) | (successor[PLACED + words + word] as number);
      const newlyCovered = (masks[maskOffset + word] as number) & ~placedOrCovered;
      if (newlyCovered === 0) continue;
      successor[PLACED + words + word] = (successor[PLACED + words + word] as number) | newlyCovered;
      if (this.#trace !== null) this.#traceMask(newlyCovered, word, 'unchanged');
    }
  }

  #expand(): void {
    const [current, successor, machine] = [this.#current, this.#successor, this.#machine];
    const { actions, candidates, target } = this.#round;
    assert(candidates !== null, 'candidates are chosen before anything is expanded');
    const state = current[STATE] as number;
    const stateAfterTarget = machine.step(state, actions[target.slot] as number);
    copy(current, successor);
    if (stateAfterTarget >= 0 && this.#placePending(target.slot, stateAfterTarget)) this.#addResult(successor);
    for (const slot of candidates.slots) {
      if (slot === target.slot || hasBit(current, PLACED, slot)) continue;
      const nextState = machine.step(state, actions[slot] as number);
      copy(current, successor);
      if (nextState >= 0 && this.#placePending(slot, nextState)) this.#visit();
    }
    for (const kind of candidates.kinds) this.#placeIndeterminate(kind, state);
  }

  #placeIndeterminate(kind: number, state: number): void {
    const { action, operations } = this.#kinds.getKind(kind);
    const nextState = this.#machine.step(state, action);
    if (nextState < 0) return;
    const usedSet = this.#current[USED_SET] as number;
    const useCount = this.#usedSets.countUses(usedSet, kind);
    if (useCount >= operations.length || (operations[useCount] as number) > this.#round.lastIndeterminate) return;
    const successor = this.#successor;
    copy(this.#current, successor);
    successor[STATE] = nextState;
    successor[USED_SET] = this.#usedSets.withKind(usedSet, kind);
    if (this.#trace !== null) {
      const operation = this.#kinds.nthOperation(kind, useCount);
      successor[TRACE] = this.#trace.add(successor[TRACE] as number, operation, 'placed');
    }
    if (this.#coverOverwritten(action) || nextState !== state) this.#visit();
  }

  /**
   * Places a slot's operation in `#successor`. Returns false if that is redundant: the operation was already covered
   * and changes nothing.
   */
  #placePending(slot: number, nextState: number): boolean {
    const successor = this.#successor;
    const hasEffect = nextState !== successor[STATE] || !hasBit(successor, PLACED + this.#words, slot);
    successor[STATE] = nextState;
    setBit(successor, PLACED, slot);
    clearBit(successor, PLACED + this.#words, slot);
    if (this.#trace !== null) this.#traceMask(1 << (slot & 31), slot >>> 5, 'placed');
    return this.#coverOverwritten(this.#round.actions[slot] as number) || hasEffect;
  }

  /**
   * Covers every other pending write that `action` overwrites. Returns whether there was such a write. If so, `action`
   * is worth placing even if it leaves the state unchanged.
   */
  #coverOverwritten(action: number): boolean {
    if (!this.#machine.overwrites(action)) return false;
    const successor = this.#successor;
    const words = this.#words;
    let hasCoveredWrite = false;
    for (let word = 0; word < words; word++) {
      const placedOrCovered = (successor[PLACED + word] as number) | (successor[PLACED + words + word] as number);
      const newlyCovered = (this.#overwriteMask[word] as number) & ~placedOrCovered;
      if (newlyCovered === 0) continue;
      successor[PLACED + words + word] = (successor[PLACED + words + word] as number) | newlyCovered;
      hasCoveredWrite = true;
      if (this.#trace !== null) this.#traceMask(newlyCovered, word, 'overwritten');
    }
    return hasCoveredWrite;
  }

  /** Notes in the trace how each slot in one word of a mask was handled. */
  #traceMask(mask: number, word: number, placement: Placement): void {
    for (let bit = 0; bit < 32; bit++) {
      if ((mask & (1 << bit)) === 0) continue;
      const operation = this.#round.pending[32 * word + bit]?.operation;
      assert(this.#trace !== null && operation !== undefined, 'a traced slot holds a pending operation');
      this.#successor[TRACE] = this.#trace.add(this.#successor[TRACE] as number, operation, placement);
    }
  }

  /** Builds a new frontier, record by record. `update` mutates a record and returns whether to keep it. */
  #rebuildFrontier(update: (record: Int32Array) => boolean, source = this.#frontier): void {
    const { results } = this.#round;
    results.clear();
    for (let i = 0; i < source.count; i++) {
      if (source.read(i, this.#successor, this.#words) && update(this.#successor))
        results.add(this.#successor, this.#usedSets);
    }
    this.#round.results = this.#frontier;
    this.#frontier = results;
  }

  /** Approximate size of the tables, in small records. */
  get tableSize(): number {
    return this.#machine.approximateSize + this.#kinds.size + this.#usedSets.size;
  }

  /** Whether the tables are large enough to be garbage-collected. */
  get needsCollection(): boolean {
    return this.tableSize > this.#gcThreshold;
  }

  /** Garbage-collects the tables. `extraRoots` and `extraOps` are also treated as live. */
  collectGarbage(extraRoots: Iterable<Configurations> = [], extraOps: Iterable<PendingOp | null> = []): void {
    const live = new Set([this.#frontier, ...extraRoots]);
    const oldMachine = this.#machine;
    this.#machine = oldMachine.cloneEmpty();
    const { kinds, usedSets, translateUsedSet } = this.#kinds.compact(live, this.#usedSets, this.#machine);
    for (const set of live) {
      set.renumber((state) => oldMachine.translateState(state, this.#machine), translateUsedSet);
    }
    usedSets.steps += this.steps;
    [this.#kinds, this.#usedSets] = [kinds, usedSets];
    const pending = new Set(this.#pending);
    for (const each of extraOps) pending.add(each);
    for (const each of pending) {
      if (each !== null && each.action !== UNAVAILABLE) each.action = this.#machine.internAction(each.call);
    }
    this.#actions = this.#pending.map((each) => each?.action ?? UNAVAILABLE);
    this.#gcThreshold = Math.max(MIN_GC_THRESHOLD, GC_GROWTH_FACTOR * this.tableSize);
  }

  /**
   * Garbage-collects the tables, but keeps what these unfinished rounds need. The search can then no longer backtrack
   * past the first of them.
   */
  collectGarbageExcept(rounds: readonly Round[]): void {
    this.#frontier = defined(rounds[0], 'a search keeps its newest round').initialConfigurations;
    const pending = new Set<PendingOp | null>();
    for (const round of rounds) for (const each of round.pending) pending.add(each);
    this.collectGarbage(
      rounds.flatMap(({ visited, results }) => [visited, results]),
      pending,
    );
    for (const round of rounds) {
      round.actions = round.pending.map((each) => each?.action ?? UNAVAILABLE);
      round.candidates = null;
    }
    this.#legalReadMasks.reset(this.#words);
  }

  #widenMasks(): void {
    this.#words++;
    this.#round = this.#emptyRound(this.#frontier);
    const { stride } = this.#round.visited;
    this.#current = new Int32Array(stride);
    this.#successor = new Int32Array(stride);
    this.#result = new Int32Array(stride);
    this.#overwriteMask = new Int32Array(this.#words);
    this.#rebuildFrontier(() => true);
    this.#round.results = new Configurations(this.#words);
  }
}

/** Faster than `TypedArray.set` for the few words of a record. */
function copy(from: Int32Array, to: Int32Array): void {
  for (let i = 0; i < from.length; i++) to[i] = from[i] as number;
}

function hasBit(record: Int32Array, maskOffset: number, slot: number): boolean {
  return ((record[maskOffset + (slot >>> 5)] as number) & (1 << (slot & 31))) !== 0;
}

function setBit(record: Int32Array, maskOffset: number, slot: number): void {
  const index = maskOffset + (slot >>> 5);
  record[index] = (record[index] as number) | (1 << (slot & 31));
}

function clearBit(record: Int32Array, maskOffset: number, slot: number): void {
  const index = maskOffset + (slot >>> 5);
  record[index] = (record[index] as number) & ~(1 << (slot & 31));
}
