/**
 * Simulates a human operator, who cancels, reschedules, retries and discards jobs, and pauses the queue. Q10
 * (isolation) and Q11 (counts) are guarantees in queue/SPEC.md.
 */
import type { ClientError } from '../../../src/support/error.ts';
import type { Auditor, ListedJob } from './audit.ts';
import type { Model, ModelJob } from './model.ts';
import type { Feature } from './settings.ts';
import type { ClientProcess, Simulation } from './simulation.ts';

/** Longest time between two calls. */
const MAX_IDLE_MS = 1_200;
const MAX_PAUSE_MS = 2_500;

/** A job, and the process that acts on it. */
interface Target {
  readonly job: ModelJob;
  readonly id: string;
  readonly process: ClientProcess;
  /**
   * The job's state at the time of the call. It is known only if the caller is the observer, a fault-free process whose
   * calls take no virtual time.
   */
  readonly state: ListedJob['state'] | 'absent' | null;
}

export class Operator {
  readonly #simulation: Simulation;
  readonly #model: Model;
  readonly #auditor: Auditor;
  readonly #process: ClientProcess;
  /** Whether a call of `pause` or `resume` may still take effect. */
  #isPauseInDoubt = false;

  constructor(simulation: Simulation, model: Model, auditor: Auditor) {
    this.#simulation = simulation;
    this.#model = model;
    this.#auditor = auditor;
    this.#process = simulation.spawn('operator');
  }

  /** Acts at random times until `stop` is aborted. */
  async run(stop: AbortSignal): Promise<void> {
    const simulation = this.#simulation;
    const { random } = simulation;
    const actionsByFeature: readonly (readonly [Feature, () => Promise<void>])[] = [
      ['cancel', () => this.#actOn('waiting', (target) => this.#cancel(target))],
      ['cancelRunning', () => this.#actOn('running', (target) => this.#cancelRunning(target))],
      ['reschedule', () => this.#actOn('waiting', (target) => this.#reschedule(target))],
      ['deadLetters', () => this.#actOn('failed', (target) => this.#retry(target))],
      ['deadLetters', () => this.#actOn('failed', (target) => this.#discard(target))],
      ['deadLetters', () => (random.chance(0.3) ? this.#retryOrDiscardAll() : Promise.resolve())],
      ['pause', () => (random.chance(0.4) ? this.#pause(stop) : Promise.resolve())],
    ];
    const actions = actionsByFeature.filter(([feature]) => simulation.hasFeature(feature)).map(([, action]) => action);
    for (;;) {
      await this.#process.clock.sleep(
        random.between(1, Math.min(MAX_IDLE_MS, 2 * simulation.settings.addEveryMs)),
        stop,
      );
      if (stop.aborted) return;
      if (random.chance(0.15)) await this.#auditor.takeSnapshot();
      if (actions.length > 0) await random.pick(actions)();
    }
  }

  /** Must be called after the fault phase, when none of that phase's requests can still take effect. */
  async resumeIfPauseInDoubt(): Promise<void> {
    if (!this.#isPauseInDoubt) return;
    await this.#simulation.observer.queue.resume();
    this.#isPauseInDoubt = false;
    this.#model.paused = 'no';
  }

  /** Calls `act` on a random job whose state is probably `likelyState`. */
  async #actOn(likelyState: ListedJob['state'], act: (target: Target) => Promise<void>): Promise<void> {
    const { random, observer } = this.#simulation;
    const snapshot = random.chance(0.3) ? await this.#auditor.takeSnapshot() : null;
    const knownJobs = this.#model.jobs.filter(
      (job) => job.id !== undefined && job.stored === 'yes' && job.idReservedFor !== 'replace',
    );
    const isProbablyInState = (job: ModelJob): boolean =>
      likelyState === 'failed'
        ? job.isDeadLettered || job.attempts.at(-1)?.outcome === 'failed'
        : job.isPending && (likelyState === 'waiting' || job.attempts.length > 0);
    const candidates = random.chance(0.9) ? knownJobs.filter(isProbablyInState) : knownJobs;
    if (candidates.length === 0) return;
    const job = random.pick(candidates);
    job.idReservedFor = 'operator';
    const state = snapshot === null ? null : (snapshot.get(job)?.state ?? 'absent');
    await act({ job, id: job.id as string, process: snapshot === null ? this.#process : observer, state });
  }

  async #cancel(target: Target): Promise<void> {
    const { job, process, id } = target;
    if (job.plan.id !== undefined && job.mayBeAddedAgain) return;
    job.mayHaveFreedId = true;
    const { hasBegunSteps } = job;
    // A job has begun its step a moment before the step's function starts.
    const state = job.usesSteps && job.attempts.length > 0 ? null : target.state;
    await this.#remove({ ...target, state }, 'cancel', ['waiting'], async () => {
      const isRemoved = await process.queue.cancel(id);
      if (isRemoved && hasBegunSteps)
        this.#simulation.reportViolation('Q15', `A plain cancel removes the begun ${job.name}.`, job);
      return isRemoved;
    });
  }

  async #cancelRunning(target: Target): Promise<void> {
    const { job, id, process } = target;
    if (job.plan.id !== undefined && job.mayBeAddedAgain) return;
    job.mayHaveFreedId = true;
    const { mayBeCancelledWhileRunning } = job;
    job.mayBeCancelledWhileRunning = true;
    await this.#remove(target, 'cancel with running', ['waiting', 'running'], () =>
      process.queue.cancel(id, { running: true }),
    );
    if (job.removed === 'no') job.mayBeCancelledWhileRunning = mayBeCancelledWhileRunning;
    if (job.removed === 'yes') job.cancelConfirmedMs ??= this.#simulation.nowMs;
  }

  /**
   * Calls `retryAll` or `discardAll`. The observer (a fault-free process whose calls take no virtual time) makes the
   * call, because the model could not tell which jobs a slow call affected.
   */
  async #retryOrDiscardAll(): Promise<void> {
    const simulation = this.#simulation;
    const { random, observer } = simulation;
    const call = random.pick(['retryAll', 'discardAll']);
    const olderThan = random.pick([undefined, 1_000]);
    await this.#auditor.takeSnapshot();
    const isOldEnough = ({ failedMs = Number.NaN }): boolean =>
      olderThan === undefined || failedMs <= observer.clock.wallMs() - olderThan;
    const failed = await observer.queue.failed();
    // The specification leaves open whether `olderThan` selects a job of exactly that age.
    if (failed.some(({ failedMs }) => failedMs === observer.clock.wallMs() - (olderThan ?? 0))) return;
    const jobs = failed.filter(isOldEnough).map((entry) => this.#model.identifyJob(entry));
    if (jobs.some((job) => job.mayBeAddedAgain || job.idReservedFor === 'replace')) return;
    for (const job of jobs) {
      simulation.log(`${call} covers ${job.name}`, job);
      job.idReservedFor = 'operator';
      if (call === 'retryAll')
        Object.assign(job, { mayBeReordered: true, mayHaveResetAttempts: true, isPending: true });
      else Object.assign(job, { mayHaveFreedId: true, removed: 'yes' });
    }
    const count = await observer.queue[call]({ olderThan: olderThan === undefined ? undefined : `${olderThan}ms` });
    if (count !== jobs.length)
      simulation.reportViolation('Q11', `${call} reports ${count} jobs instead of ${jobs.length}.`);
  }

  async #discard(target: Target): Promise<void> {
    if (target.job.mayBeAddedAgain) return;
    target.job.mayHaveFreedId = true;
    await this.#remove(target, 'discard', ['failed'], () => target.process.queue.discard(target.id));
  }

  async #remove(
    target: Target,
    name: string,
    validStates: readonly string[],
    call: () => Promise<boolean>,
  ): Promise<void> {
    const { job } = target;
    const previouslyRemoved = job.removed;
    if (previouslyRemoved === 'no') job.removed = 'maybe';
    const result = await this.#callAndCheck(target, name, validStates, call);
    if (result === false) job.removed = previouslyRemoved;
    if (result !== true) return;
    job.removed = 'yes';
    job.isPending = false;
  }

  async #reschedule(target: Target): Promise<void> {
    const { job, id, process } = target;
    const delayMs = this.#simulation.random.pick([0, 300, 3_000]);
    const { minDueMs, maxDueMs, mayBeReordered } = job;
    const computeDueMs = (): number => (delayMs === 0 ? 0 : process.clock.wallMs() + delayMs);
    const earliestMs = computeDueMs();
    Object.assign(job, {
      mayBeReordered: true,
      minDueMs: Math.min(minDueMs, earliestMs),
      maxDueMs: Number.POSITIVE_INFINITY,
    });
    const result = await this.#callAndCheck(target, `reschedule by ${delayMs} ms`, ['waiting'], () =>
      process.queue.reschedule(id, { after: delayMs }),
    );
    job.maxDueMs = Math.max(maxDueMs, result === false ? 0 : computeDueMs());
    if (result === false) Object.assign(job, { mayBeReordered, minDueMs });
    // An earlier call with an unknown outcome may still change the job's due time.
    if (result === true && process.isFaultFreeSince(job.createdMs) && !mayBeReordered) job.minDueMs = earliestMs;
  }

  async #retry(target: Target): Promise<void> {
    const { job, id, process } = target;
    const { mayBeReordered, mayHaveResetAttempts } = job;
    Object.assign(job, { mayBeReordered: true, mayHaveResetAttempts: true });
    const result = await this.#callAndCheck(target, 'retry', ['failed'], () => process.queue.retry(id));
    if (result === false) Object.assign(job, { mayBeReordered, mayHaveResetAttempts });
    else job.isPending = true;
  }

  /**
   * Makes the call and resolves with its result, or with null if the outcome is unknown. If the job's state is known,
   * checks that the call returns true exactly when that state is one of `validStates`.
   */
  async #callAndCheck(
    target: Target,
    name: string,
    validStates: readonly string[],
    call: () => Promise<boolean>,
  ): Promise<boolean | null> {
    const simulation = this.#simulation;
    const { job, process, state } = target;
    simulation.log(`${process.name} calls ${name} for ${job.name}`, job);
    const result = await this.#tryCall(process, name, call);
    simulation.log(`${name} for ${job.name} resolves with ${result ?? 'an error'}`, job);
    if (state !== null && result !== validStates.includes(state)) {
      simulation.reportViolation('Q11', `The ${job.name} is ${state}, but ${name} resolves with ${result}.`, job);
    }
    return result;
  }

  /** Resolves with null if a fault made the call fail. */
  async #tryCall<T>(process: ClientProcess, name: string, call: () => Promise<T>): Promise<T | null> {
    const calledMs = this.#simulation.nowMs;
    try {
      return await call();
    } catch (error) {
      const { outcome, message } = error as Partial<ClientError>;
      if (outcome === undefined || process.isFaultFreeSince(calledMs)) {
        this.#simulation.reportViolation('Q10', `${name} fails without a fault: ${message}`);
      }
      return null;
    }
  }

  async #pause(stop: AbortSignal): Promise<void> {
    const model = this.#model;
    const { clock } = this.#process;
    // If the observer makes the call, no virtual time passes before the snapshot. The audit then also detects a claim
    // that was in flight during the call and wrongly succeeds after the pause.
    await this.#setPaused(this.#simulation.random.pick([this.#process, this.#simulation.observer]), true);
    if (model.paused === 'yes') {
      for (const [job, { state }] of await this.#auditor.takeSnapshot()) job.isBlockedByPause = state === 'waiting';
      await clock.sleep(this.#simulation.settings.maxLatencyMs);
      await this.#auditor.takeSnapshot();
    }
    await clock.sleep(this.#simulation.random.pick([20, 300, MAX_PAUSE_MS]), stop);
    for (const job of model.jobs) job.isBlockedByPause = false;
    await this.#setPaused(this.#process, false);
  }

  async #setPaused(process: ClientProcess, isPaused: boolean): Promise<void> {
    const { queue, name } = process;
    const call = isPaused ? 'pause' : 'resume';
    this.#simulation.log(`${name} calls ${call}`);
    this.#model.paused = 'maybe';
    if ((await this.#tryCall(process, call, () => queue[call]())) === null) this.#isPauseInDoubt = true;
    if (!this.#isPauseInDoubt) this.#model.paused = isPaused ? 'yes' : 'no';
    this.#simulation.log(`${call} ${this.#isPauseInDoubt ? 'is in doubt' : 'resolves'}`);
  }
}
