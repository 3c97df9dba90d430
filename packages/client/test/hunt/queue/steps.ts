/** Runs the steps of a job's handler, and checks Q14 in `queue/SPEC.md`. */
import type { Attempt, ModelJob } from './model.ts';
import type { Simulation } from './simulation.ts';

const EFFECTS_PREFIX = 'effects/';
const NAMES = ['charge', 'book', 'ship'];
/** This step is a transaction, and the others call a partner. */
const TRANSACTION = 'book';

export class StepRunner {
  readonly #simulation: Simulation;
  /** The first result of each step, and since when it is known. The key is the job's serial number and the name. */
  readonly #results = new Map<string, { readonly value: number; readonly atMs: number }>();
  readonly #idempotencyKeys = new Map<string, string>();
  readonly #stepsByIdempotencyKey = new Map<string, string>();
  #runCount = 0;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    simulation.runInBackground(this.#observeEffects());
  }

  /** Rejects if a step has failed. The handler then must not succeed, even though it catches the error. */
  async run(attempt: Attempt): Promise<void> {
    const { random } = this.#simulation;
    attempt.hasUsedSignal = true;
    if (random.chance(0.3)) {
      const results = await Promise.allSettled(NAMES.map((name) => this.#runStep(attempt, name)));
      for (const result of results) if (result.status === 'rejected') throw result.reason;
      return;
    }
    try {
      for (const name of NAMES) await this.#runStep(attempt, name);
    } catch (error) {
      const report = () => this.#report(attempt.job, 'starts a step after another one has failed');
      await attempt.handle.step('refund', report).catch(() => undefined);
      throw error;
    }
  }

  async #runStep(attempt: Attempt, name: string): Promise<void> {
    const { job, handle, worker } = attempt;
    const simulation = this.#simulation;
    const step = `${job.serial}/${name}`;
    let ownValue: number | undefined;
    const perform = async (): Promise<number> => {
      simulation.log(`${worker.process.name} runs step ${name} of ${job.name}`, job);
      job.hasBegunSteps = true;
      if ((this.#results.get(step)?.atMs ?? Infinity) < attempt.startedMs)
        this.#report(job, `runs its finished step ${name} again`);
      await worker.process.clock.sleep(simulation.random.between(0, 50));
      if (simulation.shouldUse('failures', 0.1)) throw new Error('The step fails at random.');
      job.maxAttemptsBeforeStep = Math.max(job.maxAttemptsBeforeStep, handle.attempt - 1);
      return (ownValue = ++this.#runCount);
    };
    const value = await (name === TRANSACTION
      ? handle.transact(name, (t) => {
          t.put(`${EFFECTS_PREFIX}${step}`, '');
          return perform();
        })
      : handle.step(name, ({ idempotencyKey }) => {
          this.#checkIdempotencyKey(job, step, idempotencyKey);
          return perform();
        }));
    if (value === ownValue) job.minAttemptsBeforeStep = Math.max(job.minAttemptsBeforeStep, handle.attempt - 1);
    const first = this.#results.get(step) ?? { value, atMs: simulation.nowMs };
    this.#results.set(step, first);
    if (first.value !== value) this.#report(job, `gets ${value} from its step ${name}, and ${first.value} before`);
  }

  #checkIdempotencyKey(job: ModelJob, step: string, key: string): void {
    if ((this.#idempotencyKeys.get(step) ?? key) !== key) this.#report(job, `has a second idempotency key for ${step}`);
    if ((this.#stepsByIdempotencyKey.get(key) ?? step) !== step) this.#report(job, `shares the idempotency key ${key}`);
    this.#idempotencyKeys.set(step, key);
    this.#stepsByIdempotencyKey.set(key, step);
  }

  async #observeEffects(): Promise<void> {
    const seen = new Set<string>();
    for await (const { key } of this.#simulation.observer.store.watch({ prefix: EFFECTS_PREFIX })) {
      if (seen.has(key)) this.#simulation.reportViolation('Q14', `The transaction that writes ${key} commits twice.`);
      seen.add(key);
    }
  }

  #report(job: ModelJob, problem: string): void {
    this.#simulation.reportViolation('Q14', `The ${job.name} ${problem}.`, job);
  }
}
