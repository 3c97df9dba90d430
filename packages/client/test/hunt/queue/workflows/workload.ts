/**
 * Random workflows with their clients, handlers and checks. The search (`run.ts`) and the model test
 * (`queue/replay/model.test.ts`) share it, and each brings its own processes and faults.
 */
import type { AttemptResult, Job, Store, WorkOptions } from '../../../../src/store/types.ts';
import { QUEUE_NAME } from '../simulation.ts';
import { FlowClient } from './client.ts';
import { FlowAttempt, type FlowValue, type Process, toEffectKey } from './handler.ts';
import { type Harness, ModelFlow, type Outcome } from './model.ts';
import { Oracle } from './oracle.ts';
import { ProgramGenerator } from './programs.ts';

/** The clients make their calls, and the deadlines pass, in about this time. */
export const ACTIVE_MS = 6_000;
const QUEUE_NAMES = [QUEUE_NAME, 'payments'] as const;
const POLL_MS = 500;
/** Once faults have ended, the run fails if no handler gets further for this long although a workflow is unfinished. */
const MAX_STALL_MS = 30_000;

export class Workload {
  readonly roots: readonly ModelFlow[];
  /** The probability that a step without `attempts` fails. */
  failureRate = 0;
  readonly #harness: Harness;
  /** A store without faults, through which the workload inspects the queues. */
  readonly #observer: Store;
  readonly #attempts: number;
  readonly #flows: readonly ModelFlow[];
  #runningClientCount = 0;

  /** `attempts` is the workers' option. */
  constructor(harness: Harness, observer: Store, rootCount: number, attempts: number) {
    this.#harness = harness;
    this.#observer = observer;
    this.#attempts = attempts;
    const limits = { queueNames: QUEUE_NAMES, attempts, startMs: harness.clock.wallMs(), activeMs: ACTIVE_MS };
    const generator = new ProgramGenerator(harness.random, limits);
    const rootPrograms = Array.from({ length: rootCount }, () => generator.createRoot());
    this.#flows = generator.programs.map((program) => new ModelFlow(harness, program));
    this.roots = this.#flows.filter(({ program }) => rootPrograms.includes(program));
  }

  async runClient(process: Process, root: ModelFlow): Promise<void> {
    this.#runningClientCount++;
    await new FlowClient(this.#harness, process, root, ACTIVE_MS).run();
    this.#runningClientCount--;
  }

  /** Works on both queues until `options.signal` is aborted. */
  async work(process: Process, options: Pick<WorkOptions, 'signal' | 'concurrency' | 'ttl'>): Promise<void> {
    const shouldFail = () => this.#harness.random.chance(this.failureRate);
    const handler = (job: Job<FlowValue>) => {
      const flow = this.#flows[job.value.serial] as ModelFlow;
      flow.log(`starts attempt ${job.attempt}`);
      return new FlowAttempt(this.#harness, process, flow, job, shouldFail).run();
    };
    const onEnd = ({ value, outcome, error }: AttemptResult<FlowValue>) => {
      const flow = this.#flows[value.serial] as ModelFlow;
      flow.log(`ends its attempt as ${outcome}`);
      flow.mayHaveFailed ||= outcome === 'failed';
      const { code } = (error ?? {}) as Outcome;
      if (code === 'AssertionError' || code === 'Misused') flow.report('Q14', `fails with ${error}`);
      if (code !== 'StepFailed' && code !== 'Cancelled') return;
      const endsJob = code === 'Cancelled' || flow.program.passesFailure;
      if (outcome !== 'interrupted' && (endsJob || outcome !== 'failed'))
        flow.report('Q20', `has thrown ${code}, but its attempt ends as ${outcome}`);
    };
    const allOptions = { ...options, attempts: this.#attempts, retry: () => 200, onEnd };
    await Promise.all(QUEUE_NAMES.map((name) => process.store.queue<FlowValue>(name).work(handler, allOptions)));
  }

  /** Waits for a moment, notes which children have left the store, and may retry the dead letters. */
  async poll(): Promise<void> {
    const { random, clock } = this.#harness;
    await clock.sleep(random.between(1, 2 * POLL_MS));
    for (const flow of this.#flows) {
      if (flow.ending === undefined || flow.goneMs < Infinity || this.roots.includes(flow)) continue;
      const job = await this.#observer.queue(flow.program.queueName).get(flow.id as string);
      if (job === null) flow.goneMs = clock.wallMs();
    }
    if (random.chance(0.5)) for (const name of QUEUE_NAMES) await this.#observer.queue(name).retryAll();
  }

  /** Waits until all workflows have ended, and checks what they have observed. Call it when the faults have ended. */
  async finish(): Promise<void> {
    this.failureRate = 0;
    const hasDrained = await this.#drain();
    for (const flow of this.#flows) new Oracle(this.#harness, this.#flows, flow).check();
    this.#checkIdempotencyKeys();
    if (!hasDrained) {
      const lists = await Promise.all(QUEUE_NAMES.map((name) => this.#observer.queue(name).waiting()));
      const waiting = JSON.stringify(lists.flat()).slice(0, 2_000);
      return this.#harness.reportViolation('Q16', `No job has gone on for ${MAX_STALL_MS} ms. These wait: ${waiting}`);
    }
    for (const flow of this.#flows) {
      if (flow.hasBegun && flow.ending === undefined && !flow.mayBeRemoved) flow.report('Q15', 'is dropped halfway');
      await this.#checkEffects(flow);
    }
  }

  /** Resolves with false if the workflows stall. */
  async #drain(): Promise<boolean> {
    const { clock } = this.#harness;
    const startMs = clock.wallMs();
    while (this.#runningClientCount > 0 || !(await this.#areQueuesEmpty())) {
      const timesMs = this.#flows.map(({ rounds }) => rounds.at(-1)?.at(-1)?.atMs ?? 0);
      if (clock.wallMs() > Math.max(startMs, ...timesMs) + MAX_STALL_MS) return false;
      await this.poll();
    }
    return true;
  }

  async #areQueuesEmpty(): Promise<boolean> {
    for (const name of QUEUE_NAMES) {
      const queue = this.#observer.queue(name);
      const { waiting, running } = await queue.status();
      if (waiting + running + (await queue.failed()).length > 0) return false;
    }
    return true;
  }

  /** Q14: all runs of a step have the same key, which no other step, round or job has. */
  #checkIdempotencyKeys(): void {
    const usedKeys = new Set<string | undefined>();
    for (const flow of this.#flows) {
      for (const step of flow.program.rounds.flat(3).filter(({ type }) => type === 'step')) {
        const keys = new Set(flow.listRuns(step).map(({ idempotencyKey }) => idempotencyKey));
        if (keys.size > 1 || !keys.isDisjointFrom(usedKeys))
          flow.report('Q14', `runs "${step.name}" with a changed or used idempotency key: ${[...keys].join(', ')}`);
        for (const key of keys) usedKeys.add(key);
      }
    }
  }

  /** Q14: a transaction has written once if the handler has got its result, and otherwise not at all. */
  async #checkEffects(flow: ModelFlow): Promise<void> {
    for (const [round, observations] of flow.rounds.entries()) {
      const transactions = observations.filter(({ action }) => action.type === 'transact');
      // The map keeps a transaction's end, or its call if it has none.
      for (const [action, outcome] of new Map(transactions.map((each) => [each.action, each.outcome]))) {
        if (outcome === undefined && flow.mayBeRemoved) continue;
        const { entry } = await this.#observer.get(toEffectKey(flow.program, round, action));
        const expected = outcome?.value === undefined ? undefined : 'x';
        flow.expectEqual('Q14', `the effect of "${action.name}" in round ${round}`, entry?.text, expected);
      }
    }
  }
}
