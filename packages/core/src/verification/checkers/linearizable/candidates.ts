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
 * linearizing first. A *topic* is something, such as a register value, that one operation produces and another consumes
 * (see `Model.gives`). The candidates produce a topic that is consumed, directly or transitively, by the returning
 * operation or by one that cannot be deferred. A *kind* is a group of equal operations whose outcome is unknown.
 */
export class Candidates {
  readonly slots: number[] = [];
  readonly kinds: number[] = [];
  /**
   * The last round in which each topic was consumed. `#lastChosenRound` has the last round in which each slot was
   * chosen.
   */
  readonly #lastConsumedRound: number[] = [];
  readonly #lastChosenRound: number[] = [];
  #round = 0;

  choose(target: number, machine: Machine, actions: SlotActions, kinds: IndeterminateKinds): void {
    this.slots.length = 0;
    this.kinds.length = 0;
    this.#round++;
    for (const kind of kinds.kindsWithUnknownTopics) this.kinds.push(kind);
    for (let slot = 0; slot < actions.length; slot++) {
      const action = actions[slot] as number;
      if (action === UNAVAILABLE) continue;
      const mustBeTried = slot !== target && (machine.producedTopics(action) === null || !machine.canPostpone(action));
      if (mustBeTried && !machine.isReadOnly(action)) this.#addSlot(slot);
      if (mustBeTried || slot === target) this.#markConsumed(machine.consumedTopics(action), kinds);
    }
    let kindsFollowed = 0;
    for (let hasGrown = true; hasGrown; ) {
      hasGrown = false;
      for (; kindsFollowed < this.kinds.length; kindsFollowed++) {
        this.#markConsumed(machine.consumedTopics(kinds.getKind(this.kinds[kindsFollowed] as number).action), kinds);
      }
      for (let slot = 0; slot < actions.length; slot++) {
        const action = actions[slot] as number;
        if (action === UNAVAILABLE || slot === target || this.#lastChosenRound[slot] === this.#round) continue;
        if (!this.#producesConsumedTopic(machine.producedTopics(action))) continue;
        this.#addSlot(slot);
        const consumedTopics = machine.consumedTopics(action);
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
