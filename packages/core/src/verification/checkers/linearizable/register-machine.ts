import { assert } from '../../../base/assert.ts';
import type { Call } from '../models/model.ts';
import type { Machine } from './machine.ts';
import { ValueTable } from './value-table.ts';

/** Maximum number of values in one search, so that a pair of value ids fits into one safe integer. */
const MAX_VALUES = 2 ** 26;

/**
 * A register model (with or without cas) whose states and actions are compiled to integers for the linearizability
 * search. A state is the id of the register's value, and an action is the id of a distinct call.
 */
export class RegisterMachine implements Machine {
  readonly initialState: number;
  readonly #initialValue: unknown;
  readonly #table = new ValueTable();
  readonly #values: unknown[] = [];
  readonly #actionIds = new Map<number, number>();
  /** For each action, the value that it expects (-1 for any) and the value that it writes (-1 for none). */
  readonly #expectedValues: number[] = [];
  readonly #writtenValues: number[] = [];
  readonly #producedValueIds: (readonly number[])[] = [];
  readonly #consumedValueIds: (readonly number[])[] = [];

  constructor(initialValue: unknown) {
    this.#initialValue = initialValue;
    this.initialState = this.#valueId(initialValue);
  }

  get approximateSize(): number {
    return this.#values.length + this.#expectedValues.length;
  }

  internAction({ f, argument, result }: Call): number {
    switch (f) {
      case 'read': {
        if (result === undefined) return this.#actionId(-1, -1);
        const value = this.#valueId(result);
        return this.#actionId(value, value);
      }
      case 'write':
        return this.#actionId(-1, this.#valueId(argument));
      default: {
        const [oldValue, newValue] = argument as [unknown, unknown];
        return this.#actionId(this.#valueId(oldValue), this.#valueId(newValue));
      }
    }
  }

  step(state: number, action: number): number {
    const expected = this.#expectedValues[action] as number;
    if (expected >= 0 && expected !== state) return -1;
    const written = this.#writtenValues[action] as number;
    return written < 0 ? state : written;
  }

  isReadOnly(action: number): boolean {
    const written = this.#writtenValues[action] as number;
    return written < 0 || written === this.#expectedValues[action];
  }

  overwrites(action: number): boolean {
    return this.#expectedValues[action] === -1 && this.#writtenValues[action] !== -1;
  }

  /** Returns the ids of the values that the action produces, that is, leaves in the register. */
  producedTokens(action: number): readonly number[] {
    return this.#producedValueIds[action] as readonly number[];
  }

  /**
   * Whether the search may postpone the action until another action needs its value. True for an unconditional write,
   * which is legal in every state.
   */
  canPostpone(action: number): boolean {
    return this.overwrites(action);
  }

  /** Returns the ids of the values that the action consumes, that is, expects to find in the register. */
  consumedTokens(action: number): readonly number[] {
    return this.#consumedValueIds[action] as readonly number[];
  }

  cloneEmpty(): Machine {
    return new RegisterMachine(this.#initialValue);
  }

  translateState(state: number, other: Machine): number {
    assert(other instanceof RegisterMachine, 'both machines have the same model');
    return other.#valueId(this.#values[state]);
  }

  #valueId(value: unknown): number {
    const id = this.#table.intern(value);
    if (id === this.#values.length) {
      assert(id < MAX_VALUES, 'a search has a bounded number of values');
      this.#values.push(value);
    }
    return id;
  }

  #actionId(expected: number, written: number): number {
    const key = (expected + 1) * MAX_VALUES + written + 1;
    const existingId = this.#actionIds.get(key);
    if (existingId !== undefined) return existingId;
    const action = this.#expectedValues.length;
    this.#actionIds.set(key, action);
    this.#expectedValues.push(expected);
    this.#writtenValues.push(written);
    this.#producedValueIds.push(written < 0 ? [] : [written]);
    this.#consumedValueIds.push(expected < 0 ? [] : [expected]);
    return action;
  }
}
