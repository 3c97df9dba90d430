/**
 * One simulated run of workflows: random jobs with steps, races, sleeps, messages, children, rounds, stored failures and
 * cancellations, under the faults of the queue's search. It checks Q12 and Q14 to Q21 of `queue/SPEC.md`.
 */
import { hasOccurred, type ProgramTypes, type Scenario } from '@polder/testing';
import { clientScenario, type Environment } from '../../environment.ts';
import type { BugInjection } from '../../world.ts';
import { FaultInjector } from '../faults.ts';
import type { Random } from '../random.ts';
import { randomSettings, type Settings } from '../settings.ts';
import { type ClientProcess, Simulation } from '../simulation.ts';
import { KEEP_MS } from './client.ts';
import { COVERAGE_POINTS, type Harness } from './model.ts';
import { ACTIVE_MS, Workload } from './workload.ts';

const MAX_SKEW_MS = 5_000;

export function workflowScenario(injection: BugInjection = {}): Scenario<ProgramTypes> {
  const scenario = clientScenario('workflows', 'Q10', (environment) => {
    const simulation = new Simulation(environment, injection, createSettings);
    return new Run(simulation, environment).run().catch((error: unknown) => simulation.fail(error));
  });
  return COVERAGE_POINTS.reduce((each, point) => each.sometimes(point, hasOccurred(point)), scenario);
}

function createSettings(random: Random): Settings {
  const settings = randomSettings(random);
  const maxSkewMs = Math.min(settings.maxSkewMs, MAX_SKEW_MS);
  return {
    ...settings,
    maxSkewMs,
    workers: settings.workers.slice(0, 3),
    faultPhaseMs: ACTIVE_MS,
    rateLimit: undefined,
  };
}

class Run {
  readonly #simulation: Simulation;
  readonly #workload: Workload;
  readonly #workers: { readonly process: ClientProcess; readonly stop: () => Promise<unknown> }[] = [];

  constructor(simulation: Simulation, environment: Environment) {
    const { random, clock, settings, observer } = simulation;
    const harness: Harness = {
      random,
      clock,
      maxSkewMs: settings.maxSkewMs,
      log: (...line) => simulation.log(...line),
      reportViolation: (...violation) => simulation.reportViolation(...violation),
      reach: (point) => environment.reach(point),
    };
    this.#simulation = simulation;
    this.#workload = new Workload(harness, observer.store, random.between(2, 6), settings.attempts);
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const workload = this.#workload;
    const { settings } = simulation;
    if (simulation.hasFeature('failures')) workload.failureRate = 0.3;
    for (const concurrency of settings.workers) this.#startWorker(concurrency);
    for (const flow of workload.roots) simulation.runInBackground(workload.runClient(simulation.spawn('client'), flow));
    const faults = settings.faults.length > 0 ? new FaultInjector(simulation) : null;
    while (simulation.nowMs < ACTIVE_MS) {
      await workload.poll();
      await this.#operate();
    }
    await faults?.end(Promise.resolve());
    await workload.finish();
    await this.#checkResidue();
  }

  #startWorker(concurrency: number): void {
    const simulation = this.#simulation;
    const process = simulation.spawn('worker');
    const controller = new AbortController();
    const options = { signal: controller.signal, concurrency, ttl: `${simulation.settings.ttlMs}ms` } as const;
    const stopped = this.#workload.work(process, options);
    simulation.runInBackground(stopped);
    this.#workers.push({ process, stop: () => (controller.abort(), stopped) });
  }

  /** May replay or remove a workflow, and replace a worker. */
  async #operate(): Promise<void> {
    const simulation = this.#simulation;
    const { random, observer } = simulation;
    const flow = random.pick(this.#workload.roots);
    const { serial, willBeCancelled } = flow.program;
    if (simulation.shouldUse('reschedule', 0.3)) await observer.queue.reschedule(`${serial}`, { after: 0 });
    // The children of a removed job go on, and some of them may end only by a cancellation that unwinds.
    if (flow.id !== undefined && !willBeCancelled && simulation.shouldUse('cancelRunning', 0.1)) {
      flow.mayBeRemoved = true;
      flow.log(`is removed: ${await observer.queue.cancel(flow.id, { running: true })}`);
    }
    const isKilled = simulation.shouldUse('kills', 0.3);
    if (!isKilled && !simulation.shouldUse('stops', 0.3)) return;
    for (const { process, stop } of this.#workers.splice(random.between(0, this.#workers.length - 1), 1)) {
      simulation.log(`${process.name} is ${isKilled ? 'killed' : 'stopped'}`);
      if (isKilled) process.host.kill();
      else void stop();
    }
    this.#startWorker(random.pick(simulation.settings.workers));
  }

  async #checkResidue(): Promise<void> {
    const simulation = this.#simulation;
    const { clock, observer, settings } = simulation;
    const stopWorkers = () => Promise.all(this.#workers.splice(0).map(({ stop }) => stop()));
    await stopWorkers();
    clock.jump(KEEP_MS + 2 * MAX_SKEW_MS);
    await clock.sleep(1);
    this.#startWorker(1);
    await clock.sleep(settings.ttlMs + 2 * MAX_SKEW_MS);
    await stopWorkers();
    const { entries } = await observer.store.range({ prefix: 'queues/' });
    const leftoverKeys = entries.filter(({ lease }) => lease === 0n).map(({ key }) => JSON.stringify(key));
    if (leftoverKeys.length > 0) simulation.reportViolation('Q12', `These keys remain: ${leftoverKeys.join(', ')}.`);
  }
}
