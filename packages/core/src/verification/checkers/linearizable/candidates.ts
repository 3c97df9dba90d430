import type { IndeterminateKinds } from './indeterminate-kinds.ts';
import type { Machine } from './machine.ts';

/**
 * Placeholder action for an operation that must not be linearized yet, because its effect depends on a pending
 * response.
 */
export const UNAVAILABLE = -1;

/**
 * The action (the model's id for an operation) in each slot, or `UNAVAILABLE` if there is none. Each operation in
 * progress occupies one slot.
 */
export type SlotActions = readonly number[];

/**
 * When an operation returns, the search must linearize it. This class chooses the other operations that are worth
 * linearizing first.
 *
 * Operations depend on each other through *dependency tokens*, such as register values: one operation produces a token and another
 * consumes it (see `Model.gives`). The choice starts from the returning operation and all operations that cannot be
 * postponed. Everything that these depend on, directly or transitively, is a candidate.
 */
export class Candidates {
  /** The slots of the chosen operations in progress. */
  readonly slots: number[] = [];
  /** The chosen kinds. A *kind* is a group of identical operations whose outcome is unknown. */
  readonly kinds: number[] = [];
  /** For each token, the last round in which the token was consumed. Each call to `choose` is one round. */
  readonly #lastConsumedRound: number[] = [];
  /** For each slot, the last round in which it was chosen. */
  readonly #lastChosenRound: number[] = [];
  #round = 0;

  choose(targetSlot: number, machine: Machine, actions: SlotActions, kinds: IndeterminateKinds): void {
    this.slots.length = 0;
    this.kinds.length = 0;
    this.#round++;
    for (const kind of kinds.kindsWithUnknownTokens) this.kinds.push(kind);
    for (let slot = 0; slot < actions.length; slot++) {
      const action = actions[slot] as number;
      if (action === UNAVAILABLE) continue;
      const mustBeTried =
        slot !== targetSlot && (machine.producedTokens(action) === null || !machine.canPostpone(action));
      if (mustBeTried && !machine.isReadOnly(action)) this.#addSlot(slot);
      if (mustBeTried || slot === targetSlot) this.#markConsumed(machine.consumedTokens(action), kinds);
    }
    let kindCursor = 0;
    for (let hasGrown = true; hasGrown;) {
      hasGrown = false;
      for (; kindCursor < this.kinds.length; kindCursor++) {
        this.#markConsumed(machine.consumedTokens(kinds.getKind(this.kinds[kindCursor] as number).action), kinds);
      }
      for (let slot = 0; slot < actions.length; slot++) {
        const action = actions[slot] as number;
        if (action === UNAVAILABLE || slot === targetSlot || this.#lastChosenRound[slot] === this.#round) continue;
        if (!this.#producesConsumedToken(machine.producedTokens(action))) continue;
        this.#addSlot(slot);
        const consumedTokens = machine.consumedTokens(action);
        if (consumedTokens.length > 0) hasGrown = true;
        this.#markConsumed(consumedTokens, kinds);
      }
    }
  }

  #addSlot(slot: number): void {
    while (this.#lastChosenRound.length <= slot) this.#lastChosenRound.push(0);
    this.#lastChosenRound[slot] = this.#round;
    this.slots.push(slot);
  }

  #producesConsumedToken(tokens: readonly number[] | null): boolean {
    if (tokens === null) return false;
    for (const token of tokens) if (this.#lastConsumedRound[token] === this.#round) return true;
    return false;
  }

  #markConsumed(tokens: readonly number[], kinds: IndeterminateKinds): void {
    for (const token of tokens) {
      if (this.#lastConsumedRound[token] === this.#round) continue;
      while (this.#lastConsumedRound.length <= token) this.#lastConsumedRound.push(0);
      this.#lastConsumedRound[token] = this.#round;
      if (kinds.size === 0) continue;
      for (const kind of kinds.producersOf(token)) if (!this.kinds.includes(kind)) this.kinds.push(kind);
    }
  }
}
