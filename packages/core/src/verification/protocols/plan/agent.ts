import { assert, defined } from '../../../base/assert.ts';
import type { Actor, Simulation } from '../../simulation/simulation.ts';
import type { PlanTypes } from './member.ts';

type Outcome = PlanTypes['outcome'];

/** Base class of a plan's actors. It keeps each scheduled action under the token of its timer. */
export abstract class Agent<Action> implements Actor<Outcome> {
  protected readonly simulation: Simulation<PlanTypes>;
  readonly #owner: number;
  readonly #scheduled = new Map<number, Action>();
  #lastToken = 0;

  constructor(simulation: Simulation<PlanTypes>) {
    this.simulation = simulation;
    this.#owner = simulation.attach(this);
  }

  /** Number of scheduled actions. */
  get dueCount(): number {
    return this.#scheduled.size;
  }

  onTimer(token: number): void {
    const due = defined(this.#scheduled.get(token), 'a timer has what is due');
    this.#scheduled.delete(token);
    this.onDue(due);
  }

  protected after(delayUs: number, due: Action): void {
    this.#scheduled.set(++this.#lastToken, due);
    this.simulation.timer(this.#owner, this.simulation.nowUs + delayUs, this.#lastToken);
  }

  protected abstract onDue(due: Action): void;

  abstract onOutcome(id: number, outcome: Outcome): void;

  /** A plan runs from its beginning to its end, so it is never saved. */
  save(): void {
    assert(false, 'a plan is not saved');
  }

  load(): void {
    assert(false, 'a plan is not loaded');
  }
}
