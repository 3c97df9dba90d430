import { defined } from '../../../base/assert.ts';
import { addTo } from '../add-to.ts';
import type { Call } from '../models/model.ts';
import type { Configurations } from './configurations.ts';
import type { Machine } from './machine.ts';
import { UsedSets } from './used-sets.ts';

interface IndeterminateKind {
  readonly call: Call;
  readonly action: number;
  /** The ids of this kind's operations, in invocation order. Each operation may be linearized at most once. */
  readonly operations: number[];
}

/**
 * Groups operations of unknown outcome into *kinds*. Operations with the same action (the model's id for a call) are
 * interchangeable, and form one kind. A kind may produce *dependency tokens*: things that other operations depend on, such as a
 * register value.
 */
export class IndeterminateKinds {
  #kinds: IndeterminateKind[] = [];
  readonly #kindByAction = new Map<number, number>();
  readonly #producersByToken = new Map<number, number[]>();
  /** Kinds for which the model does not say which tokens they produce (see `Model.gives`). */
  readonly #kindsWithUnknownTokens: number[] = [];

  get size(): number {
    return this.#kinds.length;
  }

  getKind(kind: number): IndeterminateKind {
    return defined(this.#kinds[kind], 'the kind has been registered');
  }

  /** Adds an operation of unknown outcome and returns its kind. */
  add(call: Call, operation: number, machine: Machine): number {
    const action = machine.internAction(call);
    const existingKind = this.#kindByAction.get(action);
    if (existingKind === undefined) return this.#addKind(call, action, [operation], machine);
    this.getKind(existingKind).operations.push(operation);
    return existingKind;
  }

  #addKind(call: Call, action: number, operations: number[], machine: Machine): number {
    const kind = this.#kinds.length;
    this.#kinds.push({ call, action, operations });
    this.#kindByAction.set(action, kind);
    const tokens = machine.producedTokens(action);
    if (tokens === null) this.#kindsWithUnknownTokens.push(kind);
    for (const token of tokens ?? []) addTo(this.#producersByToken, token, kind);
    return kind;
  }

  /** Undoes one `add`. */
  undoAdd(action: number): void {
    this.getKind(defined(this.#kindByAction.get(action), 'the action being undone was added before')).operations.pop();
  }

  /**
   * Returns the nth operation of a kind, counting from 0. A kind's operations are interchangeable, but each may be
   * linearized only once.
   */
  nthOperation(kind: number, n: number): number {
    return defined(this.getKind(kind).operations[n], 'a kind is used no more often than it was invoked');
  }

  /**
   * Rebuilds the kinds for another `Machine`. An operation is removed if it is already linearized in all
   * `liveConfigurations`. A kind is removed if it has no operations left. A *used set* records how many operations of
   * each kind a configuration has linearized; `translateUsedSet` maps the old id of such a set to its new id.
   */
  compact(
    liveConfigurations: Iterable<Configurations>,
    usedSets: UsedSets,
    machine: Machine,
  ): { kinds: IndeterminateKinds; usedSets: UsedSets; translateUsedSet: (set: number) => number } {
    const sets = new Set<number>();
    for (const each of liveConfigurations) each.collectUsedSets(sets);
    const kinds = new IndeterminateKinds();
    const commonUseCounts: number[] = [];
    const newKindIds: number[] = [];
    for (const [kind, { call, operations }] of this.#kinds.entries()) {
      let commonUseCount = operations.length;
      for (const set of sets) commonUseCount = Math.min(commonUseCount, usedSets.countUses(set, kind));
      commonUseCounts.push(commonUseCount);
      const remaining = operations.slice(commonUseCount);
      newKindIds.push(remaining.length > 0 ? kinds.#addKind(call, machine.internAction(call), remaining, machine) : -1);
    }
    const newUsedSets = new UsedSets();
    const translateUsedSet = (set: number): number => {
      const usesToSkip = [...commonUseCounts];
      const translatedKinds: number[] = [];
      for (const kind of usedSets.kinds(set)) {
        if ((usesToSkip[kind] as number) > 0) usesToSkip[kind] = (usesToSkip[kind] as number) - 1;
        else translatedKinds.push(newKindIds[kind] as number);
      }
      return newUsedSets.intern(translatedKinds.sort((a, b) => a - b));
    };
    return { kinds, usedSets: newUsedSets, translateUsedSet };
  }

  /** Returns the kinds that produce `token`. */
  producersOf(token: number): readonly number[] {
    return this.#producersByToken.get(token) ?? [];
  }

  get kindsWithUnknownTokens(): readonly number[] {
    return this.#kindsWithUnknownTokens;
  }
}
