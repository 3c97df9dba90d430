/** Adds jobs in every way that the queue offers. */
import type { Condition, Operation } from '../../../src/store/operations.ts';
import type { AddOptions } from '../../../src/store/types.ts';
import type { ClientError } from '../../../src/support/error.ts';
import type { JobPlan, Model, ModelJob } from './model.ts';
import { type Group, HOUR_MS, PRIORITIES, unusualName } from './settings.ts';
import type { ClientProcess, Simulation } from './simulation.ts';

const UNUSUAL_PAYLOADS: readonly unknown[] = [
  null,
  '',
  '\0\ud800"\\\n',
  [[], {}],
  { id: 1, key: 2, value: 3 },
  'x'.repeat(3_000),
];
const MAX_BATCH = 8;
const TRANSACT_TIMEOUT_MS = 5_000;
/** How many times a failed add is retried if the job has an id. */
const MAX_RETRIES = 3;

export class Producer {
  readonly #simulation: Simulation;
  readonly #model: Model;
  readonly #process: ClientProcess;

  constructor(simulation: Simulation, model: Model, process = simulation.spawn('producer')) {
    this.#simulation = simulation;
    this.#model = model;
    this.#process = process;
  }

  /** Adds jobs at random times until `stopSignal` is aborted. */
  async run(stopSignal: AbortSignal): Promise<void> {
    const { random, settings } = this.#simulation;
    for (;;) {
      await this.#process.clock.sleep(random.between(1, 2 * settings.addEveryMs), stopSignal);
      if (stopSignal.aborted) return;
      if (this.#simulation.shouldUse('addAll', 0.25)) await this.addAll(random.between(2, MAX_BATCH));
      else if (this.#simulation.shouldUse('failingBulkAdds', 0.1)) await this.#addAllAfterFailure();
      else if (this.#simulation.shouldUse('transactions', 0.3))
        await this.#addInTransaction(random.pick([1, 1, 2, 3, 3, 20]));
      else if (this.#simulation.shouldUse('replace', 0.4)) await this.#replace();
      else if (this.#simulation.shouldUse('ids', 0.1)) await this.#addDuplicate();
      else await Promise.all(Array.from({ length: random.pick([1, 1, 3]) }, () => this.#add()));
    }
  }

  async #add(): Promise<void> {
    const { random } = this.#simulation;
    const plan = this.#createPlan();
    const { maxRequestBytes } = this.#simulation.settings;
    const largeBytes = Math.floor(maxRequestBytes * random.pick([0.4, 1 - random.between(0, 100) / 1_000]));
    const isLarge =
      this.#simulation.shouldUse('largeValues', 0.05) || (maxRequestBytes < 100_000 && random.chance(0.3));
    const extraData = isLarge ? 'x'.repeat(largeBytes) : plan.extraData;
    const job = this.#createJob('add', { ...plan, extraData });
    for (let retries = 0; retries <= (job.plan.id === undefined ? 0 : MAX_RETRIES); retries++) {
      const storedState = retries === 0 ? 'no' : job.stored;
      const isAdded = await this.#trackAdd([job], storedState === 'no', async () => {
        const { id, isNew } = await this.#process.queue.add(job.value, toAddOptions(job));
        if (!isNew && storedState === 'no')
          this.#simulation.reportViolation('Q1', `The new ${job.name} was reported as a duplicate.`, job);
        job.id ??= id;
      });
      if (isAdded) break;
    }
  }

  async addAll(count: number): Promise<void> {
    const jobs = this.#createBatch(count, 'addAll');
    await this.#trackAdd(jobs, false, async () => {
      const addedCount = await this.#process.queue.addAll(
        jobs.map((job) => ({ value: job.value, ...toAddOptions(job) })),
      );
      if (addedCount !== count)
        this.#simulation.reportViolation('Q1', `addAll reports ${addedCount} of ${count} jobs as new.`);
    });
  }

  /** Lets a bulk add fail at one of its jobs, and then repeats the whole call, as its error advises. */
  async #addAllAfterFailure(): Promise<void> {
    const { random, settings } = this.#simulation;
    const { queue } = this.#process;
    const jobs = this.#createBatch(MAX_BATCH, 'addAll, twice', true);
    const inputs = jobs.map((job) => ({ value: job.value, ...toAddOptions(job) }));
    const defect = random.chance(0.5) ? { value: 'x'.repeat(settings.maxRequestBytes) } : { concurrency: 0 };
    const failing = random.pick(inputs);
    // A discarded job would free its id between the two calls.
    for (const job of jobs) job.hasDuplicate = true;
    await this.#trackAdd(jobs, false, async () => {
      await queue.addAll(inputs.map((input) => (input === failing ? { ...input, ...defect } : input))).catch(() => 0);
      await queue.addAll(inputs);
    });
  }

  /** Adds a follow-up job in the transaction that completes its parent. Rejects as `transact` does. */
  async addFollowUp(parts: readonly (Condition | Operation)[]): Promise<void> {
    const { store, queue } = this.#process;
    const job = this.#createJob('its parent', { ...this.#createPlan(), afterMs: 0 });
    await store.transact(async (transaction) => {
      transaction.include(...parts);
      await queue.add(job.value, { ...toAddOptions(job), transaction });
    });
    job.stored = 'yes';
    job.addResolvedAt = this.#model.createStamp(this.#process);
    if (job.attempts.length === 0) job.isPending = true;
  }

  async #addInTransaction(count: number): Promise<void> {
    const { store, queue } = this.#process;
    const jobs = this.#createBatch(count, 'transact');
    // A transaction's timeout covers all its requests, so a program on a slow link must raise it.
    const timeout = TRANSACT_TIMEOUT_MS + this.#simulation.delayMs(2 * count + 4);
    const isRolledBack = this.#simulation.random.chance(0.15);
    const rollbackError = new Error('The program rolls its transaction back.');
    const transact = (): Promise<void> =>
      store.transact(
        async (transaction) => {
          for (const job of jobs) await queue.add(job.value, { ...toAddOptions(job), transaction, timeout });
          if (isRolledBack) throw rollbackError;
        },
        { timeout },
      );
    if (!isRolledBack) return void (await this.#trackAdd(jobs, true, transact));
    for (const job of jobs) job.stored = 'no';
    await transact().catch(() => undefined);
  }

  /** Adds a job under the id of an earlier job. The add must have no effect. */
  async #addDuplicate(): Promise<void> {
    const jobsWithId = this.#model.jobs.filter((job) => job.plan.id !== undefined && job.addResolvedAt !== null);
    if (jobsWithId.length === 0) return;
    const original = this.#simulation.random.pick(jobsWithId);
    if (original.mayHaveFreedId) return;
    original.hasDuplicate = true;
    const job = this.#model.createJob({ ...this.#createPlan(), id: original.plan.id }, this.#process);
    job.stored = 'no';
    this.#simulation.log(`${this.#process.name} adds ${job.name} under the id of job ${original.serial}`, job);
    const result = await this.#process.queue.add(job.value, toAddOptions(job)).catch(() => null);
    if (result?.isNew === true)
      this.#simulation.reportViolation('Q1', `The id of ${original.name} was forgotten.`, original);
  }

  /** Replaces a job, as in debouncing. The id is locked during the call, and stays locked after an error. */
  async #replace(): Promise<void> {
    const simulation = this.#simulation;
    const { jobs, replacingIds } = this.#model;
    const isReplaceable = (job: ModelJob): boolean =>
      job.addResolvedAt !== null &&
      job.id !== undefined &&
      job.idReservedFor !== 'operator' &&
      !replacingIds.has(job.id);
    const replaceable = jobs.filter(isReplaceable);
    const running = replaceable.filter(({ attempts }) => attempts.at(-1)?.endedMs === null);
    const candidates = [...replaceable.slice(-4), ...running];
    if (candidates.length === 0) return;
    const { id, plan } = simulation.random.pick(candidates);
    const earlierJobs = jobs.filter((job) => job.id === id && job.stored !== 'no');
    const targets = earlierJobs.filter(({ removed, hasBegunSteps }) => removed === 'no' && !hasBegunSteps);
    const basePlan = simulation.random.chance(0.8) ? plan : this.#createPlan();
    const job = this.#model.createJob(
      { ...basePlan, id, afterMs: simulation.random.pick([0, 500, 3_000]) },
      this.#process,
    );
    simulation.log(
      `${this.#process.name} replaces id ${JSON.stringify(id)} by ${job.name}, after ${job.plan.afterMs}`,
      job,
    );
    for (const each of [...earlierJobs, job]) Object.assign(each, { idReservedFor: 'replace', sharesId: true });
    for (const target of targets) target.removed = 'maybe';
    replacingIds.add(id);
    await this.#trackAdd([job], true, async () => {
      const { isNew } = await this.#process.queue.add(job.value, { ...toAddOptions(job), replace: true });
      simulation.log(`the replacement by ${job.name} resolves with isNew ${isNew}`);
      const isUnambiguous = earlierJobs.every((each) => each.removed === 'yes' || each === targets[0]);
      for (const target of targets) target.removed = !isNew && isUnambiguous ? 'yes' : 'maybe';
      for (const earlier of earlierJobs) if (!earlier.usesSteps) earlier.replacedMs ??= simulation.nowMs;
      replacingIds.delete(id);
    });
  }

  /**
   * Runs `call`, which adds the jobs, and records its outcome for each job. With `notAppliedMeansAbsent`, the outcome `notApplied`
   * means that no job was stored.
   */
  async #trackAdd(
    jobs: readonly ModelJob[],
    notAppliedMeansAbsent: boolean,
    call: () => Promise<void>,
  ): Promise<boolean> {
    const simulation = this.#simulation;
    const process = this.#process;
    const calledMs = simulation.nowMs;
    for (const job of jobs) if (job.stored === 'no') job.stored = 'maybe';
    try {
      await call();
      const resolvedStamp = this.#model.createStamp(process);
      for (const job of jobs) {
        job.stored = 'yes';
        job.addResolvedAt = resolvedStamp;
        simulation.log(`the add of ${job.name} resolves`, job);
      }
      return true;
    } catch (error) {
      const { code, outcome, message } = error as Partial<ClientError>;
      const isTooLarge =
        code === 'TooLarge' && jobs.some(({ json }) => json.length > simulation.settings.maxRequestBytes / 2);
      if (outcome === undefined || (process.isFaultFreeSince(calledMs) && !isTooLarge)) {
        simulation.reportViolation('Q10', `An add fails without a fault: ${message}`, jobs[0]);
      }
      for (const job of jobs) {
        simulation.log(`the add of ${job.name} fails with ${code}, outcome ${outcome}`, job);
        if (!notAppliedMeansAbsent || outcome !== 'notApplied') continue;
        if (job.stored === 'yes')
          simulation.reportViolation('Q1', `The add of ${job.name} reported notApplied, but the job was stored.`, job);
        job.stored = 'no';
      }
      return false;
    } finally {
      // The job's `after` delay may start as late as the end of the call.
      for (const job of jobs) {
        if (job.plan.afterMs > 0) job.maxDueMs = Math.max(job.maxDueMs, process.clock.wallMs() + job.plan.afterMs);
        if (job.attempts.length === 0) job.isPending = true;
      }
    }
  }

  #createBatch(count: number, addedVia: string, needsIds = false): ModelJob[] {
    const { random, settings } = this.#simulation;
    const burstGroup =
      settings.groups.length > 0 && random.chance(settings.burstShare) ? random.pick(settings.groups) : undefined;
    const jobs = Array.from({ length: count }, () => this.#createJob(addedVia, this.#createPlan(burstGroup, needsIds)));
    for (const job of jobs) job.batch = jobs;
    return jobs;
  }

  #createJob(addedVia: string, plan: JobPlan): ModelJob {
    const job = this.#model.createJob(plan, this.#process);
    const { key: _, ...options } = toAddOptions(job);
    this.#simulation.log(`${this.#process.name} adds ${job.name} with ${addedVia}, ${JSON.stringify(options)}`, job);
    return job;
  }

  #createPlan(burstGroup?: Group, needsId = false): JobPlan {
    const simulation = this.#simulation;
    const { random, settings } = simulation;
    const isKeyed = settings.groups.length > 0 && random.chance(settings.keyedShare);
    const group = burstGroup ?? (isKeyed ? random.pick(settings.groups) : null);
    const serial = this.#model.jobs.length;
    const shortDelayMs = simulation.shouldUse('delays', 0.25) ? random.between(1, 4_000) : 0;
    return {
      group,
      limit: group === null ? undefined : random.pick(group.limits),
      priority: group?.priority ?? (simulation.hasFeature('priorities') ? random.pick(PRIORITIES) : 'normal'),
      afterMs: simulation.shouldUse('longDelays', 0.1) ? HOUR_MS : shortDelayMs,
      id:
        needsId || simulation.shouldUse('ids', 0.6)
          ? simulation.hasFeature('oddInput')
            ? unusualName(serial)
            : `id${serial}`
          : undefined,
      extraData: simulation.shouldUse('oddInput', 0.5) ? random.pick(UNUSUAL_PAYLOADS) : undefined,
    };
  }
}

function toAddOptions({ plan: { id, group, limit, priority, afterMs } }: ModelJob): Omit<AddOptions, 'transaction'> {
  return {
    id,
    key: group?.key,
    concurrency: limit === 1 ? undefined : limit,
    priority: priority === 'normal' ? undefined : priority,
    after: afterMs === 0 ? undefined : afterMs,
  };
}
