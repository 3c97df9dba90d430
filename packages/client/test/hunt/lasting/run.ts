import type { ProgramTypes, Scenario } from '@polder/testing';
import { clientScenario } from '../environment.ts';
import type { BugInjection } from '../world.ts';
import { Fleet } from './fleet.ts';
import { WORKLOADS } from './workloads.ts';

/** Creates the scenario that runs one recipe per seed under a lasting condition. */
export function lastingScenario(injection: BugInjection = {}): Scenario<ProgramTypes> {
  return clientScenario('client recipes under lasting conditions', 'No crash', async (environment) => {
    const fleet = new Fleet(environment, injection);
    await fleet.random.pick(WORKLOADS)(fleet);
  });
}
