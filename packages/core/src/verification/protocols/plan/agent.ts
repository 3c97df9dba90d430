import { assert, defined } from '../../../base/assert.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import type { Actor } from '../../simulation/simulation-types.ts';
import type { PlanTypes } from './member.ts';

type Outcome = PlanTypes['outcome'];

/**
 * Base class for actors that schedule their actions on the simulator's timers. Used by `Plan`, the simulation that
 * predicts a deployment's latency and staleness.
 */
export abstract class SchedulingActor<Action> implements Actor<Outcome> {
  protected readonly simulation: Simulation<PlanTypes>;
  readonly #actorId: number;
  readonly #actionsByToken = new Map<number, Action>();
  #lastToken = 0;

  constructor(simulation: Simulation<PlanTypes>) {
    this.simulation = simulation;
    this.#actorId = simulation.attach(this);
  }

  /** Number of scheduled actions. */
  get scheduledCount(): number {
    return this.#actionsByToken.size;
  }

  onTimer(token: number): void {
    const action = defined(this.#actionsByToken.get(token), 'every timer has a scheduled action');
    this.#actionsByToken.delete(token);
    this.onDue(action);
  }

  protected schedule(delayUs: number, action: Action): void {
    this.#actionsByToken.set(++this.#lastToken, action);
    this.simulation.timer(this.#actorId, this.simulation.nowUs + delayUs, this.#lastToken);
  }

  protected abstract onDue(action: Action): void;

  abstract onOutcome(id: number, outcome: Outcome): void;

  /** A `Plan` always runs from start to end, so it needs no checkpoints. */
  save(): void {
    assert(false, 'a plan cannot be saved');
  }

  load(): void {
    assert(false, 'a plan cannot be loaded');
  }
}
