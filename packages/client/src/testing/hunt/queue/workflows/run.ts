/**
 * One simulated run of workflows: random jobs with steps, races, sleeps, messages and children, under the faults of the
 * queue's search. It checks Q12 and Q14 to Q19 of `queue/SPEC.md`.
 */
import type { ProgramTypes, Scenario } from '@polder/testing';
import { ClientError } from '../../../../support/error.ts';
import { clientScenario } from '../../environment.ts';
import type { BugInjection } from '../../world.ts';
import { FaultInjector } from '../faults.ts';
import type { Random } from '../random.ts';
import { randomSettings, type Settings } from '../settings.ts';
import { type ClientProcess, Simulation } from '../simulation.ts';
import { EFFECTS_PREFIX, FlowHandler, QUEUE_NAMES } from './handler.ts';
import { ModelFlow } from './model.ts';

const KEEP_MS = 2 * 3_600_000;
const MAX_SKEW_MS = 5_000;
const ACTIVE_MS = 6_000;
const POLL_MS = 500;
/** Once faults have ended, the run fails if no handler starts for this long although a workflow is unfinished. */
const MAX_STALL_MS = 30_000;

export function workflowScenario(injection: BugInjection = {}): Scenario<ProgramTypes> {
  return clientScenario('workflows', 'Q10', (environment) => {
    const simulation = new Simulation(environment, injection, createSettings);
    return new Run(simulation).run().catch((error: unknown) => simulation.fail(error));
  });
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
  readonly #flows: ModelFlow[] = [];
  readonly #roots: readonly ModelFlow[];
  readonly #handler: FlowHandler;
  readonly #workers: { readonly process: ClientProcess; readonly stop: () => Promise<unknown> }[] = [];
  #lastStartMs = 0;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
    this.#roots = Array.from(
      { length: simulation.random.between(2, 8) },
      () => new ModelFlow(simulation, this.#flows, 0),
    );
    this.#handler = new FlowHandler(simulation, this.#flows);
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    const { settings } = simulation;
    for (const concurrency of settings.workers) this.#startWorker(concurrency);
    const unanswered = new Set(this.#roots);
    for (const flow of this.#roots)
      simulation.runInBackground(this.#runClient(flow).then(() => unanswered.delete(flow)));
    const faults = settings.faults.length > 0 ? new FaultInjector(simulation) : null;
    while (simulation.nowMs < ACTIVE_MS) await this.#operate(true);
    await faults?.end(Promise.resolve());
    this.#handler.mayFail = false;
    for (
      this.#lastStartMs = simulation.nowMs;
      unanswered.size > 0 || !(await this.#isEmpty());
      await this.#operate(false)
    ) {
      if (simulation.nowMs < this.#lastStartMs + MAX_STALL_MS) continue;
      const waiting = JSON.stringify(await simulation.observer.queue.waiting()).slice(0, 2_000);
      return simulation.reportViolation('Q16', `No job has started for ${MAX_STALL_MS} ms. These wait: ${waiting}`);
    }
    await this.#checkEffects();
    await this.#checkResidue();
  }

  #startWorker(concurrency: number): void {
    const simulation = this.#simulation;
    const { attempts, ttlMs: ttl } = simulation.settings;
    const process = simulation.spawn('worker');
    const controller = new AbortController();
    const work = (name: string) =>
      process.store.queue<number>(name).work(
        (job) => {
          this.#lastStartMs = simulation.nowMs;
          return this.#handler.run(process, job);
        },
        {
          signal: controller.signal,
          concurrency,
          attempts,
          ttl,
          retry: () => 200,
          onEnd: ({ value, outcome }) => {
            const flow = this.#flows[value] as ModelFlow;
            flow.log(`ends its attempt as ${outcome}`);
            flow.mayHaveFailed ||= outcome === 'failed';
          },
        },
      );
    const stopped = Promise.all(QUEUE_NAMES.map(work));
    simulation.runInBackground(stopped);
    this.#workers.push({ process, stop: () => (controller.abort(), stopped) });
  }

  /** Retries the dead letters. While `isActive`, it may also replace a worker, and replay or cancel a workflow. */
  async #operate(isActive: boolean): Promise<void> {
    const simulation = this.#simulation;
    const { random, observer, clock } = simulation;
    await clock.sleep(random.between(1, 2 * POLL_MS));
    if (random.chance(0.5)) for (const name of QUEUE_NAMES) await observer.store.queue(name).retryAll();
    if (!isActive) return;
    const flow = random.pick(this.#roots);
    if (simulation.shouldUse('reschedule', 0.3)) await observer.queue.reschedule(`${flow.serial}`, { after: 0 });
    if (flow.id !== undefined && simulation.shouldUse('cancelRunning', 0.1)) {
      flow.mayBeCancelled = true;
      flow.log(`is cancelled: ${await observer.queue.cancel(flow.id, { running: true })}`);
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

  /** Adds a workflow, sends two values for each of its messages, and awaits its result. */
  async #runClient(flow: ModelFlow): Promise<void> {
    const simulation = this.#simulation;
    const { random } = simulation;
    const { queue, clock } = simulation.spawn('client');
    const id = `${flow.serial}`;
    const persist = async <T>(call: () => Promise<T>): Promise<T> => {
      for (; ; await clock.sleep(POLL_MS)) {
        try {
          return await call();
        } catch (error) {
          if (!(error instanceof ClientError) || ['NoResult', 'Misused'].includes(error.code)) throw error;
          if (error.code === 'JobFailed' && !flow.mayHaveFailed)
            flow.report('Q19', 'is reported as failed, but is not');
        }
      }
    };
    const send = async (name: string, value: string): Promise<void> => {
      await clock.sleep(random.between(0, ACTIVE_MS / 2));
      const isAccepted = await persist(() => queue.send(id, name, value));
      flow.log(`is sent "${value}": ${isAccepted}`);
      flow.answers.set(value, { name, isAccepted });
    };
    await clock.sleep(random.between(0, ACTIVE_MS / 2));
    await persist(() => queue.add(flow.serial, { id, key: flow.group?.key, keepResult: KEEP_MS }));
    const sends = flow.messageNames.flatMap((name) =>
      ['yes', 'no'].map((answer) => send(name, `${answer} to ${name}`)),
    );
    const [outcome] = await Promise.all([Promise.allSettled([persist(() => queue.result(id))]), ...sends]);
    if (outcome[0].status === 'fulfilled') {
      flow.expectEqual('Q19', 'its result', outcome[0].value, flow.result);
      flow.checkMessages();
    } else if (!flow.mayBeCancelled) flow.report('Q19', `has no result: ${outcome[0].reason}`);
  }

  async #isEmpty(): Promise<boolean> {
    for (const name of QUEUE_NAMES) {
      const queue = this.#simulation.observer.store.queue(name);
      const { waiting, running } = await queue.status();
      if (waiting + running + (await queue.failed()).length > 0) return false;
    }
    return true;
  }

  /** A cancelled workflow may lack its own effect. Every child that has started runs to its end. */
  async #checkEffects(): Promise<void> {
    for (const flow of this.#flows) {
      const { entry } = await this.#simulation.observer.store.get(`${EFFECTS_PREFIX}${flow.serial}`);
      const isOptional = entry === null && (flow.mayBeCancelled || flow.id === undefined);
      if (!isOptional) flow.expectEqual('Q18', 'its effects', entry?.text, 'x');
    }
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
