/**
 * Checks the queue's reported state against the model (Q1 and Q11 in `queue/SPEC.md`), and looks for leftover keys
 * (Q12).
 */
import { QueueControl } from '../../../src/queue/control/control.ts';
import { QueueKeys } from '../../../src/queue/layout/keys.ts';
import { SortKeyGenerator } from '../../../src/queue/layout/sort-keys.ts';
import { queueMetrics } from '../../../src/queue-page/metrics.ts';
import { isFaultFreeAttempt, type Model, type ModelJob } from './model.ts';
import type { SafetyChecker } from './safety.ts';
import { QUEUE_NAME, type Simulation, Violation } from './simulation.ts';

const LIST_LIMIT = 10_000;
/** The maximum time that a fault-free worker needs to record the end of an attempt. */
const MAX_ACK_DELAY_MS = 2_000;

export interface ListedJob {
  readonly state: 'waiting' | 'running' | 'failed';
  /** Attempts counted against the job's limit, excluding the running attempt. */
  readonly chargedAttempts: number;
}

/** The jobs of the queue at one instant. */
export type Snapshot = ReadonlyMap<ModelJob, ListedJob>;

export class Auditor {
  readonly #simulation: Simulation;
  readonly #model: Model;
  readonly #safety: SafetyChecker;
  readonly #maxAckDelayMs: number;

  constructor(simulation: Simulation, model: Model, safety: SafetyChecker) {
    this.#simulation = simulation;
    this.#model = model;
    this.#safety = safety;
    // As in Q8. The ack waits for the round in flight, and each round may read the index, dead letters and payloads.
    this.#maxAckDelayMs = MAX_ACK_DELAY_MS + simulation.delayMs(12);
  }

  /**
   * Lists all jobs and checks the lists against the model. Outcomes that were unknown in the model are filled in from
   * the lists.
   */
  async takeSnapshot(): Promise<Snapshot> {
    const simulation = this.#simulation;
    const { queue } = simulation.observer;
    const { nowMs } = simulation;
    const [waiting, running, failed] = [
      await queue.waiting({ limit: LIST_LIMIT }),
      await queue.running(),
      await queue.failed(),
    ];
    const status = await queue.status();
    if (simulation.nowMs !== nowMs) throw new Error('Virtual time passed during a snapshot, so it is not consistent.');
    const snapshot = new Map<ModelJob, ListedJob>();
    const record = (entry: { id: string; key?: string | undefined; value: unknown }, listing: ListedJob): void => {
      const job = this.#model.identifyJob(entry);
      const duplicate = snapshot.get(job);
      if (duplicate !== undefined)
        throw new Violation('Q1', `The ${job.name} is ${duplicate.state} and ${listing.state}.`, job);
      if (entry.key !== job.group?.key) throw new Violation('Q11', `The ${job.name} has the key ${entry.key}.`, job);
      snapshot.set(job, listing);
    };
    for (const entry of waiting) record(entry, { state: 'waiting', chargedAttempts: entry.attempt });
    for (const entry of running) record(entry, { state: 'running', chargedAttempts: entry.attempt - 1 });
    for (const entry of failed) record(entry, { state: 'failed', chargedAttempts: entry.attempts ?? 0 });
    for (const job of this.#model.jobs) this.#reconcile(job, snapshot.get(job));
    await this.#checkGet(snapshot);
    const isPaused = this.#model.paused === 'maybe' ? status.isPaused : this.#model.paused === 'yes';
    this.#expectFields('status', status, { waiting: waiting.length, running: running.length, isPaused });
    return snapshot;
  }

  /** Checks the Prometheus gauges. Must be called only while no faults are active. */
  async checkGauges(): Promise<void> {
    const simulation = this.#simulation;
    const states = [...(await this.takeSnapshot()).values()].map(({ state }) => state);
    const text = await queueMetrics(simulation.observer.store, { queues: [QUEUE_NAME] })();
    const readGauge = (name: string): number =>
      Number(new RegExp(`^polder_queue_${name}\\{.*\\} (.+)$`, 'm').exec(text)?.[1]);
    for (const state of ['waiting', 'running', 'failed']) {
      this.#expectFields(
        'A gauge',
        { [state]: readGauge(`${state}_jobs`) },
        { [state]: states.filter((each) => each === state).length },
      );
    }
    const { workers, graceUntilMs } = this.#model;
    const liveWorkers = workers.filter(({ state }) => state === 'working' || state === 'stopping');
    const isSteady = liveWorkers.every(
      ({ state, startedMs }) => state === 'working' && startedMs < simulation.nowMs - this.#maxAckDelayMs,
    );
    if (!isSteady || simulation.nowMs < graceUntilMs) return;
    this.#expectFields('A gauge', { workers: readGauge('workers') }, { workers: liveWorkers.length });
  }

  /**
   * Checks the reported age of the oldest ready job. Must be called before the first worker starts. Uses `QueueControl`
   * directly, because `queueMetrics` reads the system clock instead of the simulated one.
   */
  async checkReadyAge(): Promise<void> {
    const { observer, settings, nowMs } = this.#simulation;
    const oldest = this.#model.jobs.find(({ stored, plan }) => stored === 'yes' && plan.afterMs === 0);
    if (oldest === undefined) return;
    const control = new QueueControl(observer, new QueueKeys(QUEUE_NAME), new SortKeyGenerator(observer.clock));
    const { oldestReadyAgeMs } = await control.counts();
    const [minMs, maxMs] = [nowMs - oldest.createdMs - settings.maxSkewMs, nowMs + settings.maxSkewMs];
    if (oldestReadyAgeMs !== null && oldestReadyAgeMs >= minMs && oldestReadyAgeMs <= maxMs) return;
    throw new Violation(
      'Q11',
      `The oldest ready job has an age of ${oldestReadyAgeMs} ms, instead of ${minMs} to ${maxMs}.`,
      oldest,
    );
  }

  /** Checks for lost jobs and leftover keys. Call it after all jobs have finished and all workers have stopped. */
  async checkFinalState(): Promise<void> {
    const { queue, store } = this.#simulation.observer;
    await this.checkGauges();
    const lostJob = this.#model.jobs.find(({ isMissing }) => isMissing);
    if (lostJob !== undefined) {
      const invariant = lostJob.attempts.at(-1)?.result === 'aborted' ? 'Q4' : 'Q1';
      throw new Violation(invariant, `The ${lostJob.name} has vanished without having succeeded.`, lostJob);
    }
    // Failed jobs keep their keys. Discard those jobs, so that any remaining key without a lease is a leak.
    for (const { id } of await queue.failed()) await queue.discard(id);
    const { entries } = await store.range({ prefix: `queues/${QUEUE_NAME}/` });
    const leftoverKeys = entries.filter(({ lease }) => lease === 0n).map(({ key }) => JSON.stringify(key));
    if (leftoverKeys.length > 0) throw new Violation('Q12', `These keys remain: ${leftoverKeys.join(', ')}.`, null);
  }

  /** Checks `get` for one random job, because checking all jobs would be too slow. */
  async #checkGet(snapshot: Snapshot): Promise<void> {
    const { random, observer } = this.#simulation;
    const knownJobs = this.#model.jobs.filter(
      ({ id, stored, sharesId }) => id !== undefined && stored === 'yes' && !sharesId,
    );
    if (knownJobs.length === 0) return;
    const job = random.pick(knownJobs);
    const details = await observer.queue.get(job.id as string);
    const state = details?.state === 'delayed' ? 'waiting' : details?.state;
    if (state === snapshot.get(job)?.state && (details === null || this.#model.identifyJob(details) === job)) return;
    throw new Violation(
      'Q11',
      `The ${job.name} is ${snapshot.get(job)?.state}, but get() reports ${details?.state}.`,
      job,
    );
  }

  #reconcile(job: ModelJob, listing: ListedJob | undefined): void {
    const violation = (description: string): Violation => new Violation('Q11', `The ${job.name} ${description}.`, job);
    const lastAttempt = job.attempts.at(-1);
    const isExecuting = lastAttempt !== undefined && lastAttempt.endedMs === null && isFaultFreeAttempt(lastAttempt);
    if (isExecuting && listing?.state !== 'running' && !job.isCommitted && job.removed === 'no') {
      throw violation(`is executing, but ${listing === undefined ? 'not listed' : `listed as ${listing.state}`}`);
    }
    job.isPending = listing !== undefined && listing.state !== 'failed';
    if (listing === undefined) {
      if (job.mustExist && !job.isMissing) this.#simulation.log(`no list shows ${job.name}`, job);
      job.isMissing ||= job.mustExist;
      return;
    }
    if (job.stored === 'no')
      throw new Violation('Q1', `The ${job.name} exists, although add() reported that nothing was stored.`, job);
    if (job.isBlockedByPause && listing.state === 'running') {
      throw new Violation('Q7', `The ${job.name} was claimed while the queue was paused.`, job);
    }
    if (job.isMissing) throw violation('is listed, although no list showed it earlier');
    if (job.isCommitted || job.removed === 'yes') throw violation(`is finished, but listed as ${listing.state}`);
    const mustBeAcked =
      lastAttempt?.endedMs != null &&
      isFaultFreeAttempt(lastAttempt) &&
      lastAttempt.endedMs < this.#simulation.nowMs - this.#maxAckDelayMs;
    if (mustBeAcked && lastAttempt.outcome === 'done')
      throw violation(`has succeeded, but is listed as ${listing.state}`);
    job.stored = 'yes';
    if (listing.state !== 'failed' || job.isDeadLettered) return;
    this.#simulation.log(`${job.name} is listed as failed`, job);
    job.isDeadLettered = true;
    this.#safety.checkDeadLetter(job);
  }

  #expectFields(
    source: string,
    reported: Readonly<Record<string, unknown>>,
    expected: Readonly<Record<string, unknown>>,
  ): void {
    const mismatchedField = Object.keys(expected).find((name) => reported[name] !== expected[name]);
    if (mismatchedField === undefined) return;
    throw new Violation(
      'Q11',
      `${source} says ${mismatchedField}: ${reported[mismatchedField]} instead of ${expected[mismatchedField]}.`,
      null,
    );
  }
}
