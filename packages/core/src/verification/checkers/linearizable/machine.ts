import { assert, defined } from '../../../base/assert.ts';
import { canonicalJson } from '../history.ts';
import { type Call, IMPOSSIBLE, type Model } from '../models/model.ts';
import { initialRegisterValue, isRegister } from '../models/registers.ts';
import { RegisterMachine } from './register-machine.ts';
import { ValueTable } from './value-table.ts';

/**
 * A `Model` compiled for the linearizability search. States, actions and tokens are interned as small integers. An
 * action is a distinct call. A token is a value that expresses a dependency between actions. For example, a write of 5
 * produces the token 5, and a read that returns 5 consumes it (see `Model.gives`).
 */
export interface Machine {
  readonly initialState: number;
  /**
   * Approximate size of the machine's tables, in records. Long strings count as several records. A search rebuilds the
   * tables when they grow too large.
   */
  readonly approximateSize: number;
  internAction(call: Call): number;
  /** Returns the next state, or -1 if the action is impossible. */
  step(state: number, action: number): number;
  /** Whether the action never changes a state. */
  isReadOnly(action: number): boolean;
  /** Whether the action is a blind write: it is legal in every state, and its effect does not depend on the state. */
  overwrites(action: number): boolean;
  /** Returns the tokens that the action produces, or null if they are unknown. */
  producedTokens(action: number): readonly number[] | null;
  /** Returns the tokens that the action consumes. */
  consumedTokens(action: number): readonly number[];
  /** Whether the search may postpone the action until another action consumes its tokens. */
  canPostpone(action: number): boolean;
  /** Returns another machine for the same model, with empty tables. */
  cloneEmpty(): Machine;
  /** Returns the id that `other` uses for this state. */
  translateState(state: number, other: Machine): number;
}

export function createMachine(model: Model): Machine {
  // Registers are the most common objects. Their states are plain values, which need no cache.
  return isRegister(model) ? new RegisterMachine(initialRegisterValue(model)) : new InternedMachine(model);
}

/**
 * Maximum number of distinct calls in one search, so that a state id and an action id fit into one numeric cache key.
 */
const MAX_ACTIONS = 2 ** 21;
const CHARS_PER_RECORD = 64;
/** Estimates memory use: a non-string state is assumed to be this many times the size of its identity string. */
const STATE_SIZE_FACTOR = 4;

/** Interns the states and calls of any model as they appear, and caches every step. */
class InternedMachine implements Machine {
  readonly initialState: number;
  readonly #model: Model;
  readonly #states: unknown[] = [];
  readonly #stateIds = new Map<unknown, number>();
  readonly #calls: Call[] = [];
  readonly #actionIds = new Map<string, number>();
  readonly #tokens = new ValueTable();
  readonly #producedTokens: (readonly number[] | null)[] = [];
  readonly #consumedTokens: (readonly number[])[] = [];
  readonly #stepCache = new Map<number, number>();
  #totalStringLength = 0;

  constructor(model: Model) {
    this.#model = model;
    this.initialState = this.#internState(model.initial());
  }

  get approximateSize(): number {
    return (
      this.#states.length +
      this.#calls.length +
      this.#stepCache.size +
      Math.floor(this.#totalStringLength / CHARS_PER_RECORD)
    );
  }

  internAction(call: Call): number {
    const result = call.result === undefined ? '' : canonicalJson(call.result);
    const key = `${call.f} ${this.#model.partitioned ? '' : canonicalJson(call.key)} ${canonicalJson(call.argument)} ${result}`;
    const cachedId = this.#actionIds.get(key);
    if (cachedId !== undefined) return cachedId;
    const action = this.#calls.length;
    assert(action < MAX_ACTIONS, 'a search has a bounded number of distinct calls');
    this.#actionIds.set(key, action);
    this.#calls.push(call);
    this.#totalStringLength += key.length;
    this.#producedTokens.push(this.#model.gives?.(call)?.map((token) => this.#tokens.intern(token)) ?? null);
    this.#consumedTokens.push((this.#model.takes?.(call) ?? []).map((token) => this.#tokens.intern(token)));
    return action;
  }

  step(state: number, action: number): number {
    const key = state * MAX_ACTIONS + action;
    const cachedId = this.#stepCache.get(key);
    if (cachedId !== undefined) return cachedId;
    const next = this.#model.step(this.#states[state], this.#getCall(action));
    const id = next === IMPOSSIBLE ? -1 : this.#internState(next);
    this.#stepCache.set(key, id);
    return id;
  }

  isReadOnly(action: number): boolean {
    return this.#model.functions[this.#getCall(action).f]?.reads === true;
  }

  overwrites(action: number): boolean {
    return this.#model.overwrites?.(this.#getCall(action)) === true;
  }

  producedTokens(action: number): readonly number[] | null {
    return this.#producedTokens[action] ?? null;
  }

  canPostpone(action: number): boolean {
    return this.#model.canWait?.(this.#getCall(action)) === true;
  }

  consumedTokens(action: number): readonly number[] {
    return this.#consumedTokens[action] ?? [];
  }

  cloneEmpty(): Machine {
    return new InternedMachine(this.#model);
  }

  translateState(state: number, other: Machine): number {
    assert(other instanceof InternedMachine && other.#model === this.#model, 'both machines have the same model');
    return other.#internState(this.#states[state]);
  }

  #internState(state: unknown): number {
    const identity = this.#model.identity(state);
    const cachedId = this.#stateIds.get(identity);
    if (cachedId !== undefined) return cachedId;
    const id = this.#states.length;
    this.#states.push(state);
    this.#stateIds.set(identity, id);
    if (typeof identity === 'string')
      this.#totalStringLength += identity.length * (identity === state ? 1 : STATE_SIZE_FACTOR);
    return id;
  }

  #getCall(action: number): Call {
    return defined(this.#calls[action], 'the action has been interned');
  }
}
