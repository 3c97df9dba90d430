/**
 * Checks liveness (Q8 in `queue/SPEC.md`) and fairness (Q9) while there are no faults. It samples the model, and takes
 * a snapshot of the real queue only to confirm a suspected violation, because the model does not know the state of
 * every job.
 */
import type { Auditor, Snapshot } from './audit.ts';
import type { Attempt, Model, ModelJob, ModelWorker } from './model.ts';
import type { Group } from './settings.ts';
import type { Simulation } from './simulation.ts';

const SAMPLE_INTERVAL_MS = 200;
/** The longest time that Q8 lets a ready job wait while a worker is idle. */
const MAX_READY_MS = 2_000;
/**
 * The round trips or blocks of the event loop that a lasting condition adds to `MAX_READY_MS` and `TURNAROUND_MS`. A
 * start may include a worker's registration, and claims that it loses to other workers.
 */
const DELAYS_PER_START = 16;
const DELAYS_PER_TURNAROUND = 12;
/**
 * A slot of a worker or group counts as free only this long after its last attempt ended. That allows eight round trips
 * to refill it.
 */
const TURNAROUND_MS = 400;
/** Once a job has waited this long, the checker takes a snapshot to see whether it is claimed. */
const SUSPICIOUS_WAIT_MS = 600;
/**
 * A prefetched job must start or be released within this time. Q8 covers only unclaimed jobs, so without this bound a
 * worker could satisfy it by hoarding jobs.
 */
const MAX_PREFETCHED_MS = 3_000;
/**
 * How long a quarantine may keep a worker from claiming jobs. A job is quarantined on its last attempt if an earlier
 * attempt lost its worker.
 */
const MAX_QUARANTINE_MS = 1_400;

/** A job that could start, or the next job of a group that has a free slot. */
interface ExpectedStart {
  /** One of these jobs should start. */
  readonly jobs: readonly ModelJob[];
  readonly sinceMs: number;
  /** When one of the jobs was last seen to be claimed by a worker. */
  lastClaimedMs: number;
}

/** A group in which `startCount` jobs have had their first attempt since `sinceMs`. */
interface BusyGroup {
  readonly group: Group;
  readonly startCount: number;
  readonly sinceMs: number;
}

export class ProgressChecker {
  readonly #simulation: Simulation;
  readonly #model: Model;
  readonly #auditor: Auditor;
  #expectedStarts = new Map<ModelJob | Group, ExpectedStart>();
  /** The time since which each job has been due but not executing. */
  #dueSince = new Map<ModelJob, number>();
  /** The time since which each healthy worker has had a free slot. */
  #freeSince = new Map<ModelWorker, number>();
  /**
   * For each snapshot, the number of jobs that may have been quarantined (see `queue/worker/quarantine.ts`). Each such job can
   * keep one worker idle.
   */
  readonly #quarantineSamples: { readonly atMs: number; readonly jobCount: number }[] = [];

  constructor(simulation: Simulation, model: Model, auditor: Auditor) {
    this.#simulation = simulation;
    this.#model = model;
    this.#auditor = auditor;
  }

  /** Samples until the simulation ends. */
  async run(): Promise<never> {
    const simulation = this.#simulation;
    for (;;) {
      if (simulation.nowMs < this.#model.graceUntilMs || this.#model.paused !== 'no') {
        for (const map of [this.#expectedStarts, this.#dueSince, this.#freeSince]) map.clear();
      } else {
        await this.#check();
      }
      await simulation.clock.sleep(SAMPLE_INTERVAL_MS);
    }
  }

  async #check(): Promise<void> {
    const { nowMs } = this.#simulation;
    this.#sampleWorkers();
    this.#sampleJobs();
    const hasFreeWorker = this.#findFreeWorkers(nowMs - SUSPICIOUS_WAIT_MS).length > 0;
    const busyGroups = this.#findBusyGroups(0.5);
    const isSuspicious = (wait: ExpectedStart): boolean =>
      (hasFreeWorker && wait.sinceMs <= nowMs - SUSPICIOUS_WAIT_MS) ||
      this.#findOvertaker(wait, busyGroups) !== undefined;
    if (![...this.#expectedStarts.values()].some(isSuspicious)) return;
    const snapshot = await this.#auditor.takeSnapshot();
    this.#sampleJobs();
    const exemptJobs = this.#findQuarantined(snapshot);
    const groupsOverLimit = this.#findBusyGroups(1);
    for (const [waiter, wait] of this.#expectedStarts) {
      if (wait.jobs.some((job) => exemptJobs.has(job))) {
        this.#expectedStarts.delete(waiter);
        continue;
      }
      if (wait.jobs.some((job) => snapshot.get(job)?.state === 'running')) wait.lastClaimedMs = nowMs;
      this.#checkLiveness(wait);
      const overtaker = this.#findOvertaker(wait, groupsOverLimit);
      if (overtaker === undefined) continue;
      const overtakingJobs = `${overtaker.startCount} jobs of ${JSON.stringify(overtaker.group.key)}`;
      this.#simulation.reportViolation('Q9', `While the ${wait.jobs[0]?.name} was ready, ${overtakingJobs} started.`);
    }
  }

  #checkLiveness(wait: ExpectedStart): void {
    const simulation = this.#simulation;
    const { nowMs } = simulation;
    const [job] = wait.jobs as readonly [ModelJob];
    const maxReadyMs = MAX_READY_MS + simulation.delayMs(DELAYS_PER_START);
    const isOverdue = Math.max(wait.sinceMs, wait.lastClaimedMs) < nowMs - maxReadyMs;
    const allowedWaitMs = isOverdue ? maxReadyMs : maxReadyMs + MAX_PREFETCHED_MS;
    const idleWorkers = wait.sinceMs < nowMs - allowedWaitMs ? this.#findFreeWorkers(nowMs - allowedWaitMs) : [];
    const isExcused = this.#quarantineSamples.some(
      ({ atMs, jobCount }) => atMs >= nowMs - allowedWaitMs && jobCount >= idleWorkers.length,
    );
    if (idleWorkers.length === 0 || isExcused) return;
    const names = idleWorkers.map(({ process }) => process.name).join(', ');
    const state = `${isOverdue ? 'ready' : 'prefetched'} for ${nowMs - wait.sinceMs} ms`;
    simulation.reportViolation('Q8', `The ${job.name} has been ${state}, while ${names} had a free slot.`, job);
  }

  /**
   * Q9 limits how many jobs of one group may overtake a waiting job. Returns the groups whose number of started jobs
   * exceeds `fraction` of that limit.
   */
  #findBusyGroups(fraction: number): BusyGroup[] {
    const workerCount = this.#model.workers.filter(({ state }) => state === 'working' || state === 'stopping').length;
    return this.#simulation.settings.groups.flatMap((group) => {
      const startCount = Math.floor(fraction * (3 * Math.max(...group.limits) + 2 * workerCount + 4)) + 1;
      const times = this.#model.jobsInGroup(group).flatMap(({ attempts }) => attempts[0]?.startedMs ?? []);
      const sinceMs = times.sort((a, b) => a - b).at(-startCount);
      return sinceMs === undefined ? [] : [{ group, startCount, sinceMs }];
    });
  }

  #findOvertaker(
    { jobs, sinceMs, lastClaimedMs }: ExpectedStart,
    busyGroups: readonly BusyGroup[],
  ): BusyGroup | undefined {
    const [{ group: ownGroup, plan }] = jobs as readonly [ModelJob];
    if (ownGroup?.priority === null || busyGroups.length === 0) return undefined;
    const ownStarts =
      ownGroup === null ? [] : this.#model.jobsInGroup(ownGroup).map(({ attempts }) => attempts.at(-1)?.startedMs ?? 0);
    // Allow for clock skew. If a producer's clock is ahead, its job sorts after jobs that other producers add slightly
    // later.
    const fromMs = Math.max(sinceMs, lastClaimedMs, ...ownStarts) + 2 * this.#simulation.settings.maxSkewMs;
    return busyGroups.find(
      (busy) => busy.group !== ownGroup && busy.group.priority === plan.priority && busy.sinceMs > fromMs,
    );
  }

  /**
   * Returns the jobs that may be quarantined, and are therefore exempt from Q8. Also records how many workers they may
   * keep idle. The model does not know who claimed a job, so it assumes that any job created before the last worker
   * loss may have lost its worker.
   */
  #findQuarantined(snapshot: Snapshot): ReadonlySet<ModelJob> {
    const { settings, nowMs } = this.#simulation;
    const lastWorkerLossMs = Math.max(
      ...this.#model.workers.map(({ process, killedMs }) => killedMs ?? process.faultyUntilMs),
    );
    const possiblyCrashed = [...snapshot].filter(
      ([job, { state }]) => state !== 'failed' && job.createdMs <= lastWorkerLossMs,
    );
    const onLastAttempt = possiblyCrashed.filter(([, { chargedAttempts }]) => chargedAttempts >= settings.attempts - 1);
    const hasRunLong = ({ endedMs, startedMs }: Attempt): boolean =>
      endedMs === null && startedMs < nowMs - MAX_QUARANTINE_MS;
    this.#quarantineSamples.push({
      atMs: nowMs,
      jobCount: onLastAttempt.filter(([job]) => !job.attempts.some(hasRunLong)).length,
    });
    const exemptJobs =
      onLastAttempt.length === 0
        ? []
        : [...onLastAttempt, ...possiblyCrashed.filter(([, { chargedAttempts }]) => chargedAttempts > 0)];
    return new Set(exemptJobs.map(([job]) => job));
  }

  #findFreeWorkers(sinceMs: number): ModelWorker[] {
    return [...this.#freeSince].filter(([, freeSinceMs]) => freeSinceMs <= sinceMs).map(([worker]) => worker);
  }

  #sampleWorkers(): void {
    const { nowMs } = this.#simulation;
    const freeWorkers = this.#model.workers.filter(
      ({ state, attempts, concurrency }) => state === 'working' && this.#countBusySlots(attempts) < concurrency,
    );
    this.#freeSince = new Map(freeWorkers.map((worker) => [worker, this.#freeSince.get(worker) ?? nowMs]));
  }

  #countBusySlots(attempts: readonly Attempt[]): number {
    const fromMs = this.#simulation.nowMs - TURNAROUND_MS - this.#simulation.delayMs(DELAYS_PER_TURNAROUND);
    return attempts.filter(({ endedMs }) => endedMs === null || endedMs > fromMs).length;
  }

  #sampleJobs(): void {
    const { nowMs } = this.#simulation;
    const activeWorkers = this.#model.workers.filter(({ state }) => state === 'working');
    const wallMs = Math.min(...activeWorkers.map(({ process }) => process.clock.wallMs()));
    const isDue = (job: ModelJob): boolean =>
      job.isPending && job.stored !== 'no' && job.latestDueMs <= wallMs && this.#countBusySlots(job.attempts) === 0;
    const dueJobs = this.#model.jobs.filter(isDue);
    this.#dueSince = new Map(dueJobs.map((job) => [job, this.#dueSince.get(job) ?? nowMs]));
    const waits = new Map<ModelJob | Group, ExpectedStart>();
    const recordWait = (waiter: ModelJob | Group, jobs: readonly ModelJob[]): void => {
      const { sinceMs, lastClaimedMs } = this.#expectedStarts.get(waiter) ?? { sinceMs: nowMs, lastClaimedMs: 0 };
      const dueSinceMs = Math.min(...jobs.map((job) => this.#dueSince.get(job) ?? nowMs));
      waits.set(waiter, { jobs, sinceMs: Math.max(sinceMs, dueSinceMs), lastClaimedMs });
    };
    // An admitted job does not wait for a slot of its group: it has no group, or already holds a slot.
    const isAdmitted = (job: ModelJob): boolean =>
      job.group === null || (job.attempts.length > 0 && !job.mayBeReordered);
    for (const job of dueJobs) if (isAdmitted(job)) recordWait(job, [job]);
    for (const group of this.#simulation.settings.groups) {
      const queued = this.#model.jobsInGroup(group).filter((job) => this.#dueSince.has(job) && !isAdmitted(job));
      if (queued.length > 0 && this.#hasFreeSlot(group)) recordWait(group, queued);
    }
    this.#expectedStarts = waits;
  }

  #hasFreeSlot(group: Group): boolean {
    const mayHoldSlot = (job: ModelJob): boolean => {
      if (this.#countBusySlots(job.attempts) > 0) return true;
      return job.isPending && (job.mayBeReordered ? !this.#dueSince.has(job) : job.attempts.length > 0);
    };
    return this.#model.jobsInGroup(group).filter(mayHoldSlot).length < Math.min(...group.limits);
  }
}
