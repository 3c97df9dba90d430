import type { ProgramTypes, Scenario } from '@polder/testing';
import { clientScenario } from './environment.ts';
import { election, lock, registry, transact, value, type Workload, watch } from './workloads.ts';
import { type BugInjection, World } from './world.ts';

/** How long each seed has faults. */
const FAULTS_MS = 20_000;
/** After the last fault, every program must end within this time. */
const END_MS = 600_000;

const WORKLOADS: Readonly<Record<string, Workload>> = { lock, election, registry, value, transact, watch };
/**
 * Each seed runs this many workloads, chosen at random. That is faster than all, and no recipe masks another one's bug.
 */
const WORKLOADS_PER_SEED = 2;

/** Creates the scenario that runs the recipes under faults. */
export function recipesScenario(injection: BugInjection = {}): Scenario<ProgramTypes> {
  return clientScenario('client recipes', 'No crash', (environment) => runWorkloads(new World(environment, injection)));
}

async function runWorkloads(world: World): Promise<void> {
  const running = new Set(Object.keys(WORKLOADS));
  while (running.size > WORKLOADS_PER_SEED) {
    running.delete([...running][Math.floor(world.randomBelow(running.size))] as string);
  }
  world.clock.after(FAULTS_MS, () => world.endFaults());
  world.clock.after(FAULTS_MS + END_MS, () => {
    const names = [...running].join(', ');
    world.violate('Liveness', `${END_MS / 60_000} minutes after the last fault, these workloads still wait: ${names}`);
  });
  await Promise.all(
    [...running].map(async (name) => {
      await WORKLOADS[name]?.(world);
      running.delete(name);
    }),
  );
}
