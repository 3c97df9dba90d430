/**
 * Starts, stops and kills the queue workers of a simulated run, and implements their job handler. Q2, Q8 and so on are
 * the invariants of `queue/SPEC.md`.
 */
import { put } from '../../../src/store/operations.ts';
import type { AttemptResult, Job } from '../../../src/store/types.ts';
import { describeError } from '../environment.ts';
import type { Attempt, Model, ModelJob, ModelWorker } from './model.ts';
import { Producer } from './producer.ts';
import type { SafetyChecker } from './safety.ts';
import { workOnSecondQueue } from './second-queue.ts';
import type { Simulation } from './simulation.ts';
import { StepRunner } from './steps.ts';

const COMMITS_PREFIX = 'commits/';
const MAX_SLOW_JOB_MS = 8_000;
/** With `blockingJobs`, each job of a worker after the first few blocks its process for this long. */
const BLOCK_MS = 200;
const QUICK_JOBS = 10;
/**
 * How long a dead worker's lease may outlast its `ttl`. This covers the latency of the last keep-alive and the interval
 * of the server's expiry check.
 */
const EXPIRY_MARGIN_MS = 600;
/** Without faults, a worker must stop within this time after its signal is aborted and its last job has ended. */
const STOP_TIMEOUT_MS = 5_000;

/** Unusual values that a handler might throw. */
const UNUSUAL_ERRORS: readonly (() => unknown)[] = [
  () => null,
  () => undefined,
  () => Symbol('odd'),
  () => 10n,
  () => Object.create(null) as unknown,
  () => new Error('\ud800\0'.repeat(2_000)),
  () => {
    const error = new Error('circular');
    return Object.assign(error, { cause: error });
  },
  () => ({
    get message(): never {
      throw new Error('a getter that throws');
    },
    toString: null,
  }),
];

interface StopHandle {
  readonly stopController: AbortController;
  readonly stopped: Promise<void>;
}

export class WorkerPool {
  readonly #simulation: Simulation;
  readonly #model: Model;
  readonly #safety: SafetyChecker;
  readonly #steps: StepRunner;
  readonly #stopHandles = new Map<ModelWorker, StopHandle>();
  /** Whether each job is a poison job, which kills any worker that runs it. Decided at the job's first attempt. */
  readonly #isPoisonByJob = new Map<ModelJob, boolean>();

  constructor(simulation: Simulation, model: Model, safety: SafetyChecker) {
    this.#simulation = simulation;
    this.#model = model;
    this.#safety = safety;
    this.#steps = new StepRunner(simulation);
    simulation.runInBackground(this.#observeCommits());
  }

  get activeWorkers(): ModelWorker[] {
    return this.#model.workers.filter(({ state }) => state === 'working');
  }

  start(concurrency: number): void {
    const simulation = this.#simulation;
    const process = simulation.spawn('worker');
    const worker: ModelWorker = { process, concurrency, startedMs: simulation.nowMs, attempts: [], state: 'working' };
    this.#model.workers.push(worker);
    simulation.log(`${process.name} starts with a concurrency of ${concurrency}`);
    const stopController = new AbortController();
    this.#stopHandles.set(worker, { stopController, stopped: this.#work(worker, stopController.signal) });
    if (simulation.hasFeature('secondQueue'))
      simulation.runInBackground(workOnSecondQueue(simulation, this.#model, worker));
  }

  /** Stops a worker gracefully, by its signal or by closing its store. Resolves when it has stopped. */
  async stop(worker: ModelWorker, method: 'signal' | 'close'): Promise<void> {
    const { process } = worker;
    const { stopController, stopped } = this.#stopHandles.get(worker) as StopHandle;
    worker.state = 'stopping';
    // A paused process notices the stop only when it resumes.
    await process.clock.sleep(1);
    this.#simulation.log(`${process.name} is stopped by ${method}`);
    if (method === 'signal') {
      stopController.abort();
      return stopped;
    }
    await process.store.close();
    // Simulate the process exit that follows `close`. It also ends any job that has ignored its abort signal.
    if (worker.state === 'stopping') this.kill(worker);
  }

  /** Resolves when all workers have stopped. Must be called only while no faults are active. */
  async stopAll(): Promise<void> {
    const simulation = this.#simulation;
    for (const worker of this.activeWorkers) simulation.runInBackground(this.stop(worker, 'signal'));
    const deadlineMs = simulation.nowMs + MAX_SLOW_JOB_MS + STOP_TIMEOUT_MS + simulation.delayMs(10);
    for (;;) {
      await simulation.clock.sleep(200);
      const stuckWorker = this.#model.workers.find(({ state }) => state === 'stopping');
      if (stuckWorker === undefined) return;
      if (simulation.nowMs > deadlineMs)
        return simulation.reportViolation('Q8', `${stuckWorker.process.name} does not stop.`);
    }
  }

  kill(worker: ModelWorker): void {
    const { process } = worker;
    this.#simulation.log(`${process.name} is killed`);
    worker.state = 'killed';
    worker.killedMs = this.#simulation.nowMs;
    process.host.kill();
    process.faultyUntilMs = Number.POSITIVE_INFINITY;
    for (const attempt of worker.attempts) this.#endAttempt(attempt, 'killed');
    this.#model.extendGracePeriod(this.#simulation.settings.ttlMs + EXPIRY_MARGIN_MS + this.#simulation.delayMs(1));
  }

  async #work(worker: ModelWorker, signal: AbortSignal): Promise<void> {
    const simulation = this.#simulation;
    const { attempts, ttlMs, timeoutMs } = simulation.settings;
    const { name, queue } = worker.process;
    const attemptsByError = new Map<unknown, Attempt>();
    try {
      await queue.work((job) => this.#handleJob(worker, job, attemptsByError), {
        signal,
        concurrency: worker.concurrency,
        attempts,
        ttl: `${ttlMs}ms`,
        timeout: timeoutMs,
        retry: (error) => this.#chooseRetryDelay(attemptsByError.get(error)),
        onEnd: (end) => this.#onEnd(worker, end),
      });
    } catch (error) {
      if (worker.state !== 'killed')
        simulation.reportViolation('Q10', `${name} ends with an error: ${describeError(error)}`);
    }
    if (worker.state === 'killed') return;
    if (worker.state === 'working') simulation.reportViolation('Q10', `${name} exited without being stopped.`);
    simulation.log(`${name} has stopped`);
    worker.state = 'stopped';
  }

  /** The job handler. It fills `attemptsByError`, because the `retry` callback receives the error but not the job. */
  async #handleJob(worker: ModelWorker, handle: Job<unknown>, attemptsByError: Map<unknown, Attempt>): Promise<void> {
    const simulation = this.#simulation;
    const { host } = worker.process;
    const attempt = host.isKilled ? null : this.#beginAttempt(worker, handle);
    if (attempt !== null && this.#isPoisonJob(attempt.job)) {
      const needsReplacement = worker.state === 'working';
      this.kill(worker);
      if (needsReplacement) this.start(worker.concurrency);
    }
    if (attempt === null || host.isKilled) return new Promise(() => undefined);
    try {
      await this.#runJobBody(attempt);
      if (simulation.shouldUse('failures', 0.25)) throw new Error('The job fails at random.');
      if (attempt.hasUsedSignal && handle.signal.aborted) this.#endAttempt(attempt, 'aborted');
      else if (simulation.shouldUse('postpone', 0.15)) this.#postpone(attempt);
      else this.#endAttempt(attempt, 'returned');
    } catch (cause) {
      this.#endAttempt(attempt, 'threw');
      if (simulation.shouldUse('oddInput', 0.5)) throw simulation.random.pick(UNUSUAL_ERRORS)();
      const error = new Error('The attempt has failed.', { cause });
      attemptsByError.set(error, attempt);
      throw error;
    }
  }

  #beginAttempt(worker: ModelWorker, handle: Job<unknown>): Attempt | null {
    const simulation = this.#simulation;
    const { process } = worker;
    const lease = process.leases.at(-1);
    try {
      const job = this.#model.identifyJob(handle);
      const isZombie = job.mayBeCancelledWhileRunning || (lease === process.revokedLease && !lease.lost.aborted);
      const { sequence } = this.#model.createStamp(process);
      const attempt: Attempt = {
        ...{ job, worker, handle, lease, sequence, startedMs: simulation.nowMs, isZombie },
        ...{ endedMs: null, result: null, outcome: null, hasUsedSignal: false, nextDueWindow: null, isFinal: false },
      };
      simulation.log(`${process.name} starts ${job.name}, attempt ${handle.attempt}, token ${handle.token}`, job);
      this.#safety.checkStart(attempt);
      job.stored = 'yes';
      job.isPending = true;
      job.attempts.push(attempt);
      worker.attempts.push(attempt);
      return attempt;
    } catch (error) {
      simulation.fail(error);
      return null;
    }
  }

  #isPoisonJob(job: ModelJob): boolean {
    if (!this.#isPoisonByJob.has(job)) {
      const hasNoPoisonJob = ![...this.#isPoisonByJob.values()].includes(true);
      this.#isPoisonByJob.set(
        job,
        this.#simulation.hasFeature('crashingJobs') && hasNoPoisonJob && this.#simulation.random.chance(0.1),
      );
    }
    return this.#isPoisonByJob.get(job) === true;
  }

  async #runJobBody(attempt: Attempt): Promise<void> {
    const simulation = this.#simulation;
    const { random } = simulation;
    const { job, handle } = attempt;
    const { clock, store } = attempt.worker.process;
    const ms = random.between(
      0,
      simulation.shouldUse('slowJobs', 0.12) ? MAX_SLOW_JOB_MS : simulation.settings.maxJobMs,
    );
    if (simulation.hasFeature('blockingJobs') && attempt.worker.attempts.length > QUICK_JOBS) {
      // Q8 assumes round trips of 50 ms.
      this.#model.extendGracePeriod(4 * BLOCK_MS);
      await attempt.worker.process.host.block(BLOCK_MS);
    }
    if (simulation.shouldUse('progress', 0.2)) simulation.runInBackground(handle.report({ ms }));
    if (job.usesSteps) await this.#steps.run(attempt);
    if (simulation.shouldUse('signals', 0.7)) {
      attempt.hasUsedSignal = true;
      if (ms > 0) await clock.sleep(ms, handle.signal);
      if (random.chance(0.5)) handle.signal.throwIfAborted();
      if (handle.signal.aborted) return;
    } else if (ms > 0) {
      await clock.sleep(ms);
    }
    if (!simulation.shouldUse('commits', 0.7)) return;
    const commitMarker = put(`${COMMITS_PREFIX}${job.serial}`, '');
    if (simulation.shouldUse('followUps', 0.2))
      await new Producer(simulation, this.#model, attempt.worker.process).addFollowUp([
        handle.held,
        handle.done,
        commitMarker,
      ]);
    else if (random.chance(0.5)) await store.transact(async (t) => t.include(handle.held, handle.done, commitMarker));
    else if (!(await store.txn([handle.held], [commitMarker, handle.done])).succeeded)
      throw new Error('The job is lost.');
    if (random.chance(0.2)) await clock.sleep(random.between(1, 500));
  }

  #postpone(attempt: Attempt): void {
    const ms = this.#simulation.random.pick([0, 100, 1_500]);
    attempt.handle.postpone(ms);
    if (attempt.endedMs === null) this.#setDelay(attempt, ms);
    this.#endAttempt(attempt, 'postponed');
  }

  #setDelay(attempt: Attempt, ms: number): void {
    const dueMs = ms === 0 ? 0 : attempt.worker.process.clock.wallMs() + ms;
    attempt.nextDueWindow = { minMs: dueMs, maxMs: dueMs };
  }

  #endAttempt(attempt: Attempt, result: NonNullable<Attempt['result']>): void {
    if (attempt.endedMs !== null) return;
    const { job, worker } = attempt;
    attempt.endedMs = this.#simulation.nowMs;
    attempt.result = result;
    this.#simulation.log(`${worker.process.name} ends ${job.name}: ${result}`, job);
    this.#safety.checkEnd(attempt);
  }

  /**
   * Implements the `retry` callback. `attempt` is undefined after a timeout or an unusual error; the default backoff
   * applies then.
   */
  #chooseRetryDelay(attempt: Attempt | undefined): number | null | undefined {
    const simulation = this.#simulation;
    const { random } = simulation;
    if (simulation.shouldUse('brokenCallbacks', 0.3)) {
      if (random.chance(0.5)) throw new Error('The option retry is broken.');
      return random.pick(['soon', -1, Number.NaN, {}]) as number;
    }
    if (attempt === undefined || random.chance(0.15)) return undefined;
    if (random.chance(0.1)) {
      attempt.isFinal = true;
      return null;
    }
    const ms = random.pick([0, 50, 500, 1_500]);
    this.#setDelay(attempt, ms);
    return ms;
  }

  #onEnd(worker: ModelWorker, attemptResult: AttemptResult<unknown>): void {
    const simulation = this.#simulation;
    const { attempt: attemptNumber, outcome } = attemptResult;
    const job = this.#model.identifyJob(attemptResult);
    const unreportedAttempts = worker.attempts.filter(
      (each) => each.outcome === null && each.job === job && each.handle.attempt === attemptNumber,
    );
    // There may be no matching attempt: if a job's workers keep dying, it is dead-lettered without running again.
    const attempt = unreportedAttempts.find(({ endedMs }) => endedMs !== null) ?? unreportedAttempts[0];
    if (attempt !== undefined && worker.state !== 'killed') {
      this.#endAttempt(attempt, 'timedOut');
      attempt.outcome = outcome;
      // After a blocked event loop, the timeout may win against a handler that has just postponed its job.
      const hasTimedOut = simulation.nowMs - attempt.startedMs >= (simulation.settings.timeoutMs ?? Infinity);
      if (outcome === 'again' && (attempt.nextDueWindow === null || (attempt.result === 'postponed' && hasTimedOut))) {
        const nowMs = worker.process.clock.wallMs();
        const toBackoffMs = (uncounted: number): number => 1_000 * 2 ** (attemptNumber - uncounted - 1);
        attempt.nextDueWindow = {
          minMs: nowMs + 0.75 * toBackoffMs(job.maxAttemptsBeforeStep) - 1,
          maxMs: nowMs + 1.25 * toBackoffMs(job.forgivenAttempts),
        };
      }
      if (outcome === 'done' || outcome === 'failed') job.isPending = false;
      if (outcome !== 'done') simulation.log(`${worker.process.name} reports ${job.name} as ${outcome}`, job);
      this.#safety.checkOutcome(attempt);
    }
    if (simulation.shouldUse('brokenCallbacks', 0.3)) throw new Error('The option onEnd is broken.');
  }

  async #observeCommits(): Promise<void> {
    const simulation = this.#simulation;
    for await (const { key } of simulation.observer.store.watch({ prefix: COMMITS_PREFIX })) {
      const job = this.#model.jobs[Number(key.slice(COMMITS_PREFIX.length))] as ModelJob;
      simulation.log(`job.done of ${job.name} is committed`, job);
      if (job.isCommitted) simulation.reportViolation('Q2', `The ${job.name} is completed twice.`, job);
      if (job.removed === 'yes')
        simulation.reportViolation('Q2', `The ${job.name} is completed after it was removed.`, job);
      job.isCommitted = true;
      job.isPending = false;
    }
  }
}
