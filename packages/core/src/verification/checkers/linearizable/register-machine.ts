import { assert } from '../../../base/assert.ts';
import type { Call } from '../models/model.ts';
import type { Machine } from './machine.ts';
import { ValueTable } from './value-table.ts';

/** Maximum number of values in one search, so that a pair of value ids fits into one safe integer. */
const MAX_VALUES = 2 ** 26;

/** A machine for registers with and without cas. States and topics are value ids. */
export class RegisterMachine implements Machine {
  readonly initial: number;
  readonly #initialValue: unknown;
  readonly #table = new ValueTable();
  readonly #values: unknown[] = [];
  readonly #actionIds = new Map<number, number>();
  /** For each action, the value that it expects (-1 for any) and the value that it writes (-1 for none). */
  readonly #expected: number[] = [];
  readonly #written: number[] = [];
  readonly #gives: (readonly number[])[] = [];
  readonly #takes: (readonly number[])[] = [];

  constructor(initialValue: unknown) {
    this.#initialValue = initialValue;
    this.initial = this.#valueId(initialValue);
  }

  get weight(): number {
    return this.#values.length + this.#expected.length;
  }

  action({ f, argument, result }: Call): number {
    switch (f) {
      case 'read': {
        if (result === undefined) return this.#actionId(-1, -1);
        const value = this.#valueId(result);
        return this.#actionId(value, value);
      }
      case 'write':
        return this.#actionId(-1, this.#valueId(argument));
      default: {
        const [old, next] = argument as [unknown, unknown];
        return this.#actionId(this.#valueId(old), this.#valueId(next));
      }
    }
  }

  step(state: number, action: number): number {
    const expected = this.#expected[action] as number;
    if (expected >= 0 && expected !== state) return -1;
    const written = this.#written[action] as number;
    return written < 0 ? state : written;
  }

  reads(action: number): boolean {
    const written = this.#written[action] as number;
    return written < 0 || written === this.#expected[action];
  }

  overwrites(action: number): boolean {
    return this.#expected[action] === -1 && this.#written[action] !== -1;
  }

  gives(action: number): readonly number[] {
    return this.#gives[action] as readonly number[];
  }

  canWait(action: number): boolean {
    return this.overwrites(action);
  }

  takes(action: number): readonly number[] {
    return this.#takes[action] as readonly number[];
  }

  fresh(): Machine {
    return new RegisterMachine(this.#initialValue);
  }

  carry(state: number, other: Machine): number {
    assert(other instanceof RegisterMachine, 'a state stays within its model');
    return other.#value(this.#values[state]);
  }

  #valueId(value: unknown): number {
    const id = this.#table.id(value);
    if (id === this.#values.length) {
      assert(id < MAX_VALUES, 'a search has a bounded number of values');
      this.#values.push(value);
    }
    return id;
  }

  #actionId(expected: number, written: number): number {
    const key = (expected + 1) * MAX_VALUES + written + 1;
    const known = this.#actionIds.get(key);
    if (known !== undefined) return known;
    const action = this.#expected.length;
    this.#actionIds.set(key, action);
    this.#expected.push(expected);
    this.#written.push(written);
    this.#gives.push(written < 0 ? [] : [written]);
    this.#takes.push(expected < 0 ? [] : [expected]);
    return action;
  }
}
