import { assert, defined } from '../../../base/assert.ts';
import type { Actor, Simulation } from '../../simulation/simulation.ts';
import type { PlanTypes } from './member.ts';

type Outcome = PlanTypes['outcome'];

/** Base class of the actors in a `Plan` simulation. It schedules actions on the simulator's timers. */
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
    const action = defined(this.#scheduled.get(token), 'a timer has what is due');
    this.#scheduled.delete(token);
    this.onDue(action);
  }

  protected after(delayUs: number, action: Action): void {
    this.#scheduled.set(++this.#lastToken, action);
    this.simulation.timer(this.#owner, this.simulation.nowUs + delayUs, this.#lastToken);
  }

  protected abstract onDue(action: Action): void;

  abstract onOutcome(id: number, outcome: Outcome): void;

  /** A plan always runs from start to end, so it is never saved. */
  save(): void {
    assert(false, 'a plan is not saved');
  }

  load(): void {
    assert(false, 'a plan is not loaded');
  }
}
