/**
 * A model of what the clients can know about their jobs. If an outcome is unknown, the model allows both results. Q1,
 * Q2 and so on are the invariants of `queue/SPEC.md`.
 */
import type { AttemptResult, Job, Lease, Priority } from '../../../src/store/types.ts';
import type { Group } from './settings.ts';
import { type ClientProcess, type Simulation, Violation } from './simulation.ts';

export type Certainty = 'no' | 'maybe' | 'yes';

/** A `work` call running in its own process. */
export interface ModelWorker {
  readonly process: ClientProcess;
  readonly concurrency: number;
  readonly startedMs: number;
  readonly attempts: Attempt[];
  /** `stopping` means that the worker was told to stop, but `work` has not resolved yet. */
  state: 'working' | 'stopping' | 'stopped' | 'killed';
  killedMs?: number;
}

/** One call of the job handler. */
export interface Attempt {
  readonly job: ModelJob;
  readonly worker: ModelWorker;
  readonly handle: Job<unknown>;
  /** The lease under which the worker was registered when the attempt started. */
  readonly lease: Lease | undefined;
  /** The sequence number among all model events. */
  readonly sequence: number;
  readonly startedMs: number;
  /**
   * Whether the worker had already lost the job when the attempt started, because its lease was revoked or the job was
   * cancelled. The worker could not have known, so this start is exempt from the invariants.
   */
  readonly isZombie: boolean;
  /** When the handler ended, the attempt timed out or the process was killed. */
  endedMs: number | null;
  /** `aborted` means that the handler accessed its signal, and returned after that signal was aborted. */
  result: 'returned' | 'postponed' | 'aborted' | 'threw' | 'timedOut' | 'killed' | null;
  /** What `onEnd` reported. */
  outcome: AttemptResult<unknown>['outcome'] | null;
  hasUsedSignal: boolean;
  /** The window in which the next attempt is due, by the worker's wall clock, or null if there is no delay. */
  nextDueWindow: { readonly minMs: number; readonly maxMs: number } | null;
  /** Whether the `retry` callback returned null. */
  isFinal: boolean;
}

export interface JobPlan {
  readonly group: Group | null;
  readonly limit: number | undefined;
  readonly priority: Priority;
  readonly afterMs: number;
  readonly id: string | undefined;
  /** Extra data in the job's value, besides the serial number. */
  readonly extraData: unknown;
}

/** When a call began or ended: the model's sequence number, and the wall-clock time of the calling process. */
export interface CallStamp {
  readonly sequence: number;
  readonly wallMs: number;
}

export class ModelJob {
  readonly serial: number;
  readonly plan: JobPlan;
  readonly group: Group | null;
  readonly value: unknown;
  readonly json: string;
  readonly producer: ClientProcess;
  readonly createdMs: number;
  readonly addCallStamp: CallStamp;
  readonly attempts: Attempt[] = [];
  /** Null until a call has confirmed the add. */
  addResolvedAt: CallStamp | null = null;
  /** Shared by the jobs of one `addAll` or transaction, whose relative order is guaranteed. */
  batch: object | null = null;
  id: string | undefined;
  stored: Certainty = 'maybe';
  /** Whether `cancel`, `replace` or `discard` has removed the job. */
  removed: Certainty = 'no';
  /** Whether `cancel` may have removed the job while it was claimed. */
  mayBeCancelledWhileRunning = false;
  /** When the cancellation of the running job was confirmed. */
  cancelConfirmedMs: number | null = null;
  /**
   * Who may address this job by its id: the simulated operator, or a producer that uses `replace`. The test never
   * allows both, so that a call by id has only one possible target.
   */
  idReservedFor: 'operator' | 'replace' | null = null;
  /** When a replacement of the job was confirmed. */
  replacedMs: number | null = null;
  /** Whether another job with the same id may exist. */
  sharesId = false;
  /**
   * Whether `cancel` or `discard` may have removed the job. The test never both removes a job and adds a duplicate of
   * it: they free the id, so the duplicate could be stored as a new job.
   */
  mayHaveFreedId = false;
  hasDuplicate = false;
  /** Whether `retry` or `reschedule` may have given the job a new position. */
  mayBeReordered = false;
  /** Whether `retry` may have reset the job's attempts. */
  mayHaveResetAttempts = false;
  /** Whether the job's handler uses steps, and whether the function of one has started. */
  usesSteps = false;
  hasBegunSteps = false;
  /** Bounds on the attempts that the job had used when it stored its last step. `attempts` does not count those. */
  minAttemptsBeforeStep = 0;
  maxAttemptsBeforeStep = 0;
  /** Whether a transaction with `job.done` has committed. */
  isCommitted = false;
  /**
   * The window in which the job's delay ends, by the wall clock of the process that set the delay. Both bounds are 0 if
   * there is no delay.
   */
  minDueMs: number;
  maxDueMs: number;
  /**
   * Whether the job is probably still waiting or running. Each snapshot (a listing of all jobs in the queue) corrects
   * this guess. Only the progress checks rely on it.
   */
  isPending = true;
  /** Whether a snapshot has listed the job as failed. */
  isDeadLettered = false;
  /** Whether the job was missing from a snapshot although it had to exist. */
  isMissing = false;
  /** Whether the job was waiting during the current pause of the queue, and so must not start. */
  isBlockedByPause = false;

  constructor(serial: number, plan: JobPlan, producer: ClientProcess, addCallStamp: CallStamp) {
    this.serial = serial;
    this.plan = plan;
    this.group = plan.group;
    this.value = plan.extraData === undefined ? serial : { serial, cargo: plan.extraData };
    this.json = JSON.stringify(this.value);
    this.producer = producer;
    this.createdMs = producer.clock.monotonicMs();
    this.addCallStamp = addCallStamp;
    this.id = plan.id;
    this.minDueMs = plan.afterMs === 0 ? 0 : addCallStamp.wallMs + plan.afterMs;
    this.maxDueMs = this.minDueMs;
  }

  /** Once a job's id is freed, another `add` with that id, or the repetition of an unanswered one, stores it anew. */
  get mayBeAddedAgain(): boolean {
    return this.hasDuplicate || this.addResolvedAt === null;
  }

  /** The attempts that are certainly not counted. `retry` forgets them. */
  get forgivenAttempts(): number {
    return this.mayHaveResetAttempts ? 0 : this.minAttemptsBeforeStep;
  }

  get name(): string {
    return `job ${this.serial}${this.group === null ? '' : ` of ${JSON.stringify(this.group.key.slice(-20))}`}`;
  }

  /** The wall-clock time by which all of the job's delays have ended. */
  get latestDueMs(): number {
    return this.attempts.reduce(
      (dueMs, { nextDueWindow }) => Math.max(dueMs, nextDueWindow?.maxMs ?? 0),
      this.maxDueMs,
    );
  }

  /** Whether the job must be waiting, running or failed. */
  get mustExist(): boolean {
    const mayHaveSucceeded = this.isCommitted || this.attempts.some(({ result }) => result === 'returned');
    return this.stored === 'yes' && this.removed === 'no' && !mayHaveSucceeded;
  }

  /** Whether Q5 requires this job to be admitted before `other`, which is in the same group. */
  precedes(other: ModelJob): boolean {
    const { addResolvedAt } = this;
    if (addResolvedAt === null || this.plan.afterMs > 0 || this.mayBeReordered || other.mayBeReordered) return false;
    if (this.batch !== null && this.batch === other.batch) return this.serial < other.serial;
    if (addResolvedAt.sequence > other.addCallStamp.sequence) return false;
    return this.producer === other.producer || addResolvedAt.wallMs < other.addCallStamp.wallMs + other.plan.afterMs;
  }
}

export class Model {
  readonly jobs: ModelJob[] = [];
  readonly workers: ModelWorker[] = [];
  /** The ids for which a `replace` may still take effect. */
  readonly replacingIds = new Set<string | undefined>();
  paused: Certainty = 'no';
  /**
   * The end of the grace period that follows a fault, a killed worker or a pause. Until then, Q8 and Q9 are not
   * checked.
   */
  graceUntilMs = 0;
  readonly #simulation: Simulation;
  readonly #jobsByGroup = new Map<Group | null, ModelJob[]>();
  #sequence = 0;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  createStamp({ clock }: ClientProcess): CallStamp {
    return { sequence: ++this.#sequence, wallMs: clock.wallMs() };
  }

  /** Must be called right before the job is added. */
  createJob(plan: JobPlan, producer: ClientProcess): ModelJob {
    const job = new ModelJob(this.jobs.length, plan, producer, this.createStamp(producer));
    job.usesSteps = this.#simulation.shouldUse('steps', 0.6);
    job.isBlockedByPause = this.paused === 'yes';
    this.jobs.push(job);
    this.#jobsByGroup.set(plan.group, [...this.jobsInGroup(plan.group), job]);
    return job;
  }

  jobsInGroup(group: Group | null): readonly ModelJob[] {
    return this.#jobsByGroup.get(group) ?? [];
  }

  /** Returns the model job for an entry from the queue, after checking that its id and value are intact. */
  identifyJob({ id, value }: { readonly id: string; readonly value: unknown }): ModelJob {
    const job = this.jobs[typeof value === 'number' ? value : ((value as { serial: number } | null)?.serial ?? -1)];
    if (job === undefined || JSON.stringify(value) !== job.json || id !== (job.id ?? id)) {
      const description = JSON.stringify({ id, value }).slice(0, 200);
      throw new Violation(
        'Q1',
        `The queue returned a job that nobody added in this form: ${description}.`,
        job ?? null,
      );
    }
    job.id = id;
    return job;
  }

  /**
   * Lists the worker registrations that faults may have ended. A worker appears once for each lease that it has lost.
   */
  findLostRegistrations(): ModelWorker[] {
    const { server } = this.#simulation;
    return this.workers
      .filter(({ process, startedMs }) => !process.isFaultFreeSince(startedMs))
      .flatMap((worker) =>
        worker.process.leases
          .filter(({ id }) => server.query({ type: 'leaseGet', id }).type === 'error')
          .map(() => worker),
      );
  }

  extendGracePeriod(ms: number): void {
    this.graceUntilMs = Math.max(this.graceUntilMs, this.#simulation.nowMs + ms);
  }
}

/** Whether the worker has had no fault since the attempt started. If so, it must have recorded the attempt's end. */
export function isFaultFreeAttempt({ worker, startedMs }: Attempt): boolean {
  return worker.process.isFaultFreeSince(startedMs);
}
