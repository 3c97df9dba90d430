/** What the programs of a run can know about their jobs. Where an outcome is unknown, the model allows both. */
import type { Job, JobEnd, Lease, Priority } from '../../../store/types.ts';
import type { Group } from './settings.ts';
import { type ClientProcess, type Simulation, Violation } from './simulation.ts';

export type Knowledge = 'no' | 'maybe' | 'yes';

/** A call of `work` in a process of its own. */
export interface ModelWorker {
  readonly process: ClientProcess;
  readonly concurrency: number;
  readonly startedMs: number;
  readonly attempts: Attempt[];
  /** `stopping`: it was told to stop, and `work` has not resolved yet. */
  state: 'working' | 'stopping' | 'stopped' | 'killed';
  killedMs?: number;
}

/** One call of a job's function. */
export interface Attempt {
  readonly job: ModelJob;
  readonly worker: ModelWorker;
  readonly handle: Job<unknown>;
  /** The lease of the worker's incarnation. */
  readonly lease: Lease | undefined;
  /** Position among all events of the model. */
  readonly sequence: number;
  readonly startedMs: number;
  /** Whether the lease was revoked, or the claimed job cancelled. Its worker cannot know that yet, so no invariant covers the start. */
  readonly isZombie: boolean;
  /** When the function ended, the attempt timed out or the process was killed. */
  endedMs: number | null;
  /** `aborted`: the function returned, but it had used its signal, and that was aborted. */
  result: 'returned' | 'postponed' | 'aborted' | 'threw' | 'timedOut' | 'killed' | null;
  /** What `onEnd` reported. */
  outcome: JobEnd<unknown>['outcome'] | null;
  hasUsedSignal: boolean;
  /** The next attempt is due between these times, by the worker's wall clock. null: it has no delay. */
  nextDue: { readonly minMs: number; readonly maxMs: number } | null;
  /** Whether the option `retry` returned null. */
  isFinal: boolean;
}

export interface JobPlan {
  readonly group: Group | null;
  readonly limit: number | undefined;
  readonly priority: Priority;
  readonly afterMs: number;
  readonly id: string | undefined;
  /** Text or structure that the value carries besides the serial number. */
  readonly cargo: unknown;
}

/** When a call began or ended: its position among the model's events, and the wall clock of its process. */
export interface Stamp {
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
  readonly addCalled: Stamp;
  readonly attempts: Attempt[] = [];
  /** null: no call has confirmed the add. */
  addResolved: Stamp | null = null;
  /** Shared by the jobs of one `addAll` or transaction, which are ordered among each other. */
  batch: object | null = null;
  id: string | undefined;
  isStored: Knowledge = 'maybe';
  /** By `cancel`, `replace` or `discard`. */
  isRemoved: Knowledge = 'no';
  /** Whether `cancel` may have removed the job from a claim. */
  mayBeCancelledRunning = false;
  /** When that was confirmed. */
  cancelledRunningMs: number | null = null;
  /** A call by id must have one possible target, so an id is used either by the operator or by `replace`. */
  idUser: 'operator' | 'replace' | null = null;
  /** Whether another job with the same id may exist. */
  sharesId = false;
  /** `discard` frees an id, so a job is either discarded or gets duplicates, but not both. */
  mayBeDiscarded = false;
  hasDuplicate = false;
  /** Whether `retry` or `reschedule` may have given the job a new position. */
  isMoved = false;
  /** Whether `retry` may have reset the job's attempts. */
  isRevived = false;
  /** Whether a transaction with `job.done` has committed. */
  isCommitted = false;
  /** The job's own delay ends between these times, by the wall clock of whoever set it. 0: it has no delay. */
  minDueMs: number;
  maxDueMs: number;
  /** The model's best guess, which each snapshot corrects. Only the checks of progress use it. */
  isPending = true;
  /** Whether a snapshot has listed the job as failed. */
  isDeadLettered = false;
  /** Whether a snapshot lacked the job, although it had to exist. */
  isMissing = false;
  /** Whether the job was waiting at a time when the queue was paused, as it still is. */
  isHeldBack = false;

  constructor(serial: number, plan: JobPlan, producer: ClientProcess, addCalled: Stamp) {
    this.serial = serial;
    this.plan = plan;
    this.group = plan.group;
    this.value = plan.cargo === undefined ? serial : { serial, cargo: plan.cargo };
    this.json = JSON.stringify(this.value);
    this.producer = producer;
    this.createdMs = producer.clock.monotonicMs();
    this.addCalled = addCalled;
    this.id = plan.id;
    this.minDueMs = plan.afterMs === 0 ? 0 : addCalled.wallMs + plan.afterMs;
    this.maxDueMs = this.minDueMs;
  }

  get name(): string {
    return `job ${this.serial}${this.group === null ? '' : ` of ${JSON.stringify(this.group.key.slice(-20))}`}`;
  }

  /** The wall time after which no delay can hold the job back. */
  get latestDueMs(): number {
    return this.attempts.reduce((dueMs, { nextDue }) => Math.max(dueMs, nextDue?.maxMs ?? 0), this.maxDueMs);
  }

  /** Whether the job must be waiting, running or failed. */
  get mustExist(): boolean {
    const mayHaveSucceeded = this.isCommitted || this.attempts.some(({ result }) => result === 'returned');
    return this.isStored === 'yes' && this.isRemoved === 'no' && !mayHaveSucceeded;
  }

  /** Whether Q5 requires this job to be admitted before the other one of its group. */
  precedes(other: ModelJob): boolean {
    const { addResolved } = this;
    if (addResolved === null || this.plan.afterMs > 0 || this.isMoved || other.isMoved) return false;
    if (this.batch !== null && this.batch === other.batch) return this.serial < other.serial;
    if (addResolved.sequence > other.addCalled.sequence) return false;
    return this.producer === other.producer || addResolved.wallMs < other.addCalled.wallMs + other.plan.afterMs;
  }
}

export class Model {
  readonly jobs: ModelJob[] = [];
  readonly workers: ModelWorker[] = [];
  /** The ids for which a `replace` may still take effect. */
  readonly replacingIds = new Set<string | undefined>();
  isPaused: Knowledge = 'no';
  /** Q8 and Q9 promise nothing before this time, because of faults, a worker's death or a pause. */
  excusedUntilMs = 0;
  readonly #simulation: Simulation;
  readonly #jobsByGroup = new Map<Group | null, ModelJob[]>();
  #sequence = 0;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  stamp({ clock }: ClientProcess): Stamp {
    return { sequence: ++this.#sequence, wallMs: clock.wallMs() };
  }

  /** Call it right before the job is added. */
  createJob(plan: JobPlan, producer: ClientProcess): ModelJob {
    const job = new ModelJob(this.jobs.length, plan, producer, this.stamp(producer));
    job.isHeldBack = this.isPaused === 'yes';
    this.jobs.push(job);
    this.#jobsByGroup.set(plan.group, [...this.jobsOf(plan.group), job]);
    return job;
  }

  jobsOf(group: Group | null): readonly ModelJob[] {
    return this.#jobsByGroup.get(group) ?? [];
  }

  /** Returns the job that the queue presents, after checking that it is intact. */
  identify({ id, value }: { readonly id: string; readonly value: unknown }): ModelJob {
    const job = this.jobs[typeof value === 'number' ? value : ((value as { serial: number } | null)?.serial ?? -1)];
    if (job === undefined || JSON.stringify(value) !== job.json || id !== (job.id ?? id)) {
      const shown = JSON.stringify({ id, value }).slice(0, 200);
      throw new Violation('Q1', `The queue presents a job that nobody added in this form: ${shown}.`, job ?? null);
    }
    job.id = id;
    return job;
  }

  /** Returns one entry for each incarnation of a worker that faults may have ended. */
  lostIncarnations(): ModelWorker[] {
    const { server } = this.#simulation;
    return this.workers
      .filter(({ process, startedMs }) => !process.isUntroubledSince(startedMs))
      .flatMap((worker) =>
        worker.process.leases
          .filter(({ id }) => server.query({ type: 'leaseGet', id }).type === 'error')
          .map(() => worker),
      );
  }

  excuseFor(ms: number): void {
    this.excusedUntilMs = Math.max(this.excusedUntilMs, this.#simulation.nowMs + ms);
  }
}

/** Whether no fault can have kept the worker from recording the end of this attempt. */
export function isUndisturbed({ worker, startedMs }: Attempt): boolean {
  return worker.process.isUntroubledSince(startedMs);
}
