/** One attempt of a workflow. It runs the workflow's program, and records what it observes. `oracle.ts` judges that. */
import type { Job, Store } from '../../../../src/store/types.ts';
import type { Clock } from '../../../../src/support/clock.ts';
import type { Harness, ModelFlow, Outcome } from './model.ts';
import type { Action, Deadline, Program, Stage, StepAction } from './programs.ts';

export interface FlowValue {
  readonly serial: number;
  readonly round: number;
}

/** The store and the clock of a worker or a client. */
export interface Process {
  readonly store: Store;
  readonly clock: Clock;
}

const STORED_FAILURES = ['StepFailed', 'ChildFailed', 'Cancelled'];

/** Returns the key to which a transaction appends an `x`. */
export function toEffectKey({ serial }: Program, round: number, { name }: Action): string {
  return `effects/${serial}/${round}/${name}`;
}

export class FlowAttempt {
  readonly #harness: Harness;
  readonly #process: Process;
  readonly #flow: ModelFlow;
  readonly #job: Job<FlowValue>;
  /** Decides whether a step without `attempts` fails. */
  readonly #shouldFail: () => boolean;
  #observationCount = 0;
  /** Set by an error that is not in the history. No replay repeats what the attempt observes afterwards. */
  #hasFailed = false;

  constructor(harness: Harness, process: Process, flow: ModelFlow, job: Job<FlowValue>, shouldFail: () => boolean) {
    this.#harness = harness;
    this.#process = process;
    this.#flow = flow;
    this.#job = job;
    this.#shouldFail = shouldFail;
  }

  async run(): Promise<string> {
    const flow = this.#flow;
    const { serial, rounds, compensation, rethrowsCancellation, passesFailure } = flow.program;
    flow.expectEqual('Q18', 'its id', this.#job.id, (flow.id ??= this.#job.id));
    try {
      for (const stage of rounds[this.#job.value.round] ?? []) await this.#runStage(stage);
      return this.#end(`${serial} is done`);
    } catch (error) {
      const { code } = error as Outcome;
      if (code === 'Cancelled') {
        await this.#runStage(compensation);
        if (!rethrowsCancellation) return this.#end(`${serial} is undone`);
        this.#end(undefined);
      } else if (code === 'StepFailed') {
        if (passesFailure) this.#end(undefined);
        else flow.hasThrownFailure = true;
      }
      throw error;
    }
  }

  #end<Result extends string | undefined>(result: Result): Result {
    this.#flow.ending ??= { result, atMs: this.#harness.clock.wallMs() };
    this.#flow.expectEqual('Q14', 'its result in a replay', result, this.#flow.ending.result);
    return result;
  }

  async #runStage(stage: Stage): Promise<void> {
    const branches = stage.map(async (actions) => {
      for (const action of actions) await this.#runAction(action);
    });
    for (const branch of await Promise.allSettled(branches)) if (branch.status === 'rejected') throw branch.reason;
  }

  async #runAction(action: Action): Promise<void> {
    this.#observe(action);
    let outcome: Outcome;
    try {
      outcome = { value: await this.#call(action) };
    } catch (error) {
      const { code = '', results } = error as { readonly code?: string; readonly results?: unknown };
      this.#hasFailed ||= !STORED_FAILURES.includes(code);
      // The failure of a fatal step is no observation, because `retry` takes it out of the history (Q20).
      if (this.#hasFailed || (code === 'StepFailed' && 'isFatal' in action)) throw error;
      outcome = { code, value: results };
      if (code === 'Cancelled') {
        this.#observe(action, outcome);
        throw error;
      }
    }
    this.#observe(action, outcome);
  }

  #observe(action: Action, outcome?: Outcome): void {
    if (!this.#hasFailed) this.#flow.observe(this.#job.value.round, this.#observationCount++, action, outcome);
  }

  #call(action: Action): Promise<unknown> {
    const job = this.#job;
    const { name } = action;
    switch (action.type) {
      case 'step':
        return job.step(name, (step) => this.#runStep(action, step.idempotencyKey), { attempts: action.attempts });
      case 'transact':
        return job.transact(name, async (t) => {
          const key = toEffectKey(this.#flow.program, job.value.round, action);
          const value = await this.#runStep(action, undefined);
          t.put(key, `${(await t.get(key))?.text ?? ''}x`);
          return value;
        });
      case 'sleep':
        return job.sleep(name, toWaitTime(action.deadline));
      case 'receive':
        return job.receive(name, { timeout: action.deadline && toWaitTime(action.deadline) });
      case 'fanOut': {
        const children = action.children.map(({ serial, queueName, key, afterMs }) => {
          return { queue: this.#process.store.queue(queueName), value: { serial, round: 0 }, key, after: afterMs };
        });
        return job.fanOut(name, children, { onFailure: action.takesFailure ? 'throw' : undefined });
      }
      case 'continue':
        return job.continue({ ...job.value, round: job.value.round + 1 });
    }
  }

  async #runStep(step: StepAction, idempotencyKey: string | undefined): Promise<string> {
    const flow = this.#flow;
    const value = this.#decideFailure(step) ? undefined : `run ${flow.allRuns.length}`;
    flow.listRuns(step).push({ attempt: this.#job.attempt, idempotencyKey, value });
    flow.log(`runs "${step.name}", which ${value === undefined ? 'fails' : `returns "${value}"`}`);
    if (step.durationMs > 0) await this.#process.clock.sleep(step.durationMs);
    if (value === undefined) throw new Error('The step fails on purpose.');
    return value;
  }

  #decideFailure({ attempts, isFatal }: StepAction): boolean {
    if (isFatal) return !this.#flow.hasThrownFailure;
    return attempts === undefined ? this.#shouldFail() : this.#harness.random.chance(0.7);
  }
}

function toWaitTime(deadline: Deadline): Date | number {
  return 'atMs' in deadline ? new Date(deadline.atMs) : deadline.afterMs;
}
