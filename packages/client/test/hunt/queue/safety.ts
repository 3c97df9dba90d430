/** Checks the safety invariants Q1 to Q7 of `queue/SPEC.md` whenever an attempt starts or ends. */
import { type Attempt, isFaultFreeAttempt, type Model, type ModelJob } from './model.ts';
import type { Invariant, Simulation } from './simulation.ts';

/** The maximum time that a fault-free worker needs to notice that its job was cancelled. */
const MAX_CANCEL_DELAY_MS = 2_000;
/** The same for a replacement. It includes one computation that blocks the worker. */
const MAX_REPLACE_DELAY_MS = 400;

export class SafetyChecker {
  readonly #simulation: Simulation;
  readonly #model: Model;
  /**
   * The number of overcharged attempts per job. An attempt is overcharged if it counts against the job's limit although
   * it never started or was merely interrupted.
   */
  readonly #overcharges = new Map<ModelJob, number>();

  constructor(simulation: Simulation, model: Model) {
    this.#simulation = simulation;
    this.#model = model;
  }

  /** Must be called before the attempt is added to its job. */
  checkStart(attempt: Attempt): void {
    const { job, handle } = attempt;
    if (job.stored === 'no')
      this.#reportViolation('Q1', job, 'starts, although add() reported that nothing was stored');
    // A zombie is an attempt whose worker had unknowingly lost the job already. The remaining checks do not apply to
    // it.
    if (attempt.isZombie) return;
    if (job.removed === 'yes') this.#reportViolation('Q1', job, 'starts after it was removed');
    const { replacedMs } = job;
    if (
      replacedMs !== null &&
      attempt.startedMs > replacedMs + MAX_REPLACE_DELAY_MS + this.#simulation.delayMs(2) &&
      attempt.worker.process.isFaultFreeSince(replacedMs) &&
      !job.mayHaveResetAttempts
    )
      this.#reportViolation('Q1', job, 'starts after it was replaced');
    if (job.isCommitted) this.#reportViolation('Q2', job, 'starts after its job.done was committed');
    if (job.isMissing) this.#reportViolation('Q11', job, 'starts, although no list showed it earlier');
    if (job.isDeadLettered && !job.mayHaveResetAttempts)
      this.#reportViolation('Q11', job, 'starts, although it was listed as failed');
    if (job.isBlockedByPause) this.#reportViolation('Q7', job, 'was claimed while the queue was paused');
    const previous = job.attempts.findLast(({ isZombie }) => !isZombie);
    if (previous !== undefined) this.#checkAgainstPrevious(previous, attempt);
    if (handle.attempt - job.maxAttemptsBeforeStep > this.#simulation.settings.attempts)
      this.#reportViolation('Q3', job, 'starts more often than allowed');
    this.#checkCharges(job, handle.attempt - 1);
    this.#checkDue(job, previous);
    this.#checkGroupLimit(job);
    this.#checkRate(attempt);
  }

  checkEnd(attempt: Attempt): void {
    const { job, startedMs, handle } = attempt;
    if (job.cancelConfirmedMs === null || !isFaultFreeAttempt(attempt)) return;
    const maxDelayMs = MAX_CANCEL_DELAY_MS + this.#simulation.delayMs(2);
    if (this.#simulation.nowMs < Math.max(startedMs, job.cancelConfirmedMs) + maxDelayMs) return;
    attempt.hasUsedSignal = true;
    if (!handle.signal.aborted) this.#reportViolation('Q4', job, 'was cancelled, but its signal is not aborted');
  }

  checkOutcome({ job, result, outcome }: Attempt): void {
    if (outcome !== 'done' || result === 'returned' || job.isCommitted) return;
    // `job.isCommitted` is reliable: the model sees every commit, even one whose response was lost.
    this.#reportViolation('Q4', job, `counts as done, although the result of its attempt is "${result}"`);
  }

  /** Must be called when a job is first listed as failed. */
  checkDeadLetter(job: ModelJob): void {
    if (job.attempts.some(({ isFinal }) => isFinal)) return;
    this.#checkCharges(job, job.forgivenAttempts + this.#simulation.settings.attempts);
    if (
      job.attempts.length === 0 &&
      this.#simulation.settings.attempts > 1 &&
      this.#model.findLostRegistrations().length < 2
    ) {
      this.#reportViolation('Q3', job, 'has failed without having run, although at most one worker was lost');
    }
  }

  /**
   * Checks the order within each group (Q5). This needs the whole history, because only a later attempt proves that a
   * job was still unfinished. When a job first starts, each earlier unfinished job of its group must hold a concurrency
   * slot, so the number of such jobs must be below the group's limit.
   */
  checkOrder(): void {
    for (const group of this.#simulation.settings.groups) {
      const spans = this.#model.jobsInGroup(group).flatMap((job) => {
        const starts = job.attempts.filter(({ isZombie }) => !isZombie).map(({ sequence }) => sequence);
        return starts.length === 0
          ? []
          : [{ job, firstStart: starts[0] as number, lastStart: starts.at(-1) as number }];
      });
      for (const { job, firstStart } of spans) {
        const earlierJobs = spans.filter(
          (other) =>
            other.lastStart > firstStart &&
            !other.job.mayBeReordered &&
            (other.firstStart < firstStart || other.job.precedes(job)),
        );
        if (earlierJobs.length < Math.max(...group.limits)) continue;
        const serials = earlierJobs.map((other) => other.job.serial).join(', ');
        return this.#reportViolation('Q5', job, `started while earlier jobs of its group were unfinished: ${serials}`);
      }
    }
  }

  #checkAgainstPrevious(previous: Attempt, { job, handle }: Attempt): void {
    if (handle.token <= previous.handle.token) {
      this.#reportViolation('Q2', job, `has the token ${handle.token} after ${previous.handle.token}`);
    }
    if (!isFaultFreeAttempt(previous) || job.mayHaveResetAttempts) return;
    if (previous.outcome === 'done' || previous.endedMs === null) {
      this.#reportViolation('Q1', job, 'starts again, although no fault affected its last attempt: it is stored twice');
    }
    if (previous.outcome === 'failed') this.#reportViolation('Q3', job, 'starts after it was dead-lettered');
    if (previous.outcome === 'again' && handle.attempt <= previous.handle.attempt) {
      this.#reportViolation('Q3', job, 'was not charged for a failed attempt');
    }
  }

  #checkCharges(job: ModelJob, chargedAttempts: number): void {
    const isUncharged = (attempt: Attempt): boolean => attempt.outcome === 'interrupted' && isFaultFreeAttempt(attempt);
    const excess = chargedAttempts - job.attempts.filter((attempt) => !isUncharged(attempt)).length;
    if (excess <= (this.#overcharges.get(job) ?? 0)) return;
    this.#overcharges.set(job, excess);
    const total = [...this.#overcharges.values()].reduce((sum, count) => sum + count, 0);
    const lostWorkers = this.#model.findLostRegistrations();
    const allowedOvercharges = lostWorkers.reduce((sum, { concurrency }) => sum + concurrency, 0);
    if (total <= allowedOvercharges && excess <= lostWorkers.length) return;
    const explanation = `That makes ${total} overcharges, and ${lostWorkers.length} lost workers account for at most ${allowedOvercharges}`;
    this.#reportViolation(
      'Q3',
      job,
      `was charged ${chargedAttempts} attempts, which is ${excess} too many. ${explanation}`,
    );
  }

  #checkDue(job: ModelJob, previous: Attempt | undefined): void {
    const isDelayRecorded = previous !== undefined && isFaultFreeAttempt(previous) && !job.mayBeReordered;
    const dueMs = Math.max(job.minDueMs, isDelayRecorded ? (previous.nextDueWindow?.minMs ?? 0) : 0);
    if (dueMs === 0) return;
    const earlyMs = dueMs - Math.max(...this.#model.workers.map(({ process }) => process.clock.wallMs()));
    if (earlyMs > 0) this.#reportViolation('Q7', job, `starts ${earlyMs} ms before it is due`);
  }

  #checkGroupLimit(job: ModelJob): void {
    const { group } = job;
    if (group === null) return;
    const limit = Math.max(...group.limits);
    const executingAttempts = this.#model
      .jobsInGroup(group)
      .filter((other) => !other.isCommitted && other.removed === 'no')
      .flatMap(({ attempts }) => attempts.filter(({ endedMs }) => endedMs === null));
    if (executingAttempts.length < limit) return;
    const slotHolders = executingAttempts.filter((attempt) => {
      if (attempt.lease === attempt.worker.process.revokedLease) return false;
      // Accessing `handle.signal` marks the signal as used, which changes the outcome of an aborted attempt. So the
      // checker accesses it only when necessary.
      attempt.hasUsedSignal = true;
      return !attempt.handle.signal.aborted;
    });
    if (slotHolders.length < limit) return;
    const serials = slotHolders.map((attempt) => attempt.job.serial).join(', ');
    this.#reportViolation('Q6', job, `starts concurrently with jobs ${serials}, although the limit is ${limit}`);
  }

  /**
   * Checks the rate limit. Only attempts of fault-free workers count, because a process pause or a slow response may
   * delay a start until long after its permit was granted.
   */
  #checkRate(attempt: Attempt): void {
    const { rateLimit } = this.#simulation.settings;
    if (rateLimit === undefined || !isFaultFreeAttempt(attempt)) return;
    const { limit, per } = rateLimit;
    const isRecent = (other: Attempt): boolean =>
      other.startedMs > attempt.startedMs - per && isFaultFreeAttempt(other);
    const recentCount = this.#model.workers.flatMap(({ attempts }) => attempts.filter(isRecent)).length;
    if (recentCount >= limit)
      this.#reportViolation('Q7', attempt.job, `starts after ${recentCount} others within ${per} ms`);
  }

  #reportViolation(invariant: Invariant, job: ModelJob, description: string): void {
    this.#simulation.reportViolation(invariant, `The ${job.name} ${description}.`, job);
  }
}
