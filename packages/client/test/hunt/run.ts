import type { ProgramTypes, Scenario } from '@polder/testing';
import { clientScenario } from './environment.ts';
import { election, lock, registry, transact, value, type Workload, watch } from './workloads.ts';
import { type BugInjection, World } from './world.ts';

/** The duration of the fault phase. */
const FAULT_PHASE_MS = 20_000;
/** After the last fault, every program must end within this time. */
const COMPLETION_TIMEOUT_MS = 600_000;

const WORKLOADS: Readonly<Record<string, Workload>> = { lock, election, registry, value, transact, watch };
/**
 * Each seed runs this many randomly chosen workloads. That is faster than running every workload, and keeps one recipe
 * from masking a bug in another.
 */
const WORKLOADS_PER_SEED = 2;

/** Creates the scenario that runs the recipes under faults. */
export function recipesScenario(injection: BugInjection = {}): Scenario<ProgramTypes> {
  return clientScenario('client recipes', 'No crash', (environment) => runWorkloads(new World(environment, injection)));
}

async function runWorkloads(world: World): Promise<void> {
  const runningWorkloads = new Set(Object.keys(WORKLOADS));
  while (runningWorkloads.size > WORKLOADS_PER_SEED) {
    runningWorkloads.delete([...runningWorkloads][Math.floor(world.randomBelow(runningWorkloads.size))] as string);
  }
  world.clock.setTimer(FAULT_PHASE_MS, () => world.endFaults());
  world.clock.setTimer(FAULT_PHASE_MS + COMPLETION_TIMEOUT_MS, () => {
    const names = [...runningWorkloads].join(', ');
    world.violate(
      'Liveness',
      `${COMPLETION_TIMEOUT_MS / 60_000} minutes after the last fault, these workloads are still waiting: ${names}`,
    );
  });
  await Promise.all(
    [...runningWorkloads].map(async (name) => {
      await WORKLOADS[name]?.(world);
      runningWorkloads.delete(name);
    }),
  );
}
