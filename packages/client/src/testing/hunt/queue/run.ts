/** Runs one seed of the job queue's search: a backlog, a fault phase, a quiet phase, and an audit of what remains. */
import type { BugInjection } from '../world.ts';
import { Auditor } from './audit.ts';
import { FaultInjector } from './faults.ts';
import { Model } from './model.ts';
import { Operator } from './operator.ts';
import { Producer } from './producer.ts';
import { ProgressChecker } from './progress.ts';
import { SafetyChecker } from './safety.ts';
import type { Scenario } from './scenario.ts';
import { type Invariant, Simulation, Violation } from './simulation.ts';
import { describe, WorkerPool } from './workers.ts';

/** Longest time between two replacements of a worker. */
const MAX_REPLACE_MS = 4_000;
const POLL_MS = 400;
/** Time in which the workers clean up after cancelled jobs and dead workers (Q12). */
const CLEANUP_MS = 1_500;
/** The workers are stopped while time passes to a due time that is further away than this, because idle workers cost CPU. */
const MAX_IDLE_MS = 30_000;
/** A backstop for stalls that the checks of Q8 excuse. */
const MAX_STALL_MS = 90_000;
/** A backstop for livelocks: more writes than this for each job and each attempt cannot be useful. */
const MAX_WRITES_PER_EVENT = 30;

export interface QueueOutcome {
  /** Covers every write and its time. */
  readonly hash: string;
  readonly scenario: Scenario;
  /** null: every invariant held. */
  readonly violation: { readonly invariant: Invariant; readonly message: string } | null;
  /** Returns the run's events. After a violation, it leaves out the jobs that have nothing to do with it. */
  readonly trace: () => readonly string[];
}

/** The same seed gives the same outcome. Runs must not overlap, because each one intercepts the process's warnings and uncaught errors. */
export async function runQueueSeed(seed: number, sabotage: BugInjection = {}): Promise<QueueOutcome> {
  const simulation = new Simulation(seed, sabotage);
  const onUncaught = (error: unknown): void => simulation.violate('Q10', `Uncaught error: ${describe(error)}`);
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = () => undefined;
  process.on('unhandledRejection', onUncaught).on('uncaughtException', onUncaught);
  let violation: Violation | null = null;
  try {
    await Promise.race([simulation.failure, new Run(simulation).run()]);
  } catch (error) {
    violation = error instanceof Violation ? error : new Violation('Q10', `Unexpected error: ${describe(error)}`, null);
    simulation.fail(violation);
  }
  const hash = simulation.server.hash.toString(16).padStart(8, '0');
  simulation.clock.stop();
  await new Promise(setImmediate);
  process.off('unhandledRejection', onUncaught).off('uncaughtException', onUncaught);
  process.emitWarning = emitWarning;
  const subject = violation?.subject ?? null;
  return {
    hash,
    scenario: simulation.scenario,
    violation: violation && { invariant: violation.invariant, message: violation.message },
    trace: () => simulation.traceOf(subject),
  };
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
    this.#producers = Array.from({ length: simulation.scenario.producers }, () => new Producer(simulation, model));
    this.#operator = new Operator(simulation, model, this.#auditor);
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const { scenario, clock, random } = simulation;
    const isBacklogLate = scenario.backlogAgeMs === 0 && scenario.faults.length > 0;
    if (scenario.backlog > 0 && !isBacklogLate) {
      for (let part = 0; part < scenario.backlogParts; part++) {
        await random.pick(this.#producers).addAll(Math.ceil(scenario.backlog / scenario.backlogParts));
        await clock.sleep(scenario.backlogAgeMs / scenario.backlogParts);
      }
      await this.#auditor.checkGauges();
      await this.#auditor.checkReadyAge();
    }
    for (const concurrency of scenario.workers) this.#pool.start(concurrency);
    if (scenario.faults.length > 0) await this.#runFaultPhase(isBacklogLate ? scenario.backlog : 0);
    simulation.log('the quiet phase begins');
    const progress = new ProgressChecker(simulation, this.#model, this.#auditor);
    if (scenario.rateLimit === undefined) simulation.background(progress.run());
    await this.#act(scenario.quietPhaseMs);
    await this.#auditor.checkGauges();
    await this.#drain();
    this.#safety.checkOrder();
    await this.#pool.stopAll();
    await this.#auditor.checkEnd();
  }

  /** `backlog`: how many jobs one call adds under the faults. */
  async #runFaultPhase(backlog: number): Promise<void> {
    const faults = new FaultInjector(this.#simulation);
    const acting = Promise.all([
      this.#producers[0]?.addAll(backlog),
      this.#act(this.#simulation.scenario.faultPhaseMs),
    ]);
    this.#simulation.background(acting);
    await this.#simulation.clock.sleep(this.#simulation.scenario.faultPhaseMs);
    await faults.end(acting);
    await this.#operator.settlePause();
    await this.#auditor.snapshot();
  }

  /** Lets producers, the operator and deployments act for this time. Resolves when their last calls have ended. */
  async #act(ms: number): Promise<void> {
    const stop = new AbortController();
    await Promise.all([
      ...this.#producers.map((producer) => producer.run(stop.signal)),
      this.#operator.run(stop.signal),
      this.#replaceWorkers(stop.signal),
      this.#simulation.clock.sleep(ms).then(() => stop.abort()),
    ]);
  }

  async #replaceWorkers(stop: AbortSignal): Promise<void> {
    const simulation = this.#simulation;
    const { random, clock } = simulation;
    const ways = (['stops', 'closes', 'kills'] as const).filter((way) => simulation.has(way));
    while (ways.length > 0) {
      await clock.sleep(random.between(1, Math.min(MAX_REPLACE_MS, 10 * simulation.scenario.addEveryMs)), stop);
      if (stop.aborted) return;
      // A rolling deployment replaces all workers, oldest first.
      const { working } = this.#pool;
      const way = random.pick(ways);
      for (const worker of random.chance(0.2) ? working.slice(0, 5) : [random.pick(working)]) {
        if (worker.state !== 'working') continue;
        if (way === 'kills') this.#pool.kill(worker);
        else simulation.background(this.#pool.stop(worker, way === 'stops' ? 'signal' : 'close'));
        await clock.sleep(random.pick([1, 100, 500]));
        this.#pool.start(worker.concurrency);
      }
    }
  }

  /** Resolves when all jobs are over, and the workers have had time to clean up. */
  async #drain(): Promise<void> {
    const simulation = this.#simulation;
    const { clock, scenario } = simulation;
    const model = this.#model;
    for (let progressMs = simulation.nowMs; ; await clock.sleep(POLL_MS)) {
      const attempts = model.workers.flatMap((worker) => worker.attempts);
      progressMs = Math.max(progressMs, ...attempts.map(({ startedMs }) => startedMs));
      if (simulation.server.revision > MAX_WRITES_PER_EVENT * (100 + model.jobs.length + attempts.length)) {
        throw new Violation(
          'Q8',
          `The workers write in a loop: the store is at revision ${simulation.server.revision}.`,
          null,
        );
      }
      const isBusy = attempts.some(({ endedMs }) => endedMs === null || endedMs > simulation.nowMs - POLL_MS);
      if (isBusy || simulation.nowMs < model.excusedUntilMs + POLL_MS) continue;
      const pending = [...(await this.#auditor.snapshot()).keys()].filter(({ isPending }) => isPending);
      const [first] = pending;
      if (first === undefined) return clock.sleep(CLEANUP_MS);
      const slowestMs = clock.wallMs() - scenario.maxSkewMs;
      const dueInMs = Math.max(...pending.map(({ latestDueMs }) => latestDueMs)) - slowestMs;
      if (dueInMs > MAX_IDLE_MS && simulation.nowMs > progressMs + 3_000) {
        await this.#skip(dueInMs);
        progressMs = simulation.nowMs;
      } else if (simulation.nowMs > progressMs + MAX_STALL_MS) {
        throw new Violation(
          'Q8',
          `The ${first.name} is not over, and no job has started for ${MAX_STALL_MS} ms.`,
          first,
        );
      }
    }
  }

  async #skip(ms: number): Promise<void> {
    const simulation = this.#simulation;
    await this.#pool.stopAll();
    simulation.log(`${ms} ms pass without workers`);
    simulation.clock.jump(ms);
    // Timers that the jump has passed fire now.
    await simulation.clock.sleep(1);
    this.#pool.start(simulation.random.pick(simulation.scenario.workers));
  }
}
