/**
 * One simulated run that tests the job queue. It adds a backlog of jobs, runs a fault phase and a fault-free ("quiet")
 * phase, and audits the final state. Q1, Q2 and so on are the invariants of `queue/SPEC.md`.
 */
import type { ProgramTypes, Scenario } from '@polder/testing';
import { clientScenario } from '../environment.ts';
import type { BugInjection } from '../world.ts';
import { Auditor } from './audit.ts';
import { FaultInjector } from './faults.ts';
import { Model } from './model.ts';
import { Operator } from './operator.ts';
import { Producer } from './producer.ts';
import { ProgressChecker } from './progress.ts';
import { SafetyChecker } from './safety.ts';
import { randomLastingSettings, randomSettings } from './settings.ts';
import { Simulation, Violation } from './simulation.ts';
import { WorkerPool } from './workers.ts';

/** Maximum interval between worker replacements. */
const MAX_REPLACE_INTERVAL_MS = 4_000;
const POLL_MS = 400;
/** The time that workers get to clean up after cancelled jobs and dead workers (Q12). */
const CLEANUP_MS = 1_500;
/** To save CPU, idle periods longer than this are skipped: the workers are stopped and the clock jumps forward. */
const MAX_IDLE_MS = 30_000;
/** The run fails if no pending job starts for this long. This catches stalls that `ProgressChecker` (Q8) misses. */
const MAX_STALL_MS = 90_000;
/** A run that averages more writes than this fails as a livelock. */
const MAX_WRITES_PER_JOB_OR_ATTEMPT = 30;

/** Creates the scenario that checks the job queue against its specification. */
export function queueScenario(injection: BugInjection = {}): Scenario<ProgramTypes> {
  return createScenario('job queue', injection, randomSettings);
}

/** Like `queueScenario`, but under a condition that never ends. */
export function lastingQueueScenario(): Scenario<ProgramTypes> {
  return createScenario('job queue under lasting conditions', {}, randomLastingSettings);
}

function createScenario(
  name: string,
  injection: BugInjection,
  createSettings: typeof randomSettings,
): Scenario<ProgramTypes> {
  return clientScenario(name, 'Q10', (environment) => {
    const simulation = new Simulation(environment, injection, createSettings);
    return new Run(simulation).run().catch((error: unknown) => simulation.fail(error));
  });
}

class Run {
  readonly #simulation: Simulation;
  readonly #model: Model;
  readonly #safety: SafetyChecker;
  readonly #auditor: Auditor;
  readonly #pool: WorkerPool;
  readonly #producers: readonly Producer[];
  readonly #operator: Operator;

  constructor(simulation: Simulation) {
    const model = new Model(simulation);
    this.#simulation = simulation;
    this.#model = model;
    this.#safety = new SafetyChecker(simulation, model);
    this.#auditor = new Auditor(simulation, model, this.#safety);
    this.#pool = new WorkerPool(simulation, model, this.#safety);
    this.#producers = Array.from({ length: simulation.settings.producers }, () => new Producer(simulation, model));
    this.#operator = new Operator(simulation, model, this.#auditor);
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const { settings, clock, random } = simulation;
    const addsBacklogDuringFaults = settings.backlogAgeMs === 0 && settings.faults.length > 0;
    if (settings.backlog > 0 && !addsBacklogDuringFaults) {
      for (let part = 0; part < settings.backlogParts; part++) {
        await random.pick(this.#producers).addAll(Math.ceil(settings.backlog / settings.backlogParts));
        await clock.sleep(settings.backlogAgeMs / settings.backlogParts);
      }
      await this.#auditor.checkGauges();
      await this.#auditor.checkReadyAge();
    }
    for (const concurrency of settings.workers) this.#pool.start(concurrency);
    if (settings.faults.length > 0) await this.#runFaultPhase(addsBacklogDuringFaults ? settings.backlog : 0);
    simulation.log('the quiet phase begins');
    const progress = new ProgressChecker(simulation, this.#model, this.#auditor);
    if (settings.rateLimit === undefined) simulation.runInBackground(progress.run());
    await this.#runActors(settings.quietPhaseMs);
    await this.#auditor.checkGauges();
    await this.#drain();
    this.#safety.checkOrder();
    await this.#pool.stopAll();
    await this.#auditor.checkFinalState();
  }

  /** `backlog` is the number of jobs to add in one call while faults are active. */
  async #runFaultPhase(backlog: number): Promise<void> {
    const faults = new FaultInjector(this.#simulation);
    const actorsPromise = Promise.all([
      this.#producers[0]?.addAll(backlog),
      this.#runActors(this.#simulation.settings.faultPhaseMs),
    ]);
    this.#simulation.runInBackground(actorsPromise);
    await this.#simulation.clock.sleep(this.#simulation.settings.faultPhaseMs);
    await faults.end(actorsPromise);
    await this.#operator.resumeIfPauseInDoubt();
    await this.#auditor.takeSnapshot();
  }

  /** Runs the producers, the operator and worker replacements for `ms`. Resolves when their last calls have ended. */
  async #runActors(ms: number): Promise<void> {
    const stop = new AbortController();
    await Promise.all([
      ...this.#producers.map((producer) => producer.run(stop.signal)),
      this.#operator.run(stop.signal),
      this.#replaceWorkers(stop.signal),
      this.#simulation.clock.sleep(ms).then(() => stop.abort()),
    ]);
  }

  async #replaceWorkers(stopSignal: AbortSignal): Promise<void> {
    const simulation = this.#simulation;
    const { random, clock } = simulation;
    const stopMethods = (['stops', 'closes', 'kills'] as const).filter((method) => simulation.hasFeature(method));
    while (stopMethods.length > 0) {
      await clock.sleep(
        random.between(1, Math.min(MAX_REPLACE_INTERVAL_MS, 10 * simulation.settings.addEveryMs)),
        stopSignal,
      );
      if (stopSignal.aborted) return;
      // Usually replace one worker. Sometimes imitate a rolling deployment, and replace up to five, oldest first.
      const { activeWorkers } = this.#pool;
      const method = random.pick(stopMethods);
      for (const worker of random.chance(0.2) ? activeWorkers.slice(0, 5) : [random.pick(activeWorkers)]) {
        if (worker.state !== 'working') continue;
        if (method === 'kills') this.#pool.kill(worker);
        else simulation.runInBackground(this.#pool.stop(worker, method === 'stops' ? 'signal' : 'close'));
        await clock.sleep(random.pick([1, 100, 500]));
        this.#pool.start(worker.concurrency);
      }
    }
  }

  /** Resolves when all jobs have finished and the workers have had time to clean up. */
  async #drain(): Promise<void> {
    const simulation = this.#simulation;
    const { clock, settings } = simulation;
    const model = this.#model;
    for (let lastProgressMs = simulation.nowMs; ; await clock.sleep(POLL_MS)) {
      const attempts = model.workers.flatMap((worker) => worker.attempts);
      lastProgressMs = Math.max(lastProgressMs, ...attempts.map(({ startedMs }) => startedMs));
      if (simulation.server.revision > MAX_WRITES_PER_JOB_OR_ATTEMPT * (100 + model.jobs.length + attempts.length)) {
        throw new Violation(
          'Q8',
          `The workers write in a loop: the store is at revision ${simulation.server.revision}.`,
          null,
        );
      }
      const isBusy = attempts.some(({ endedMs }) => endedMs === null || endedMs > simulation.nowMs - POLL_MS);
      if (isBusy || simulation.nowMs < model.graceUntilMs + POLL_MS) continue;
      const pendingJobs = [...(await this.#auditor.takeSnapshot()).keys()].filter(({ isPending }) => isPending);
      const [first] = pendingJobs;
      if (first === undefined) return clock.sleep(CLEANUP_MS + simulation.delayMs(8));
      const slowestClockMs = clock.wallMs() - settings.maxSkewMs;
      const dueInMs = Math.max(...pendingJobs.map(({ latestDueMs }) => latestDueMs)) - slowestClockMs;
      if (dueInMs > MAX_IDLE_MS && simulation.nowMs > lastProgressMs + 3_000) {
        await this.#skipTime(dueInMs);
        lastProgressMs = simulation.nowMs;
      } else if (simulation.nowMs > lastProgressMs + MAX_STALL_MS) {
        throw new Violation(
          'Q8',
          `The ${first.name} has not finished, and no job has started for ${MAX_STALL_MS} ms.`,
          first,
        );
      }
    }
  }

  async #skipTime(ms: number): Promise<void> {
    const simulation = this.#simulation;
    await this.#pool.stopAll();
    simulation.log(`${ms} ms pass without workers`);
    simulation.clock.jump(ms);
    // Fires the timers that became due during the jump.
    await simulation.clock.sleep(1);
    this.#pool.start(simulation.random.pick(simulation.settings.workers));
  }
}
