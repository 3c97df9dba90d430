/** The job handler that runs a `ModelFlow`, and checks what its steps and waits resolve with. */
import type { Job } from '../../../../store/types.ts';
import { type ClientProcess, QUEUE_NAME, type Simulation } from '../simulation.ts';
import { type Action, type ModelFlow, toActionName } from './model.ts';

export const QUEUE_NAMES = [QUEUE_NAME, 'payments'] as const;
export const EFFECTS_PREFIX = 'effects/';

export class FlowHandler {
  /** Whether steps may fail at random. */
  mayFail = true;
  readonly #simulation: Simulation;
  readonly #flows: readonly ModelFlow[];

  constructor(simulation: Simulation, flows: readonly ModelFlow[]) {
    this.#simulation = simulation;
    this.#flows = flows;
  }

  async run(process: ClientProcess, job: Job<number>): Promise<unknown> {
    const flow = this.#flows[job.value] as ModelFlow;
    flow.log(`starts attempt ${job.attempt} on ${process.name}`);
    flow.expectEqual('Q18', 'its id', job.id, (flow.id ??= job.id));
    for (const [stageIndex, stage] of flow.stages.entries()) {
      const actions = stage.map(async (action, index) => {
        const name = toActionName(stageIndex, index);
        flow.decide(name, await this.#perform(process, job, flow, name, action));
        flow.log(`has ended ${action.type} ${name}`);
        return index;
      });
      const [winner] = await Promise.all([Promise.race(actions), ...actions]);
      flow.decide(`the winner of stage ${stageIndex}`, winner);
    }
    await job.transact('book', async (t) => {
      const key = `${EFFECTS_PREFIX}${flow.serial}`;
      t.put(key, `${(await t.get(key))?.text ?? ''}x`);
    });
    return flow.result;
  }

  async #perform(
    process: ClientProcess,
    job: Job<number>,
    flow: ModelFlow,
    name: string,
    action: Action,
  ): Promise<unknown> {
    const simulation = this.#simulation;
    const { clock, store } = process;
    flow.firstCallsMs.set(name, Math.min(clock.wallMs(), flow.firstCallsMs.get(name) ?? Infinity));
    switch (action.type) {
      case 'step':
        return job[action.isTransaction ? 'transact' : 'step'](name, async () => {
          await clock.sleep(action.ms);
          if (this.mayFail && simulation.shouldUse('failures', 0.3)) throw new Error('The step fails at random.');
          return simulation.random.between(0, 1_000_000);
        });
      case 'sleep':
        await job.sleep(name, action.ms);
        return this.#checkDeadline(flow, name, action.ms);
      case 'receive': {
        const message = await job.receive(name, { timeout: action.timeoutMs });
        return message ?? this.#checkDeadline(flow, name, action.timeoutMs ?? Infinity);
      }
      case 'fanOut': {
        const children = action.children.map(({ serial, group, isInSecondQueue }) => {
          return { queue: store.queue(QUEUE_NAMES[isInSecondQueue ? 1 : 0]), value: serial, key: group?.key };
        });
        const results = await job.fanOut(name, children);
        const expected = action.children.map(({ result }) => result);
        flow.expectEqual('Q18', `the results of "${name}"`, results, expected);
        return results;
      }
    }
  }

  #checkDeadline(flow: ModelFlow, name: string, ms: number): null {
    const latestMs = Math.max(...this.#simulation.processes.map(({ clock }) => clock.wallMs()));
    const earlyMs = (flow.firstCallsMs.get(name) as number) + ms - latestMs;
    if (earlyMs > 0) flow.report('Q16', `ends its wait "${name}" ${earlyMs} ms early`);
    return null;
  }
}
