/** Runs or replays the steps of one attempt (Q14 and Q15 in SPEC.md). `step-log.ts` stores their results. */
import { checkName, toJson } from '../../recipes/shared/arguments.ts';
import { errorText } from '../../recipes/shared/error-text.ts';
import { findObserver } from '../../store/simulator.ts';
import type { FinishedStep, StepContext, Transaction } from '../../store/types.ts';
import { misuseError } from '../../support/error.ts';
import { checkFunction } from '../../support/options.ts';
import { inStepSpan } from '../../telemetry/jobs.ts';
import type { StepLog } from './step-log.ts';

const MAX_STEPS = 200;
const MAX_NAME_LENGTH = 100;

interface AttemptState {
  readonly job: { readonly payload: { readonly id: string } };
  readonly postponedMs: number | null;
  readonly hasHandlerEnded: boolean;
}

export class Steps {
  readonly log: StepLog;
  readonly #attempt: AttemptState;
  readonly #signal: AbortSignal;
  /** The names of the stored steps, and of those that this attempt has called. */
  readonly #knownNames: Set<string>;
  readonly #usedNames = new Set<string>();
  readonly #running = new Set<Promise<unknown>>();
  /** The first failure of a step. The handler may catch it, but no step starts afterwards, and the attempt fails. */
  #failure: { readonly name: string; readonly error: unknown; isHidden: boolean } | null = null;

  constructor(log: StepLog, attempt: AttemptState, signal: AbortSignal) {
    this.log = log;
    this.#attempt = attempt;
    this.#signal = signal;
    this.#knownNames = new Set(log.steps.map(({ name }) => name));
  }

  step(name: string, run: (step: StepContext) => unknown): Promise<unknown> {
    return this.#track(name, run, async () => {
      const idempotencyKey = `${this.log.origin}/${encodeURIComponent(name)}`;
      await this.log.save([await this.#call(name, () => run({ idempotencyKey, signal: this.#signal }))]);
    });
  }

  transact(name: string, run: (t: Transaction) => unknown): Promise<unknown> {
    return this.#track(name, run, () => this.log.commit(name, (t) => this.#call(name, () => run(t)), this.#signal));
  }

  /** A step that returns after `postpone` would be stored as finished, although it has put its work off. */
  checkMayPostpone(): void {
    if (this.#running.size === 0) return;
    throw misuseError('postpone was called while a step runs. Throw to repeat a step, or postpone after it has ended.');
  }

  /** Waits for the steps that the handler has left running. Rejects if the handler or a step has failed. */
  async finish(handlerResult: PromiseSettledResult<unknown>): Promise<void> {
    const failure = this.#failure;
    await Promise.allSettled(this.#running);
    if (failure !== null)
      failure.isHidden ||= handlerResult.status === 'fulfilled' || handlerResult.reason !== failure.error;
    else if (handlerResult.status === 'rejected') throw handlerResult.reason;
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** Returns why `error` has failed the attempt although the handler went on, or null if it did not go on. */
  explain(error: unknown): string | null {
    if (this.#failure === null || !this.#failure.isHidden || this.#failure.error !== error) return null;
    const rule = `The step "${this.#failure.name}" threw, which fails the attempt and starts no further step, even if the handler catches the error`;
    return `${rule}. To go on, let the step return a refusal as a value. Its error: ${errorText(error)}`;
  }

  #track(name: string, run: unknown, execute: () => Promise<void>): Promise<unknown> {
    const result = this.#replayOrExecute(name, run, execute).catch((error: unknown) => {
      this.#failure ??= { name: String(name), error, isHidden: false };
      throw error;
    });
    this.#running.add(result);
    const untrack = () => void this.#running.delete(result);
    result.then(untrack, untrack);
    return result;
  }

  async #replayOrExecute(name: string, run: unknown, execute: () => Promise<void>): Promise<unknown> {
    if (this.#failure !== null) this.#failure.isHidden = true;
    this.#checkCall(name, run);
    this.#usedNames.add(name);
    if (this.log.find(name) === undefined) {
      this.#checkMayStart();
      if (this.#knownNames.add(name).size > MAX_STEPS)
        throw misuseError(`A job may have at most ${MAX_STEPS} steps. Add a job for each item instead.`);
      // The origin is stored before the first function runs, so that the idempotency keys survive `retry`.
      // Either way the function starts later, when `#running` has this step.
      await (this.log.isStored ? Promise.resolve() : this.log.save([]));
      this.#checkMayStart();
      await this.#observe(name, execute);
    }
    return structuredClone(this.log.find(name)?.value);
  }

  #checkCall(name: string, run: unknown): void {
    checkName(name, 'A step');
    checkFunction(run, 'The second argument of a step');
    if (name.length > MAX_NAME_LENGTH)
      throw misuseError(`A step's name has ${name.length} characters. Use at most ${MAX_NAME_LENGTH}.`);
    if (this.#attempt.hasHandlerEnded)
      throw misuseError(`The step "${name}" starts after its handler has ended. Await each step.`);
    if (this.#attempt.postponedMs !== null)
      throw misuseError(`The step "${name}" follows postpone, which does not wait. Return after postpone.`);
    if (this.#usedNames.has(name))
      throw misuseError(`The step "${name}" is used twice. In a loop, put the item's id into the name.`);
  }

  #checkMayStart(): void {
    this.#signal.throwIfAborted();
    if (this.#failure !== null) throw this.#failure.error;
    if (this.log.isJobDone)
      throw misuseError('A step follows the commit of job.done. Include job.done in the last step.');
  }

  async #observe(name: string, execute: () => Promise<void>): Promise<void> {
    const { id } = this.#attempt.job.payload;
    const observer = findObserver();
    observer?.report(`starts step "${name}" of job ${id}`);
    try {
      await inStepSpan(name, execute);
    } catch (error) {
      observer?.report(`fails step "${name}" of job ${id}: ${errorText(error)}`);
      throw error;
    }
    observer?.report(
      `stores step "${name}" of job ${id} with ${JSON.stringify(this.log.find(name)?.value) ?? 'no result'}`,
    );
  }

  /** What a function returns after an abort may come from that abort, and is not its result. */
  async #call(name: string, run: () => unknown): Promise<FinishedStep> {
    const value = await run();
    this.#signal.throwIfAborted();
    return value === undefined ? { name } : { name, value: JSON.parse(toJson(value)) };
  }
}
