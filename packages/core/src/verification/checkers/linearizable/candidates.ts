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
 * Operations depend on each other through *topics*, such as register values: one operation produces a topic and another
 * consumes it (see `Model.gives`). The choice starts from the returning operation and all operations that cannot be
 * postponed. Everything that these depend on, directly or transitively, is a candidate.
 */
export class Candidates {
  /** The slots of the chosen operations in progress. */
  readonly slots: number[] = [];
  /** The chosen kinds. A *kind* is a group of identical operations whose outcome is unknown. */
  readonly kinds: number[] = [];
  /** For each topic, the last round in which the topic was consumed. Each call to `choose` is one round. */
  readonly #lastConsumedRound: number[] = [];
  /** For each slot, the last round in which it was chosen. */
  readonly #lastChosenRound: number[] = [];
  #round = 0;

  choose(targetSlot: number, machine: Machine, actions: SlotActions, kinds: IndeterminateKinds): void {
    this.slots.length = 0;
    this.kinds.length = 0;
    this.#round++;
    for (const kind of kinds.kindsWithUnknownTopics) this.kinds.push(kind);
    for (let slot = 0; slot < actions.length; slot++) {
      const action = actions[slot] as number;
      if (action === UNAVAILABLE) continue;
      const mustBeTried =
        slot !== targetSlot && (machine.producedValues(action) === null || !machine.canPostpone(action));
      if (mustBeTried && !machine.isReadOnly(action)) this.#addSlot(slot);
      if (mustBeTried || slot === targetSlot) this.#markConsumed(machine.consumedValues(action), kinds);
    }
    let kindCursor = 0;
    for (let hasGrown = true; hasGrown; ) {
      hasGrown = false;
      for (; kindCursor < this.kinds.length; kindCursor++) {
        this.#markConsumed(machine.consumedValues(kinds.getKind(this.kinds[kindCursor] as number).action), kinds);
      }
      for (let slot = 0; slot < actions.length; slot++) {
        const action = actions[slot] as number;
        if (action === UNAVAILABLE || slot === targetSlot || this.#lastChosenRound[slot] === this.#round) continue;
        if (!this.#producesConsumedTopic(machine.producedValues(action))) continue;
        this.#addSlot(slot);
        const consumedTopics = machine.consumedValues(action);
        if (consumedTopics.length > 0) hasGrown = true;
        this.#markConsumed(consumedTopics, kinds);
      }
    }
  }

  #addSlot(slot: number): void {
    while (this.#lastChosenRound.length <= slot) this.#lastChosenRound.push(0);
    this.#lastChosenRound[slot] = this.#round;
    this.slots.push(slot);
  }

  #producesConsumedTopic(topics: readonly number[] | null): boolean {
    if (topics === null) return false;
    for (const topic of topics) if (this.#lastConsumedRound[topic] === this.#round) return true;
    return false;
  }

  #markConsumed(topics: readonly number[], kinds: IndeterminateKinds): void {
    for (const topic of topics) {
      if (this.#lastConsumedRound[topic] === this.#round) continue;
      while (this.#lastConsumedRound.length <= topic) this.#lastConsumedRound.push(0);
      this.#lastConsumedRound[topic] = this.#round;
      if (kinds.size === 0) continue;
      for (const kind of kinds.producersOf(topic)) if (!this.kinds.includes(kind)) this.kinds.push(kind);
    }
  }
}
